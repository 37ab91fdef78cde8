//! The field-level diff between a live object and the desired one.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

/// One field that differs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldChange {
    /// The field's path: `spec.template.spec.containers[envoy-gateway].image`.
    pub path: String,
    /// The old value; `None` for an added field.
    pub before: Option<String>,
    /// The new value; `None` for a removed field.
    pub after: Option<String>,
    /// Whether the field is a description in the schema of a CRD.
    pub in_crd_description: bool,
}

impl FieldChange {
    /// Whether only the documentation in the schema of a CRD changes.
    pub fn is_description(&self) -> bool {
        self.in_crd_description
    }
}

fn is_crd_description(path: &str) -> bool {
    // Directly below `properties`, `description` is the name of a field.
    let owner = path.strip_suffix(".description");
    owner.is_some_and(|owner| owner.contains(".openAPIV3Schema") && !owner.ends_with(".properties"))
}

/// Metadata fields that the API server manages.
const SERVER_MANAGED_FIELDS: &[&str] = &[
    "managedFields",
    "resourceVersion",
    "generation",
    "uid",
    "creationTimestamp",
    "selfLink",
];

/// The fields in which `after` differs from `before`, in document order. Server-managed metadata and status are
/// ignored.
pub fn changes(before: &Value, after: &Value) -> Vec<FieldChange> {
    let mut found = Vec::new();
    compare("", before, after, &mut found);
    found
}

fn compare(path: &str, before: &Value, after: &Value, found: &mut Vec<FieldChange>) {
    match (before, after) {
        (before, after) if before == after => {}
        (Value::Object(old), Value::Object(new)) => compare_fields(path, old, new, found),
        (Value::Array(old), Value::Array(new)) if all_have_names(old) && all_have_names(new) => {
            compare_items_by_name(path, old, new, found);
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() && new.iter().all(Value::is_object) => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                compare(&format!("{path}[{index}]"), old, new, found);
            }
        }
        (Value::String(before), Value::String(after)) if before.contains('\n') && after.contains('\n') => {
            found.push(text_change(path, before, after));
        }
        (before, after) => {
            found.push(FieldChange {
                path: path.to_owned(),
                before: summarize(before),
                after: summarize(after),
                in_crd_description: is_crd_description(path),
            });
        }
    }
}

/// Compares the fields of `old`, and then those that only `new` has.
fn compare_fields(path: &str, old: &Map<String, Value>, new: &Map<String, Value>, found: &mut Vec<FieldChange>) {
    let added_keys = new.keys().filter(|key| !old.contains_key(*key));
    for key in old.keys().chain(added_keys) {
        if !is_compared(path, key) {
            continue;
        }
        let field_path = if path.is_empty() {
            key.clone()
        } else {
            format!("{path}.{key}")
        };
        let before = old.get(key).unwrap_or(&Value::Null);
        let after = new.get(key).unwrap_or(&Value::Null);
        compare(&field_path, before, after, found);
    }
}

fn compare_items_by_name(path: &str, old: &[Value], new: &[Value], found: &mut Vec<FieldChange>) {
    let mut old_items = by_name(old);
    let mut new_items = by_name(new);
    // A repeated name was already removed from both maps, so it yields no change.
    for name in old.iter().chain(new).filter_map(name) {
        let before = old_items.remove(name).unwrap_or(&Value::Null);
        let after = new_items.remove(name).unwrap_or(&Value::Null);
        compare(&format!("{path}[{name}]"), before, after, found);
    }
}

/// The first line in which two texts differ.
fn text_change(path: &str, before: &str, after: &str) -> FieldChange {
    let same = before
        .lines()
        .zip(after.lines())
        .take_while(|(before, after)| before == after)
        .count();
    let line = |text: &str| text.lines().nth(same).map(|line| line.trim().to_owned());
    FieldChange {
        path: format!("{path} from line {}", same + 1),
        before: line(before),
        after: line(after),
        in_crd_description: is_crd_description(path),
    }
}

fn is_compared(path: &str, key: &str) -> bool {
    match path {
        "" => key != "status",
        "metadata" => !SERVER_MANAGED_FIELDS.contains(&key),
        _ => true,
    }
}

