//! A listener's socket: the settings that apply to its whole port, and the addresses that policies and backends get
//! from it.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawKind::{BackendTrafficPolicy, ClientTrafficPolicy};
use gateway_api::raw_object::RawObject;
use gateway_ir::listener::layer4::Layer4Route;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::xds::Xds;
use gateway_translate::decision::{ListenerDecision, ParentDecision, ParentOutcome, RouteFragment};
use gateway_translate::fleets::fleet::ListenerContext;
use gateway_translate::status::places::PolicyAncestors;
use serde_json::{Value, json};

use crate::reports::facts::{ExplainContext, value_at};
use crate::reports::findings::{CLIENT_CHOOSES_ADDRESS, CONTAINER_PORT_SENT, SETTING_OF_PORT};
use crate::reports::question::ExplainKind;
use crate::reports::report::{Finding, ReportedObject};
use crate::reports::subjects::effective_policies;
use crate::reports::traffic::rule::ServedRule;

const PROXY_PROTOCOL: &str = "spec.proxyProtocol";
const PROXY_HEADER: &str = "the PROXY header for the backend";

/// The fields, in the order of the values of [`sockets`].
const FIELDS: [&[&str]; 5] = [
    &["proxyProtocol", "enableProxyProtocol"],
    &["tcpKeepalive"],
    &["connection.bufferLimit"],
    &["connection.maxAcceptPerSocketEvent"],
    &["timeout.tcp.connectionInspectionTimeout"],
];

/// The name, port and socket settings of each HTTP and TCP listener.
fn sockets(xds: &Xds) -> Vec<(&str, u32, [Value; 5])> {
    macro_rules! socket {
        ($listener:expr) => {{
            let connection = $listener.connection.as_ref();
            let timeout = $listener.timeout.as_ref();
            let values = [
                json!($listener.proxy_protocol),
                json!($listener.tcp_keepalive),
                json!(connection.and_then(|it| it.buffer_limit)),
                json!(connection.and_then(|it| it.max_accept_per_socket_event)),
                json!(timeout.and_then(|it| it.tcp.as_ref()?.connection_inspection_timeout)),
            ];
            ($listener.core.name.as_str(), $listener.core.port, values)
        }};
    }
    xds.http
        .iter()
        .map(|it| socket!(it))
        .chain(xds.tcp.iter().map(|it| socket!(it)))
        .collect()
}

/// A finding for each socket setting of `policy` that another listener on the same port doesn't share.
pub(super) fn conflicting_socket_settings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
) -> Vec<Finding> {
    let resources = &context.outcome.resources;
    let translation = &context.outcome.translation;
    let places = PolicyAncestors { resources, translation }.of(policy);
    let of_field = |(index, fields): (usize, &[&str])| {
        let field = fields.iter().find(|field| value_at(&policy.spec, field).is_some())?;
        let (port, other) = places.iter().find_map(|place| {
            let key = ObjectKey::new(place.namespace.as_deref().unwrap_or_default(), &place.name);
            let of_set = || translation.gateway(&resources.listener_sets().get(&key)?.gateway()?);
            let gateway = translation.gateway(&key).or_else(of_set)?;
            let all = sockets(translation.xds.get(&gateway.ir_key)?);
            let is_meant = |it: &&ListenerContext| {
                it.parent.key == key && place.section_name.as_ref().is_none_or(|name| *name == it.listener.name)
            };
            gateway.listeners.iter().filter(is_meant).find_map(|listener| {
                let (_, port, own) = all.iter().find(|(name, ..)| **name == *listener.ir_name)?;
                let (other, ..) = all
                    .iter()
                    .find(|(_, at, values)| at == port && values.get(index) != own.get(index))?;
                Some((listener.listener.port, *other))
            })
        })?;
        let cause = format!(
            "spec.{field} applies to all of port {port}, and listener {other} there doesn't have the same value"
        );
        Some(
            SETTING_OF_PORT
                .found(subject.clone(), cause)
                .at(format!("spec.{field}"))
                .fix(SETTING_OF_PORT.fix),
        )
    };
    FIELDS.into_iter().enumerate().filter_map(of_field).collect()
}

