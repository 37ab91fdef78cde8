//! Checks that a live object contains everything that was rendered. It may have more: defaults, and fields set by
//! others.

use std::collections::BTreeMap;

use serde_json::Value;

/// The field paths at which a live object differs from the rendered one, with their live values.
pub(super) type Mismatches = BTreeMap<String, String>;

/// The merge keys that identify list items, most specific first.
const MERGE_KEYS: [&str; 6] = ["mountPath", "containerPort", "port", "name", "uid", "topologyKey"];

/// Every field of `rendered` that is missing or different in `live`.
pub(super) fn mismatches(rendered: &Value, live: &Value) -> Mismatches {
    let mut found = Mismatches::new();
    if let (Value::Object(rendered), Value::Object(live)) = (rendered, live) {
        for (name, value) in rendered {
            match name.as_str() {
                // Not compared: the API server omits these from lists, or they identify the object.
                "apiVersion" | "kind" | "status" => {}
                "metadata" => compare_metadata(value, live.get(name).unwrap_or(&Value::Null), &mut found),
                _ => compare(name, value, live.get(name), &mut found),
            }
        }
    }
    find_extra_selector_labels(rendered, live, &mut found);
    found
}

/// An extra label in a Service's selector takes pods out of the Service. The selector is atomic in server-side apply, so
/// an apply removes such a label, whichever field manager set it.
fn find_extra_selector_labels(rendered: &Value, live: &Value, found: &mut Mismatches) {
    if rendered.get("kind").and_then(Value::as_str) == Some("Service")
        && let Some(Value::Object(rendered)) = rendered.pointer("/spec/selector")
        && let Some(Value::Object(live)) = live.pointer("/spec/selector")
    {
        for (name, value) in live {
            if !rendered.contains_key(name) {
                found.insert(format!("spec.selector.{name}"), value.to_string());
            }
        }
    }
}

fn compare_metadata(rendered: &Value, live: &Value, found: &mut Mismatches) {
    for part in ["labels", "annotations", "ownerReferences"] {
        if let Some(value) = rendered.get(part) {
            compare(&format!("metadata.{part}"), value, live.get(part), found);
        }
    }
}

/// Adds to `found` the fields at and below `path` in which `live` differs from `rendered`.
fn compare(path: &str, rendered: &Value, live: Option<&Value>, found: &mut Mismatches) {
    match (rendered, live) {
        // The API server drops empty values.
        (rendered, None | Some(Value::Null)) if is_empty(rendered) => {}
        (Value::Null, _) => {}
        (Value::Object(rendered), Some(Value::Object(live))) => {
            for (name, value) in rendered {
                compare(&format!("{path}.{name}"), value, live.get(name), found);
            }
        }
        (Value::Array(rendered), Some(Value::Array(live))) if rendered.iter().all(Value::is_object) => {
            for (index, item) in rendered.iter().enumerate() {
                compare_item(&format!("{path}[{index}]"), index, item, live, found);
            }
        }
        (rendered, Some(live)) if rendered == live => {}
        (_, Some(live)) => {
            found.insert(path.to_owned(), live.to_string());
        }
        (_, None) => {
            found.insert(path.to_owned(), "nothing".to_owned());
        }
    }
}

/// Compares one rendered item with a live list. It may be at any position there.
fn compare_item(path: &str, index: usize, item: &Value, live: &[Value], found: &mut Mismatches) {
    if !live.iter().any(|candidate| has_all_fields(candidate, item)) {
        compare(path, item, counterpart(item, index, live), found);
    }
}

fn has_all_fields(live: &Value, rendered: &Value) -> bool {
    let mut found = Mismatches::new();
    compare("", rendered, Some(live), &mut found);
    found.is_empty()
}

/// The live item with the same merge key as `item`, or the one at the same `index` if `item` has no merge key.
fn counterpart<'a>(item: &Value, index: usize, live: &'a [Value]) -> Option<&'a Value> {
    for key in MERGE_KEYS {
        if let Some(value) = item.get(key) {
            return live.iter().find(|candidate| candidate.get(key) == Some(value));
        }
    }
    live.get(index)
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Object(fields) => fields.values().all(is_empty),
        Value::Array(items) => items.is_empty(),
        Value::String(text) => text.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Whether `labels` has all of the selector's `matchLabels`. A selector with `matchExpressions` never matches.
