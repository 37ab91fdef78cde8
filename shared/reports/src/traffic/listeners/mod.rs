//! What arrives at each listener, and the findings for traffic that reaches no Route.

mod handshakes;
pub mod request_headers;

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::RawKind::ClientTrafficPolicy;
use gateway_evidence::cause::Cause;
use gateway_evidence::health::{NEARLY_ALL_PERCENT, NOTABLE_PERCENT, is_at_least_percent};
use gateway_evidence::requests::{ListenerId, MIN_STREAK, OutcomeGroup, RuleRequests};
use gateway_findings::catalogue::{NO_ROUTE_MATCHES, NO_SUCCESS};
use gateway_findings::report::{Finding, ReportedObject, Severity};
use gateway_ir::listener::CoreListenerDetails;
use gateway_ir::xds::Xds;

use self::handshakes::{GatewayListener, listener_names};
use super::{history, stages};
use crate::facts::ExplainContext;
use crate::facts::traffic::ListenerTraffic;

/// The share of the stopped traffic, in percent, from which a second cause gets a finding too.
const SECOND_CAUSE_PERCENT: u64 = 25;

/// A part of the response code details, the ClientTrafficPolicy field that decides about such requests, and the fix.
const REJECTIONS: &[(&str, &str, &str)] = &[
    (
        "underscore",
        "spec.headers.withUnderscoresAction",
        "remove the underscores from the header names, or set `spec.headers.withUnderscoresAction` in a ClientTrafficPolicy",
    ),
    (
        "low_version",
        "spec.http1.http10",
        "use HTTP/1.1, or set `spec.http1.http10` in a ClientTrafficPolicy",
    ),
    (
        "path_normalization_failed",
        "spec.path.escapedSlashesAction",
        "remove `%2F` and `%5C` from the paths, or set `spec.path.escapedSlashesAction` in a ClientTrafficPolicy",
    ),
    (
        "request_header_timeout",
        "spec.timeout.http.requestHeadersReceivedTimeout",
        "find out why clients send their headers so slowly",
    ),
    (
        "codec_error",
        "spec.proxyProtocol",
        "check that clients speak HTTP to this port: TLS needs an HTTPS listener, and a PROXY header needs \
         `spec.proxyProtocol` in a ClientTrafficPolicy",
    ),
];

/// The traffic of the listeners that share a filter chain, or a port.
#[derive(Default)]
struct ListenerCounts<'f> {
    listeners: Vec<&'f CoreListenerDetails>,
    connections: RuleRequests,
    requests: RuleRequests,
}

/// The counts of each group of listeners, by their fleet and their IR names.
type CountsByListeners<'f> = BTreeMap<(&'f Arc<str>, Vec<&'f str>), ListenerCounts<'f>>;

/// The traffic of every listener that has had any.
pub(crate) fn all_traffic<'f>(context: &'f ExplainContext<'_>) -> &'f [ListenerTraffic] {
    context.listener_traffic.get_or_init(|| {
        let groups = count_by_listeners(context);
        let mut traffic = Vec::new();
        for ((ir_key, names), counts) in &groups {
            traffic.extend(evaluate(context, ir_key, counts, successes_at(&groups, ir_key, names)));
        }
        traffic
    })
}

/// Groups the logged connections and requests by the listeners that they were meant for.
fn count_by_listeners<'f>(context: &ExplainContext<'f>) -> CountsByListeners<'f> {
    let mut groups = CountsByListeners::new();
    let Some(recent) = context.live.and_then(|live| live.requests.as_ref()) else {
        return groups;
    };
    for (id, logged) in recent.iter().filter(|(_, logged)| logged.total() > 0) {
        let Some(xds) = context.outcome.translation.xds.get(&id.ir_key) else {
            continue;
        };
        let Some(listener) = logged_listener(&id.rule) else {
            continue;
        };
        let listeners = ir_listeners(xds, listener);
        let names = listeners.iter().map(|core| core.name.as_str()).collect();

        let counts = groups.entry((&id.ir_key, names)).or_default();
        counts.listeners = listeners;
        if listener.counts_connections {
            counts.connections.merge(logged.clone());
        } else {
            counts.requests.merge(logged.clone());
        }
    }
    groups
}

