//! A listener's socket: the settings that apply to its whole port, and the addresses that policies and backends get
//! from it.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawKind::{BackendTrafficPolicy, ClientTrafficPolicy};
use gateway_api::raw_object::RawObject;
use gateway_findings::catalogue::{CLIENT_CHOOSES_ADDRESS, CONTAINER_PORT_SENT, SETTING_OF_PORT};
use gateway_findings::problem::Problem;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::ReportedObject;
use gateway_ir::listener::client_settings::ProxyProtocolSettings;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::listener::layer4::Layer4Route;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::xds::Xds;
use gateway_translate::decision::{ListenerDecision, ParentDecision, ParentOutcome, RouteFragment};
use gateway_translate::fleets::fleet::GatewayContext;
use gateway_translate::parent::Parent;
use gateway_translate::status::places::PolicyAncestors;
use serde_json::{Value, json};

use crate::facts::{ExplainContext, value_at};
use crate::subjects::effective_policies;
use crate::traffic::rule::ServedRule;

const PROXY_PROTOCOL: &str = "spec.proxyProtocol";
const PROXY_HEADER: &str = "the PROXY header for the backend";

/// The settings of a socket, each with the fields of a ClientTrafficPolicy that can set it.
const FIELDS: [&[&str]; 5] = [
    &["proxyProtocol", "enableProxyProtocol"],
    &["tcpKeepalive"],
    &["connection.bufferLimit"],
    &["connection.maxAcceptPerSocketEvent"],
    &["timeout.tcp.connectionInspectionTimeout"],
];

/// The socket that one listener asks for.
struct Socket {
    ir_name: String,
    port: u32,
    /// The values of the settings, in the order of [`FIELDS`].
    settings: [Value; 5],
}

/// The socket of each HTTP and TCP listener.
fn sockets(xds: &Xds) -> Vec<Socket> {
    // The two types of listeners have the same fields.
    macro_rules! socket {
        ($listener:expr) => {{
            let connection = $listener.connection.as_ref();
            let tcp_timeouts = $listener.timeout.as_ref().and_then(|timeouts| timeouts.tcp.as_ref());
            Socket {
                ir_name: $listener.core.name.clone(),
                port: $listener.core.port,
                settings: [
                    json!($listener.proxy_protocol),
                    json!($listener.tcp_keepalive),
                    json!(connection.and_then(|connection| connection.buffer_limit)),
                    json!(connection.and_then(|connection| connection.max_accept_per_socket_event)),
                    json!(tcp_timeouts.and_then(|timeouts| timeouts.connection_inspection_timeout)),
                ],
            }
        }};
    }
    let http = xds.http.iter().map(|listener| socket!(listener));
    let tcp = xds.tcp.iter().map(|listener| socket!(listener));
    http.chain(tcp).collect()
}

/// For each listener that shares its port with one that has another value for the setting at `setting_index` of
/// [`FIELDS`]: the first such one. Both are IR names.
fn differing_listeners(xds: &Xds, setting_index: usize) -> BTreeMap<String, String> {
    let mut by_port: BTreeMap<u32, Vec<Socket>> = BTreeMap::new();
    for socket in sockets(xds) {
        by_port.entry(socket.port).or_default().push(socket);
    }

    let mut differing = BTreeMap::new();
    for on_port in by_port.values() {
        let Some(first) = on_port.first() else { continue };
        let differs = |socket: &Socket| socket.settings.get(setting_index) != first.settings.get(setting_index);
        let Some(first_different) = on_port.iter().find(|socket| differs(socket)) else {
            continue;
        };
        for socket in on_port {
            let other = if differs(socket) { first } else { first_different };
            differing.insert(socket.ir_name.clone(), other.ir_name.clone());
        }
    }
    differing
}

/// A problem for each socket setting of `policy` that another listener on the same port doesn't share.
pub(super) fn conflicting_socket_settings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
) -> Vec<Problem> {
    let resources = &context.outcome.resources;
    let translation = &context.outcome.translation;
    let ancestors = PolicyAncestors { resources, translation }.of(policy);

    let mut problems = Vec::new();
    for (setting_index, fields) in FIELDS.into_iter().enumerate() {
        let Some(field) = fields.iter().find(|field| value_at(&policy.spec, field).is_some()) else {
            continue;
        };
        let conflict = ancestors
            .iter()
            .find_map(|ancestor| conflicting_listener(context, ancestor, setting_index));
        let Some((port, other)) = conflict else {
            continue;
        };
        let cause = format!(
            "spec.{field} applies to all of port {port}, and listener {other} there doesn't have the same value"
        );
        let problem = SETTING_OF_PORT.problem(subject.clone(), cause);
        problems.push(problem.at(format!("spec.{field}")).fix(SETTING_OF_PORT.fix));
    }
    problems
}

