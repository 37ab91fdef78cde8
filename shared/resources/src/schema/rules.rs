//! Checks a value against its schema's CEL rules, which relate fields to each other.

use std::collections::HashMap;

use cel::common::types::{CelBool, CelDouble, CelInt, CelList, CelMap, CelMapKey, CelNull, CelString};
use cel::common::value::Val;
use gateway_documents::field_path::Cursor;
use serde_json::Value;

use super::node::SchemaNode;
use super::{FieldError, Suggestion};

/// Collects every rule that `value` or one of its children breaks.
pub(super) fn check(node: &SchemaNode, value: &Value, path: Cursor<'_>, faults: &mut Vec<FieldError>) {
    let broken = node.rules.violations(value, || to_cel_value(node, value));
    let corrected = if broken.is_empty() {
        None
    } else {
        with_leading_slash(node, value)
    };
    faults.extend(broken.into_iter().map(|message| match &corrected {
        Some(corrected) => {
            let path = Cursor::Field(&path, "value");
            let instead = Suggestion {
                path: path.path().to_string(),
                value: corrected.as_str().into(),
            };
            FieldError {
                instead: Some(instead),
                ..FieldError::new(path, message)
            }
        }
        None => FieldError::new(path, message),
    }));
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                if let Some(field) = node.field(name) {
                    check(field, value, Cursor::Field(&path, name), faults);
                }
            }
        }
        Value::Array(items) => {
            if let Some(item) = &node.items {
                for (index, value) in items.iter().enumerate() {
                    check(item, value, Cursor::Item(&path, index), faults);
                }
            }
        }
        _ => {}
    }
}

/// The corrected path of a match that only lacks the leading slash.
fn with_leading_slash(node: &SchemaNode, value: &Value) -> Option<String> {
    let path = value.get("value")?.as_str().filter(|path| !path.starts_with('/'))?;
    let path = format!("/{path}");
    let mut whole = value.clone();
    *whole.get_mut("value")? = path.as_str().into();
    node.rules
        .violations(&whole, || to_cel_value(node, &whole))
        .is_empty()
        .then_some(path)
}

/// Converts a value to CEL. Field names that are reserved words in CEL are escaped.
fn to_cel_value<'v>(node: &SchemaNode, value: &'v Value) -> Box<dyn Val + 'v> {
    match value {
        Value::Null => Box::new(CelNull),
        Value::Bool(flag) => Box::new(CelBool::from(*flag)),
        Value::Number(number) => match number.as_i64() {
            Some(whole) => Box::new(CelInt::from(whole)),
            None => Box::new(CelDouble::from(number.as_f64().unwrap_or_default())),
        },
        Value::String(text) => Box::new(CelString::from(text.as_str())),
        Value::Array(items) => {
            let item = node.items.as_deref().unwrap_or(node);
            Box::new(CelList::from(
                items.iter().map(|value| to_cel_value(item, value)).collect::<Vec<_>>(),
            ))
        }
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| {
                let known = node.properties.contains_key(name);
                let seen = if known && name == "namespace" {
                    "__namespace__"
                } else {
                    name.as_str()
                };
                (
                    CelMapKey::from(seen),
                    to_cel_value(node.field(name).unwrap_or(node), value),
                )
            });
            Box::new(CelMap::from(fields.collect::<HashMap<_, _>>()))
        }
    }
}
