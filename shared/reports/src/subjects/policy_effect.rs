//! Finds the policies that have no effect, although their targets exist.

use gateway_api::raw_object::{PolicyTarget, RawKind, RawObject};
use gateway_findings::catalogue::{NO_EFFECT_ON_TARGET, NO_EFFECT_YET, POLICY_UNFIT};
use gateway_findings::fix::pointer;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_translate::decision::{ListenerOutcome, RouteFragment};
use gateway_translate::engine::policy_index::Decider;
use gateway_translate::policies::attachment::applied::KINDS;
use gateway_translate::policies::placement::wrong_target;
use gateway_translate::status::policies::decisions;
use serde_json::Value;

use super::effective_policies::{ATTACHMENT_FIELDS, ids_covering_listener};
use crate::checks::targets::PolicyTargets;
use crate::facts::ExplainContext;
use crate::layers::intermediate::policy_fault::diagnostic_problem;

/// The error of a policy about which translation has decided nothing, because no target has a kind that it can target.
pub(super) fn undecided_problem(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
) -> Option<Problem> {
    if decisions(&context.outcome.translation, policy).next().is_some() {
        return None;
    }
    let wrong = policy.targets.iter().find_map(|target| {
        let (PolicyTarget::Named { kind, .. } | PolicyTarget::Selected { kind, .. }) = target;
        wrong_target(policy, *kind)
    });
    let problem = match wrong {
        Some(wrong) => diagnostic_problem(POLICY_UNFIT, subject, &wrong.fault),
        None => {
            let refusal = policy.refusals.first()?;
            POLICY_UNFIT
                .problem(subject.clone(), refusal.message.clone())
                .at(refusal.path.clone())
        }
    };
    Some(problem.fix("correct the `kind` and the `name` of its target"))
}

/// Whether `problems` say of each setting of `policy` that it has no effect.
pub(super) fn has_only_ignored_settings(policy: &RawObject, problems: &[Problem]) -> bool {
    let codes = [NO_EFFECT_ON_TARGET, NO_EFFECT_YET];
    let mut ignored = problems
        .iter()
        .filter(|problem| codes.contains(&problem.code))
        .peekable();
    if ignored.peek().is_none() {
        return false;
    }
    let mut rest = policy.spec.clone();
    let paths = ignored.filter_map(|problem| problem.path.as_deref()?.strip_prefix("spec."));
    for path in paths.chain(ATTACHMENT_FIELDS) {
        if let Some(setting) = rest.pointer_mut(&pointer(path)) {
            *setting = Value::Null;
        }
    }
    is_void(&rest)
}

/// Whether `value` is null, or has only such fields. An empty object, such as `gzip: {}`, is a setting.
fn is_void(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Object(fields) => !fields.is_empty() && fields.values().all(is_void),
        _ => false,
    }
}

/// Whether a valid `policy` applies to no served listener or rule: those of its targets aren't served, or all have a more
/// specific policy. A policy on a listener is in use even before that has Routes.
pub(super) fn is_unused(context: &ExplainContext<'_>, policy: &RawObject) -> bool {
    let kind = policy.id.kind;
    if kind != RawKind::ClientTrafficPolicy && !KINDS.contains(&kind) {
        return false;
    }
    let translation = &context.outcome.translation;
    for decider in translation.policies.deciders_of(&policy.id) {
        if let Decider::Route(id) = decider
            && translation
                .routes
                .get(id)
                .is_some_and(|route| applies_to_route(policy, route))
        {
            return false;
        }
    }
    let PolicyTargets { listeners, others: _ } = PolicyTargets::of(context, policy);
    !listeners.iter().any(|(gateway, listener)| {
        // The ClientTrafficPolicy of a Gateway also limits those of its tenants.
        let is_of_tenant = listener.parent.key.namespace != policy.id.key.namespace;
        listener.ready
            && (is_of_tenant || ids_covering_listener(context, gateway, listener, kind).first() == Some(&policy.id))
    })
}

/// Whether `policy` applies to a served rule of `route`, or to one of its backends.
fn applies_to_route(policy: &RawObject, route: &RouteFragment) -> bool {
    let mut about_backends = route.policies.iter().filter(|decision| decision.is_about_backend);
    if about_backends.any(|decision| decision.policy == policy.id) {
        return true;
    }
    let listeners = route.parents.iter().flat_map(|parent| parent.listeners());
    let ready = listeners.filter(|listener| {
        matches!(
            listener.outcome,
            ListenerOutcome::Attached {
                listener_ready: true,
                ..
            }
        )
    });
    ready
        .flat_map(|listener| listener.policies.iter().flatten())
        .any(|applied| applied.policy == policy.id)
}