/// The port and IR name of a listener that shares its port with a listener of `ancestor`, but has another value for
/// the setting at `setting_index` of [`FIELDS`].
fn conflicting_listener(
    context: &ExplainContext<'_>,
    ancestor: &ParentReference,
    setting_index: usize,
) -> Option<(i32, String)> {
    let key = ObjectKey::new(ancestor.namespace.as_deref().unwrap_or_default(), &ancestor.name);
    let gateway = gateway_of(context, &key)?;
    let xds = context.outcome.translation.xds.get(&gateway.ir_key)?;
    let setting = (Arc::clone(&gateway.ir_key), setting_index);
    let differing = context
        .indexes
        .differing_listeners
        .get(&setting, || differing_listeners(xds, setting_index));

    let of_gateway = context.listeners_of(gateway, &Parent::gateway(key.clone()));
    let of_set = context.listeners_of(gateway, &Parent::listener_set(key));
    for listener in of_gateway.iter().chain(of_set) {
        let is_in_section = ancestor
            .section_name
            .as_ref()
            .is_none_or(|name| *name == listener.listener.name);
        if is_in_section && let Some(other) = differing.get(&*listener.ir_name) {
            return Some((listener.listener.port, other.clone()));
        }
    }
    None
}

/// The Gateway `key`, or else the Gateway of the ListenerSet `key`.
fn gateway_of<'c>(context: &ExplainContext<'c>, key: &ObjectKey) -> Option<&'c GatewayContext> {
    if let Some(gateway) = context.gateway(key) {
        return Some(gateway);
    }
    let gateway_key = context.outcome.resources.listener_sets().get(key)?.gateway()?;
    let gateway = context.gateway(&gateway_key)?;
    Some(gateway)
}

