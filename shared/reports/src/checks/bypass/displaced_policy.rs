//! Policies that override a less specific policy of their kind, and so remove one of its checks.

use std::collections::BTreeSet;

use gateway_api::names::SUPPRESS;
use gateway_api::raw_object::RawKind::{ClientTrafficPolicy, SecurityPolicy};
use gateway_api::raw_object::{PolicyTarget, RawId, RawKind, RawObject, TargetKind};
use gateway_documents::pointer::string_at;
use gateway_findings::catalogue::PROTECTION_DISPLACED;
use gateway_findings::fix::pointer;
use gateway_findings::fix::proposal::ProposedFix;
use gateway_findings::problem::Problem;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::ReportedObject;
use gateway_findings::words::list;
use gateway_ir::protection::ProtectionKind;
use gateway_translate::decision::{ListenerDecision, ParentDecision, ParentOutcome, RouteFragment};
use gateway_translate::policies::attachment::applied::KINDS;
use gateway_translate::policies::attachment::apply::merge;
use serde_json::Value;

use super::protections::{
    self, AUTHORIZATION, RATE_LIMITS, SecurityCheck, authorizes_everyone, authorizes_no_one, is_set,
};
use crate::facts::{ExplainContext, items_at};
use crate::subjects::effective_policies::{ATTACHMENT_FIELDS, ids_covering_listener};

const STRATEGIC_MERGE: &str = "StrategicMerge";

/// The pairs of fields that a policy can't have together.
const EXCLUSIVE_FIELDS: [(&str, &str); 3] = [
    ("extAuth.http", "extAuth.grpc"),
    ("compression", "compressor"),
    ("requestBuffer", "httpUpgrade"),
];

/// One of the policies that cover a rule or a listener.
struct Level<'p> {
    policy: &'p RawObject,
    /// The policy that a `mergeType` merges it with. Only a policy on a Route has one.
    parent: Option<&'p RawObject>,
    /// The settings that apply where it is the most specific policy.
    spec: Value,
}

/// The checks of `displaced` that the policy at `level` removes.
struct Loss<'l, 'p> {
    level: &'l Level<'p>,
    displaced: &'p RawObject,
    checks: Vec<SecurityCheck>,
}

/// The problems for the policies that cover the rules of `route` under `parent`.
pub(crate) fn route_problems(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (listener, _, _) in parent.attachments() {
        for kind in KINDS {
            // A TCP, TLS or UDP route has no other check than authorization.
            if !route.kind.is_http() && kind != SecurityPolicy {
                continue;
            }
            let winners = most_specific_policies(listener, kind);
            if winners.is_empty() {
                continue;
            }
            let inherited = inherited_policies(context, parent, listener, kind);
            for winner in winners {
                let levels = levels_of_rule(context, route, winner, &inherited);
                for problem in rule_problems(context, route, &levels) {
                    if !problems.contains(&problem) {
                        problems.push(problem);
                    }
                }
            }
        }
    }
    problems
}

/// The problems for the ClientTrafficPolicies of all listeners.
pub(crate) fn listener_problems(context: &ExplainContext<'_>) -> Vec<Problem> {
    let translation = &context.outcome.translation;
    let mut problems = Vec::new();
    for gateway in translation.fleets.values().flat_map(|fleet| &fleet.gateways) {
        for listener in &gateway.listeners {
            let ids = ids_covering_listener(context, gateway, listener, ClientTrafficPolicy);
            if !listener.ready || ids.len() < 2 {
                continue;
            }
            let levels = unmerged_levels(context, &ids);
            let mut enforced = levels
                .first()
                .map(|winner| protections::of_spec(&winner.spec))
                .unwrap_or_default();
            enforced.retain(|check| !check.is_of(ProtectionKind::ClientValidation));
            // The listener may also have the validation of the Gateway, or of the Gateway owner's policy.
            if let Some(tls) = context.terminated_tls(&gateway.ir_key, &listener.ir_name) {
                enforced.extend(protections::of_listener(tls));
            }
            let applies = |check: &SecurityCheck| {
                let mut kinds = ProtectionKind::ALL.iter();
                kinds.any(|kind| check.is_of(*kind) && kind.need().is_met_by(&listener.listener))
            };
            for loss in losses(&levels, enforced, applies) {
                problems.push(displacement(context, &loss));
            }
        }
    }
    problems
}

