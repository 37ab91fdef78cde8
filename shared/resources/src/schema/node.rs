//! A structural schema, parsed for validation.

use std::collections::BTreeMap;

use serde_json::Value;

use super::cel_rules::CelRules;
use super::pattern::Pattern;

/// The type of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SchemaType {
    Mapping,
    List,
    String,
    Integer,
    Number,
    Boolean,
    /// An integer or a string.
    IntOrString,
    Any,
}

/// The schema of one value.
#[derive(Debug)]
pub(super) struct SchemaNode {
    pub(super) type_: SchemaType,
    pub(super) properties: BTreeMap<String, SchemaNode>,
    /// `additionalProperties`: the schema of a map's values.
    pub(super) additional: Option<Box<SchemaNode>>,
    pub(super) items: Option<Box<SchemaNode>>,
    pub(super) keeps_unknown: bool,
    /// The defaults of `properties`.
    pub(super) defaults: Vec<(String, Value)>,
    pub(super) required: Vec<String>,
    pub(super) allowed: Vec<Value>,
    pub(super) format: String,
    pub(super) pattern: Option<Pattern>,
    /// The minimum and maximum of a number.
    pub(super) range: Bounds<f64>,
    /// How many characters, items or fields there may be.
    pub(super) size: Bounds<u64>,
    /// The key fields that make a list's items unique; if empty, the items themselves must be unique.
    pub(super) unique_by: Option<Vec<String>>,
    /// Further schemas to check, in order.
    pub(super) combinators: Vec<Combinator>,
    pub(super) rules: CelRules,
}

/// A minimum and a maximum.
pub(super) type Bounds<T> = (Option<T>, Option<T>);

/// `allOf`, `anyOf`, `oneOf` and `not`.
#[derive(Debug)]
pub(super) enum Combinator {
    AllOf(Vec<SchemaNode>),
    AnyOf(Vec<SchemaNode>),
    OneOf(Vec<SchemaNode>),
    Not(Box<SchemaNode>),
}

impl SchemaNode {
    /// Reads a schema.
    pub(super) fn new(schema: &Value) -> Self {
        let type_ = read_type(schema);

        let mut properties = BTreeMap::new();
        let mut defaults = Vec::new();
        if let Some(Value::Object(fields)) = schema.get("properties") {
            for (name, field) in fields {
                properties.insert(name.clone(), Self::new(field));
                if let Some(default) = field.get("default") {
                    defaults.push((name.clone(), default.clone()));
                }
            }
        }

        Self {
            type_,
            properties,
            additional: read_subschema(schema, "additionalProperties"),
            items: read_subschema(schema, "items"),
            keeps_unknown: read_flag(schema, "x-kubernetes-preserve-unknown-fields"),
            defaults,
            required: read_strings(schema, "required"),
            allowed: read_list(schema, "enum").cloned().unwrap_or_default(),
            format: read_string(schema, "format").unwrap_or_default().to_owned(),
            pattern: read_string(schema, "pattern").map(Pattern::new),
            range: read_range(schema),
            size: read_size(schema, type_),
            unique_by: read_unique_by(schema),
            combinators: read_combinators(schema),
            rules: CelRules::new(schema.get("x-kubernetes-validations")),
        }
    }

    /// The schema of the field `name`.
    pub(super) fn field(&self, name: &str) -> Option<&Self> {
        self.properties.get(name).or(self.additional.as_deref())
    }
}

fn read_type(schema: &Value) -> SchemaType {
    if read_flag(schema, "x-kubernetes-int-or-string") {
        return SchemaType::IntOrString;
    }
    match read_string(schema, "type") {
        Some("object") => SchemaType::Mapping,
        Some("array") => SchemaType::List,
        Some("string") => SchemaType::String,
        Some("integer") => SchemaType::Integer,
        Some("number") => SchemaType::Number,
        Some("boolean") => SchemaType::Boolean,
        _ => SchemaType::Any,
    }
}

fn read_range(schema: &Value) -> Bounds<f64> {
    let number = |keyword: &str| schema.get(keyword).and_then(Value::as_f64);
    (number("minimum"), number("maximum"))
}

fn read_size(schema: &Value, type_: SchemaType) -> Bounds<u64> {
    let count = |keyword: &str| schema.get(keyword).and_then(Value::as_u64);
    match type_ {
        SchemaType::List => (count("minItems"), count("maxItems")),
        SchemaType::Mapping => (count("minProperties"), count("maxProperties")),
        _ => (count("minLength"), count("maxLength")),
    }
}

fn read_unique_by(schema: &Value) -> Option<Vec<String>> {
    match read_string(schema, "x-kubernetes-list-type")? {
        "set" => Some(Vec::new()),
        "map" => Some(read_strings(schema, "x-kubernetes-list-map-keys")),
        _ => None,
    }
}

fn read_combinators(schema: &Value) -> Vec<Combinator> {
    let mut combinators = Vec::new();
    if let Some(nodes) = read_subschemas(schema, "allOf") {
        combinators.push(Combinator::AllOf(nodes));
    }
    if let Some(nodes) = read_subschemas(schema, "anyOf") {
        combinators.push(Combinator::AnyOf(nodes));
    }
    if let Some(nodes) = read_subschemas(schema, "oneOf") {
        combinators.push(Combinator::OneOf(nodes));
    }
    if let Some(node) = read_subschema(schema, "not") {
        combinators.push(Combinator::Not(node));
    }
    combinators
}

fn read_subschema(schema: &Value, keyword: &str) -> Option<Box<SchemaNode>> {
    let subschema = schema.get(keyword).filter(|subschema| subschema.is_object())?;
    Some(Box::new(SchemaNode::new(subschema)))
}

fn read_subschemas(schema: &Value, keyword: &str) -> Option<Vec<SchemaNode>> {
    Some(read_list(schema, keyword)?.iter().map(SchemaNode::new).collect())
}

fn read_flag(schema: &Value, keyword: &str) -> bool {
    schema.get(keyword).and_then(Value::as_bool).unwrap_or(false)
}

fn read_string<'s>(schema: &'s Value, keyword: &str) -> Option<&'s str> {
    schema.get(keyword)?.as_str()
}

fn read_list<'s>(schema: &'s Value, keyword: &str) -> Option<&'s Vec<Value>> {
    schema.get(keyword)?.as_array()
}

fn read_strings(schema: &Value, keyword: &str) -> Vec<String> {
    let Some(items) = read_list(schema, keyword) else {
        return Vec::new();
    };
    items.iter().filter_map(Value::as_str).map(str::to_owned).collect()
}
