//! Traces one request through a fleet's xDS configuration, from the listener to an endpoint. Nothing is sent.
//!
//! The trace evaluates the same resources that Envoy has, in the way Envoy does; a test compares every step with a real
//! Envoy.

mod action;
pub(crate) mod backend;
mod cause;
mod client;
mod connection;
pub mod direct;
mod entry_point;
pub(crate) mod filters;
pub mod journey;
mod layer4;
pub mod live;
pub(crate) mod matching;
mod path;
pub mod report;
pub mod request;
pub mod serving;
mod string_match;

use std::net::IpAddr;
use std::sync::Arc;

use action::{ActionOutcome, Forward};
use client::{LocalRejection, PreparedRequest};
use connection::{ConnectionFailure, Handler};
pub use entry_point::{AmbiguousGateway, gateways_to_tell_by_address};
use entry_point::{EntryPoint, ListenerLookup};
use envoy_types::pb::envoy::config::route::v3::{Route, RouteConfiguration, VirtualHost};
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::HttpConnectionManager;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::http_connection_manager::RouteSpecifier;
use filters::{ChainInput, ChainResult};
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_xds::is_misdirected_host;
use gateway_xds::table::route_configuration::with_hosts;
use gateway_xds::table::{ResourceType, XdsResources};
use matching::Mismatch;
use path::NormalizedPath;
use prost::Message as _;
use report::{ExpectedResponse, RouteCandidate, Trace, UpstreamRequest};
use request::Request;

use crate::reports::facts::ExplainContext;
use crate::reports::facts::evidence::InfraFacts;
use crate::reports::facts::provenance::source_object;
use crate::reports::fix::Fix;
use crate::reports::shell::ShellCommand;
use crate::reports::traffic::rule::ServedRule;
use crate::reports::words::{count, list};

/// The limit on non-matching routes that are listed: a host can have thousands.
const MAX_LISTED_ROUTES: usize = 100;

/// How many hosts are listed when none matches a request.
const MAX_LISTED_HOSTS: usize = 5;

/// How many redirects a browser follows.
const MAX_REDIRECTS: usize = 20;