/// Whether every item of a list has a `name`.
fn all_have_names(list: &[Value]) -> bool {
    !list.is_empty() && list.iter().all(|item| name(item).is_some())
}

/// The first item of each name.
fn by_name(list: &[Value]) -> BTreeMap<&str, &Value> {
    list.iter().rev().filter_map(|item| Some((name(item)?, item))).collect()
}

fn name(item: &Value) -> Option<&str> {
    item.get("name").and_then(Value::as_str)
}

/// A one-line summary of a value.
fn summarize(value: &Value) -> Option<String> {
    const LONGEST: usize = 60;
    let text = match value {
        Value::Null => return None,
        Value::String(text) => text.replace('\n', "⏎"),
        Value::Array(list) if list.iter().any(|item| item.is_object()) => {
            return Some(format!("{} items", list.len()));
        }
        Value::Object(fields) if fields.len() > 2 => return Some(format!("{} fields", fields.len())),
        other => other.to_string(),
    };
    if text.chars().count() <= LONGEST {
        return Some(text);
    }
    Some(text.chars().take(LONGEST).chain(['…']).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn diff_lines(before: &Value, after: &Value) -> Vec<String> {
        let or = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        changes(before, after)
            .into_iter()
            .map(
                |FieldChange {
                     path, before, after, ..
                 }| format!("{path}: {} -> {}", or(before), or(after)),
            )
            .collect()
    }

    #[test]
    fn diff_matches_list_items_by_name_and_ignores_server_managed_fields() {
        let before = json!({
            "metadata": { "generation": 1, "labels": { "v": "1" } },
            "spec": { "containers": [{ "name": "b", "image": "x" }, { "name": "a", "image": "i:1" }] },
            "status": { "ready": 1 },
        });
        let after = json!({
            "metadata": { "generation": 2, "labels": { "v": "2" } },
            "spec": { "containers": [{ "name": "a", "image": "i:2", "args": ["x"] }, { "name": "b", "image": "x" }] },
            "status": { "ready": 2 },
        });
        assert_eq!(
            diff_lines(&before, &after),
            [
                "metadata.labels.v: 1 -> 2",
                "spec.containers[a].image: i:1 -> i:2",
                "spec.containers[a].args: - -> [\"x\"]",
            ]
        );
        assert!(diff_lines(&before, &before).is_empty());
    }

    #[test]
    fn only_crd_schema_descriptions_are_description_changes() {
        let crd = |text: &str, fields: Value| {
            let schema = json!({"description": text, "properties": fields});
            json!({"metadata": {"annotations": {"description": text}}, "spec": {"openAPIV3Schema": schema}})
        };
        let before = crd("a\nb", json!({"port": {"description": "a", "maximum": 1}}));
        let after = crd(
            "a\nc",
            json!({"port": {"description": "b", "maximum": 2}, "description": {"type": "string"}}),
        );
        let mut others: Vec<String> = changes(&before, &after)
            .into_iter()
            .filter(|change| !change.is_description())
            .map(|change| change.path)
            .collect();
        others.sort();
        let wanted = [
            "metadata.annotations.description from line 2",
            "spec.openAPIV3Schema.properties.description",
            "spec.openAPIV3Schema.properties.port.maximum",
        ];
        assert_eq!(others, wanted);
    }

    #[test]
    fn diff_compares_unnamed_lists_by_index_and_text_by_line() {
        let before = json!({ "rules": [{ "verbs": ["get"] }] });
        let after = json!({ "rules": [{ "verbs": ["get"] }, { "verbs": ["list"] }] });
        assert_eq!(diff_lines(&before, &after), ["rules: 1 items -> 2 items"]);
        let verbs = |verb: &str| json!({ "rules": [{}, { "verbs": [verb] }] });
        assert_eq!(
            diff_lines(&verbs("get"), &verbs("list")),
            ["rules[1].verbs: [\"get\"] -> [\"list\"]"]
        );
        let text = |text: &str| json!({ "data": { "f": text } });
        assert_eq!(
            diff_lines(&text("a\nb\nc\n"), &text("a\n b: 2\nc\n")),
            ["data.f from line 2: b -> b: 2"]
        );
        assert_eq!(
            diff_lines(&json!({ "data": { "a": "1" } }), &json!({ "data": {} })),
            ["data.a: 1 -> -"]
        );
    }
}
