//! Checks a value against its schema's CEL rules, which relate fields to each other.

use std::collections::HashMap;

use cel::common::types::{CelBool, CelDouble, CelInt, CelList, CelMap, CelMapKey, CelNull, CelString};
use cel::common::value::Val;
use gateway_documents::field_path::Cursor;
use serde_json::Value;

use super::FieldError;
use super::node::SchemaNode;

/// Collects every rule that `value` or one of its children breaks.
pub(super) fn check(node: &SchemaNode, value: &Value, path: Cursor<'_>, faults: &mut Vec<FieldError>) {
    check_own_rules(node, value, path, faults);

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

/// Collects the rules of `node` itself that `value` breaks.
fn check_own_rules(node: &SchemaNode, value: &Value, path: Cursor<'_>, faults: &mut Vec<FieldError>) {
    let broken = node.rules.violations(value, || to_cel_value(node, value));
    if broken.is_empty() {
        return;
    }

    let corrected = with_leading_slash(node, value);
    for message in broken {
        let fault = match &corrected {
            Some(corrected) => {
                FieldError::with_suggestion(Cursor::Field(&path, "value"), message, corrected.as_str().into())
            }
            None => FieldError::new(path, message),
        };
        faults.push(fault);
    }
}

/// The corrected path of a match that only lacks the leading slash.
fn with_leading_slash(node: &SchemaNode, value: &Value) -> Option<String> {
    let path = value.get("value")?.as_str().filter(|path| !path.starts_with('/'))?;
    let path = format!("/{path}");

    let mut corrected = value.clone();
    *corrected.get_mut("value")? = path.as_str().into();
    let still_broken = node.rules.violations(&corrected, || to_cel_value(node, &corrected));
    still_broken.is_empty().then_some(path)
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
            let items: Vec<_> = items.iter().map(|value| to_cel_value(item, value)).collect();
            Box::new(CelList::from(items))
        }
        Value::Object(fields) => {
            let mut entries = HashMap::with_capacity(fields.len());
            for (name, value) in fields {
                let is_reserved = name == "namespace" && node.properties.contains_key(name);
                let key = if is_reserved { "__namespace__" } else { name.as_str() };
                let field = node.field(name).unwrap_or(node);
                entries.insert(CelMapKey::from(key), to_cel_value(field, value));
            }
            Box::new(CelMap::from(entries))
        }
    }
}
