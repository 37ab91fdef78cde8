//! Traces one request through a fleet's xDS configuration, from the listener to an endpoint. Nothing is sent.
//!
//! The trace evaluates the same resources that Envoy has, in the way Envoy does; tests compare every step with a real
//! Envoy. Where only Envoy can tell which route matches, the answer is undetermined.

#[macro_use(serde_object)]
extern crate gateway_api;
#[macro_use(output_struct)]
extern crate gateway_findings;
#[macro_use]
extern crate macro_rules_attribute;

mod action;
mod aliases;
pub mod backend;
mod check;
mod client;
mod connection;
mod entry_point;
mod envoy_headers;
pub mod exchange;
pub mod filters;
mod foreign;
pub mod gaps;
mod layer4;
pub mod live;
pub mod matching;
mod path;
mod repetition;
pub mod report;
pub mod request;
mod response_override;
pub mod verdict;

use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;

use envoy_types::pb::envoy::config::route::v3::{Route, RouteConfiguration, VirtualHost};
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::HttpConnectionManager;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::http_connection_manager::RouteSpecifier;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::live::{InfraFacts, MaybeKnown};
use gateway_evidence::service::ServiceState;
use gateway_findings::catalogue::NO_SUCCESS;
use gateway_findings::fix::Fix;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::ReportedObject;
use gateway_findings::shell::ShellCommand;
use gateway_findings::words::list;
use gateway_ir::listener::isolation::UnroutedHostname;
use gateway_ir::values::regular_expression::cache::ExpressionCache;
use gateway_reports::diagnose;
use gateway_reports::facts::ExplainContext;
use gateway_reports::traffic::rule::ServedRule;
use gateway_reports::traffic::{BlockedUpgrade, IGNORE_TLS_UPGRADE};
use gateway_translate::decision::ParentOutcome;
use gateway_translate::parent::{Parent, ParentKind};
use gateway_xds::table::route_configuration::with_hosts;
use gateway_xds::table::{ResourceType, XdsResources};
use gateway_xds::{MISSING_CLUSTER, is_misdirected_host};

use self::action::{ActionOutcome, Forward};
use self::client::LocalRejection;
use self::connection::{ConnectionFailure, Handler};
pub use self::entry_point::{AmbiguousGateway, gateways_to_tell_by_address};
use self::entry_point::{EntryPoint, ListenerLookup};
use self::filters::rerouting::{may_reroute, needs_other_filters, with_written_headers};
use self::filters::{ChainInput, FilterReply};
use self::matching::selection::{self, UnsureRoutes};
use self::path::NormalizedPath;
use self::report::{ExpectedResponse, RequirementKind, Trace, UpstreamRequest};
use self::request::Request;
use self::verdict::unrouted::{self, MAX_LISTED_HOSTS, STRIP_TRAILING_DOT};
use self::verdict::{Explanation, Seen, cause};

/// The most Routes that [`possible_routes`] returns.
const MAX_POSSIBLE_ROUTES: usize = 16;

