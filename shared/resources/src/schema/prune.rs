//! Prunes unknown fields, and applies defaults at every level whose parent is present. `null` counts as absent.

use gateway_documents::field_path::Cursor;
use serde_json::{Map, Value};

use super::check::{candidates, coerced};
use super::node::{SchemaNode, SchemaType};
use super::{FieldError, Suggestion};

/// Removes the fields of `value` that `node` doesn't define, and records each with its `consequence`.
pub(super) fn prune(
    node: &SchemaNode,
    value: &mut Value,
    path: Cursor<'_>,
    consequence: &str,
    unknown: &mut Vec<FieldError>,
) {
    match value {
        Value::Object(fields) if node.type_ == SchemaType::Mapping => {
            let set = set_fields(node, fields);
            fields.retain(|name, value| {
                let path = Cursor::Field(&path, name);
                let Some(field) = node.field(name) else {
                    if !node.keeps_unknown {
                        unknown.push(unknown_field_error(node, &set, (name.as_str(), &*value), path, consequence));
                    }
                    return node.keeps_unknown;
                };
                prune(field, value, path, consequence, unknown);
                !value.is_null()
            });
        }
        Value::Array(items) => {
            if let Some(item) = &node.items {
                for (index, value) in items.iter_mut().enumerate() {
                    prune(item, value, Cursor::Item(&path, index), consequence, unknown);
                }
            }
        }
        _ => {}
    }
}

/// The names of the `fields` that have a value. Only an unknown field needs them, so there are none without one.
fn set_fields(node: &SchemaNode, fields: &Map<String, Value>) -> Vec<String> {
    if node.keeps_unknown || fields.keys().all(|name| node.field(name).is_some()) {
        return Vec::new();
    }
    let is_set = |name: &&String| fields.get(*name).is_some_and(|value| !value.is_null());
    node.properties.keys().filter(is_set).cloned().collect()
}

/// The message for the field `name`, which `node` doesn't define. A field that is `set` can't be the one that was meant.
fn unknown_field_error(
    node: &SchemaNode,
    set: &[String],
    (name, value): (&str, &Value),
    path: Cursor<'_>,
    consequence: &str,
) -> FieldError {
    let mut near = candidates(name, node.properties.keys().map(String::as_str));
    let is_set = |field: &&str| set.iter().any(|it| it == field);
    let is_nearest_set = near.first().is_some_and(is_set);
    near.retain(|field| !is_set(field));
    if near.is_empty() && is_nearest_set {
        // A list or a mapping may have entries that belong in the field that is set.
        if value.is_array() || value.is_object() {
            return FieldError::new(path, format!("unknown field, {consequence}; move its contents, or remove it"));
        }
        let instead = Some(Suggestion { path: path.path().to_string(), value: Value::Null });
        return FieldError { instead, ..FieldError::new(path, format!("unknown field, {consequence}; remove it")) };
    }
    if near.is_empty() {
        return FieldError::new(path, format!("unknown field, {consequence}; check its spelling and indentation"));
    }
    let error = FieldError::new(path, format!("unknown field, {consequence}; did you mean {}?", near.join(" or ")));
    let ([meant], false) = (near.as_slice(), is_nearest_set) else { return error };
    let value = node.field(meant).and_then(|field| coerced(field, value)).filter(|value| !value.is_null());
    let instead = value.map(|value| Suggestion { path: path.sibling_path(meant).to_string(), value });
    FieldError { instead, ..error }
}

/// Sets the omitted fields of `value` to their defaults.
pub(super) fn apply_defaults(node: &SchemaNode, value: &mut Value) {
    match value {
        Value::Object(fields) => {
            for (name, default) in &node.defaults {
                if !fields.contains_key(name) {
                    fields.insert(name.clone(), default.clone());
                }
            }
            for (name, value) in fields.iter_mut() {
                if let Some(field) = node.field(name) {
                    apply_defaults(field, value);
                }
            }
        }
        Value::Array(items) => {
            if let Some(item) = &node.items {
                items.iter_mut().for_each(|value| apply_defaults(item, value));
            }
        }
        _ => {}
    }
}