/// The findings for the settings of `route` that tell a backend a container port other than the listener's port.
pub(super) fn container_port(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Vec<Finding> {
    let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else {
        return Vec::new();
    };
    let Some(xds) = context.outcome.translation.xds.get(ir_key) else {
        return Vec::new();
    };
    let mut findings = Vec::new();
    let mut add = |object: ReportedObject, path: String, what: &str, listener: &ListenerDecision, port: u32| {
        let cause = format!(
            "{what} has the container port {port} instead of the listener's port {}",
            listener.port
        );
        let finding = CONTAINER_PORT_SENT
            .found(object, cause)
            .at(path)
            .fix(CONTAINER_PORT_SENT.fix);
        if !findings.contains(&finding) {
            findings.push(finding);
        }
    };
    for rule in ServedRule::under(context, route, parent).filter(|rule| rule.ir.destination.is_some()) {
        let Some(port) = other_local_port(xds, rule.listener) else {
            continue;
        };
        if let Some(setting) = rule.setting(BackendTrafficPolicy, PROXY_PROTOCOL) {
            add(setting.object, setting.path, PROXY_HEADER, rule.listener, port);
        }
        for header in &rule.ir.add_request_headers {
            if header
                .value
                .iter()
                .any(|value| value.as_str().contains("%DOWNSTREAM_LOCAL_PORT%"))
            {
                add(
                    rule.subject(),
                    rule.path("filters"),
                    &format!("the header {}", header.name),
                    rule.listener,
                    port,
                );
            }
        }
    }
    for (listener, served) in parent.layer4_routes() {
        if matches!(served, Layer4Route::Tcp(tcp) if tcp.proxy_protocol.is_some())
            && let Some(port) = other_local_port(xds, listener)
            && let Some(policy) = policy_with_proxy_protocol(context, route)
        {
            add(policy, PROXY_PROTOCOL.to_owned(), PROXY_HEADER, listener, port);
        }
    }
    findings
}

/// The local port of the listener's connections, if it isn't the listener's port. A load balancer's PROXY header
/// replaces it.
fn other_local_port(xds: &Xds, listener: &ListenerDecision) -> Option<u32> {
    let http = xds.http.iter().map(|it| (&it.core, &it.proxy_protocol));
    let mut all = http.chain(xds.tcp.iter().map(|it| (&it.core, &it.proxy_protocol)));
    let (core, expected) = all.find(|(core, _)| *core.name == *listener.ir_name)?;
    let is_replaced = expected.as_ref().is_some_and(|it| !it.optional);
    (!is_replaced && i64::from(core.port) != i64::from(listener.port)).then_some(core.port)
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

/// The finding for a rule that depends on the client address, on a listener that lets every client name its own.
pub(super) fn chosen_client_address(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Finding> {
    let Some(protection) = protection_by_address(rule.ir) else {
        return Vec::new();
    };
    let Some(xds) = rule.context.outcome.translation.xds.get(ir_key) else {
        return Vec::new();
    };
    let Some(listener) = xds.http.iter().find(|it| *it.core.name == *rule.listener.ir_name) else {
        return Vec::new();
    };
    let (path, why, fix) = if listener.client_trust().is_ok_and(|trust| trust.trusts_every_address()) {
        (
            "spec.clientIPDetection.xForwardedFor.trustedCIDRs",
            "`trustedCIDRs` contains all addresses, so a client can choose its address with X-Forwarded-For",
            "list only the addresses of the load balancers in `trustedCIDRs`",
        )
    } else if listener.proxy_protocol.as_ref().is_some_and(|it| it.optional) {
        (
            "spec.proxyProtocol.optional",
            "the PROXY header is optional, so a client that connects directly can choose its address by sending one",
            "require the PROXY header, and let only the load balancer reach the port",
        )
    } else {
        return Vec::new();
    };
    let Some(setting) = rule.setting(ClientTrafficPolicy, path) else {
        return Vec::new();
    };
    let cause = format!("{why}, and bypass {protection} of {}", rule.subject());
    vec![
        CLIENT_CHOOSES_ADDRESS
            .found(setting.object, cause)
            .at(setting.path)
            .fix(fix),
    ]
}

/// The protection of `route` that depends on the client address.
fn protection_by_address(route: &HttpRoute) -> Option<&'static str> {
    if let Some(authorization) = route.security.as_ref().and_then(|it| it.authorization.as_deref())
        && (authorization.uses_client_ip_geo_locations()
            || authorization
                .rules
                .iter()
                .any(|rule| !rule.principal.client_cidrs.is_empty()))
    {
        return Some("the authorization rules");
    }
    let limit = route.traffic.as_ref()?.rate_limit.as_ref()?;
    let global = limit.global.iter().flat_map(|it| &it.rules);
    let mut rules = global.chain(limit.local.iter().flat_map(|it| &it.rules));
    rules.any(|rule| rule.cidr_match.is_some()).then_some("the rate limit")
}