/// Traces `request` at `gateway`, or else at the Gateway that its port, address and the Routes for its host select. The
/// result has the verdict and the warnings of `explain`. Trace many requests with one `context`: it keeps what they share.
///
/// # Errors
/// When more than one Gateway matches.
pub fn trace(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<Trace, AmbiguousGateway> {
    let predicted = predict_at_fleets(context, request, gateway, UnsureRoutes::EndTrace)?;
    let predicted = response_override::with_unused_error_page(context, predicted);
    let ours = check::with_check(context, cause::with_verdict(context, predicted));
    or_at_other_controller(context, ours, gateway)
}

/// Like [`trace`], without the verdict and the warnings of `explain`. It assumes that the routes that it marks as
/// `unsure` don't match.
///
/// # Errors
/// When more than one Gateway matches.
pub fn predict(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<Trace, AmbiguousGateway> {
    let ours = predict_at_fleets(context, request, gateway, UnsureRoutes::Miss)?;
    or_at_other_controller(context, ours, gateway)
}

/// Like [`predict`], for the request as a probe sends it. A probe adds a unique `User-Agent` if the request has none, so
/// the routes that match that header are `unsure`.
///
/// # Errors
/// When more than one Gateway matches.
pub fn predict_probe(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<Trace, AmbiguousGateway> {
    let mut sent = request.clone();
    if sent.protocol.is_http() && sent.header("user-agent").is_none() {
        sent.hide_header("user-agent");
    }
    predict(context, &sent, gateway)
}

/// The Route that takes the request of `prediction`, and then the first of those that may take it instead. These include
/// the Routes that a filter may move it to.
pub fn possible_routes(context: &ExplainContext<'_>, prediction: &Trace) -> Vec<ReportedObject> {
    let mut moved = None;
    if prediction.filters.iter().any(may_reroute) {
        let gateway = prediction.gateway.as_ref().map(ReportedObject::object_key);
        moved = predict_at_fleets(context, &prediction.request, gateway.as_ref(), UnsureRoutes::EndTrace).ok();
    }

    let mut candidates = Vec::from_iter(prediction.winner());
    for trace in moved.iter().chain([prediction]) {
        candidates.extend(trace.considered.iter().filter(|route| route.taken || route.unsure));
    }
    let mut routes: Vec<ReportedObject> = Vec::new();
    for route in candidates.into_iter().filter_map(|route| route.object.as_ref()) {
        if routes.len() < MAX_POSSIBLE_ROUTES && !routes.contains(route) {
            routes.push(route.clone());
        }
    }
    routes
}

/// `ours`, unless no Route of ours takes its request and a Gateway of another controller fits it better.
fn or_at_other_controller(
    context: &ExplainContext<'_>,
    ours: Trace,
    gateway: Option<&ObjectKey>,
) -> Result<Trace, AmbiguousGateway> {
    match context.adopted() {
        Some(adopted) if ours.winner().is_none() && !ours.has_undetermined_route() => {
            let theirs = predict_at_fleets(adopted, &ours.request, gateway, UnsureRoutes::Miss)?;
            Ok(foreign::choose(context, ours, theirs))
        }
        _ => Ok(ours),
    }
}

/// Traces `request` through the fleets of the translation in `context`.
fn predict_at_fleets(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
    unsure_routes: UnsureRoutes<'_>,
) -> Result<Trace, AmbiguousGateway> {
    context.traces.expressions.begin_request();
    let trace = trace_one_hop(context, request, gateway, TracePurpose::Diagnosis, unsure_routes)?;
    Ok(with_redirects(context, trace))
}

/// Follows the redirects that stay on the request's host, and adds a cause if they don't end.
fn with_redirects(context: &ExplainContext<'_>, trace: Trace) -> Trace {
    let gateway = trace
        .gateway
        .as_ref()
        .map(|gateway| ObjectKey::new(&gateway.namespace, &gateway.name));
    let mut visited = vec![trace.request.clone()];
    let mut next = redirected_request(&trace);
    while let Some(request) = next {
        if let Some(endless) = live::redirect::endless(&visited, &request) {
            return cause::with_redirect_loop_cause(context, endless, trace);
        }
        let Ok(hop) = trace_one_hop(
            context,
            &request,
            gateway.as_ref(),
            TracePurpose::Prediction,
            UnsureRoutes::EndTrace,
        ) else {
            break;
        };
        visited.push(request);
        next = redirected_request(&hop);
    }
    trace
}

/// The request that the client sends after `hop`; `None` unless that is a certain redirect to the same host.
fn redirected_request(hop: &Trace) -> Option<Request> {
    if hop.filters.iter().any(|filter| filter.unsure) {
        return None;
    }
    let response = report::Response {
        status: hop.answer.status?,
        location: hop.answer.location.clone(),
        ..report::Response::default()
    };
    let mut next = live::redirect::follow(&hop.request, &response)?;
    if !next.host().eq_ignore_ascii_case(hop.request.host()) {
        return None;
    }
    if let Some(cookie) = hop.request.header("cookie") {
        next.set_header("cookie", cookie);
    }
    Some(next)
}

/// What a trace is for.
#[derive(Clone, Copy, PartialEq)]
enum TracePurpose<'p> {
    /// The outcome of earlier requests is part of the answer.
    Diagnosis,
    /// The configuration alone decides.
    Prediction,
    /// The same, with the backend's side of a request that was refused.
    Repetition(repetition::RefusedRequest<'p>),
}
/// Traces `request` without following redirects.
fn trace_one_hop(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
    purpose: TracePurpose<'_>,
    unsure_routes: UnsureRoutes<'_>,
) -> Result<Trace, AmbiguousGateway> {
    let trace = Trace::new(request);
    let entry = match entry_point::find_entry_point(context, request, gateway)? {
        ListenerLookup::Found(entry) => entry,
        ListenerLookup::Invalid(invalid) => {
            return Ok(ConnectionFailure::NoListener.end_trace(with_entry_point(context, &invalid, trace)));
        }
        ListenerLookup::Unserved(parent) => return Ok(trace_to_unserved_parent(context, &parent, trace)),
        ListenerLookup::NoListener(listening) => return Ok(trace_without_listener(listening, trace)),
    };

    let trace = with_entry_point(context, &entry, trace);
    let trace = trace_from_listener(context, request, &entry, purpose, unsure_routes, trace);
    match context.infra(&entry.ir_key) {
        Some(infra) => Ok(with_proxy_readiness(infra, trace)),
        None => Ok(trace),
    }
}

/// The trace of a request to a Gateway or ListenerSet that can't be served.
fn trace_to_unserved_parent(context: &ExplainContext<'_>, parent: &Parent, trace: Trace) -> Trace {
    let Parent { kind, key } = parent;
    let mut cause = format!(
        "{} {key} has port {} but can't be served as written",
        kind.kind(),
        trace.request.port
    );
    let explained = match kind {
        ParentKind::Gateway => {
            cause.push_str("; its existing proxies keep their previous configuration");
            ExplainKind::Gateway
        }
        ParentKind::ListenerSet => ExplainKind::ListenerSet,
    };
    let layers = diagnose(context, explained, key);
    let error = layers
        .iter()
        .flat_map(|layer| &layer.problems)
        .min_by_key(|problem| problem.severity);
    if let Some(error) = error {
        cause = format!("{cause}. {}: {} ({})", error.object, error.cause, error.code.code());
    }
    let answer = if context.live.is_some() && *kind == ParentKind::Gateway {
        "unknown"
    } else {
        "no connection"
    };
    let command = ShellCommand::explain(kind.kind(), &key.namespace, &key.name);
    let explanation = Explanation {
        decided_by: error.and_then(|error| Explanation::from(error).decided_by),
        ..Explanation::new(cause).fix(command.to_string())
    };
    trace.without_answer(answer, explanation)
}

/// The trace of a request to a port that no Gateway has. `listening` lists the Gateways with their ports.
fn trace_without_listener(listening: Vec<String>, trace: Trace) -> Trace {
    let port = if trace.request.protocol == request::Protocol::Udp {
        "UDP port"
    } else {
        "port"
    };
    let others = if listening.is_empty() {
        format!("no Gateway listens on any {port}")
    } else {
        list(listening, "and")
    };
    let cause = format!("no Gateway listens on {port} {}: {others}", trace.request.port);
    trace.without_answer("no connection", Explanation::new(cause))
}

/// `trace`, arriving at `entry`.
fn with_entry_point(context: &ExplainContext<'_>, entry: &EntryPoint, mut trace: Trace) -> Trace {
    let infra = context.infra(&entry.ir_key);
    if let Some(infra) = infra
        && let Some(MaybeKnown::Is(ServiceState::Present(service))) = &infra.service
    {
        let request = &trace.request;
        let protocol = if request.protocol == request::Protocol::Udp {
            "UDP"
        } else {
            "TCP"
        };
        let mut ports = service.ports.iter();
        let port = ports.find(|port| port.port == i64::from(request.port) && port.protocol == protocol);
        trace.node_port = port.and_then(|port| port.node_port);
        trace.source_ranges.clone_from(&service.source_ranges);
    }
    Trace {
        fleet: entry.ir_key.to_string(),
        addresses: infra.map(|infra| infra.addresses.clone()).unwrap_or_default(),
        gateway: Some(context.subject("Gateway", &entry.gateway)),
        listener: entry.listener.clone(),
        ..trace
    }
}

/// Traces the request from the listener of `entry` onwards.
fn trace_from_listener(
    context: &ExplainContext<'_>,
    request: &Request,
    entry: &EntryPoint,
    purpose: TracePurpose<'_>,
    unsure_routes: UnsureRoutes<'_>,
    mut trace: Trace,
) -> Trace {
    let table = match context.table(&entry.ir_key) {
        Ok(table) => table,
        Err(reason) => return trace_without_snapshot(context, &entry.ir_key, reason, trace),
    };
    let listeners = context.traces.listeners(&entry.ir_key, table);
    let matched = match connection::match_listener(&listeners, entry.port, request) {
        Ok(matched) => matched,
        Err(failure) => {
            // The filter chain may be missing because its listener is invalid.
            if failure == ConnectionFailure::NoFilterChain
                && let Some(invalid) = entry_point::invalid_listener(context, request, Some(&entry.gateway))
            {
                trace = with_entry_point(context, &invalid, trace);
            } else if failure == ConnectionFailure::NoFilterChain {
                trace = unrouted::with_broken_route(context, trace);
            }
            return failure.end_trace(trace);
        }
    };

    trace.requires = matched.requires;
    match matched.handler {
        Handler::Forward(chain) => match chain.name.strip_prefix(UnroutedHostname::CHAIN_PREFIX) {
            Some(listener) => {
                move_to_listener(context, listener, &mut trace);
                let explanation = Explanation::new(describe_unrouted(request.sni())).fix(ATTACH_TO_OWN_LISTENER);
                trace.without_answer("the connection is closed", explanation)
            }
            None => layer4::forwarded(context, table, entry, &chain, trace),
        },
        Handler::Http(manager) => {
            let fleet = TracedFleet {
                context,
                entry,
                ir_key: &entry.ir_key,
                table,
                purpose,
                unsure_routes,
            };
            trace_http_request(&fleet, &matched.listener, &manager, request.clone(), trace)
        }
    }
}

/// The fix for a host that the runtime flag `ListenerIsolation` refuses.
const ATTACH_TO_OWN_LISTENER: &str = "attach a Route for the host to that listener, or correct the URL";

fn describe_unrouted(host: &str) -> String {
    format!("the most specific listener for {host} has no Route for it, and `ListenerIsolation` is enabled")
}

/// Makes `trace` name another listener of its port. The IR name is `namespace/gateway/listener`.
fn move_to_listener(context: &ExplainContext<'_>, ir_name: &str, trace: &mut Trace) {
    let mut parts = ir_name.splitn(3, '/');
    let (Some(namespace), Some(name), Some(listener)) = (parts.next(), parts.next(), parts.next()) else {
        return;
    };
    let gateway = context.subject("Gateway", &ObjectKey::new(namespace, name));
    if trace.gateway.as_ref() == Some(&gateway) || context.may_name_object(&gateway) {
        trace.gateway = Some(gateway);
        listener.clone_into(&mut trace.listener);
    }
}

/// The trace of a request to a fleet that has no snapshot, for this `reason`. A wait for an extension server is no failure.
fn trace_without_snapshot(context: &ExplainContext<'_>, ir_key: &str, reason: String, trace: Trace) -> Trace {
    let made = context.outcome.snapshots.get(ir_key);
    if made.is_some_and(|snapshot| snapshot.held_back.is_none() && !snapshot.open.is_empty()) {
        return Trace {
            answer: ExpectedResponse::without_status("unknown"),
            unknown: Some(reason),
            ..trace
        };
    }
    trace.without_answer("unknown", Explanation::new(reason))
}

/// Traces `request` through `manager`, the HTTP connection manager of the Envoy listener `listener`.
fn trace_http_request(
    fleet: &TracedFleet<'_>,
    listener: &str,
    manager: &HttpConnectionManager,
    mut request: Request,
    mut trace: Trace,
) -> Trace {
    if let Err(rejection) = client::within_header_limit(manager, &request) {
        return trace.with_rejection(rejection);
    }
    if let Err(rejection) = client::without_underscores(manager, &mut request) {
        return trace.with_rejection(rejection);
    }

    if !request.path.is_ascii() {
        return trace.with_rejection(LocalRejection {
            status: 400,
            why: "the URL has characters that aren't ASCII".to_owned(),
            fix: "percent-encode them, as browsers do",
        });
    }
    match path::normalize(manager, &request.path) {
        NormalizedPath::Is(path) => request.path = path,
        NormalizedPath::Refused => {
            return trace.with_rejection(LocalRejection {
                status: 400,
                why: "the path is invalid, or has escaped slashes that aren't allowed".to_owned(),
                fix: "correct the path, or set `spec.path.escapedSlashesAction` in a ClientTrafficPolicy",
            });
        }
        NormalizedPath::Redirect(path) => {
            let warning = "no Route gets the path as it is. To forward it, set `spec.path.escapedSlashesAction: \
                           KeepUnchanged` in a ClientTrafficPolicy, but a backend that decodes `%2F` may then serve paths \
                           that another rule protects";
            trace.warnings.push(warning.to_owned());
            let text = "the path has escaped slashes, and is redirected to the unescaped path";
            return trace.with_redirect(307, text, path);
        }
    }

    // The rest of the trace is for a client that has what the listener requires.
    request.client_certificate |= trace.lacks(RequirementKind::ClientCertificate);
    let prepared = match client::prepare_request(manager, &request, fleet.expressions()) {
        Ok(prepared) => prepared,
        Err(rejection) => return trace.with_rejection(rejection),
    };
    trace.client = prepared.client;
    trace.changes = prepared.changes;
    let mut request = prepared.request;
    if manager.strip_trailing_host_dot {
        request.authority = request::without_trailing_dot(&request.authority);
    }

    let Some(configuration) = route_configuration(fleet, manager, &request.authority) else {
        let cause = format!("the listener {listener} is waiting for its routes");
        return trace.without_answer("no response yet", Explanation::new(cause));
    };
    trace_from_virtual_host(fleet, manager, &configuration, &request, prepared.address, trace)
}

/// Replaces the answer with "no connection" if no proxy is ready. The message doesn't name any Gateway.
fn with_proxy_readiness(infra: &InfraFacts, mut trace: Trace) -> Trace {
    let InfraFacts {
        wanted: _,
        ready,
        behind_service,
        addresses: _,
        service: _,
        unapplied: _,
        trouble,
        remedy,
        rollout,
        processes: _,
        unread_processes: _,
    } = infra;
    let needs_ready_proxy = *behind_service || trouble.is_some();
    if *ready > 0 || !needs_ready_proxy {
        return trace;
    }

    let mut cause = "no proxy of the Gateway is ready".to_owned();
    if let Some(trouble) = trouble
        && remedy.is_some()
    {
        cause.push_str(&format!(": {trouble}"));
    } else if let Some(failure) = rollout {
        // A pod's name has that of its Gateway, so only the kind of cause is given.
        let reason = failure.reason.label().replace('_', " ");
        cause.push_str(&format!(": its pods don't start ({reason})"));
    }
    let fix = match remedy {
        Some(command) => Fix::command(command),
        None => "kubectl gateway proxies".into(),
    };

    trace.answer = ExpectedResponse::without_status("no connection");
    trace.having_seen(Seen::NoProxy, Explanation::new(cause).fix(fix))
}

/// The fleet that a request is traced through.
struct TracedFleet<'a> {
    context: &'a ExplainContext<'a>,
    entry: &'a EntryPoint,
    ir_key: &'a Arc<str>,
    table: &'a XdsResources,
    purpose: TracePurpose<'a>,
    unsure_routes: UnsureRoutes<'a>,
}

impl<'a> TracedFleet<'a> {
    /// The rule that `route` is made from, at the listener of `trace`.
    fn rule_of(&self, route: &Route, trace: &Trace) -> Option<ServedRule<'a>> {
        ServedRule::at_listener(self.context, self.ir_key, &route.name, &trace.listener_ir_name())
    }

    /// The IR name of the listener that has the virtual host `domain`, one of whose routes is `route`.
    fn listener_of(&self, route: &Route, domain: &str, trace: &Trace) -> Option<&'a str> {
        for parent in &self.rule_of(route, trace)?.route.parents {
            if !matches!(&parent.outcome, ParentOutcome::Ours { ir_key, .. } if ir_key == self.ir_key) {
                continue;
            }
            for (listener, _, routes) in parent.attachments() {
                if u32::try_from(listener.port) == Ok(trace.request.port)
                    && routes.iter().any(|served| &*served.hostname == domain)
                {
                    return Some(&*listener.ir_name);
                }
            }
        }
        None
    }

    const fn expressions(&self) -> &ExpressionCache {
        &self.context.traces.expressions
    }
}