/// The policies of `kind` that are the most specific one for some rule.
fn most_specific_policies(listener: &ListenerDecision, kind: RawKind) -> BTreeSet<&RawId> {
    let mut winners = BTreeSet::new();
    for of_rule in &listener.policies {
        winners.extend(of_rule.iter().map(|applied| &applied.policy).find(|id| id.kind == kind));
    }
    winners
}

/// The policies of `kind` that cover `listener`, the most specific first.
fn inherited_policies(
    context: &ExplainContext<'_>,
    parent: &ParentDecision,
    listener: &ListenerDecision,
    kind: RawKind,
) -> Vec<RawId> {
    if let ParentOutcome::Ours { gateway, .. } = &parent.outcome
        && let Some(gateway) = context.gateway(gateway)
        && let Some(listener) = context.listener(gateway, &listener.ir_name)
    {
        return ids_covering_listener(context, gateway, listener, kind);
    }
    Vec::new()
}

fn unmerged_levels<'p>(context: &ExplainContext<'p>, ids: &[RawId]) -> Vec<Level<'p>> {
    let mut levels = Vec::new();
    for id in ids {
        if let Some(policy) = context.outcome.resources.raw_objects().with_id(id) {
            levels.push(Level {
                policy,
                parent: None,
                spec: policy.spec.clone(),
            });
        }
    }
    levels
}

/// The policies that cover a rule, from the `winner` to the least specific one. Empty if the winner is the only one.
fn levels_of_rule<'p>(
    context: &ExplainContext<'p>,
    route: &RouteFragment,
    winner: &RawId,
    inherited: &[RawId],
) -> Vec<Level<'p>> {
    let mut own = Vec::new();
    if inherited.first() != Some(winner) {
        own.push(winner.clone());
        let of_whole_route = route
            .policies
            .iter()
            .find(|decision| decision.overridden.is_some() && decision.policy.kind == winner.kind);
        if let Some(decision) = of_whole_route
            && decision.policy != *winner
        {
            own.push(decision.policy.clone());
        }
    }
    if own.len() + inherited.len() < 2 {
        return Vec::new();
    }

    let mut levels = unmerged_levels(context, &own);
    let above = unmerged_levels(context, inherited);
    if let Some(parent) = above.first().map(|level| level.policy) {
        for level in &mut levels {
            level.parent = Some(parent);
            let inherits_authorization = !route.kind.is_http() && !is_set(&level.spec, AUTHORIZATION);
            // A policy that can't be merged fails closed, and is reported for that.
            if (is_set(&level.spec, "mergeType") || inherits_authorization)
                && let Some(merged) = merged_spec(&parent.spec, &level.spec)
            {
                level.spec = merged;
            }
        }
    }
    levels.extend(above);
    levels
}

/// The settings of a policy with the spec `own` that is merged with `parent`.
fn merged_spec(parent: &Value, own: &Value) -> Option<Value> {
    let mut merged = merge(parent, own).ok()?;
    // Translation keeps the rate limits of both policies, unless a JSON merge replaces them.
    let is_strategic = own.get("mergeType").and_then(Value::as_str) == Some(STRATEGIC_MERGE);
    for field in RATE_LIMITS {
        let path = format!("{field}.rules");
        if (is_strategic || !is_set(own, &path))
            && let Some(rules) = merged.pointer_mut(&pointer(&path))
        {
            *rules = [items_at(parent, &path), items_at(own, &path)].concat().into();
        }
    }
    Some(merged)
}

