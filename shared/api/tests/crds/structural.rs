//! Converts a JSON schema from `schemars` to the structural schema that an API server requires.
//!
//! Kubernetes requires every type inline, without references or alternatives, and has neither `null` nor unsigned
//! numbers.

use serde_json::{Map, Value, json};

/// JSON Schema keywords that are removed.
const DROPPED: &[&str] = &[
    "$schema",
    "$defs",
    "$ref",
    "title",
    "examples",
    "deprecated",
    "writeOnly",
    "readOnly",
];

/// The keyword of CEL validation rules.
const RULES: &str = "x-kubernetes-validations";

/// The prefix of references to definitions.
const DEFINITIONS: &str = "#/$defs/";

/// Makes `root` structural. `complete` is called with the name and schema of every definition before it is inlined.
pub(super) fn structural(mut root: Value, complete: &dyn Fn(&str, &mut Value)) -> Value {
    let definitions = match root.get_mut("$defs").map(Value::take) {
        Some(Value::Object(definitions)) => definitions,
        _ => Map::new(),
    };
    StructuralConverter { definitions, complete }.schema(root)
}

struct StructuralConverter<'a> {
    definitions: Map<String, Value>,
    complete: &'a dyn Fn(&str, &mut Value),
}

impl StructuralConverter<'_> {
    fn schema(&self, schema: Value) -> Value {
        let mut schema = match schema {
            Value::Object(schema) => schema,
            // `true` accepts anything, which Kubernetes would otherwise prune.
            _ => return json!({"x-kubernetes-preserve-unknown-fields": true}),
        };
        if let Some(base) = self.base(&mut schema) {
            let Value::Object(mut base) = self.schema(base) else {
                return Value::Object(schema);
            };
            refine(&mut base, schema);
            schema = base;
        }

        // A keyword is set to `null` to remove it.
        schema.retain(|keyword, value| !DROPPED.contains(&keyword.as_str()) && !value.is_null());
        without_null(&mut schema);
        without_unsigned(&mut schema);
        if let Some(Value::String(description)) = schema.get_mut("description") {
            *description = unwrapped(description);
        }

        for keyword in ["items", "additionalProperties"] {
            match schema.get_mut(keyword) {
                Some(Value::Bool(true)) | None => {}
                Some(inner) => *inner = self.schema(inner.take()),
            }
        }
        hoist_item_description(&mut schema);
        if let Some(Value::Object(properties)) = schema.get_mut("properties") {
            for property in properties.values_mut() {
                *property = self.schema(property.take());
            }
        }

        if schema.keys().all(|keyword| keyword == "description") {
            schema.insert("x-kubernetes-preserve-unknown-fields".to_owned(), true.into());
        }
        Value::Object(schema)
    }

    /// The schema this one builds on: the definition it refers to, or the one alternative that isn't `null`.
    fn base(&self, schema: &mut Map<String, Value>) -> Option<Value> {
        if let Some(Value::String(reference)) = schema.get("$ref") {
            let name = reference.strip_prefix(DEFINITIONS)?.to_owned();
            let mut definition = self.definitions.get(&name)?.clone();
            (self.complete)(&name, &mut definition);
            schema.remove("$ref");
            return Some(definition);
        }
        let alternatives = schema.get("anyOf")?.as_array()?;
        let mut real = alternatives
            .iter()
            .filter(|alternative| alternative.get("type") != Some(&"null".into()));
        let only = real.next()?.clone();
        if real.next().is_some() {
            return None;
        }
        schema.remove("anyOf");
        Some(only)
    }
}

/// Joins each paragraph into one line, since the line breaks of source comments mean nothing in a terminal.
fn unwrapped(description: &str) -> String {
    let paragraphs = description.split("\n\n").map(|paragraph| paragraph.replace('\n', " "));
    paragraphs.collect::<Vec<_>>().join("\n\n")
}