/// The trace from the virtual host on: the route, the filters in front of it, and what it does.
fn trace_from_virtual_host(
    fleet: &TracedFleet<'_>,
    manager: &HttpConnectionManager,
    configuration: &RouteConfiguration,
    request: &Request,
    client: Option<IpAddr>,
    mut trace: Trace,
) -> Trace {
    let context = fleet.context;
    let mut route = None;
    let mut backend_routes = Vec::new();
    let mut is_misdirected = false;
    let matched_host = matching::virtual_host(configuration, &request.authority)
        .filter(|(host, _)| !has_no_route_for_own_host(fleet, host, request, &trace));
    if let Some((host, domain)) = matched_host {
        is_misdirected = is_misdirected_host(host);
        if is_misdirected {
            route = host.routes.first();
        } else {
            trace.host = Some(domain.to_owned());
            // Plaintext listeners share their virtual hosts, so a wildcard may be that of a less specific listener.
            if !request.secure
                && domain.starts_with('*')
                && let Some(first) = host.routes.first()
                && let Some(listener) = fleet.listener_of(first, domain, &trace)
            {
                move_to_listener(context, listener, &mut trace);
            }
            route = selection::select_route(context, host, request, fleet.unsure_routes, &mut trace);
            if selection::end_if_unsure(fleet.unsure_routes, &mut trace) {
                return trace;
            }
            let wider = selection::routes_of_wider_hosts(context, configuration, domain, request, route.is_some());
            trace.considered.extend(wider);
        }
        if let Some(route) = route {
            backend_routes = action::backend_routes(host, route);
        }
    }

    if let Some(route) = route
        && let Some(protocol) = action::refused_upgrade(manager, route, request, fleet.expressions())
    {
        return trace.with_rejection(upgrade_rejection(fleet, route, request, &protocol));
    }

    // Filters run even if no route matches.
    let mut rule = route.and_then(|route| fleet.rule_of(route, &trace));
    let joined_route = route.map(|route| action::with_all_clusters(route, &backend_routes));
    let input = ChainInput {
        idle_timeout: manager.stream_idle_timeout,
        is_misdirected: is_refused_over_http2(fleet, request, route, &trace),
        request,
        route: joined_route.as_ref(),
        rule: rule.as_ref(),
        client,
        now: current_time(context),
        cache: &context.traces,
    };
    let filtered = filters::run_chain(manager, input);
    trace.filters = filtered.effects;
    trace.cors_headers = filtered.cors_headers;
    trace.credential_names = rule
        .as_ref()
        .map(report::credentials::names_of_rule)
        .unwrap_or_default();
    if let Some(reply) = filtered.reply {
        let replied = with_filter_reply(fleet, rule.as_ref(), reply, trace);
        return response_override::apply(rule.as_ref(), replied);
    }
    if request.is_websocket()
        && let Some(blocked) = rule.as_ref().and_then(BlockedUpgrade::find)
    {
        let is_certain = blocked.is_certain;
        let problem = blocked.into_problem(NO_SUCCESS);
        let cause = format!("{} ({})", problem.cause, problem.object);
        if is_certain {
            return trace.without_answer("no response", Explanation::new(cause).fixes(problem.fix));
        }
        trace.unknown = Some(format!("it may be that {cause}"));
    }

    // A filter that writes a header makes Envoy select the route again.
    if fleet.unsure_routes != UnsureRoutes::Miss
        && let Some((host, _)) = matched_host
        && let Some(first) = rule
        && let Some(changed) = with_written_headers(first.ir, host, request, &filtered.claims)
    {
        route = selection::select_route(context, host, &changed, fleet.unsure_routes, &mut trace);
        if selection::end_if_unsure(fleet.unsure_routes, &mut trace) {
            return trace;
        }
        rule = route.and_then(|route| fleet.rule_of(route, &trace));
        if fleet.unsure_routes == UnsureRoutes::EndTrace
            && rule.is_some_and(|last| needs_other_filters(first.ir, last.ir))
        {
            let why = "a filter moves the request to a rule with other protections, which may refuse it; a live trace \
                       shows the response";
            trace.unknown = Some(why.to_owned());
        }
        backend_routes = route
            .map(|route| action::backend_routes(host, route))
            .unwrap_or_default();
    }

    match route.zip(matched_host) {
        None => unrouted::end_trace(context, fleet.entry, configuration, request, trace),
        Some((route, _)) if is_misdirected => {
            if belongs_to_unready_protected_listener(fleet, request) {
                trace = unrouted::with_broken_route(context, trace);
            }
            trace.with_rejection(misdirected_rejection(fleet, route, request))
        }
        Some((route, (host, _))) => {
            let mut answered = trace_action(fleet, manager, rule.as_ref(), route, &backend_routes, request, trace);
            if let TracePurpose::Repetition(refused) = fleet.purpose {
                repetition::add_rival(fleet, manager, host, request, refused, &mut answered);
            }
            let answered = response_override::apply(rule.as_ref(), answered);
            filters::ext_proc::with_possible_rerouting(host, route, request, fleet.expressions(), answered)
        }
    }
}