fn rule_problems(context: &ExplainContext<'_>, route: &RouteFragment, levels: &[Level<'_>]) -> Vec<Problem> {
    let Some(winner) = levels.first() else {
        return Vec::new();
    };
    if authorizes_no_one(&winner.spec) {
        return Vec::new();
    }
    let applies = |check: &SecurityCheck| route.kind.is_http() || check.field == AUTHORIZATION;
    losses(levels, protections::of_spec(&winner.spec), applies)
        .iter()
        .map(|loss| displacement(context, loss))
        .collect()
}

/// The checks of `levels` that are not `enforced`. The least specific policy that drops a check is its cause.
fn losses<'l, 'p>(
    levels: &'l [Level<'p>],
    enforced: Vec<SecurityCheck>,
    applies: impl Fn(&SecurityCheck) -> bool,
) -> Vec<Loss<'l, 'p>> {
    let mut losses = Vec::new();
    let mut accounted_for = enforced;
    for (index, displaced) in levels.iter().enumerate() {
        if is_exemption(&displaced.policy.spec) {
            break;
        }
        let mut missing = protections::of_spec(&displaced.policy.spec);
        missing.retain(|check| applies(check) && !check.is_among(&accounted_for));

        for level in levels.iter().take(index).rev() {
            let kept = protections::of_spec(&level.spec);
            let mut checks = Vec::new();
            for check in missing.extract_if(.., |check| !check.is_among(&kept)) {
                let is_deliberate = check.field == AUTHORIZATION && authorizes_everyone(&level.policy.spec);
                accounted_for.push(check.clone());
                if !is_deliberate {
                    checks.push(check);
                }
            }
            if !checks.is_empty() {
                let displaced = displaced.policy;
                losses.push(Loss {
                    level,
                    displaced,
                    checks,
                });
            }
        }
    }
    losses
}

/// Whether a policy says that its targets need no check: it has no settings, or it allows everyone and has no login.
fn is_exemption(spec: &Value) -> bool {
    if authorizes_everyone(spec) {
        return !protections::restricts_access(spec);
    }
    settings(spec).is_empty() && !is_set(spec, "mergeType")
}

/// The names of the settings in `spec`, in alphabetical order.
fn settings(spec: &Value) -> BTreeSet<&str> {
    let mut names = BTreeSet::new();
    for (name, value) in spec.as_object().into_iter().flatten() {
        if !value.is_null() && !ATTACHMENT_FIELDS.contains(&name.as_str()) {
            names.insert(name.as_str());
        }
    }
    names
}

fn displacement(context: &ExplainContext<'_>, loss: &Loss<'_, '_>) -> Problem {
    let Loss { level, displaced, .. } = loss;
    let RawId { kind, key } = &level.policy.id;
    let subject = context.subject_of(ExplainKind::Raw(*kind), key);
    let other = format!("{} {}", kind.names().kind, displaced.id.key);

    let mut lost: Vec<SecurityCheck> = Vec::new();
    for check in &loss.checks {
        if !check.is_within(&lost) {
            lost.push(check.clone());
        }
    }
    let names = list(lost.iter().map(|check| &check.name), "and");
    let despite = if is_set(&level.policy.spec, "mergeType") {
        " despite its `mergeType`"
    } else {
        ""
    };
    let cause = format!("{subject} overrides {other}{despite}, so requests pass without that policy's {names}");

    let fix = if shares_authorization_header(&level.spec, &displaced.spec) {
        let advice = "a JWT and a password can't share the Authorization header: use `extractFrom` in the JWT provider";
        format!("{}; {advice}", manual_fix(&lost, &other)).into()
    } else if is_restored_by_merge(loss) {
        ProposedFix::set(&subject, "spec.mergeType", STRATEGIC_MERGE)
    } else {
        manual_fix(&lost, &other).into()
    };
    let acknowledgement = acknowledgement(&subject, level.policy);
    let field = settings(&level.policy.spec).first().copied().unwrap_or("mergeType");
    PROTECTION_DISPLACED
        .problem(subject, cause)
        .at(format!("spec.{field}"))
        .fix(fix)
        .fix(acknowledgement)
}

