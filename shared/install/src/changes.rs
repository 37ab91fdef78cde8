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
    Comparison::of(before, after, Detail::Counts)
}

/// Like [`changes`], with each added and removed entry of a list, and with the fields of an added or removed object.
pub fn detailed_changes(before: &Value, after: &Value) -> Vec<FieldChange> {
    Comparison::of(before, after, Detail::Entries)
}

/// How a list or an object that differs is described.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Detail {
    Counts,
    Entries,
}

/// The differences that were found so far.
struct Comparison {
    detail: Detail,
    found: Vec<FieldChange>,
}

impl Comparison {
    fn of(before: &Value, after: &Value, detail: Detail) -> Vec<FieldChange> {
        let mut comparison = Self {
            detail,
            found: Vec::new(),
        };
        compare("", before, after, &mut comparison);
        comparison.found
    }

    /// Adds the change of the whole field at `path`.
    fn add(&mut self, path: &str, before: &Value, after: &Value) {
        let [before, after] = match self.detail {
            Detail::Counts => [summarize(before), summarize(after)],
            Detail::Entries => excerpts(before, after),
        };
        self.found.push(FieldChange {
            path: path.to_owned(),
            before,
            after,
            in_crd_description: is_crd_description(path),
        });
    }
}

fn compare(path: &str, before: &Value, after: &Value, found: &mut Comparison) {
    match (before, after) {
        (before, after) if before == after => {}
        (Value::Object(old), Value::Object(new)) => compare_fields(path, old, new, found),
        (Value::Array(old), Value::Array(new)) if found.detail == Detail::Entries && !have_unique_names(old, new) => {
            compare_entries(path, old, new, found);
        }
        (Value::Array(old), Value::Array(new)) if all_have_names(old) && all_have_names(new) => {
            compare_items_by_name(path, old, new, found);
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() && new.iter().all(Value::is_object) => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                compare(&format!("{path}[{index}]"), old, new, found);
            }
        }
        (Value::String(before), Value::String(after)) if before.contains('\n') && after.contains('\n') => {
            found.found.push(text_change(path, before, after));
        }
        (before, after) => found.add(path, before, after),
    }
}

/// Whether a name identifies each item in both lists. Two parentRefs may name one Gateway.
fn have_unique_names(old: &[Value], new: &[Value]) -> bool {
    let is_keyed = |list: &[Value]| all_have_names(list) && by_name(list).len() == list.len();
    is_keyed(old) && is_keyed(new)
}

/// Compares the entries that only one of the lists has: in pairs if both have equally many, and otherwise one by one.
fn compare_entries(path: &str, old: &[Value], new: &[Value], found: &mut Comparison) {
    let removed = entries_not_in(old, new);
    let added = entries_not_in(new, old);
    let path_of = |index: usize, entry: &Value| {
        if entry.is_object() {
            format!("{path}[{index}]")
        } else {
            path.to_owned()
        }
    };

    if removed.is_empty() && added.is_empty() {
        found.add(&format!("{path} (order)"), &old.into(), &new.into());
    } else if removed.len() == added.len() {
        for ((_, before), (index, after)) in removed.into_iter().zip(added) {
            compare(&path_of(index, after), before, after, found);
        }
    } else {
        for (index, entry) in removed {
            found.add(&path_of(index, entry), entry, &Value::Null);
        }
        for (index, entry) in added {
            found.add(&path_of(index, entry), &Value::Null, entry);
        }
    }
}

/// The entries of `list` that `other` lacks or has less often, each with its index.
fn entries_not_in<'v>(list: &'v [Value], other: &[Value]) -> Vec<(usize, &'v Value)> {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for entry in other {
        *counts.entry(entry.to_string()).or_default() += 1;
    }
    let mut entries = Vec::new();
    for (index, entry) in list.iter().enumerate() {
        match counts.get_mut(&entry.to_string()) {
            Some(count) if *count > 0 => *count -= 1,
            _ => entries.push((index, entry)),
        }
    }
    entries
}

/// Both values in one line each. Long ones begin shortly before their first difference.
fn excerpts(before: &Value, after: &Value) -> [Option<String>; 2] {
    const LONGEST: usize = 240;
    const CONTEXT: usize = 30;
    let texts = [before, after].map(|value| (!value.is_null()).then(|| one_line(value)));
    let mut skipped = 0;
    if let [Some(old), Some(new)] = &texts
        && old.chars().count().max(new.chars().count()) > LONGEST
    {
        let same = old.chars().zip(new.chars()).take_while(|(old, new)| old == new).count();
        skipped = same.saturating_sub(CONTEXT);
    }

    let excerpt = |text: String| {
        let start = if skipped > 0 { "…" } else { "" };
        let shown: String = text.chars().skip(skipped).take(LONGEST).collect();
        let end = if text.chars().count() > skipped + LONGEST {
            "…"
        } else {
            ""
        };
        format!("{start}{shown}{end}")
    };
    texts.map(|text| text.map(excerpt))
}

/// `{name: cart, ports: [80, 443]}`.
fn one_line(value: &Value) -> String {
    match value {
        Value::String(text) => text.replace('\n', "⏎"),
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(one_line)).join(", ")),
        Value::Object(fields) => {
            let entries = fields.iter().map(|(key, field)| format!("{key}: {}", one_line(field)));
            format!("{{{}}}", Vec::from_iter(entries).join(", "))
        }
        other => other.to_string(),
    }
}

/// Compares the fields of `old`, and then those that only `new` has.
fn compare_fields(path: &str, old: &Map<String, Value>, new: &Map<String, Value>, found: &mut Comparison) {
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

fn compare_items_by_name(path: &str, old: &[Value], new: &[Value], found: &mut Comparison) {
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