/// Whether `host`, which matches `request`, is a virtual host that returns 404, and the request is for a hostname of its
/// own HTTPS listener. A wildcard for other listeners' hosts can match that too.
fn has_no_route_for_own_host(fleet: &TracedFleet<'_>, host: &VirtualHost, request: &Request, trace: &Trace) -> bool {
    if !request.secure || !is_misdirected_host(host) {
        return false;
    }
    let outcome = host
        .routes
        .first()
        .map(|route| action::evaluate(route, request, fleet.expressions()));
    let Some(xds) = fleet.context.outcome.translation.xds.get(fleet.ir_key) else {
        return false;
    };
    let name = trace.listener_ir_name();
    let requested = request.host().to_ascii_lowercase();
    let listener = xds.http.iter().find(|listener| listener.core.name == name);
    matches!(outcome, Some(ActionOutcome::DirectResponse(404)))
        && listener.is_some_and(|listener| listener.hostnames.contains(&requested) || listener.covers(&requested))
}

/// Whether `request` gets 421 only because it uses HTTP/2. A `route` that returns 421 in every version has its own cause.
fn is_refused_over_http2(fleet: &TracedFleet<'_>, request: &Request, route: Option<&Route>, trace: &Trace) -> bool {
    let Some(xds) = fleet.context.outcome.translation.xds.get(fleet.ir_key) else {
        return false;
    };
    // Only the request as the client sent it still has the headers of the connection.
    if live::needs_http1(&trace.request)
        || !filters::misdirected::refuses(xds, &trace.listener_ir_name(), request, route)
    {
        return false;
    }
    let outcome = route.map(|route| action::evaluate(route, request, fleet.expressions()));
    !matches!(outcome, Some(ActionOutcome::DirectResponse(421)))
}