/// How to get the `lost` checks of the policy `other` back without a merge.
fn manual_fix(lost: &[SecurityCheck], other: &str) -> String {
    let mut steps = Vec::new();
    let mut copied = Vec::new();
    for check in lost {
        match &check.remedy {
            Some(remedy) if steps.contains(remedy) => {}
            Some(remedy) => steps.push(remedy.clone()),
            None => copied.push(&check.name),
        }
    }
    if !copied.is_empty() {
        steps.insert(0, format!("copy {} from {other}", list(copied, "and")));
    }
    steps.join("; ")
}

/// How to say that the loss is intended.
fn acknowledgement(subject: &ReportedObject, policy: &RawObject) -> String {
    if policy.id.kind == SecurityPolicy && !protections::restricts_access(&policy.spec) {
        return "if the requests are meant to be public, set `authorization: {defaultAction: Allow}`".to_owned();
    }
    let code = PROTECTION_DISPLACED.code();
    format!("if that is intended, annotate {subject} with `{SUPPRESS}: {code}`")
}

/// Whether one of two specs has only basic auth and the other only a JWT, which no request can have both of.
fn shares_authorization_header(own: &Value, other: &Value) -> bool {
    let needs_bearer_token = |spec: &Value| {
        let mut providers = items_at(spec, "jwt.providers").iter();
        is_set(spec, "jwt") && !is_set(spec, "basicAuth") && !providers.any(|provider| is_set(provider, "extractFrom"))
    };
    let needs_password = |spec: &Value| is_set(spec, "basicAuth") && !is_set(spec, "jwt");
    (needs_bearer_token(own) && needs_password(other)) || (needs_password(own) && needs_bearer_token(other))
}

/// Whether `mergeType: StrategicMerge` is valid in the policy, restores all lost checks, and keeps the policy's own.
fn is_restored_by_merge(loss: &Loss<'_, '_>) -> bool {
    let Level { policy, parent, .. } = loss.level;
    let is_parent = parent.is_some_and(|parent| parent.id == loss.displaced.id);
    if !is_parent || policy.targets.iter().any(is_above_routes) || may_conflict(&policy.spec, &loss.displaced.spec) {
        return false;
    }

    let mut own = policy.spec.clone();
    if let Value::Object(fields) = &mut own {
        fields.insert("mergeType".to_owned(), STRATEGIC_MERGE.into());
    }
    let Some(merged) = merged_spec(&loss.displaced.spec, &own) else {
        return false;
    };
    let restored = protections::of_spec(&merged);
    let own_checks = protections::of_spec(&own);
    let mut wanted = loss.checks.iter().chain(&own_checks);
    wanted.all(|check| check.is_among(&restored))
}

/// Whether two specs have settings that may be invalid in one policy.
fn may_conflict(own: &Value, parent: &Value) -> bool {
    for (one, other) in EXCLUSIVE_FIELDS {
        if (is_set(own, one) && is_set(parent, other)) || (is_set(own, other) && is_set(parent, one)) {
            return true;
        }
    }
    // The unit of each local rate limit has to be a multiple of that of the default limit.
    let local_units = |spec: &Value| -> BTreeSet<String> {
        let rules = items_at(spec, "rateLimit.local.rules").iter();
        rules.map(|rule| string_at(rule, "/limit/unit").to_owned()).collect()
    };
    let own_units = local_units(own);
    let parent_units = local_units(parent);
    !own_units.is_empty() && !parent_units.is_empty() && own_units.union(&parent_units).count() > 1
}

const fn is_above_routes(target: &PolicyTarget) -> bool {
    let (PolicyTarget::Named { kind, .. } | PolicyTarget::Selected { kind, .. }) = target;
    matches!(kind, TargetKind::Gateway | TargetKind::ListenerSet)
}
