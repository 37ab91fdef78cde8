//! Findings for the connections of TCP and TLS Routes.

use std::borrow::Cow;
use std::sync::Arc;

use gateway_translate::decision::RouteFragment;

use super::backends::Destination;
use crate::reports::facts::ExplainContext;
use crate::reports::facts::requests::{OutcomeGroup, RuleRequests, TrafficHealth};
use crate::reports::facts::traffic::RuleFinding;
use crate::reports::findings as catalogue;
use crate::reports::layers::endpoints::failing_endpoints;
use crate::reports::report::{Finding, Severity};
use crate::reports::traffic::cause::{Cause, CauseEffect};
use crate::reports::traffic::rule::{RuleBackend, addresses};
use crate::reports::traffic::{backends, history, stages};

/// What is counted.
const UNIT: &str = "connection";

/// `connections`, with short replies as successes if their endpoint is known to speak TLS: resumed sessions are short.
pub(crate) fn with_probes<'c>(context: &ExplainContext<'_>, connections: &'c RuleRequests) -> Cow<'c, RuleRequests> {
    let is_resumed = |it: &OutcomeGroup| {
        it.cause() == Cause::ShortReply
            && backends::probe(context, &it.endpoints).is_some_and(|it| it.certificate.is_some())
    };
    let mut connections = Cow::Borrowed(connections);
    if connections.others.iter().any(is_resumed) {
        let connections = connections.to_mut();
        connections.succeeded += connections
            .others
            .extract_if(.., |it| is_resumed(it))
            .map(|it| it.count)
            .sum::<u64>();
        connections.streak.length = 0;
    }
    connections
}

/// The endpoint to probe, if a passthrough route may lead to a port without TLS.
pub(in crate::reports::traffic) fn endpoint_to_probe(
    route: &RouteFragment,
    ir_key: &str,
    connections: &RuleRequests,
) -> Option<String> {
    let short = connections.others.iter().find(|it| it.cause() == Cause::ShortReply)?;
    let mut listed = Destination::of(route, ir_key).settings.into_iter().flat_map(addresses);
    listed.find(|address| short.endpoints.contains(address))
}

/// The findings for the `connections` of `route` in one fleet.
pub(in crate::reports::traffic) fn rule_findings(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    ir_key: &Arc<str>,
    connections: &RuleRequests,
) -> Vec<RuleFinding> {
    let connections = with_probes(context, connections);
    let destination = Destination::of(route, ir_key);
    let subject = context.subject(route.kind.kind(), &route.key);
    let rule_finding = |finding: Finding, backend| {
        let stops_rule = finding.severity == Severity::Error;
        RuleFinding {
            ir_key: Arc::clone(ir_key),
            rule: 0,
            backend,
            status: Some(0),
            stops_rule,
            finding,
        }
    };
    // A connection is only logged when it ends, so the endpoints' counters have to show those that are open.
    let admins = context.admin_facts(ir_key);
    let is_refusing = admins.is_empty()
        || admins.iter().any(|admin| {
            destination
                .clusters
                .iter()
                .any(|it| failing_endpoints(admin, it).next().is_some())
        });
    let mut found = Vec::new();
    if let Some(outage) = connections
        .outage
        .as_ref()
        .filter(|it| is_refusing || it.cause() != Cause::Connect)
    {
        found.push(rule_finding(
            history::not_recovered(subject.clone(), UNIT, outage),
            None,
        ));
    }
    let health = connections.health();
    let serves_none = connections.serves_none();
    let judged = connections
        .by_count()
        .into_iter()
        .filter(|it| it.cause().effect() != CauseEffect::Neutral);
    for (rank, responses) in judged.enumerate() {
        let backend = destination.backend(context, &responses.endpoints);
        let (finding, is_proven) = finding_for_outcome(context, route, backend.as_ref(), responses);
        let is_down = responses.failed
            && health == TrafficHealth::Failing
            && (is_refusing || responses.cause() != Cause::Connect);
        let severity = match (responses.failed, serves_none && rank == 0) {
            _ if is_down || (is_proven && connections.succeeded == 0) => Severity::Error,
            (true, _) if health != TrafficHealth::Fine => Severity::Warning,
            (_, true) => Severity::Warning,
            _ if is_proven => Severity::Warning,
            _ => continue,
        };
        let share = stages::describe_share(UNIT, &connections, responses);
        let cause = format!(
            "{}; {share} {}",
            finding.cause,
            if responses.failed { "failed" } else { "ended that way" }
        );
        let finding = stages::with_evidence(
            Finding {
                severity,
                cause,
                ..finding
            },
            responses,
        );
        let finding = history::with_last_change(finding, context, responses, || {
            let of_backend = backend.iter().map(|it| (it.object.kind.clone(), it.key()));
            of_backend.chain([(subject.kind.clone(), route.key.clone())]).collect()
        });
        found.push(rule_finding(finding, backend.map(|it| it.object)));
    }
    found
}