/// The time of the live evidence, or else of the objects, in seconds since 1970.
fn current_time(context: &ExplainContext<'_>) -> Option<i64> {
    if let Some(now) = context.live.and_then(|live| live.now) {
        return Some(now);
    }
    Some(context.outcome.resources.now()?.unix_seconds())
}

/// Why `route` refuses the upgrade to `protocol` that `request` asks for.
fn upgrade_rejection(fleet: &TracedFleet<'_>, route: &Route, request: &Request, protocol: &str) -> LocalRejection {
    match action::evaluate(route, request, fleet.expressions()) {
        ActionOutcome::DirectResponse(status) | ActionOutcome::Redirect(status, _) if status != 503 => LocalRejection {
            status: 403,
            why: format!(
                "Envoy rejects an upgrade to {protocol} on a route where it responds directly, here with {status}"
            ),
            fix: "trace the request without the Upgrade header to see why the route has no backend",
        },
        _ => LocalRejection {
            status: 403,
            why: format!("the route doesn't allow an upgrade to {protocol}"),
            fix: upgrade_advice(protocol),
        },
    }
}

/// How to serve a request that asks for an upgrade to `protocol`.
fn upgrade_advice(protocol: &str) -> &'static str {
    if protocol.starts_with("TLS/") {
        IGNORE_TLS_UPGRADE
    } else if protocol.eq_ignore_ascii_case("websocket") {
        "list `websocket` in `spec.httpUpgrade` of the BackendTrafficPolicy; a `requestBuffer` needs `mode: LimitOnly`"
    } else {
        "to serve the request without the upgrade, list the protocol in `spec.http1.ignoredUpgradeTypes` of a \
         ClientTrafficPolicy; to pass it on, list it in `spec.httpUpgrade` of a BackendTrafficPolicy, beside `websocket`"
    }
}