/// The listener that the counts with this `name` belong to; `None` if they are those of a rule.
fn logged_listener(name: &str) -> Option<ListenerId<'_>> {
    if name.is_empty() {
        // An Envoy without token buckets doesn't log the port.
        return Some(ListenerId {
            counts_connections: false,
            port: 0,
            chain: "",
        });
    }
    ListenerId::parse(name)
}

/// What has got past some listeners.
#[derive(Clone, Copy, Default)]
struct Successes {
    accepted_connections: u64,
    routed_requests: u64,
}

/// The successes of all `groups` of a fleet that share a listener with `names`.
fn successes_at(groups: &CountsByListeners<'_>, ir_key: &Arc<str>, names: &[&str]) -> Successes {
    let mut successes = Successes::default();
    for ((other_key, other_names), counts) in groups {
        if *other_key == ir_key && other_names.iter().any(|name| names.contains(name)) {
            successes.accepted_connections += counts.connections.succeeded;
            successes.routed_requests += counts.requests.succeeded;
        }
    }
    successes
}

/// The IR listeners that the traffic of `id` was meant for.
fn ir_listeners<'f>(xds: &'f Xds, id: ListenerId<'_>) -> Vec<&'f CoreListenerDetails> {
    let is_on_port = |core: &CoreListenerDetails| core.port == u32::from(id.port);
    let mut listeners = Vec::new();
    for listener in &xds.http {
        // Port 0 stands for any port. Listeners without TLS share a filter chain.
        let has_port = id.port == 0 || is_on_port(&listener.core);
        let has_chain = id.chain.is_empty() || listener.tls.is_none() || listener.core.name == id.chain;
        if has_port && has_chain {
            listeners.push(&listener.core);
        }
    }
    for listener in xds.tcp.iter().filter(|listener| is_on_port(&listener.core)) {
        if id.chain.is_empty() || listener.routes.iter().any(|route| route.name == id.chain) {
            listeners.push(&listener.core);
        }
    }
    listeners
}

/// Judges `counts`. `successes` include those of other counts that may be meant for one of its listeners.
fn evaluate(
    context: &ExplainContext<'_>,
    ir_key: &Arc<str>,
    counts: &ListenerCounts<'_>,
    successes: Successes,
) -> Option<ListenerTraffic> {
    let listeners = gateway_listeners(context, ir_key, &counts.listeners)?;
    let first = counts.listeners.first()?;
    let xds = context.outcome.translation.xds.get(ir_key)?;
    let connections = with_proxy_headers(context, ir_key, first, &counts.connections);

    let mut findings = connection_findings(context, &listeners, &connections, successes);
    findings.extend(request_findings(context, &listeners, &counts.requests));
    findings.dedup_by(|a, b| a.code == b.code && a.path == b.path);

    let names = listener_names(&listeners);
    let mut distributions = Vec::new();
    distributions.extend(stages::distribution(&names, "connection", &connections));
    distributions.extend(stages::distribution(&names, "request", &counts.requests));

    Some(ListenerTraffic {
        ir_key: Arc::clone(ir_key),
        listeners: listeners
            .iter()
            .map(|(_, listener)| Arc::clone(&listener.ir_name))
            .collect(),
        parents: parents_of(context, &listeners),
        envoy_names: envoy_names(xds, first)?,
        reaches_routes: successes.routed_requests > 0,
        distributions,
        findings,
    })
}

/// The listeners of the fleet's Gateways that `ir_listeners` are made from.
fn gateway_listeners<'f>(
    context: &ExplainContext<'f>,
    ir_key: &str,
    ir_listeners: &[&CoreListenerDetails],
) -> Option<Vec<GatewayListener<'f>>> {
    let gateways = &context.outcome.translation.fleets.get(ir_key)?.gateways;
    let mut listeners = Vec::new();
    for core in ir_listeners {
        listeners.extend(
            gateways
                .iter()
                .find_map(|gateway| Some((&**gateway, gateway.listener(&core.name)?))),
        );
    }
    Some(listeners)
}

