//! Copies of the forward authentication script that can admit a request without the service's consent.

use std::collections::BTreeSet;

use gateway_api::raw_object::RawKind::EnvoyExtensionPolicy;
use gateway_api::raw_object::{RawId, RawObject};
use gateway_findings::catalogue::UNSAFE_FORWARD_AUTH;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_translate::decision::{ParentDecision, RouteFragment};
use gateway_translate::policies::forward_auth::{self, ForwardAuthEntry};

use crate::facts::ExplainContext;
use crate::traffic::rule::ServedRule;

const STATUS_EDIT: &str = r#"add `and not response["grpc-status"]` after `status:match("^2")`"#;
const HEADER_EDIT: &str = r#"add `and not name:match("^x%-envoy%-")` after `name:sub(1, 1) ~= ":"`"#;

/// The problems for the scripts that run for `route` under `parent`.
pub(crate) fn route_problems(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Vec<Problem> {
    let mut owners = BTreeSet::new();
    for rule in ServedRule::at_parent(context, route, parent) {
        if let Some(setting) = rule.setting(EnvoyExtensionPolicy, "spec.lua") {
            owners.insert(setting.object);
        }
    }

    let mut problems = Vec::new();
    for owner in owners {
        let id = RawId {
            kind: EnvoyExtensionPolicy,
            key: owner.object_key(),
        };
        if let Some(policy) = context.outcome.resources.raw_objects().with_id(&id) {
            problems.extend(policy_problems(context, &owner, policy));
        }
    }
    problems
}

/// The problems for the scripts of the EnvoyExtensionPolicy `subject`.
pub(crate) fn policy_problems(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
) -> Vec<Problem> {
    let entries = forward_auth::entries(policy, &context.outcome.resources);
    entries.iter().filter_map(|entry| problem(subject, entry)).collect()
}

fn problem(policy: &ReportedObject, entry: &ForwardAuthEntry<'_>) -> Option<Problem> {
    let mut flaws = Vec::new();
    let mut edits = Vec::new();
    if entry.script.admits_failed_calls() {
        flaws.push("admits a request with a gRPC content type if the call to the service fails");
        edits.push(STATUS_EDIT);
    }
    if entry.script.forwards_envoy_headers() {
        flaws.push("lets a client control the call with x-envoy-* headers");
        edits.push(HEADER_EDIT);
    }
    if flaws.is_empty() {
        return None;
    }

    let (field, place) = match &entry.config_map {
        Some(key) => ("valueRef", format!("ConfigMap {key}")),
        None => ("inline", policy.to_string()),
    };
    let cause = format!("the forward authentication script in {place} {}", flaws.join(", and "));
    let problem = UNSAFE_FORWARD_AUTH
        .problem(policy.clone(), cause)
        .at(format!("spec.lua[{}].{field}", entry.index))
        .fix(format!("in {place}, {}", edits.join(", and ")))
        .fix("replace the script with the one that `kubectl gateway convert` writes now");
    Some(problem)
}