/// The trace of a request that a filter stops with `reply`.
fn with_filter_reply(
    fleet: &TracedFleet<'_>,
    rule: Option<&ServedRule<'_>>,
    reply: FilterReply,
    trace: Trace,
) -> Trace {
    let mut trace = trace.with_local_reply(reply.status, &reply.why);
    if let Some(refusal) = reply.refusal {
        trace.observe(Seen::Step, Explanation::new(refusal.cause).fix(refusal.fix));
    } else if let Some(hint) = reply.hint {
        trace.observe(Seen::Step, Explanation::default().fix(hint));
    }

    if reply.status >= 500 {
        with_recent_traffic(fleet, rule, trace)
    } else {
        trace
    }
}

/// Adds what recent requests show about `rule`, unless the prediction ignores them.
fn with_recent_traffic(fleet: &TracedFleet<'_>, rule: Option<&ServedRule<'_>>, trace: Trace) -> Trace {
    match rule {
        Some(rule) if fleet.purpose == TracePurpose::Diagnosis => {
            cause::with_traffic_findings(fleet.ir_key, rule, trace)
        }
        _ => trace,
    }
}

/// The trace of a request that has passed the filters, and gets the action of `route`.
fn trace_action(
    fleet: &TracedFleet<'_>,
    manager: &HttpConnectionManager,
    rule: Option<&ServedRule<'_>>,
    route: &Route,
    backend_routes: &[&Route],
    request: &Request,
    mut trace: Trace,
) -> Trace {
    trace.changes.extend(action::changes(route));
    let unless = unless_filtered(&trace);
    match action::evaluate(route, request, fleet.expressions()) {
        ActionOutcome::Unknown => trace.without_answer(
            "unknown",
            Explanation::new("only Envoy can evaluate the route's action"),
        ),
        ActionOutcome::Redirect(status, location) => {
            let text = format!("redirect to {location}{unless}");
            trace.with_redirect(status, &text, location)
        }
        ActionOutcome::DirectResponse(status) => {
            let trace = trace.with_local_reply(status, &format!("the route responds directly{unless}"));
            if status < 500 {
                return trace;
            }
            let trace = cause::with_configuration_cause(fleet.context, trace);
            if trace.decided_by.is_some() {
                trace.with_local_reply(status, &format!("the rule is broken{unless}"))
            } else {
                trace
            }
        }
        ActionOutcome::Forward(forward) => {
            let forward = action::with_backend_routes(forward, backend_routes, request, fleet.expressions());
            if let (TracePurpose::Repetition(refused), Some(rule)) = (fleet.purpose, rule) {
                repetition::add_plan(fleet, manager, rule, &forward, request, refused, &mut trace);
            }
            trace_to_backends(fleet, rule, &forward, request, trace)
        }
    }
}

