//! The problems of a Gateway, listener or Route that is served without an EnvoyPatchPolicy that was meant for it.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::kinds::ObjectKind;
use gateway_api::raw_object::RawId;
use gateway_findings::catalogue::PATCH_NOT_APPLIED;
use gateway_findings::problem::{LayerResult, Problem};
use gateway_translate::policies::unapplied_patches::{PatchScope, patch_decisions, patch_fault};

use crate::facts::ExplainContext;

/// Adds a problem to the `snapshot` layer for each unapplied policy of the fleet `ir_key` whose scope `is_relevant`.
pub(crate) fn add_unapplied(
    context: &ExplainContext<'_>,
    ir_key: &str,
    snapshot: &mut LayerResult,
    is_relevant: impl Fn(&PatchScope) -> bool,
) {
    let outcome = context.outcome;
    let Some(fleet) = outcome.translation.fleets.get(ir_key) else {
        return;
    };
    let results = outcome.snapshots.get(ir_key).map(|snapshot| &*snapshot.patched);
    for decision in patch_decisions(fleet) {
        let fault = patch_fault(decision, results.unwrap_or_default());
        if let Some(problem) = problem(context, &decision.policy, fault)
            && let Some(policy) = outcome.resources.raw_objects().with_id(&decision.policy)
            && is_relevant(&PatchScope::of(policy, fleet))
            && !snapshot.problems.contains(&problem)
        {
            snapshot.problems.push(problem);
        }
    }
}

/// Whether `policy` is an EnvoyPatchPolicy whose patches aren't applied.
pub(crate) fn is_unapplied_patch(context: &ExplainContext<'_>, policy: &RawId) -> bool {
    let outcome = context.outcome;
    for (ir_key, fleet) in &outcome.translation.fleets {
        if let Some(decision) = patch_decisions(fleet).find(|decision| decision.policy == *policy) {
            let results = outcome.snapshots.get(ir_key).map(|snapshot| &*snapshot.patched);
            return is_unapplied(
                context,
                policy,
                patch_fault(decision, results.unwrap_or_default()).is_some(),
            );
        }
    }
    false
}

/// The problem for `policy`, unless it is applied. It omits the `fault`, which may quote a policy that the caller may
/// not read.
fn problem(context: &ExplainContext<'_>, policy: &RawId, fault: Option<&Diagnostic>) -> Option<Problem> {
    if !is_unapplied(context, policy, fault.is_some()) {
        return None;
    }
    let object = context.subject(policy.kind.names().kind, &policy.key);
    let cause = format!("{object} is not applied, so traffic is served without its patches");
    let problem = PATCH_NOT_APPLIED.problem(object, cause).fix(PATCH_NOT_APPLIED.fix);
    match fault {
        Some(fault) if !fault.path.is_root() => Some(problem.at(fault.path.to_string())),
        _ => Some(problem),
    }
}

/// Without an agent, the stored status decides: only the controller knows its configuration and what Envoy rejects.
fn is_unapplied(context: &ExplainContext<'_>, policy: &RawId, has_fault: bool) -> bool {
    let id = (ObjectKind::EnvoyPatchPolicy, policy.key.clone());
    match context.cluster_read().and_then(|reading| reading.statuses.get(&id)) {
        Some(stored) if !stored.is_empty() => stored.iter().any(|status| status.error.is_some()),
        _ => has_fault,
    }
}
