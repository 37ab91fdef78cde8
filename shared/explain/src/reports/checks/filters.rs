//! Filters and policies that a direct response, a redirect or a later filter of the rule keeps from taking effect.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawKind::BackendTrafficPolicy;
use serde_json::Value;

use crate::reports::facts::value_at;
use crate::reports::findings::UNREACHABLE_SETTING;
use crate::reports::fix::Fix;
use crate::reports::report::Finding;
use crate::reports::traffic::rule::ServedRule;

const FILTER_KIND: &str = "HTTPRouteFilter";

/// A finding for each filter of the rule that Envoy doesn't apply.
pub(super) fn unused(rule: &ServedRule<'_>) -> Vec<Finding> {
    [hidden_by_response(rule), replaced_credentials(rule)].concat()
}

/// A rule injects only its last credential.
fn replaced_credentials(rule: &ServedRule<'_>) -> Vec<Finding> {
    let Some(all) = rule
        .ir
        .credential_injection
        .as_ref()
        .and_then(|_| rule.field("filters"))
    else {
        return Vec::new();
    };
    let filters = all.value.as_array().into_iter().flatten().enumerate();
    let mut injecting: Vec<_> = filters
        .filter(|(_, it)| sets(rule, it, "spec.credentialInjection") == Some(true))
        .collect();
    let Some((last, used)) = injecting.pop() else {
        return Vec::new();
    };
    let finding = |(index, _): (usize, &Value)| {
        let cause = format!(
            "`credentialInjection` has no effect: a rule injects only its last credential, that of filters[{last}]"
        );
        let finding = UNREACHABLE_SETTING
            .found(all.object.clone(), cause)
            .at(format!("{}[{index}]", all.path));
        finding.fix("keep one `credentialInjection` for each rule")
    };
    injecting
        .into_iter()
        .filter(|(_, filter)| *filter != used)
        .map(finding)
        .collect()
}

/// A rate limit for a Route that forwards nothing. A policy that also covers other traffic works as meant.
pub(super) fn rate_limit(rule: &ServedRule<'_>, _: &str) -> Vec<Finding> {
    let finding = || {
        rule.ir.traffic.as_ref()?.rate_limit.as_ref()?;
        if rule.ir.redirect.is_none() && rule.ir.direct_response.is_none() {
            return None;
        }
        let manifest = rule.context.route_manifest(rule.route.kind, &rule.route.key);
        let has_backends = |it: &Value| {
            it.get("backendRefs")
                .and_then(Value::as_array)
                .is_some_and(|it| !it.is_empty())
        };
        let forwards = value_at(&manifest, "spec.rules")?.as_array()?.iter().any(has_backends);
        let setting = rule.setting(BackendTrafficPolicy, "spec.rateLimit")?;
        let targets = rule
            .setting(BackendTrafficPolicy, "spec.targetRefs")
            .filter(|it| it.object == setting.object)?;
        let is_route = |it: &Value| it.get("kind").is_some_and(|kind| kind == rule.route.kind.kind());
        if forwards || !matches!(targets.value.as_array()?.as_slice(), [only] if is_route(only)) {
            return None;
        }
        let cause = "the rate limit has no effect: redirects and direct responses aren't rate limited";
        Some(
            UNREACHABLE_SETTING
                .found(setting.object, cause)
                .at(setting.path)
                .fix("remove `rateLimit`, or send the response from a backend"),
        )
    };
    finding().into_iter().collect()
}

/// The filters that would change the response, if it weren't a direct response.
fn hidden_by_response(rule: &ServedRule<'_>) -> Vec<Finding> {
    let Some(all) = rule.ir.direct_response.as_ref().and_then(|_| rule.field("filters")) else {
        return Vec::new();
    };
    let filters = || all.value.as_array().into_iter().flatten();
    let Some(response) = filters().position(|it| sets(rule, it, "spec.directResponse") == Some(true)) else {
        return Vec::new();
    };
    let finding = |(index, filter): (usize, &Value)| {
        let path = format!("{}[{index}]", all.path);
        let (name, fix) = match filter.get("type")?.as_str()? {
            "RequestRedirect" => (
                "redirect",
                Fix::remove(&all.object, &path).with("to keep the direct response"),
            ),
            "CORS" if index > response => ("CORS filter", "move the CORS filter before the direct response".into()),
            _ => return None,
        };
        let cause = format!("the {name} has no effect: Envoy sends the direct response of filters[{response}]");
        Some(UNREACHABLE_SETTING.found(all.object.clone(), cause).at(path).fix(fix))
    };
    filters().enumerate().filter_map(finding).collect()
}

/// Whether `filter` refers to an HTTPRouteFilter that has `field`.
fn sets(rule: &ServedRule<'_>, filter: &Value, field: &str) -> Option<bool> {
    let text = |path| value_at(filter, path)?.as_str();
    let kind = text("extensionRef.kind").filter(|kind| *kind == FILTER_KIND)?;
    let key = ObjectKey::new(&rule.route.key.namespace, text("extensionRef.name")?);
    let manifest = rule.context.outcome.resources.get(kind, &key)?.manifest().ok()?;
    Some(value_at(&manifest, field).is_some_and(Value::is_object))
}
