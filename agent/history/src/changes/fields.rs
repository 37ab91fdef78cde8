//! Finds the paths of the fields that differ between two versions of an object. No value is kept.

use std::collections::BTreeSet;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use serde_json::Value;

/// If more fields below one differ, only that one is named.
const MAX_FIELDS: usize = 8;
/// The most bytes that are kept of a path.
const PATH_BYTES: usize = 200;

/// The fields that differ, outside the metadata and the status. The labels of a Namespace count, since listeners select
/// by them.
pub(super) fn changed_fields(old: &AnyObject, new: &AnyObject) -> Vec<String> {
    if new.row() == ObjectKind::Namespace {
        let has_changed = old.metadata().labels != new.metadata().labels;
        return Vec::from_iter(has_changed.then(|| "metadata.labels".to_owned()));
    }
    let mut paths = Vec::new();
    add_differences(&content(old), &content(new), "", &mut paths);
    paths
}

fn content(object: &AnyObject) -> Value {
    // A manifest of the known kinds always serializes.
    let mut manifest = object.manifest().unwrap_or_default();
    if let Value::Object(fields) = &mut manifest {
        fields.remove("metadata");
        fields.remove("status");
    }
    manifest
}

fn add_differences(old: &Value, new: &Value, path: &str, paths: &mut Vec<String>) {
    if old == new {
        return;
    }
    let earlier = paths.len();
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            let separator = if path.is_empty() { "" } else { "." };
            for name in old.keys().chain(new.keys()).collect::<BTreeSet<_>>() {
                let old_field = old.get(name).unwrap_or(&Value::Null);
                let new_field = new.get(name).unwrap_or(&Value::Null);
                add_differences(old_field, new_field, &format!("{path}{separator}{name}"), paths);
            }
        }
        // In lists of different lengths, an index may mean different items.
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (index, (old_item, new_item)) in old.iter().zip(new).enumerate() {
                add_differences(old_item, new_item, &format!("{path}[{index}]"), paths);
            }
        }
        _ => paths.push(truncated(path)),
    }
    if paths.len() - earlier > MAX_FIELDS && !path.is_empty() {
        paths.truncate(earlier);
        paths.push(truncated(path));
    }
}

fn truncated(path: &str) -> String {
    let kept = path.get(..path.floor_char_boundary(PATH_BYTES));
    kept.unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn differences(old: Value, new: Value) -> Vec<String> {
        let mut paths = Vec::new();
        add_differences(&json!({"spec": old}), &json!({"spec": new}), "", &mut paths);
        paths
    }

    #[test]
    fn changed_added_and_removed_fields_are_named_by_their_paths() {
        let old = json!({"hostnames": ["a"], "rules": [{"name": "a", "port": 1}], "gone": {"a": 1}});
        let new = json!({"hostnames": ["b", "a"], "rules": [{"name": "a", "port": 2, "new": 1}]});
        assert_eq!(
            differences(old, new),
            ["spec.gone", "spec.hostnames", "spec.rules[0].new", "spec.rules[0].port"]
        );
    }

    #[test]
    fn many_changed_fields_are_named_by_the_field_above_them() {
        let spec = |value: u8| json!({"list": vec![value; 100], "port": value});
        assert_eq!(differences(spec(1), spec(2)), ["spec.list", "spec.port"]);
    }
}