pub(super) fn selector_matches(selector: &Value, labels: &Value) -> bool {
    let expressions = selector.get("matchExpressions").and_then(Value::as_array);
    if expressions.is_some_and(|expressions| !expressions.is_empty()) {
        return false;
    }
    let Some(required) = selector.get("matchLabels").and_then(Value::as_object) else {
        return true;
    };
    required.iter().all(|(name, value)| labels.get(name) == Some(value))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn paths(rendered: Value, live: Value) -> Vec<String> {
        mismatches(&rendered, &live).into_keys().collect()
    }

    #[test]
    fn defaults_and_foreign_fields_are_not_drift() {
        let rendered = json!({
            "apiVersion": "apps/v1",
            "metadata": {"name": "a", "labels": {"x": "1"}, "annotations": {}},
            "spec": {"template": {"spec": {
                "containers": [{"name": "envoy", "args": ["a"], "ports": [{"containerPort": 80}], "resources": {}}],
                "volumes": [{"name": "certs", "secret": {"secretName": "envoy"}}],
                "nodeSelector": null,
            }}},
        });
        let live = json!({
            "metadata": {"labels": {"x": "1", "by": "them"}},
            "spec": {"replicas": 1, "template": {"spec": {
                "containers": [
                    {"name": "injected"},
                    {"name": "envoy", "args": ["a"], "ports": [{"containerPort": 80, "protocol": "TCP"}]},
                ],
                "volumes": [{"name": "certs", "secret": {"secretName": "envoy", "defaultMode": 420}}],
            }}},
        });
        assert_eq!(paths(rendered, live), Vec::<String>::new());
    }

    #[test]
    fn drift_lists_each_changed_path_with_its_live_value() {
        let rendered = json!({
            "metadata": {"labels": {"x": "1"}},
            "spec": {"replicas": 2, "containers": [{"name": "a", "image": "v1", "args": ["1", "2"]}, {"name": "b"}]},
        });
        let live = json!({
            "metadata": {"labels": {}},
            "spec": {"replicas": 3, "containers": [{"name": "a", "image": "v2", "args": ["1"]}]},
        });
        let found = mismatches(&rendered, &live);
        let found: Vec<(&str, &str)> = found
            .iter()
            .map(|(path, live)| (path.as_str(), live.as_str()))
            .collect();
        assert_eq!(
            found,
            [
                ("metadata.labels.x", "nothing"),
                ("spec.containers[0].args", r#"["1"]"#),
                ("spec.containers[0].image", r#""v2""#),
                ("spec.containers[1]", "nothing"),
                ("spec.replicas", "3"),
            ]
        );
    }

    #[test]
    fn reordered_ports_with_the_same_number_are_not_drift() {
        let port = |name: &str, protocol: &str| json!({"name": name, "port": 443, "protocol": protocol});
        let rendered = json!({"spec": {"ports": [port("https", "TCP"), port("https-h3", "UDP")]}});
        let live = json!({"spec": {"ports": [port("https-h3", "UDP"), port("https", "TCP")]}});
        assert!(paths(rendered, live).is_empty());
    }

    #[test]
    fn extra_label_in_a_service_selector_is_drift() {
        let service = |selector: Value| json!({"kind": "Service", "spec": {"selector": selector}});
        let rendered = service(json!({"a": "1"}));
        let live = service(json!({"a": "1", "team": "edge"}));
        assert_eq!(
            mismatches(&rendered, &live).into_keys().collect::<Vec<_>>(),
            ["spec.selector.team"]
        );
        assert_eq!(mismatches(&rendered, &rendered), Mismatches::new());
    }

    #[test]
    fn selector_matches_only_if_all_its_labels_are_present() {
        let selector = json!({"matchLabels": {"a": "1"}});
        assert!(selector_matches(&selector, &json!({"a": "1", "b": "2"})));
        assert!(!selector_matches(&selector, &json!({"b": "2"})));
    }
}
