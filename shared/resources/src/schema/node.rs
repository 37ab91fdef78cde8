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
        let text = |keyword: &str| schema.get(keyword).and_then(Value::as_str).unwrap_or_default();
        let number = |keyword: &str| schema.get(keyword).and_then(Value::as_f64);
        let count = |keyword: &str| schema.get(keyword).and_then(Value::as_u64);
        let inner = |keyword: &str| {
            schema
                .get(keyword)
                .filter(|it| it.is_object())
                .map(|it| Box::new(Self::new(it)))
        };
        let flag = |keyword: &str| schema.get(keyword).and_then(Value::as_bool).unwrap_or_default();
        let several = |keyword: &str| {
            schema
                .get(keyword)
                .and_then(Value::as_array)
                .map(|all| all.iter().map(Self::new).collect::<Vec<_>>())
        };
        let properties = schema.get("properties").and_then(Value::as_object);
        let type_ = match text("type") {
            _ if flag("x-kubernetes-int-or-string") => SchemaType::IntOrString,
            "object" => SchemaType::Mapping,
            "array" => SchemaType::List,
            "string" => SchemaType::String,
            "integer" => SchemaType::Integer,
            "number" => SchemaType::Number,
            "boolean" => SchemaType::Boolean,
            _ => SchemaType::Any,
        };
        let combinators = [
            several("allOf").map(Combinator::AllOf),
            several("anyOf").map(Combinator::AnyOf),
            several("oneOf").map(Combinator::OneOf),
            inner("not").map(Combinator::Not),
        ];
        Self {
            type_,
            properties: properties
                .into_iter()
                .flatten()
                .map(|(name, it)| (name.clone(), Self::new(it)))
                .collect(),
            additional: inner("additionalProperties"),
            items: inner("items"),
            keeps_unknown: flag("x-kubernetes-preserve-unknown-fields"),
            defaults: properties
                .into_iter()
                .flatten()
                .filter_map(|(name, it)| Some((name.clone(), it.get("default")?.clone())))
                .collect(),
            required: strings(schema.get("required")),
            allowed: schema
                .get("enum")
                .and_then(Value::as_array)
                .cloned()
                .unwrap_or_default(),
            format: text("format").to_owned(),
            pattern: schema.get("pattern").and_then(Value::as_str).map(Pattern::new),
            range: (number("minimum"), number("maximum")),
            size: match type_ {
                SchemaType::List => (count("minItems"), count("maxItems")),
                SchemaType::Mapping => (count("minProperties"), count("maxProperties")),
                _ => (count("minLength"), count("maxLength")),
            },
            unique_by: match text("x-kubernetes-list-type") {
                "set" => Some(Vec::new()),
                "map" => Some(strings(schema.get("x-kubernetes-list-map-keys"))),
                _ => None,
            },
            combinators: combinators.into_iter().flatten().collect(),
            rules: CelRules::new(schema.get("x-kubernetes-validations")),
        }
    }

    /// The schema of the field `name`.
    pub(super) fn field(&self, name: &str) -> Option<&Self> {
        self.properties.get(name).or(self.additional.as_deref())
    }
}

fn strings(list: Option<&Value>) -> Vec<String> {
    list.and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .map(str::to_owned)
        .collect()
}