/// Keywords at the place of use override those of the definition, except that both patterns must match and validation
/// rules are concatenated.
fn refine(base: &mut Map<String, Value>, mut schema: Map<String, Value>) {
    if let (Some(Value::Array(rules)), Some(Value::Array(more))) = (base.get_mut(RULES), schema.get_mut(RULES)) {
        rules.append(more);
        schema.remove(RULES);
    }
    if let (Some(general), Some(special @ Value::String(_))) = (base.get("pattern"), schema.get("pattern"))
        && general != special
    {
        let both = json!([{"pattern": general}, {"pattern": special}]);
        base.remove("pattern");
        schema.remove("pattern");
        schema.insert("allOf".to_owned(), both);
    }
    base.extend(schema);
}

/// Moves the items' description to a list that has none, since `kubectl explain` shows only the list's.
fn hoist_item_description(schema: &mut Map<String, Value>) {
    if !schema.contains_key("description")
        && let Some(Value::Object(items)) = schema.get_mut("items")
        && let Some(description) = items.remove("description")
    {
        schema.insert("description".to_owned(), description);
    }
}

/// Removes `null` from types and enums; it is the same as an absent field.
fn without_null(schema: &mut Map<String, Value>) {
    if let Some(Value::Array(types)) = schema.get_mut("type") {
        types.retain(|name| name != "null");
        if let [only] = types.as_slice() {
            let only = only.clone();
            schema.insert("type".to_owned(), only);
        }
    }
    if let Some(Value::Array(values)) = schema.get_mut("enum") {
        values.retain(|value| !value.is_null());
    }
}

/// Converts number formats to those of OpenAPI.
fn without_unsigned(schema: &mut Map<String, Value>) {
    let format = match schema.get("format").and_then(Value::as_str) {
        Some("uint8" | "uint16" | "uint32") => "int32",
        Some("uint64" | "uint") => "int64",
        Some("double" | "float") => {
            schema.remove("format");
            return;
        }
        _ => return,
    };
    schema.insert("format".to_owned(), format.into());
}

#[cfg(test)]
mod tests {
    use super::*;

    fn to_structural(schema: Value) -> Value {
        structural(schema, &|_, _| {})
    }

    #[test]
    fn structural_schema_inlines_references_and_drops_null() {
        let schema = to_structural(json!({
            "type": "object",
            "properties": {
                "port": {"type": ["integer", "null"], "format": "uint16", "minimum": 0},
                "kind": {"anyOf": [{"$ref": "#/$defs/Kind"}, {"type": "null"}], "default": "A"},
                "free": true,
                "more": {"type": "array", "items": {"$ref": "#/$defs/Item"}},
            },
            "$defs": {
                "Kind": {"type": "string", "enum": ["A", "B", null]},
                "Item": {"type": "string", "description": "an item"},
            },
        }));
        assert_eq!(
            schema["properties"],
            json!({
                "port": {"type": "integer", "format": "int32", "minimum": 0},
                "kind": {"type": "string", "enum": ["A", "B"], "default": "A"},
                "free": {"x-kubernetes-preserve-unknown-fields": true},
                "more": {"type": "array", "items": {"type": "string"}, "description": "an item"},
            })
        );
    }

    #[test]
    fn keywords_beside_a_reference_are_merged_with_its_definition() {
        let schema = to_structural(json!({
            "$ref": "#/$defs/Size",
            "description": "here",
            "pattern": "^[1-9]",
            "minimum": null,
            "x-kubernetes-validations": [{"rule": "b"}],
            "$defs": {"Size": {
                "description": "there",
                "pattern": "[0-9]$",
                "minimum": 0,
                "x-kubernetes-validations": [{"rule": "a"}],
            }},
        }));
        assert_eq!(
            schema,
            json!({
                "description": "here",
                "allOf": [{"pattern": "[0-9]$"}, {"pattern": "^[1-9]"}],
                "x-kubernetes-validations": [{"rule": "a"}, {"rule": "b"}],
            })
        );
    }
}
