//! Applies defaults at every level whose parent is present.

use serde_json::Value;

use super::node::Node;

/// Sets the omitted fields of `value` to their defaults.
pub(super) fn fill(node: &Node, value: &mut Value) {
    match value {
        Value::Object(fields) => {
            for (name, default) in &node.defaults {
                if !fields.contains_key(name) {
                    fields.insert(name.clone(), default.clone());
                }
            }
            for (name, value) in fields.iter_mut() {
                if let Some(field) = node.field(name) {
                    fill(field, value);
                }
            }
        }
        Value::Array(items) => {
            if let Some(item) = &node.items {
                items.iter_mut().for_each(|value| fill(item, value));
            }
        }
        _ => {}
    }
}
