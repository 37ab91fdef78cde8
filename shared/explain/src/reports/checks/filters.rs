//! Filters of a rule that its direct response keeps from taking effect.

use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::Value;

use crate::reports::facts::value_at;
use crate::reports::findings::UNREACHABLE_SETTING;
use crate::reports::fix::Fix;
use crate::reports::report::Finding;
use crate::reports::traffic::rule::ServedRule;

const FILTER_KIND: &str = "HTTPRouteFilter";

/// A finding for each filter that would change the response, and that Envoy doesn't apply.
pub(super) fn unused(rule: &ServedRule<'_>) -> Vec<Finding> {
    let Some(all) = rule.ir.direct_response.as_ref().and_then(|_| rule.field("filters")) else { return Vec::new() };
    let filters = || all.value.as_array().into_iter().flatten();
    let Some(response) = filters().position(|it| responds(rule, it) == Some(true)) else { return Vec::new() };
    let finding = |(index, filter): (usize, &Value)| {
        let path = format!("{}[{index}]", all.path);
        let (name, fix) = match filter.get("type")?.as_str()? {
            "RequestRedirect" => ("redirect", Fix::remove(&all.object, &path).with("to keep the direct response")),
            "CORS" if index > response => ("CORS filter", "move the CORS filter before the direct response".into()),
            _ => return None,
        };
        let cause = format!("the {name} has no effect: Envoy sends the direct response of filters[{response}]");
        Some(UNREACHABLE_SETTING.found(all.object.clone(), cause).at(path).fix(fix))
    };
    filters().enumerate().filter_map(finding).collect()
}

/// Whether `filter` refers to an HTTPRouteFilter with a direct response.
fn responds(rule: &ServedRule<'_>, filter: &Value) -> Option<bool> {
    let text = |path| value_at(filter, path)?.as_str();
    let kind = text("extensionRef.kind").filter(|kind| *kind == FILTER_KIND)?;
    let key = ObjectKey::new(&rule.route.key.namespace, text("extensionRef.name")?);
    let manifest = rule.context.outcome.resources.get(kind, &key)?.manifest().ok()?;
    Some(value_at(&manifest, "spec.directResponse").is_some_and(Value::is_object))
}
