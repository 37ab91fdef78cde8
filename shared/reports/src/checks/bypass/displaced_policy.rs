//! SecurityPolicies that only set rules for browsers, and so remove the access control of a policy above them.

use gateway_api::raw_object::RawKind::SecurityPolicy;
use gateway_api::raw_object::{RawId, RawObject};
use gateway_findings::catalogue::PROTECTION_DISPLACED;
use gateway_findings::fix::Fix;
use gateway_findings::problem::Problem;
use gateway_findings::query::ExplainKind;
use gateway_findings::words::list;
use gateway_translate::decision::ParentOutcome;
use serde_json::Value;

use crate::facts::items_at;
use crate::subjects::effective_policies;
use crate::traffic::rule::ServedRule;

/// The fields that restrict no client other than a browser.
const BROWSER_FIELDS: [&str; 2] = ["cors", "csrf"];

/// The fields that decide who may send requests.
const ACCESS_FIELDS: [&str; 6] = ["apiKeyAuth", "basicAuth", "jwt", "oidc", "extAuth", "authorization"];

/// The problem if such a policy applies to `rule`. A policy without settings is a deliberate exemption.
pub(crate) fn problem(rule: &ServedRule<'_>) -> Option<Problem> {
    let security = rule.ir.security.as_deref()?;
    if security.cors.is_none() && security.csrf.is_none() {
        return None;
    }
    let in_effect = rule.policies(SecurityPolicy);
    let inherited = inherited_policies(rule);
    let of_route = rule
        .route
        .policies
        .iter()
        .filter(|decision| decision.overridden.is_some());
    let closest_first = in_effect
        .first()
        .into_iter()
        .chain(of_route.map(|decision| &decision.policy))
        .chain(&inherited);

    let mut displacing: Option<&RawObject> = None;
    for id in closest_first.filter(|id| id.kind == SecurityPolicy) {
        let policy = rule.context.outcome.resources.raw_objects().with_id(id)?;
        if !set_fields(policy, &ACCESS_FIELDS).is_empty() {
            if in_effect.contains(id) {
                return None;
            }
            // Only a Route's policy can be merged, and only with the closest inherited one.
            let can_merge = inherited.first() == Some(id);
            return displacement(rule, displacing?, policy, can_merge);
        }
        let is_empty = set_fields(policy, &BROWSER_FIELDS).is_empty();
        if is_empty && policy.spec.get("mergeType").is_none() {
            return None;
        }
        if !is_empty && in_effect.contains(id) {
            displacing = Some(policy);
        }
    }
    None
}

/// The SecurityPolicies that cover the listener of `rule`, the most specific first.
fn inherited_policies(rule: &ServedRule<'_>) -> Vec<RawId> {
    for parent in &rule.route.parents {
        if let ParentOutcome::Ours { gateway, .. } = &parent.outcome
            && let Some(gateway) = rule.context.outcome.translation.gateway(gateway)
            && let Some(listener) = gateway.listener(&rule.listener.ir_name)
        {
            return effective_policies::ids_covering_listener(rule.context, gateway, listener, SecurityPolicy);
        }
    }
    Vec::new()
}

fn set_fields(policy: &RawObject, fields: &[&'static str]) -> Vec<&'static str> {
    let is_set = |field: &&str| policy.spec.get(*field).is_some_and(|value| !value.is_null());
    fields.iter().copied().filter(is_set).collect()
}

/// Whether the `authorization` of `policy` denies nothing.
fn authorizes_everyone(policy: &RawObject) -> bool {
    let allows = |action: Option<&Value>| action.and_then(Value::as_str) == Some("Allow");
    let mut rules = items_at(&policy.spec, "authorization.rules").iter();
    allows(policy.spec.pointer("/authorization/defaultAction")) && rules.all(|rule| allows(rule.get("action")))
}

fn displacement(rule: &ServedRule<'_>, policy: &RawObject, displaced: &RawObject, can_merge: bool) -> Option<Problem> {
    let mut lost = set_fields(displaced, &ACCESS_FIELDS);
    if authorizes_everyone(displaced) {
        lost.retain(|field| *field != "authorization");
    }
    if lost.is_empty() {
        return None;
    }

    let own = set_fields(policy, &BROWSER_FIELDS);
    let quoted = |fields: &[&str]| list(fields.iter().map(|field| format!("`{field}`")), "and");
    let subject = rule
        .context
        .subject_of(ExplainKind::Raw(SecurityPolicy), &policy.id.key);
    let cause = format!(
        "{subject} has only {} and overrides SecurityPolicy {}, so requests pass without that policy's {}",
        quoted(&own),
        displaced.id.key,
        quoted(&lost),
    );
    let fix = if can_merge {
        Fix::set(&subject, "spec.mergeType", "StrategicMerge")
    } else {
        format!("copy {} from SecurityPolicy {}", quoted(&lost), displaced.id.key).into()
    };
    let problem = PROTECTION_DISPLACED
        .problem(subject, cause)
        .at(format!("spec.{}", own.first()?))
        .fix(fix)
        .fix("if the requests are meant to be public, set `authorization: {defaultAction: Allow}`");
    Some(problem)
}
