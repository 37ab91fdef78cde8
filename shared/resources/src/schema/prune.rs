//! Prunes unknown fields, and applies defaults at every level whose parent is present. `null` counts as absent.

use gateway_documents::field_path::Cursor;
use gateway_documents::similar::similar;
use serde_json::Value;

use super::check::coerced;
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
        Value::Object(fields) if node.type_ == SchemaType::Mapping => fields.retain(|name, value| {
            let path = Cursor::Field(&path, name);
            let Some(field) = node.field(name) else {
                if !node.keeps_unknown {
                    unknown.push(unknown_field_error(node, name, value, path, consequence));
                }
                return node.keeps_unknown;
            };
            prune(field, value, path, consequence, unknown);
            !value.is_null()
        }),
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

/// The message for the field `name`, which `node` doesn't define.
fn unknown_field_error(
    node: &SchemaNode,
    name: &str,
    value: &Value,
    path: Cursor<'_>,
    consequence: &str,
) -> FieldError {
    let Some(near) = similar(name, node.properties.keys().map(String::as_str)).first().copied() else {
        return FieldError::new(path, format!("unknown field, {consequence}; check its spelling and indentation"));
    };
    let message = format!("unknown field, {consequence}; did you mean {near}?");
    let value = node.field(near).and_then(|field| coerced(field, value));
    let instead = value.map(|value| Suggestion { path: path.sibling_path(near).to_string(), value });
    FieldError { instead, ..FieldError::new(path, message) }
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