/// Why `route`, the route of a virtual host for misdirected requests, refuses `request`.
fn misdirected_rejection(fleet: &TracedFleet<'_>, route: &Route, request: &Request) -> LocalRejection {
    let host = request.host();
    let ActionOutcome::DirectResponse(status @ 421) = action::evaluate(route, request, fleet.expressions()) else {
        if !request.secure {
            return LocalRejection {
                status: 404,
                why: describe_unrouted(host),
                fix: ATTACH_TO_OWN_LISTENER,
            };
        }
        return LocalRejection {
            status: 404,
            why: format!("the connection uses this listener, whose hostname doesn't match {host}"),
            fix: "make the client send that host as its server name (--tls-sni), or serve both names on one listener",
        };
    };
    if host.ends_with('.') {
        let why = format!("{host} has a trailing dot, and a Route for all hosts must not serve a protected host");
        return LocalRejection {
            status,
            why,
            fix: STRIP_TRAILING_DOT,
        };
    }
    if belongs_to_unready_protected_listener(fleet, request) {
        let why = format!("{host} belongs to a protected listener that isn't ready");
        return LocalRejection {
            status,
            why,
            fix: "run `kubectl gateway explain` for the Gateway, and correct that listener",
        };
    }
    if fleet.context.outcome.resources.follows_gateway_api() && request.secure {
        return LocalRejection {
            status,
            why: format!("the connection uses this listener, but {host} belongs to another one"),
            fix: "make the client send that host as its server name (--tls-sni)",
        };
    }
    LocalRejection {
        status,
        why: format!("{host} belongs to a more specific listener, which is protected differently from this one"),
        fix: "send the host as the server name (--tls-sni), or protect both listeners alike",
    }
}

fn belongs_to_unready_protected_listener(fleet: &TracedFleet<'_>, request: &Request) -> bool {
    let Some(ir) = fleet.context.outcome.translation.xds.get(fleet.ir_key) else {
        return false;
    };
    ir.unready_listeners.iter().any(|listener| {
        listener.matches(request.host()) && listener.is_protected && listener.external_port == request.port
    })
}

/// The caveat on a route's response, if the outcome of a filter in front of it can't be predicted.
fn unless_filtered(trace: &Trace) -> &'static str {
    if trace.filters.iter().any(|filter| filter.unsure) {
        ", unless a filter responds first"
    } else {
        ""
    }
}

