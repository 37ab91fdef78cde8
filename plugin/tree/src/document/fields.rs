//! Parses a document, and reads its fields by JSON pointer (`/spec/rules/0`) or by field path (`spec.rules[0]`).

use serde_json::Value;

use crate::budget::{RenderBudget, parsed_bytes};

/// The field `name` of `value`; null if there is none.
pub(crate) fn field_or_null<'v>(value: &'v Value, name: &str) -> &'v Value {
    value.get(name).unwrap_or(&Value::Null)
}

/// A string without its quotes, and any other value as JSON.
pub(crate) fn unquoted(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// The first of `texts` that isn't empty.
pub(crate) fn first_non_empty<const N: usize>(texts: [&str; N]) -> &str {
    texts.into_iter().find(|text| !text.is_empty()).unwrap_or_default()
}

/// Calls `visit` with each value in `value` and its field path, parents first.
pub fn walk<'v>(value: &'v Value, path: &str, visit: &mut impl FnMut(&str, &'v Value)) {
    visit(path, value);
    match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                walk(field, &child_path(path, name), visit);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                walk(item, &format!("{path}[{index}]"), visit);
            }
        }
        _ => {}
    }
}

/// The path of the field `name` in `path`.
pub(crate) fn child_path(path: &str, name: &str) -> String {
    if path.is_empty() {
        name.to_owned()
    } else {
        format!("{path}.{name}")
    }
}

/// The name of the last field in `path`, without its index.
pub fn field_name(path: &str) -> &str {
    let last_step = path.rsplit_once('.').map_or(path, |(_, step)| step);
    last_step.split_once('[').map_or(last_step, |(name, _)| name)
}

/// The value at the field path `path`.
pub(super) fn value_at<'v>(value: &'v Value, path: &str) -> Option<&'v Value> {
    let mut current = value;
    for step in path.split(['.', '[']) {
        let step = step.trim_end_matches(']');
        if step.is_empty() {
            continue;
        }
        current = match current {
            Value::Array(items) => items.get(step.parse::<usize>().ok()?)?,
            other => other.get(step)?,
        };
    }
    Some(current)
}

/// Parses one document of JSON or YAML; `None` if it is neither. The decoder reports the syntax errors of manifests.
pub(crate) fn parse(text: &str) -> Option<Value> {
    let text = text.trim_start_matches('\u{feff}');
    if text.trim_start().starts_with('{')
        && let Ok(value) = serde_json::from_str::<Value>(text)
    {
        return Some(value);
    }
    let mut value: serde_yaml::Value = gateway_documents::yaml::file(text).ok()?;
    value.apply_merge().ok()?;
    serde_json::to_value(value).ok()
}

/// Like [`parse`], for a text that rendering made. The result is spent from `budget`.
pub(crate) fn parse_within(text: &str, budget: &RenderBudget) -> Option<Value> {
    budget.require_bytes(parsed_bytes(text));
    if budget.is_spent() {
        return None;
    }
    let value = parse(text)?;
    budget.spend_value(&value);
    Some(value)
}