/// Traces `request` at `gateway`, or else at the Gateway that its port, address and the Routes for its host select. The
/// result has the verdict and the warnings of `explain`.
///
/// # Errors
/// When more than one Gateway matches.
pub fn trace(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<Trace, AmbiguousGateway> {
    Ok(cause::with_verdict(context, predict(context, request, gateway)?))
}

/// Like [`trace`], without the verdict and the warnings of `explain`.
///
/// # Errors
/// When more than one Gateway matches.
pub fn predict(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<Trace, AmbiguousGateway> {
    trace_one_hop(context, request, gateway, RecentTraffic::Considered).map(|trace| with_redirects(context, trace))
}

/// Follows the redirects that stay on the request's host, and adds a cause if they don't end.
fn with_redirects(context: &ExplainContext<'_>, trace: Trace) -> Trace {
    let gateway = trace.gateway.as_ref().map(|it| ObjectKey::new(&it.namespace, &it.name));
    let first = &trace.request;
    let next = |from: &Trace| {
        let location = from
            .answer
            .location
            .as_deref()
            .filter(|_| from.filters.iter().all(|it| !it.unsure))?;
        let to = Request::parse("GET", location, &[], None)
            .ok()
            .filter(|to| to.host() == first.host())?;
        let keeps_method = matches!(from.answer.status, Some(307 | 308));
        let method = if keeps_method {
            from.request.method.clone()
        } else {
            to.method.clone()
        };
        Some(Request {
            method,
            headers: first.headers.clone(),
            from: first.from,
            ..to
        })
    };
    let mut seen = vec![first.to_string()];
    let mut hop = next(&trace);
    while let Some(request) = hop {
        let url = request.to_string();
        if seen.contains(&url) {
            return cause::of_redirect_loop(context, &format!("it leads back to {url}"), trace);
        }
        if seen.len() > MAX_REDIRECTS {
            return cause::of_redirect_loop(
                context,
                &format!("it hasn't ended after {MAX_REDIRECTS} redirects"),
                trace,
            );
        }
        seen.push(url);
        hop = trace_one_hop(context, &request, gateway.as_ref(), RecentTraffic::Ignored)
            .ok()
            .as_ref()
            .and_then(next);
    }
    trace
}

/// Whether the outcome of earlier requests is part of a prediction.
#[derive(Clone, Copy, PartialEq)]
enum RecentTraffic {
    Considered,
    Ignored,
}

fn trace_one_hop(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
    traffic: RecentTraffic,
) -> Result<Trace, AmbiguousGateway> {
    let trace = Trace::new(request);
    let entry = match entry_point::find_entry_point(context, request, gateway)? {
        ListenerLookup::Found(entry) => entry,
        ListenerLookup::Invalid(invalid) => {
            return Ok(ConnectionFailure::NoListener.end_trace(with_entry_point(context, &invalid, trace)));
        }
        ListenerLookup::Unserved(idle) => {
            let cause = format!(
                "Gateway {idle} has port {} but can't be served as written; its existing proxies keep their previous \
                 configuration",
                request.port
            );
            let answer = if context.live.is_some() {
                "unknown"
            } else {
                "no connection"
            };
            let mut trace = trace.without_answer(answer, cause);
            trace.fix.push(
                ShellCommand::explain("Gateway", &idle.namespace, &idle.name)
                    .to_string()
                    .into(),
            );
            return Ok(trace);
        }
        ListenerLookup::NoListener(others) => {
            let port = if request.protocol == request::Protocol::Udp {
                "UDP port"
            } else {
                "port"
            };
            let others = if others.is_empty() {
                format!("no Gateway listens on any {port}")
            } else {
                list(others, "and")
            };
            let cause = format!("no Gateway listens on {port} {}: {others}", request.port);
            return Ok(trace.without_answer("no connection", cause));
        }
    };
    let trace = trace_from_listener(
        context,
        request,
        &entry,
        traffic,
        with_entry_point(context, &entry, trace),
    );
    Ok(match context.infra(&entry.ir_key) {
        Some(infra) => with_proxy_readiness(infra, trace),
        None => trace,
    })
}

/// `trace`, arriving at `entry`.
fn with_entry_point(context: &ExplainContext<'_>, entry: &EntryPoint, trace: Trace) -> Trace {
    Trace {
        fleet: entry.ir_key.to_string(),
        addresses: context
            .infra(&entry.ir_key)
            .map(|infra| infra.addresses.clone())
            .unwrap_or_default(),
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
    traffic: RecentTraffic,
    trace: Trace,
) -> Trace {
    let table = match context.table(&entry.ir_key) {
        Ok(table) => table,
        Err(reason) => return trace.without_answer("unknown", reason),
    };
    let matched = match connection::match_listener(table, entry.port, request) {
        Ok(matched) => matched,
        Err(ConnectionFailure::NoFilterChain)
            if let Some(invalid) = entry_point::invalid_listener(context, request, Some(&entry.gateway)) =>
        {
            return ConnectionFailure::NoFilterChain.end_trace(with_entry_point(context, &invalid, trace));
        }
        Err(closed) => return closed.end_trace(trace),
    };
    let trace = Trace {
        requires: matched.requires,
        ..trace
    };
    let manager = match matched.handler {
        Handler::Http(manager) => manager,
        Handler::Forward {
            chain,
            clusters,
            terminates_tls,
        } => {
            return layer4::forwarded(context, table, entry, (&chain, &clusters), terminates_tls, trace);
        }
    };
    let mut request = request.clone();
    let sized = client::within_header_limit(&manager, &request);
    if let Err(refused) = sized.and_then(|()| client::without_underscores(&manager, &mut request)) {
        return trace.with_rejection(refused);
    }
    match path::normalize(&manager, &request.path) {
        NormalizedPath::Is(path) => request.path = path,
        NormalizedPath::Refused => {
            return trace.with_rejection(LocalRejection {
                status: 400,
                why: "the path is invalid, or has escaped slashes that aren't allowed".to_owned(),
                fix: "correct the path",
            });
        }
        NormalizedPath::Redirect(path) => {
            let mut trace = trace.with_local_reply(
                307,
                "the path has escaped slashes, and is redirected to the unescaped path",
            );
            trace.answer.location = Some(path);
            return trace;
        }
    }
    let PreparedRequest {
        mut request,
        client,
        address,
        changes,
    } = match client::prepare_request(&manager, &request) {
        Ok(arrived) => arrived,
        Err(refused) => return trace.with_rejection(refused),
    };
    let trace = Trace {
        client,
        changes,
        ..trace
    };
    if manager.strip_trailing_host_dot {
        request.authority = request::without_trailing_dot(&request.authority);
    }
    let configuration = match &manager.route_specifier {
        Some(RouteSpecifier::Rds(rds)) => route_configuration(table, &rds.route_config_name, &request.authority),
        _ => None,
    };
    let Some(configuration) = configuration else {
        let cause = format!("the listener {} is waiting for its routes", matched.listener);
        return trace.without_answer("no response yet", cause);
    };
    let fleet = TracedFleet {
        context,
        ir_key: &entry.ir_key,
        table,
        traffic,
    };
    let mut trace = trace_from_virtual_host(&fleet, &manager, &configuration, &request, address, trace);
    if trace.host.is_some() || trace.answer.status != Some(404) {
        return trace;
    }
    if request.address.parse::<IpAddr>().is_ok() && request.host() == request.address {
        trace.fix = vec!["specify the host: -H 'Host: NAME'".into()];
    } else if !entry.unmatched_hostnames.is_empty() {
        let names = list(&entry.unmatched_hostnames, "and");
        trace.cause = Some(format!("the listener {} serves only {names}", entry.listener));
        trace.fix = vec![
            format!(
                "correct the URL, or add a listener for {} to the Gateway",
                request.host()
            )
            .into(),
        ];
    }
    trace
}

/// Replaces the answer with "no connection" if no proxy is ready. The message doesn't name any Gateway.
fn with_proxy_readiness(infra: &InfraFacts, mut trace: Trace) -> Trace {
    let InfraFacts {
        wanted: _,
        ready,
        behind_service,
        addresses: _,
        trouble,
        remedy,
        rollout,
    } = infra;
    if *ready > 0 || !(*behind_service || trouble.is_some()) {
        return trace;
    }
    // A pod's name has that of its Gateway, so only the kind of cause is given.
    let failing = rollout
        .as_ref()
        .map(|it| format!("its pods don't start ({})", it.reason.label().replace('_', " ")));
    let why = trouble
        .clone()
        .filter(|_| remedy.is_some())
        .or(failing)
        .map(|trouble| format!(": {trouble}"))
        .unwrap_or_default();
    trace.answer = ExpectedResponse {
        status: None,
        text: "no connection".to_owned(),
        location: None,
    };
    trace.cause = Some(format!("no proxy of the Gateway is ready{why}"));
    trace.fix = vec![
        remedy
            .as_ref()
            .map_or_else(|| "kubectl gateway proxies".into(), Fix::command),
    ];
    trace
}

/// The fleet that a request is traced through.
struct TracedFleet<'a> {
    context: &'a ExplainContext<'a>,
    ir_key: &'a Arc<str>,
    table: &'a XdsResources,
    traffic: RecentTraffic,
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
    let host = matching::virtual_host(configuration, &request.authority);
    let misdirected = host.map(|(host, _)| host).filter(|host| is_misdirected_host(host));
    let route = match misdirected {
        Some(host) => host.routes.first(),
        None => host.and_then(|host| select_route(fleet.context, host, request, &mut trace)),
    };
    if let Some(protocol) = route.and_then(|route| action::refused_upgrade(manager, route, request)) {
        let (why, fix) = match route.map(|route| action::evaluate(route, request)) {
            Some(ActionOutcome::DirectResponse(status) | ActionOutcome::Redirect(status, _)) if status != 503 => (
                format!(
                    "Envoy rejects an upgrade to {protocol} on a route where it responds directly, here with {status}"
                ),
                "trace the request without the Upgrade header to see why the route has no backend",
            ),
            _ => (
                format!("the route doesn't allow an upgrade to {protocol}"),
                "list the protocol in `spec.httpUpgrade` of a BackendTrafficPolicy; WebSocket is the default, except with `requestBuffer`",
            ),
        };
        return trace.with_rejection(LocalRejection { status: 403, why, fix });
    }
    let context = fleet.context;
    let rule = route.and_then(|route| ServedRule::named(context, fleet.ir_key, &route.name, Some(&trace.listener)));
    let now = context
        .live
        .and_then(|live| live.now)
        .or_else(|| Some(context.outcome.resources.now()?.unix_seconds()));
    let shares = host
        .zip(route)
        .map(|((host, _), route)| action::backend_routes(host, route))
        .unwrap_or_default();
    let joined = route.map(|route| action::with_all_clusters(route, &shares));
    let ChainResult {
        effects,
        answer,
        refusal,
        hint,
    } = filters::run_chain(
        manager,
        ChainInput {
            request,
            route: joined.as_ref(),
            rule: rule.as_ref(),
            client,
            now,
        },
    );
    trace.filters = effects;
    if let Some((status, why)) = answer {
        let (cause, fix) = refusal.unzip();
        let trace = Trace {
            cause,
            fix: fix.or(hint).into_iter().map(Fix::from).collect(),
            ..trace.with_local_reply(status, &why)
        };
        return match rule.filter(|_| status >= 500 && fleet.traffic == RecentTraffic::Considered) {
            Some(rule) => cause::of_traffic(fleet.ir_key, &rule, trace),
            None => trace,
        };
    }
    if let (Some(_), Some(route)) = (misdirected, route) {
        return trace.with_rejection(misdirected_rejection(fleet, route, request));
    }
    let Some(route) = route else {
        return trace_without_route(fleet.context, configuration, request, trace);
    };
    trace.changes.extend(action::changes(route));
    let unless = unless_filtered(&trace);
    match action::evaluate(route, request) {
        ActionOutcome::Unknown => {
            trace.without_answer("unknown", "only Envoy can evaluate the route's action".to_owned())
        }
        ActionOutcome::Redirect(status, location) => {
            trace = trace.with_local_reply(status, &format!("redirect to {location}{unless}"));
            trace.answer.location = Some(location);
            trace
        }
        ActionOutcome::DirectResponse(status) => {
            trace = trace.with_local_reply(status, &format!("the route responds directly{unless}"));
            if status >= 500 {
                cause::of_configuration(context, trace)
            } else {
                trace
            }
        }
        ActionOutcome::Forward(forward) => {
            let forward = action::with_backend_routes(forward, &shares, request);
            trace_to_backends(fleet, rule.as_ref(), &forward, request, trace)
        }
    }
}

/// Why `route`, the route of a virtual host for misdirected requests, refuses `request`.
fn misdirected_rejection(fleet: &TracedFleet<'_>, route: &Route, request: &Request) -> LocalRejection {
    let host = request.host();
    let ActionOutcome::DirectResponse(status @ 421) = action::evaluate(route, request) else {
        return LocalRejection {
            status: 404,
            why: format!("the connection uses this listener, but another listener serves {host}"),
            fix: "open a separate connection for that name (--tls-sni)",
        };
    };
    if host.ends_with('.') {
        let why = format!("{host} has a trailing dot, and a Route for all hosts must not serve a protected host");
        let fix = "remove the dot, or set `host.stripTrailingHostDot` in a ClientTrafficPolicy";
        return LocalRejection { status, why, fix };
    }
    let xds = fleet.context.outcome.translation.xds.get(fleet.ir_key);
    let is_unready = xds
        .iter()
        .flat_map(|xds| &xds.unready_listeners)
        .any(|listener| listener.matches(host) && listener.is_protected && listener.external_port == request.port);
    if is_unready {
        let why = format!("{host} belongs to a protected listener that isn't ready");
        return LocalRejection {
            status,
            why,
            fix: "fix that listener; `kubectl gateway status -A` shows its error",
        };
    }
    LocalRejection {
        status,
        why: format!("{host} belongs to a more specific listener, which is protected differently from this one"),
        fix: "send the host as the server name (--tls-sni), or protect both listeners alike",
    }
}

/// The caveat on a route's response, if the outcome of a filter in front of it can't be predicted.
fn unless_filtered(trace: &Trace) -> &'static str {
    if trace.filters.iter().any(|it| it.unsure) {
        ", unless a filter responds first"
    } else {
        ""
    }
}

/// Finds the route that matches `request`, and records the routes considered in `trace`.
fn select_route<'c>(
    context: &ExplainContext<'_>,
    (host, domain): (&'c VirtualHost, &str),
    request: &Request,
    trace: &mut Trace,
) -> Option<&'c Route> {
    trace.host = Some(domain.to_owned());
    let earlier = host.routes.iter().zip(host.routes.iter().skip(1));
    let routes = earlier
        .filter(|(route, next)| !action::is_backend_route(route, next))
        .map(|(route, _)| route);
    let routes = routes.chain(host.routes.last());
    trace.routes = routes.clone().count();
    let mut winner: Option<&Route> = None;
    for route in routes {
        let is_full = trace.considered.len() >= MAX_LISTED_ROUTES;
        if is_full && winner.is_some() {
            break;
        }
        let matches = route.r#match.as_ref();
        let miss = matches.map_or(Some(Mismatch::Unknown), |wanted| {
            matching::route_mismatch(wanted, request)
        });
        let fits = miss.is_none();
        let unsure = winner.is_none() && miss.as_ref().is_some_and(Mismatch::is_unsure);
        let taken = fits && winner.is_none();
        let why = match &miss {
            Some(miss) => miss.to_string(),
            None if taken => String::new(),
            None => "also matches, but an earlier route takes precedence".to_owned(),
        };
        if unsure && matches!(miss, Some(Mismatch::Redacted(_))) {
            let note = format!("another route may match: {why}");
            trace.redacted.extend((!trace.redacted.contains(&note)).then_some(note));
        }
        if taken {
            winner = Some(route);
        }
        if is_full && !taken && !unsure {
            continue;
        }
        let (object, rule) = source_object(context, &route.name).unzip();
        let matches = matches.map(matching::describe_match).unwrap_or_default();
        trace.considered.push(RouteCandidate {
            object,
            rule: rule.flatten(),
            matches,
            taken,
            fits,
            unsure,
            why,
        });
    }
    winner
}