/// The trace of a request that is forwarded to a backend.
fn trace_to_backends(
    fleet: &TracedFleet<'_>,
    rule: Option<&ServedRule<'_>>,
    forward: &Forward,
    request: &Request,
    mut trace: Trace,
) -> Trace {
    add_upstream_request(forward, request, &mut trace);
    add_backends(fleet, rule, forward, &mut trace);

    if let Some(trouble) = trace.backends.iter().find_map(|backend| backend.trouble.clone()) {
        return with_failing_backends(fleet, forward, &trouble, trace);
    }
    let names: Vec<&str> = trace.backends.iter().map(|backend| backend.name.as_str()).collect();
    trace.answer.text = format!("the response of {}{}", names.join(" or "), unless_filtered(&trace));
    with_recent_traffic(fleet, rule, trace)
}

/// Records the request that the backends see, and the rewrites that they all share.
fn add_upstream_request(forward: &Forward, request: &Request, trace: &mut Trace) {
    if forward.path != request.path && !forward.paths_differ {
        trace.changes.push(format!("rewrites the path to {}", forward.path));
    }
    match &forward.host {
        Some(host) if *host == request.authority => {}
        Some(host) => trace.changes.push(format!("rewrites the host to {host}")),
        None => trace
            .changes
            .push("rewrites the host to the endpoint's hostname".to_owned()),
    }
    trace.sent = Some(UpstreamRequest {
        host: forward.host.clone(),
        path: forward.path.clone(),
    });
}

/// Records the backends of each cluster, and the changes that apply only to that cluster.
fn add_backends(fleet: &TracedFleet<'_>, rule: Option<&ServedRule<'_>>, forward: &Forward, trace: &mut Trace) {
    let use_counters = fleet.purpose == TracePurpose::Diagnosis && !fleet.context.has_request_log(fleet.ir_key);
    let total_weight: u32 = forward.clusters.iter().map(|share| share.weight).sum();
    for share in &forward.clusters {
        // The first such share has listed all unusable backends.
        if share.name == MISSING_CLUSTER && trace.backends.iter().any(|backend| backend.cluster == MISSING_CLUSTER) {
            continue;
        }
        let percent = share
            .weight
            .saturating_mul(100)
            .checked_div(total_weight)
            .unwrap_or_default();
        let mut backends = match rule {
            Some(rule) if share.name == MISSING_CLUSTER => backend::unusable_backends(rule, total_weight),
            _ => Vec::new(),
        };
        if backends.is_empty() {
            backends = backend::backends(
                fleet.context,
                fleet.ir_key,
                fleet.table,
                &share.name,
                percent,
                use_counters,
            );
        }

        let for_backend = match backends.first() {
            Some(backend) if forward.clusters.len() > 1 => format!(" for {}", backend.name),
            _ => String::new(),
        };
        for change in &share.changes {
            trace.changes.push(format!("{change}{for_backend}"));
        }
        trace.backends.extend(backends);
    }
}

/// Sets the answer and the cause if some or all backends fail. `trouble` is the reason of the first.
fn with_failing_backends(fleet: &TracedFleet<'_>, forward: &Forward, trouble: &str, mut trace: Trace) -> Trace {
    let clusters = fleet.table.of(ResourceType::Cluster);
    let lacks_cluster = trace
        .backends
        .iter()
        .any(|backend| clusters.get(&backend.cluster).is_none());
    let status = if lacks_cluster { forward.not_found } else { 503 };

    if trace.backends.iter().all(|backend| backend.trouble.is_some()) && !forward.errors_differ {
        trace = trace.with_local_reply(status, trouble);
    } else {
        let status = if forward.errors_differ {
            "500 or 503".to_owned()
        } else {
            status.to_string()
        };
        let failing = trace.backends.iter().filter(|backend| backend.trouble.is_some());
        let percent: u32 = failing.map(|backend| backend.percent).sum();
        trace.answer.text = format!("{status} from Envoy for {percent} % of such requests: {trouble}");
    }
    cause::with_configuration_cause(fleet.context, trace)
}

/// The route configuration of `manager`, with only the virtual hosts that may match `authority` and the first few others.
fn route_configuration(
    fleet: &TracedFleet<'_>,
    manager: &HttpConnectionManager,
    authority: &str,
) -> Option<Rc<RouteConfiguration>> {
    let Some(RouteSpecifier::Rds(rds)) = &manager.route_specifier else {
        return None;
    };
    let resource = fleet.table.of(ResourceType::Route).get(&rds.route_config_name)?;

    let mut hosts_seen = 0;
    let narrowed = with_hosts(&resource.body, |host| {
        hosts_seen += 1;
        hosts_seen <= MAX_LISTED_HOSTS || host.domains().any(|domain| may_match(domain, authority))
    });
    fleet.context.traces.route_configuration(narrowed)
}

/// Whether `domain` is a wildcard or the start of `authority`, which may end with a port.
fn may_match(domain: &str, authority: &str) -> bool {
    domain.contains('*')
        || authority
            .get(..domain.len())
            .is_some_and(|start| start.eq_ignore_ascii_case(domain))
}
