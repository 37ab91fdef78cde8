//! Filters and policies that a direct response, a redirect or a later filter of the rule keeps from taking effect.

use std::rc::Rc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawKind::BackendTrafficPolicy;
use gateway_findings::catalogue::UNREACHABLE_SETTING;
use gateway_findings::fix::proposal::ProposedFix;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use serde_json::Value;

use super::paths::forwards;
use crate::facts::{items_at, list_items, value_at};
use crate::traffic::rule::ServedRule;

pub(super) const FILTER_KIND: &str = "HTTPRouteFilter";

/// A filter as its Route has it.
pub(super) struct WrittenFilter<'m> {
    /// Its field path.
    pub(super) path: String,
    /// The index of its backendRef; `None` for a filter of the rule itself.
    pub(super) backend: Option<usize>,
    pub(super) value: &'m Value,
}

/// The filters of `rule`, and then those of its backendRefs. `manifest` is that of its Route.
pub(super) fn written_filters<'m>(rule: &ServedRule<'_>, manifest: &'m Value) -> Vec<WrittenFilter<'m>> {
    let mut lists = vec![(rule.path("filters"), None)];
    for index in 0..items_at(manifest, &rule.path("backendRefs")).len() {
        lists.push((rule.path(&format!("backendRefs[{index}].filters")), Some(index)));
    }
    let mut filters = Vec::new();
    for (list, backend) in lists {
        for (index, value) in items_at(manifest, &list).iter().enumerate() {
            let path = format!("{list}[{index}]");
            filters.push(WrittenFilter { path, backend, value });
        }
    }
    filters
}

/// A problem for each filter of the rule that Envoy doesn't apply.
pub(super) fn unused(rule: &ServedRule<'_>) -> Vec<Problem> {
    [hidden_by_response(rule), replaced_credentials(rule)].concat()
}

/// A problem for each `credentialInjection` but the last, since a rule injects only its last credential.
fn replaced_credentials(rule: &ServedRule<'_>) -> Vec<Problem> {
    if rule.ir.credential_injection.is_none() {
        return Vec::new();
    }
    let Some(filters) = rule.field("filters") else {
        return Vec::new();
    };
    let mut injecting = Vec::new();
    for (index, filter) in list_items(&filters.value).iter().enumerate() {
        if route_filter_has(rule, filter, "spec.credentialInjection") {
            injecting.push((index, filter));
        }
    }
    let Some((last_index, last_filter)) = injecting.pop() else {
        return Vec::new();
    };

    let mut problems = Vec::new();
    for (index, filter) in injecting {
        if filter == last_filter {
            continue;
        }
        let cause = format!(
            "`credentialInjection` has no effect: a rule injects only its last credential, that of filters[{last_index}]"
        );
        let problem = UNREACHABLE_SETTING
            .problem(filters.object.clone(), cause)
            .at(format!("{}[{index}]", filters.path))
            .fix("keep one `credentialInjection` for each rule");
        problems.push(problem);
    }
    problems
}

/// The problem for a rate limit on a Route that forwards nothing. A policy that also covers other traffic works as meant.
pub(super) fn rate_limit(rule: &ServedRule<'_>) -> Option<Problem> {
    let is_limited = rule
        .ir
        .traffic
        .as_ref()
        .is_some_and(|traffic| traffic.rate_limit.is_some());
    if !is_limited || forwards(rule.ir) || has_rule_with_backends(rule) {
        return None;
    }
    let setting = rule.setting(BackendTrafficPolicy, "spec.rateLimit")?;
    if !targets_only_the_route(rule, &setting.object) {
        return None;
    }

    let cause = "the rate limit has no effect: redirects and direct responses aren't rate limited";
    let fix = "remove `rateLimit`, or send the response from a backend";
    Some(
        UNREACHABLE_SETTING
            .problem(setting.object, cause)
            .at(setting.path)
            .fix(fix),
    )
}

/// Whether any rule of the same Route as `rule` has backends.
fn has_rule_with_backends(rule: &ServedRule<'_>) -> bool {
    let manifest = rule.context.shared_route_manifest(rule.route.kind, &rule.route.key);
    let rules = items_at(&manifest, "spec.rules");
    rules.iter().any(|written| !items_at(written, "backendRefs").is_empty())
}

/// Whether the BackendTrafficPolicy `policy` has a single target, which is the Route of `rule`.
fn targets_only_the_route(rule: &ServedRule<'_>, policy: &ReportedObject) -> bool {
    let Some(targets) = rule.setting(BackendTrafficPolicy, "spec.targetRefs") else {
        return false;
    };
    let [only_target] = list_items(&targets.value) else {
        return false;
    };
    targets.object == *policy
        && only_target
            .get("kind")
            .is_some_and(|kind| kind == rule.route.kind.kind())
}

/// The filters that would change the response, if it weren't a direct response.
fn hidden_by_response(rule: &ServedRule<'_>) -> Vec<Problem> {
    if rule.ir.direct_response.is_none() {
        return Vec::new();
    }
    let Some(field) = rule.field("filters") else {
        return Vec::new();
    };
    let filters = list_items(&field.value);
    let is_direct_response = |filter: &Value| route_filter_has(rule, filter, "spec.directResponse");
    let Some(response_index) = filters.iter().position(is_direct_response) else {
        return Vec::new();
    };

    let mut problems = Vec::new();
    for (index, filter) in filters.iter().enumerate() {
        let path = format!("{}[{index}]", field.path);
        let (name, fix) = match filter.get("type").and_then(Value::as_str) {
            Some("RequestRedirect") => {
                let remove = ProposedFix::remove(&field.object, &path)
                    .with("to keep the direct response")
                    .by_hand();
                ("redirect", remove)
            }
            Some("CORS") if index > response_index => {
                ("CORS filter", "move the CORS filter before the direct response".into())
            }
            _ => continue,
        };
        let cause = format!("the {name} has no effect: Envoy sends the direct response of filters[{response_index}]");
        problems.push(
            UNREACHABLE_SETTING
                .problem(field.object.clone(), cause)
                .at(path)
                .fix(fix),
        );
    }
    problems
}

/// Whether `filter` refers to an HTTPRouteFilter that has `field`.
fn route_filter_has(rule: &ServedRule<'_>, filter: &Value, field: &str) -> bool {
    let Some((_, manifest)) = route_filter(rule, filter) else {
        return false;
    };
    value_at(&manifest, field).is_some_and(Value::is_object)
}

/// The key and manifest of the HTTPRouteFilter that `filter` refers to, if it refers to one.
pub(super) fn route_filter(rule: &ServedRule<'_>, filter: &Value) -> Option<(ObjectKey, Rc<Value>)> {
    let reference = filter.get("extensionRef")?;
    if reference.get("kind")?.as_str()? != FILTER_KIND {
        return None;
    }
    let key = ObjectKey::new(&rule.route.key.namespace, reference.get("name")?.as_str()?);
    let stored = rule.context.outcome.resources.get(FILTER_KIND, &key)?;
    // Each match of each Route that refers to it needs the manifest. A decoded object can always be encoded.
    let manifest = rule
        .context
        .indexes
        .filter_manifests
        .get(&key, || stored.manifest().unwrap_or_default());
    Some((key, manifest))
}