/// The problems for the settings of `route` that tell a backend a container port other than the listener's port.
pub(super) fn container_port(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Vec<Problem> {
    let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else {
        return Vec::new();
    };

    let mut problems = Vec::new();
    for rule in ServedRule::at_parent(context, route, parent) {
        if rule.ir.destination.is_some()
            && let Some(ports) = port_mapping(context, ir_key, rule.listener)
        {
            add_container_port_problems(&rule, ports, &mut problems);
        }
    }
    for (listener, served) in parent.layer4_routes() {
        if matches!(served, Layer4Route::Tcp(tcp) if tcp.proxy_protocol.is_some())
            && let Some(ports) = port_mapping(context, ir_key, listener)
            && let Some(policy) = policy_with_proxy_protocol(context, route)
        {
            push_if_new(
                &mut problems,
                ports.problem(policy, PROXY_PROTOCOL.to_owned(), PROXY_HEADER),
            );
        }
    }
    problems
}

/// Adds a problem for each way in which an HTTP rule sends the local port: a PROXY header, or a request header.
fn add_container_port_problems(rule: &ServedRule<'_>, ports: PortMapping, problems: &mut Vec<Problem>) {
    if let Some(setting) = rule.setting(BackendTrafficPolicy, PROXY_PROTOCOL) {
        push_if_new(problems, ports.problem(setting.object, setting.path, PROXY_HEADER));
    }
    for header in &rule.ir.add_request_headers {
        let has_local_port = header
            .value
            .iter()
            .any(|value| value.as_str().contains("%DOWNSTREAM_LOCAL_PORT%"));
        if has_local_port {
            let carrier = format!("the header {}", header.name);
            push_if_new(problems, ports.problem(rule.subject(), rule.path("filters"), &carrier));
        }
    }
}

fn push_if_new(problems: &mut Vec<Problem>, problem: Problem) {
    if !problems.contains(&problem) {
        problems.push(problem);
    }
}

/// A listener's port, and the other port on which Envoy accepts its connections.
#[derive(Clone, Copy)]
struct PortMapping {
    listener: i32,
    container: u32,
}

impl PortMapping {
    /// The problem for the field `path` of `object`, which sends the container port in `carrier`.
    fn problem(self, object: ReportedObject, path: String, carrier: &str) -> Problem {
        let Self { listener, container } = self;
        let cause = format!("{carrier} has the container port {container} instead of the listener's port {listener}");
        CONTAINER_PORT_SENT
            .problem(object, cause)
            .at(path)
            .fix(CONTAINER_PORT_SENT.fix)
    }
}

/// The ports of `listener`, if the local port of its connections isn't the listener's port.
fn port_mapping(context: &ExplainContext<'_>, ir_key: &str, listener: &ListenerDecision) -> Option<PortMapping> {
    let (core, proxy_protocol) = if let Some(http) = context.http_listener(ir_key, &listener.ir_name) {
        (&http.core, &http.proxy_protocol)
    } else {
        let tcp = context.tcp_listener(ir_key, &listener.ir_name)?;
        (&tcp.core, &tcp.proxy_protocol)
    };
    // A load balancer's PROXY header replaces the local port.
    let requires_proxy_header = ProxyProtocolSettings::is_required(proxy_protocol.as_ref());
    if requires_proxy_header || i64::from(core.port) == i64::from(listener.port) {
        return None;
    }
    Some(PortMapping {
        listener: listener.port,
        container: core.port,
    })
}

/// The BackendTrafficPolicy of `route` that sets `proxyProtocol`.
fn policy_with_proxy_protocol(context: &ExplainContext<'_>, route: &RouteFragment) -> Option<ReportedObject> {
    for id in effective_policies::ids_of_route(context, route, BackendTrafficPolicy) {
        let policy = context.outcome.resources.raw_objects().with_id(&id);
        if policy.is_some_and(|policy| value_at(&policy.spec, "proxyProtocol").is_some()) {
            return Some(context.subject_of(ExplainKind::Raw(BackendTrafficPolicy), &id.key));
        }
    }
    None
}

/// The problem for a rule that depends on the client address, on a listener that lets every client name its own.
pub(super) fn chosen_client_address(rule: &ServedRule<'_>, ir_key: &str) -> Option<Problem> {
    let protection = protection_by_address(rule.ir)?;
    let listener = rule.context.http_listener(ir_key, &rule.listener.ir_name)?;
    let SpoofableAddress { path, why, fix } = spoofable_address(listener)?;
    let setting = rule.setting(ClientTrafficPolicy, path)?;
    let cause = format!(
        "{why}, and bypass {protection} of {}",
        rule.context.route_name(&rule.subject())
    );
    Some(
        CLIENT_CHOOSES_ADDRESS
            .problem(setting.object, cause)
            .at(setting.path)
            .fix(fix),
    )
}

/// A setting of a ClientTrafficPolicy that lets every client name its own address.
struct SpoofableAddress {
    path: &'static str,
    why: &'static str,
    fix: &'static str,
}

fn spoofable_address(listener: &HttpListener) -> Option<SpoofableAddress> {
    if listener.client_trust().is_ok_and(|trust| trust.trusts_every_address()) {
        return Some(SpoofableAddress {
            path: "spec.clientIPDetection.xForwardedFor.trustedCIDRs",
            why: "`trustedCIDRs` contains all addresses, so a client can choose its address with X-Forwarded-For",
            fix: "list only the addresses of the load balancers in `trustedCIDRs`",
        });
    }
    if listener
        .proxy_protocol
        .as_ref()
        .is_some_and(|settings| settings.optional)
    {
        return Some(SpoofableAddress {
            path: "spec.proxyProtocol.optional",
            why: "the PROXY header is optional, so a client that connects directly can choose its address by sending one",
            fix: "require the PROXY header, and let only the load balancer reach the port",
        });
    }
    None
}

/// The protection of `route` that depends on the client address.
fn protection_by_address(route: &HttpRoute) -> Option<&'static str> {
    if let Some(security) = &route.security
        && let Some(authorization) = &security.authorization
    {
        let matches_cidrs = authorization
            .rules
            .iter()
            .any(|rule| !rule.principal.client_cidrs.is_empty());
        if matches_cidrs || authorization.uses_client_ip_geo_locations() {
            return Some("the authorization rules");
        }
    }

    let limit = route.traffic.as_ref()?.rate_limit.as_ref()?;
    let global_rules = limit.global.iter().flat_map(|global| &global.rules);
    let local_rules = limit.local.iter().flat_map(|local| &local.rules);
    let limits_by_address = global_rules.chain(local_rules).any(|rule| rule.cidr_match.is_some());
    limits_by_address.then_some("the rate limit")
}
