//! Tells the errors that a correct object has in its first seconds from mistakes. Such an error stays an error, and has
//! one more line of evidence, for which views say "starting" instead of "broken".

#[cfg(test)]
mod tests;

use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_evidence::history::EventKind;
use gateway_evidence::live::InfraFacts;
use gateway_findings::catalogue;
use gateway_findings::columns::ProblemPersistence;
use gateway_findings::problem::{EvidenceKind, Problem, Referent};
use gateway_findings::report::{Fact, Finding, Layer, Severity, Verdict};
use gateway_resources::ServiceOwner;

use crate::facts::ExplainContext;

/// For how long after its creation an object may be starting.
const STARTING_SECONDS: u64 = 60;

/// Whether what was `created` may still be starting `now`. Both are in seconds since 1970, from different clocks.
pub const fn is_new(created: i64, now: i64) -> bool {
    now.abs_diff(created) < STARTING_SECONDS
}

/// Whether `layer` is broken, and only because something is starting.
pub fn explains_layer(layer: &Layer) -> bool {
    layer.verdict == Verdict::No && explains_errors(&layer.findings)
}

/// Whether `findings` have errors, and only because something is starting.
pub fn explains_errors(findings: &[Finding]) -> bool {
    let errors = || findings.iter().filter(|finding| finding.severity == Severity::Error);
    errors().next().is_some() && errors().all(|finding| EvidenceKind::Starting.is_in(finding))
}

/// Makes `evidence` say that the error is due to `new_object` or, without one, that it is a mistake.
pub fn set_mark(evidence: &mut Vec<Fact>, new_object: Option<&str>) {
    evidence.retain(|fact| !EvidenceKind::Starting.is_kind_of(fact));
    if let Some(object) = new_object {
        let text = format!("{object} was created less than {STARTING_SECONDS} s ago");
        evidence.push(Fact::new(EvidenceKind::Starting.label(), text));
    }
}

/// Marks `problem` if it says that a new Service has no ready endpoint. Only the plugin can check the pods.
pub(crate) fn mark_if_backend_is_new(context: &ExplainContext<'_>, problem: &mut Problem) {
    if problem.code == catalogue::NO_READY_ENDPOINTS
        && problem.is_error()
        && let Some(Referent { kind, key, port }) = &problem.refers_to
        && is_new_in_cluster(context, kind, key)
    {
        // The problem has a port if that has no endpoint at all. If other ports have some, it is a mistake.
        if port.is_some() {
            let slices = context.outcome.resources.slices_of(ServiceOwner::Service, key);
            if slices.iter().any(|slice| !slice.endpoints.is_empty()) {
                return;
            }
            problem.cause = format!("{kind} {key} has no endpoints for this port yet");
        }
        set_mark(&mut problem.evidence, Some(&format!("{kind} {key}")));
        problem.is_starting = true;
    }
}

/// Marks `problem` if it is normal for the fleet `ir_key`, because that is new and nothing has failed.
pub(crate) fn mark_if_fleet_is_new(context: &ExplainContext<'_>, ir_key: &str, problem: &mut Problem) {
    let is_of_startup = problem.columns().persistence == ProblemPersistence::Startup;
    if is_of_startup
        && problem.is_error()
        && *context
            .indexes
            .is_fleet_starting
            .get(ir_key, || is_fleet_starting(context, ir_key))
    {
        set_mark(&mut problem.evidence, Some("the Gateway"));
        problem.is_starting = true;
    }
}

fn is_fleet_starting(context: &ExplainContext<'_>, ir_key: &str) -> bool {
    let Some(fleet) = context.outcome.translation.fleets.get(ir_key) else {
        return false;
    };
    let infra = context.infra(ir_key);
    // An agent that reads files may run no proxies at all.
    let is_new_gateway = |key: &ObjectKey| {
        is_new_in_cluster(context, "Gateway", key) || (infra.is_some() && was_just_added(context, key))
    };
    let history = context.live.and_then(|live| live.history.as_ref());
    fleet.gateways.iter().all(|own| is_new_gateway(&own.gateway.key()))
        && !infra.is_some_and(shows_failure)
        && history.is_none_or(|history| history.times_without_proxy(ir_key).is_empty())
}

fn shows_failure(infra: &InfraFacts) -> bool {
    let InfraFacts {
        wanted: _,
        ready: _,
        behind_service,
        addresses: _,
        service: _,
        unapplied,
        trouble,
        remedy,
        rollout,
        processes,
        unread_processes: _,
    } = infra;
    // For pods, `trouble` alone only says that an object doesn't exist yet.
    let has_trouble = trouble.is_some() && !behind_service;
    has_trouble || unapplied.is_some() || remedy.is_some() || rollout.is_some() || !processes.is_empty()
}

fn is_new_in_cluster(context: &ExplainContext<'_>, kind: &str, key: &ObjectKey) -> bool {
    let Some(now) = context.live.and_then(|live| live.now) else {
        return false;
    };
    let metadata = context.outcome.resources.metadata(kind, key);
    let created = metadata.and_then(|metadata| metadata.creation_timestamp);
    created.is_some_and(|created| is_new(created.unix_seconds(), now))
}

/// Whether the agent has just seen `gateway` appear. An object in a file has no creation time.
fn was_just_added(context: &ExplainContext<'_>, gateway: &ObjectKey) -> bool {
    let Some(history) = context.live.and_then(|live| live.history.as_ref()) else {
        return false;
    };
    let earliest = history.now.saturating_sub(STARTING_SECONDS * 1000);
    let mut recent = history.events.iter().rev().take_while(|event| event.at > earliest);
    recent.any(|event| {
        matches!(event.detail.kind(), EventKind::Created { .. })
            && event.object.kind == "Gateway"
            && event.object.object_key() == *gateway
    })
}