/// The trace of a request that matches no route.
fn trace_without_route(
    context: &ExplainContext<'_>,
    configuration: &RouteConfiguration,
    request: &Request,
    mut trace: Trace,
) -> Trace {
    if let Some(domain) = trace.host.clone() {
        trace = trace.with_local_reply(404, "no route matches");
        trace.cause = Some(format!(
            "host {domain} has {}, and none matches",
            count(trace.routes, "route")
        ));
        trace
            .fix
            .push("add a rule that matches the request, or correct the URL".into());
        return trace;
    }
    let own = configuration
        .virtual_hosts
        .iter()
        .filter(|host| !is_misdirected_host(host));
    let domains = own.flat_map(|host| &host.domains);
    let domains: Vec<&str> = domains.map(String::as_str).take(MAX_LISTED_HOSTS).collect();
    trace = trace.with_local_reply(404, "no route for this host");
    trace.cause = Some(match domains.as_slice() {
        [] => "the listener has no route at all".to_owned(),
        some => format!(
            "there are routes for {}, and none for {}",
            some.join(", "),
            request.host()
        ),
    });
    let routes = context.outcome.resources.http_routes().iter();
    let meant = routes
        .filter(|it| it.spec.hostnames.iter().any(|name| name == request.host()))
        .map(|it| it.key());
    let next = match context.visible("httproutes", meant).first() {
        Some(ObjectKey { namespace, name }) => ShellCommand::explain("HTTPRoute", namespace, name).to_string(),
        None => format!(
            "add {} to `spec.hostnames` of a Route, or correct the URL",
            request.host()
        ),
    };
    trace.fix.push(next.into());
    trace
}

