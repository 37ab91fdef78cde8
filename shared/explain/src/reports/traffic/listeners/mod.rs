//! What arrives at each listener, and the findings for traffic that reaches no Route.

mod handshakes;
pub(crate) mod request_headers;

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::kubernetes::metadata::Object as _;
use gateway_api::raw_object::RawKind::ClientTrafficPolicy;
use gateway_ir::listener::CoreListenerDetails;
use gateway_ir::xds::Xds;

use self::handshakes::GatewayListener;
use super::cause::{Cause, CauseEffect};
use super::health::{NEARLY_ALL_PERCENT, NOTABLE_PERCENT, is_at_least_percent};
use super::{history, stages};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::requests::{ListenerId, MIN_STREAK, OutcomeGroup, RuleRequests};
use crate::reports::facts::traffic::ListenerTraffic;
use crate::reports::findings::{NO_ROUTE_MATCHES, NO_SUCCESS};
use crate::reports::report::{Finding, Severity};
use crate::reports::words::list;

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

/// The traffic of every listener that has had any.
pub(crate) fn all<'f>(context: &'f ExplainContext<'_>) -> &'f [ListenerTraffic] {
    context.listener_traffic.get_or_init(|| {
        let mut all: BTreeMap<(&Arc<str>, Vec<&str>), ListenerCounts<'_>> = BTreeMap::new();
        for (id, requests) in context
            .live
            .and_then(|live| live.requests.as_ref())
            .into_iter()
            .flatten()
        {
            let Some(xds) = context
                .outcome
                .translation
                .xds
                .get(&id.ir_key)
                .filter(|_| requests.total() > 0)
            else {
                continue;
            };
            // An Envoy without token buckets doesn't log the port.
            let unknown = id.rule.is_empty().then_some(ListenerId {
                counts_connections: false,
                port: 0,
                chain: "",
            });
            let Some(listener) = ListenerId::parse(&id.rule).or(unknown) else {
                continue;
            };
            let cores = ir_listeners(xds, listener);
            let counts = all
                .entry((&id.ir_key, cores.iter().map(|it| it.name.as_str()).collect()))
                .or_default();
            counts.listeners = cores;
            let tally = if listener.counts_connections {
                &mut counts.connections
            } else {
                &mut counts.requests
            };
            tally.merge(requests.clone());
        }
        let judged = all.iter().filter_map(|((ir_key, names), counts)| {
            let near = all
                .iter()
                .filter(|((key, others), _)| key == ir_key && others.iter().any(|it| names.contains(it)));
            evaluate(context, ir_key, counts, &near.map(|(_, it)| it).collect::<Vec<_>>())
        });
        judged.collect()
    })
}

/// The IR listeners that the traffic of `id` was meant for.
fn ir_listeners<'f>(xds: &'f Xds, id: ListenerId<'_>) -> Vec<&'f CoreListenerDetails> {
    let is_on_port = |core: &CoreListenerDetails| core.port == u32::from(id.port);
    let http = xds.http.iter().filter(|it| id.port == 0 || is_on_port(&it.core));
    let http = http.filter(|it| id.chain.is_empty() || it.tls.is_none() || it.core.name == id.chain);
    let tcp = xds.tcp.iter().filter(|it| is_on_port(&it.core));
    let tcp = tcp.filter(|it| id.chain.is_empty() || it.routes.iter().any(|route| route.name == id.chain));
    http.map(|it| &it.core).chain(tcp.map(|it| &it.core)).collect()
}