/// The finding for `responses`, and whether a probe proves that no client can succeed.
fn finding_for_outcome(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
) -> (Finding, bool) {
    let subject = context.subject(route.kind.kind(), &route.key);
    let object = backend.map_or_else(|| subject.clone(), |it| it.object.clone());
    let name = backend.map_or_else(|| "the backend".to_owned(), |it| it.object.to_string());
    let with_fix =
        |definition: catalogue::FindingType, object, cause: String| definition.found(object, cause).fix(definition.fix);
    let is_plain = backends::probe(context, &responses.endpoints).is_some_and(|it| it.http1 || it.h2c);
    let finding = match responses.cause() {
        Cause::ShortReply if is_plain => {
            let finding = catalogue::WRONG_PROTOCOL
                .found(
                    object,
                    format!("{name} doesn't speak TLS on this port, and the listener passes TLS through"),
                )
                .fix("use the backend's TLS port, or end TLS at the listener");
            return (
                backend
                    .and_then(RuleBackend::address_path)
                    .into_iter()
                    .fold(finding, Finding::at),
                true,
            );
        }
        Cause::ShortReply => with_fix(
            catalogue::NO_REPLY,
            object,
            format!("{name} sends less than a TLS handshake takes, so it may not speak TLS"),
        ),
        Cause::NoReply => catalogue::NO_REPLY
            .found(object, format!("{name} sends nothing back"))
            .fix("this is intended if the protocol has no replies")
            .fix(catalogue::NO_REPLY.fix),
        Cause::Connect => backends::unreachable(context, (subject, "spec.rules[0].backendRefs"), backend, responses),
        Cause::Tls => with_fix(
            catalogue::BACKEND_TLS_FAILS,
            object,
            format!("the TLS handshake with {name} fails"),
        ),
        Cause::NoHealthyUpstream => backend.and_then(backends::unresolved).unwrap_or_else(|| {
            with_fix(
                catalogue::NO_HEALTHY_ENDPOINT,
                object,
                format!("Envoy has no healthy endpoint for {name}"),
            )
        }),
        Cause::Overflow => catalogue::CIRCUIT_BREAKER
            .found(subject, "the circuit breaker is open: `maxConnections` is reached")
            .fix("scale the backend, or raise `spec.circuitBreaker.maxConnections` in a BackendTrafficPolicy"),
        Cause::IdleConnection => catalogue::NO_SUCCESS
            .found(
                subject,
                "the idle timeout closes connections within a minute of their start",
            )
            .fix("if clients pause for longer, raise `spec.timeout.tcp.idleTimeout` in the ClientTrafficPolicy"),
        Cause::Denied => catalogue::ALL_DENIED
            .found(
                subject,
                "an authorization rule or the default action of its SecurityPolicy denies connections",
            )
            .fix("if that isn't intended, correct `spec.authorization` of the SecurityPolicy"),
        _ => with_fix(
            catalogue::NO_SUCCESS,
            subject,
            format!(
                "connections stop at the {} stage",
                stages::stop(responses).stage.label()
            ),
        ),
    };
    (finding, false)
}