/// The trace of a request that is forwarded to a backend.
fn trace_to_backends(
    fleet: &TracedFleet<'_>,
    rule: Option<&ServedRule<'_>>,
    forward: &Forward,
    request: &Request,
    mut trace: Trace,
) -> Trace {
    let TracedFleet {
        context,
        ir_key,
        table,
        traffic,
    } = fleet;
    let use_counters = *traffic == RecentTraffic::Considered && !context.has_request_log(ir_key);
    let Forward {
        clusters,
        not_found,
        host,
        path,
        paths_differ,
    } = forward;
    if *path != request.path && !paths_differ {
        trace.changes.push(format!("rewrites the path to {path}"));
    }
    match host {
        Some(host) if *host != request.authority => trace.changes.push(format!("rewrites the host to {host}")),
        None => trace
            .changes
            .push("rewrites the host to the endpoint's hostname".to_owned()),
        Some(_) => {}
    }
    trace.sent = Some(UpstreamRequest {
        host: host.clone(),
        path: path.clone(),
    });
    let total: u32 = clusters.iter().map(|share| share.weight).sum();
    for share in clusters {
        let percent = share.weight.saturating_mul(100).checked_div(total).unwrap_or_default();
        let backends = backend::backends(context, ir_key, table, &share.name, percent, use_counters);
        let only = backends
            .first()
            .filter(|_| clusters.len() > 1)
            .map(|backend| format!(" for {}", backend.name));
        let only = only.unwrap_or_default();
        trace
            .changes
            .extend(share.changes.iter().map(|change| format!("{change}{only}")));
        trace.backends.extend(backends);
    }
    let failing = trace.backends.iter().filter(|backend| backend.trouble.is_some());
    let lost: u32 = failing.clone().map(|backend| backend.percent).sum();
    let Some(trouble) = failing.clone().find_map(|backend| backend.trouble.clone()) else {
        let names: Vec<&str> = trace.backends.iter().map(|backend| backend.name.as_str()).collect();
        trace.answer.text = format!("the response of {}{}", names.join(" or "), unless_filtered(&trace));
        return match rule.filter(|_| *traffic == RecentTraffic::Considered) {
            Some(rule) => cause::of_traffic(ir_key, rule, trace),
            None => trace,
        };
    };
    let is_missing = trace
        .backends
        .iter()
        .any(|backend| table.of(ResourceType::Cluster).get(&backend.cluster).is_none());
    let status = if is_missing { *not_found } else { 503 };
    if failing.count() == trace.backends.len() {
        trace = trace.with_local_reply(status, &trouble);
    } else {
        trace.answer.text = format!("{status} from Envoy for {lost} % of such requests: {trouble}");
    }
    cause::of_configuration(context, trace)
}

/// The route configuration `name`, with only the virtual hosts that may match `authority` and the first few others.
fn route_configuration(table: &XdsResources, name: &str, authority: &str) -> Option<RouteConfiguration> {
    let may_fit = |domain: &str| {
        domain.contains('*')
            || authority
                .get(..domain.len())
                .is_some_and(|host| host.eq_ignore_ascii_case(domain))
    };
    let mut seen = 0;
    let some = with_hosts(&table.of(ResourceType::Route).get(name)?.body, |host| {
        seen += 1;
        seen <= MAX_LISTED_HOSTS || host.domains().any(may_fit)
    });
    RouteConfiguration::decode(some.as_slice()).ok()
}