/// The Gateway of each listener, and the Gateway or ListenerSet that declares it.
fn parents_of(context: &ExplainContext<'_>, listeners: &[GatewayListener<'_>]) -> Vec<ReportedObject> {
    let mut parents = Vec::new();
    for (gateway, listener) in listeners {
        parents.push(context.subject("Gateway", &gateway.gateway.key()));
        parents.push(context.subject(listener.parent.kind.kind(), &listener.parent.key));
    }
    parents
}

/// The names that the Envoy listener on the port of `listener` may have, in either naming scheme.
fn envoy_names(xds: &Xds, listener: &CoreListenerDetails) -> Option<Vec<String>> {
    let whole_port = ListenerId {
        counts_connections: true,
        port: u16::try_from(listener.port).ok()?,
        chain: "",
    };
    let mut names: Vec<String> = ir_listeners(xds, whole_port)
        .iter()
        .map(|core| core.name.clone())
        .collect();
    names.push(format!("tcp-{}", listener.external_port));
    Some(names)
}

/// The findings for the main reasons why nearly all `connections` end at `listeners`; none if they don't.
fn connection_findings(
    context: &ExplainContext<'_>,
    listeners: &[GatewayListener<'_>],
    connections: &RuleRequests,
    successes: Successes,
) -> Vec<Finding> {
    if !connections.serves_none() {
        return Vec::new();
    }
    // A connection is only logged when it ends, so those that are open count by their requests.
    let total = connections.unserved() + successes.accepted_connections + successes.routed_requests;
    if !is_at_least_percent(connections.unserved(), total, NEARLY_ALL_PERCENT) {
        return Vec::new();
    }

    let mut findings = Vec::new();
    for group in main_causes(connections) {
        if let Some(finding) = handshakes::finding(context, listeners, group.cause()) {
            findings.push(with_counts(
                finding,
                context,
                listeners,
                "connection",
                connections,
                group,
            ));
        }
    }
    findings
}

/// The findings for `requests` to `listeners` that reach no Route.
fn request_findings(
    context: &ExplainContext<'_>,
    listeners: &[GatewayListener<'_>],
    requests: &RuleRequests,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for responses in requests.by_count() {
        let is_main = requests.serves_none() && main_causes(requests).any(|main| std::ptr::eq(main, responses));
        if let Some(finding) = unrouted(context, listeners, requests, responses, is_main) {
            findings.push(with_counts(finding, context, listeners, "request", requests, responses));
        }
    }
    findings
}

/// The most frequent outcome, and others that are frequent too.
fn main_causes(requests: &RuleRequests) -> impl Iterator<Item = &OutcomeGroup> {
    let is_frequent =
        |group: &OutcomeGroup| is_at_least_percent(group.count, requests.unserved(), SECOND_CAUSE_PERCENT);
    requests
        .judged_outcomes()
        .enumerate()
        .filter(move |(rank, group)| *rank == 0 || is_frequent(group))
        .map(|(_, group)| group)
}

/// `connections`, with those that lacked a required PROXY header separated from those that sent nothing. Envoy logs
/// both alike.
fn with_proxy_headers(
    context: &ExplainContext<'_>,
    ir_key: &str,
    core: &CoreListenerDetails,
    connections: &RuleRequests,
) -> RuleRequests {
    let mut connections = connections.clone();
    let xds = context.outcome.translation.xds.get(ir_key);
    if !xds.is_some_and(|xds| requires_proxy_header(xds, core.port)) {
        return connections;
    }
    let admins = context.admin_facts(ir_key);
    let missing_headers: u64 = admins.iter().map(|admin| admin.counters.missing_proxy_headers).sum();

    for group in &mut connections.others {
        // Only a connection without a header gets no filter chain.
        let has_no_chain = group.cause() == Cause::Silent && group.route.is_empty();
        let counters_agree = missing_headers >= group.count.min(MIN_STREAK as u64);
        if !has_no_chain || !counters_agree {
            continue;
        }
        group.outcome.cause = Some(Cause::NoProxyHeader);
        // These count in the verdict, so they end an earlier run of successes. The times are ages.
        if connections.streak.succeeded && connections.streak.last > group.last {
            connections.streak.length = 0;
        }
    }
    connections
}

/// Whether a listener on `port` rejects connections without a PROXY header.
fn requires_proxy_header(xds: &Xds, port: u32) -> bool {
    let http = xds
        .http
        .iter()
        .map(|listener| (&listener.core, &listener.proxy_protocol));
    let tcp = xds
        .tcp
        .iter()
        .map(|listener| (&listener.core, &listener.proxy_protocol));
    http.chain(tcp)
        .any(|(core, settings)| core.port == port && settings.as_ref().is_some_and(|settings| !settings.optional))
}

/// The finding for requests that Envoy rejects before it knows their Route. `is_main` means that they are why hardly
/// any request reaches one.
fn unrouted(
    context: &ExplainContext<'_>,
    listeners: &[GatewayListener<'_>],
    requests: &RuleRequests,
    responses: &OutcomeGroup,
    is_main: bool,
) -> Option<Finding> {
    let (_, listener) = listeners.first()?;
    let parent = context.subject(listener.parent.kind.kind(), &listener.parent.key);
    let name = listener_names(listeners);
    let is_notable =
        is_at_least_percent(responses.count, requests.total(), NOTABLE_PERCENT) && !requests.has_recovered();

    match responses.cause() {
        // Large cookies affect a few users, so a small share matters.
        Cause::RequestHeaders if is_notable => {
            request_headers::too_large(context, listeners.iter().copied(), &responses.outcome)
        }
        // A small share also matters here: it may be all requests for one of the hosts behind a load balancer.
        Cause::NoRoute if responses.outcome.status == 421 && (is_notable || is_main) => {
            let cause = format!("requests to listener {name} have a protected Host that it must not serve");
            let fix = "make clients and load balancers send the Host as the server name (SNI) and without a trailing \
                       dot, or protect the listeners of the port alike";
            Some(NO_ROUTE_MATCHES.found(parent, cause).fix(fix))
        }
        Cause::NoRoute if is_main => {
            let cause = format!("requests to listener {name} match no Route");
            Some(NO_ROUTE_MATCHES.found(parent, cause).fix(NO_ROUTE_MATCHES.fix))
        }
        _ if is_main => Some(rejected_requests(
            context,
            listeners,
            parent,
            &responses.outcome.details,
        )),
        _ => None,
    }
}

/// The finding for invalid requests with these response code `details`. It is on the ClientTrafficPolicy that decides
/// about them, or else on `parent`.
fn rejected_requests(
    context: &ExplainContext<'_>,
    listeners: &[GatewayListener<'_>],
    parent: ReportedObject,
    details: &str,
) -> Finding {
    let name = listener_names(listeners);
    let cause = format!("Envoy rejects the requests to listener {name} before it chooses a Route");
    let Some(&(_, path, fix)) = REJECTIONS.iter().find(|(part, _, _)| details.contains(part)) else {
        let fix = "correct the clients' requests; Envoy's response code details say what is wrong with them";
        return NO_SUCCESS.found(parent, cause).fix(fix);
    };
    match handshakes::policy_with(context, listeners, path) {
        Some(policy) => NO_SUCCESS.found(policy, cause).at(path).fix(fix),
        None => NO_SUCCESS.found(parent, cause).fix(fix),
    }
}

/// `finding` as a warning, with how many of the connections or requests in `counts` are in `group`.
fn with_counts(
    mut finding: Finding,
    context: &ExplainContext<'_>,
    listeners: &[GatewayListener<'_>],
    unit: &str,
    counts: &RuleRequests,
    group: &OutcomeGroup,
) -> Finding {
    let share = stages::describe_share(unit, counts, group);
    finding.cause = format!("{}; {share} {}", finding.cause, stages::stop(group).outcome);
    finding.severity = Severity::Warning;
    let finding = stages::with_evidence(finding, group);
    history::with_last_change(finding, context, group, || configuring_objects(context, listeners))
}

/// The objects that configure `listeners`, each with its kind.
fn configuring_objects(context: &ExplainContext<'_>, listeners: &[GatewayListener<'_>]) -> Vec<(String, ObjectKey)> {
    let mut objects = Vec::new();
    for &(gateway, listener) in listeners {
        if let Some(policy) = handshakes::policy(context, (gateway, listener)) {
            objects.push((ClientTrafficPolicy.names().kind.to_owned(), policy.id.key.clone()));
        }
        objects.push((listener.parent.kind.kind().to_owned(), listener.parent.key.clone()));
    }
    objects
}