/// Judges `counts`. `near` are all counts that may be meant for one of its listeners, including itself.
fn evaluate(
    context: &ExplainContext<'_>,
    ir_key: &Arc<str>,
    counts: &ListenerCounts<'_>,
    near: &[&ListenerCounts<'_>],
) -> Option<ListenerTraffic> {
    let gateways = &context.outcome.translation.fleets.get(ir_key)?.gateways;
    let listeners: Vec<GatewayListener<'_>> = counts
        .listeners
        .iter()
        .filter_map(|core| {
            gateways
                .iter()
                .find_map(|gateway| Some((&**gateway, gateway.listener(&core.name)?)))
        })
        .collect();
    let port = counts.listeners.first()?;
    let xds = context.outcome.translation.xds.get(ir_key)?;
    let name = list(listeners.iter().map(|(_, it)| it.listener.name.as_str()), "and");
    let connections = with_proxy_headers(context, ir_key, port, &counts.connections);
    let requests = &counts.requests;

    // A connection is only logged when it ends, so those that are open count by their requests.
    let routed: u64 = near.iter().map(|it| it.requests.succeeded).sum();
    let accepted: u64 = near.iter().map(|it| it.connections.succeeded).sum();
    let mut findings = Vec::new();
    if connections.serves_none()
        && is_at_least_percent(
            connections.unserved(),
            connections.unserved() + accepted + routed,
            NEARLY_ALL_PERCENT,
        )
    {
        for responses in main_causes(&connections) {
            let finding = handshakes::finding(context, &listeners, responses.cause());
            findings.extend(
                finding.map(|it| with_counts(it, context, &listeners, ("connection", &connections), responses)),
            );
        }
    }
    for responses in requests.by_count() {
        let is_main = requests.serves_none() && main_causes(requests).any(|it| std::ptr::eq(it, responses));
        let finding = unrouted(context, &listeners, requests, responses, is_main);
        findings.extend(finding.map(|it| with_counts(it, context, &listeners, ("request", requests), responses)));
    }
    findings.dedup_by(|a, b| (&a.code, &a.path) == (&b.code, &b.path));

    let on_port = ir_listeners(
        xds,
        ListenerId {
            counts_connections: true,
            port: u16::try_from(port.port).ok()?,
            chain: "",
        },
    );
    let distributions = [("connection", &connections), ("request", requests)].into_iter();
    Some(ListenerTraffic {
        ir_key: Arc::clone(ir_key),
        listeners: listeners.iter().map(|(_, it)| Arc::clone(&it.ir_name)).collect(),
        parents: listeners
            .iter()
            .flat_map(|(gateway, it)| {
                [
                    context.subject("Gateway", &gateway.gateway.key()),
                    context.subject(it.parent.kind.kind(), &it.parent.key),
                ]
            })
            .collect(),
        envoy_names: on_port
            .iter()
            .map(|it| it.name.clone())
            .chain([format!("tcp-{}", port.external_port)])
            .collect(),
        reaches_routes: routed > 0,
        distributions: distributions
            .filter_map(|(unit, it)| stages::distribution(&name, unit, it))
            .collect(),
        findings,
    })
}

/// The most frequent outcome, and others that are frequent too.
fn main_causes(requests: &RuleRequests) -> impl Iterator<Item = &OutcomeGroup> {
    let judged = requests
        .by_count()
        .into_iter()
        .filter(|it| it.cause().effect() != CauseEffect::Neutral)
        .enumerate();
    judged
        .filter(|(rank, it)| *rank == 0 || is_at_least_percent(it.count, requests.unserved(), SECOND_CAUSE_PERCENT))
        .map(|(_, it)| it)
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
    let is_required = context.outcome.translation.xds.get(ir_key).is_some_and(|xds| {
        let http = xds.http.iter().map(|it| (&it.core, &it.proxy_protocol));
        let mut all = http.chain(xds.tcp.iter().map(|it| (&it.core, &it.proxy_protocol)));
        all.any(|(other, settings)| other.port == core.port && settings.as_ref().is_some_and(|it| !it.optional))
    });
    let missing: u64 = context
        .admin_facts(ir_key)
        .iter()
        .map(|admin| admin.counters.missing_proxy_headers)
        .sum();
    // Only a connection without a header gets no filter chain.
    let silent = connections
        .others
        .iter_mut()
        .filter(|it| it.cause() == Cause::Silent && it.route.is_empty());
    for responses in silent.filter(|it| is_required && missing >= it.count.min(MIN_STREAK as u64)) {
        responses.outcome.cause = Some(Cause::NoProxyHeader);
        if connections.streak.succeeded && connections.streak.last > responses.last {
            connections.streak.length = 0;
        }
    }
    connections
}

/// The finding for requests that Envoy rejects before it knows their Route. `is_main` means that they are why hardly any
/// request reaches one.
fn unrouted(
    context: &ExplainContext<'_>,
    listeners: &[GatewayListener<'_>],
    requests: &RuleRequests,
    responses: &OutcomeGroup,
    is_main: bool,
) -> Option<Finding> {
    let (_, listener) = listeners.first()?;
    let parent = context.subject(listener.parent.kind.kind(), &listener.parent.key);
    let name = list(listeners.iter().map(|(_, it)| it.listener.name.as_str()), "and");
    let is_notable =
        is_at_least_percent(responses.count, requests.total(), NOTABLE_PERCENT) && !requests.has_recovered();
    match responses.cause() {
        // Large cookies affect a few users, so a small share matters.
        Cause::RequestHeaders if is_notable => {
            request_headers::too_large(context, listeners.iter().copied(), &responses.outcome)
        }
        // So does one host among the many of a load balancer.
        Cause::NoRoute if responses.outcome.status == 421 && (is_notable || is_main) => {
            let cause = format!("requests to listener {name} have a protected Host that it must not serve");
            let fix = "make clients and load balancers send the Host as the server name (SNI) and without a trailing \
                       dot, or protect the listeners of the port alike";
            Some(NO_ROUTE_MATCHES.found(parent, cause).fix(fix))
        }
        _ if !is_main => None,
        Cause::NoRoute => {
            let cause = format!("requests to listener {name} match no Route");
            Some(NO_ROUTE_MATCHES.found(parent, cause).fix(NO_ROUTE_MATCHES.fix))
        }
        _ => {
            let cause = format!("Envoy rejects the requests to listener {name} before it chooses a Route");
            let row = REJECTIONS
                .iter()
                .find(|(part, ..)| responses.outcome.details.contains(part));
            let Some(&(_, path, fix)) = row else {
                let fix = "correct the clients' requests; Envoy's response code details say what is wrong with them";
                return Some(NO_SUCCESS.found(parent, cause).fix(fix));
            };
            Some(match handshakes::policy_with(context, listeners, path) {
                Some(policy) => NO_SUCCESS.found(policy, cause).at(path).fix(fix),
                None => NO_SUCCESS.found(parent, cause).fix(fix),
            })
        }
    }
}

/// `finding` as a warning, with how many connections or requests had the outcome.
fn with_counts(
    finding: Finding,
    context: &ExplainContext<'_>,
    listeners: &[GatewayListener<'_>],
    (unit, all): (&str, &RuleRequests),
    responses: &OutcomeGroup,
) -> Finding {
    let cause = format!(
        "{}; {} {}",
        finding.cause,
        stages::describe_share(unit, all, responses),
        stages::stop(responses).outcome
    );
    let finding = stages::with_evidence(
        Finding {
            severity: Severity::Warning,
            cause,
            ..finding
        },
        responses,
    );
    history::with_last_change(finding, context, responses, || {
        let each = listeners.iter().flat_map(|listener| {
            let policy =
                handshakes::policy(context, *listener).map(|it| (ClientTrafficPolicy.names().kind, it.id.key.clone()));
            policy
                .into_iter()
                .chain([(listener.1.parent.kind.kind(), listener.1.parent.key.clone())])
        });
        each.map(|(kind, key)| (kind.to_owned(), key)).collect()
    })
}
