//! Converts a JSON value to a typed object, recording every unknown field.

use gateway_api::raw_object::{Document, RawKind, RawObject};
use gateway_documents::field_path::{FieldPath, Step};
use gateway_documents::reading::{self, ReadError, ReadErrorKind, read_with_unknown_fields};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// The message for an unknown field.
pub(super) const UNKNOWN_FIELD: &str = "unknown field, it is ignored; check its spelling and indentation";

/// The message for an unknown field that makes its object fail closed.
pub(super) const UNKNOWN_FIELD_FAILS_CLOSED: &str =
    "unknown field, the setting can't be applied; check its spelling and indentation";

/// The message for a field name that begins with a capital letter.
pub(super) const CAPITALIZED: &str = "must begin with a lowercase letter, and is read that way here; correct it, because the API server would drop \
     the field";

/// The message for a number where a string is expected.
pub(super) const UNQUOTED: &str =
    "must be a string and is read as one here; put it in quotes, because the API server would reject it";

/// A typed value or the field that failed to decode, along with the unknown fields.
pub(super) struct LenientDecode<T> {
    pub(super) result: Result<T, FieldMismatch>,
    pub(super) unknown: Vec<String>,
    /// Those of the unknown fields that have a value ([`with_values`]).
    pub(super) unknown_with_values: Vec<String>,
    /// Numbers and booleans that were read as the strings their fields expect.
    pub(super) unquoted: Vec<String>,
    /// Capitalized field names that were read as their lowercase form.
    pub(super) capitalized: Vec<String>,
    /// A value that doesn't fit its field, in an object that is kept anyway.
    pub(super) tolerated_error: Option<FieldMismatch>,
}

/// A value that doesn't fit its field.
pub(super) struct FieldMismatch {
    /// The cause.
    pub(super) kind: ReadErrorKind,
    /// The field.
    pub(super) path: String,
    /// What is wrong with it.
    pub(super) message: String,
    /// The path to the field as steps, since field names may contain dots.
    pub(super) steps: FieldPath,
}

impl From<ReadError> for FieldMismatch {
    fn from(error: ReadError) -> Self {
        Self {
            kind: error.kind(),
            path: error.path().to_string(),
            message: reword_serde_error(error.message()),
            steps: error.path(),
        }
    }
}

impl<T> LenientDecode<T> {
    pub(super) fn map<U>(self, f: impl FnOnce(T) -> U) -> LenientDecode<U> {
        let Self {
            result,
            unknown,
            unknown_with_values,
            unquoted,
            capitalized,
            tolerated_error,
        } = self;
        LenientDecode {
            result: result.map(f),
            unknown,
            unknown_with_values,
            unquoted,
            capitalized,
            tolerated_error,
        }
    }
}

/// The maximum number of unquoted values that are read as strings before decoding fails.
const MAX_UNQUOTED: usize = 64;

/// Reads a `T` from an object without `apiVersion` and `kind`.
///
/// Two common mistakes are corrected and recorded, as Envoy Gateway tolerates them in files: a number or boolean where
/// a string is expected, and a field name that begins with a capital letter.
pub(super) fn typed<T: DeserializeOwned>(mut value: Value) -> LenientDecode<T> {
    decode_with_corrections(&mut value)
}

/// Reads an object of a kind that is kept as written. Its type `T` is only used to validate it.
pub(super) fn written<T: DeserializeOwned>(kind: RawKind, mut value: Value) -> LenientDecode<RawObject> {
    let LenientDecode {
        result,
        unknown,
        unknown_with_values,
        unquoted,
        capitalized,
        tolerated_error: _,
    } = decode_with_corrections::<T>(&mut value);

    let document = reading::read::<Document>(&value);
    let raw = document
        .map(|document| document.into_object(kind))
        .map_err(FieldMismatch::from);
    // An object that doesn't fit `T` is still kept, as long as its metadata can be read.
    let tolerated_error = if raw.is_ok() { result.err() } else { None };
    LenientDecode {
        tolerated_error,
        result: raw,
        unknown,
        unknown_with_values,
        unquoted,
        capitalized,
    }
}

/// Reads a `T` from `value`, correcting common mistakes in place.
fn decode_with_corrections<T: DeserializeOwned>(value: &mut Value) -> LenientDecode<T> {
    normalize(value);
    let mut unquoted = Vec::new();
    let mut capitalized = Vec::new();
    loop {
        let Attempt { result, unknown } = attempt::<T>(value);
        if let Err(error) = &result
            && unquoted.len() < MAX_UNQUOTED
            && error.kind == ReadErrorKind::ExpectedString
            && quote(value, &error.steps)
        {
            unquoted.push(error.path.clone());
            continue;
        }

        // Fields nested under an unknown field only show up once that field is corrected.
        let lowered = lowercase_known_fields::<T>(value, &unknown);
        if !lowered.is_empty() {
            capitalized.extend(lowered);
            continue;
        }

        let unknown_with_values = with_values(value, &unknown);
        let unknown = unknown.iter().map(ToString::to_string).collect();
        return LenientDecode {
            result,
            unknown,
            unknown_with_values,
            unquoted,
            capitalized,
            tolerated_error: None,
        };
    }
}

/// The paths of those `fields` of `object` that have a value.
pub(super) fn with_values(object: &Value, fields: &[FieldPath]) -> Vec<String> {
    let set = fields.iter().filter(|path| !is_without_value(object, path));
    set.map(ToString::to_string).collect()
}

/// Whether the field at `path` is `null`, an empty list of filters or an empty routability. Any other empty value may
/// mean that nothing is allowed, so it counts as a value.
fn is_without_value(object: &Value, path: &FieldPath) -> bool {
    let is_named = |field: &str| matches!(path.split_last(), Some((Step::Field(name), _)) if name == field);
    match path.get(object) {
        Some(Value::Null) => true,
        Some(Value::Array(items)) => items.is_empty() && is_named("filters"),
        Some(Value::String(text)) => text.is_empty() && is_named("routability"),
        _ => false,
    }
}

/// The result of one attempt to decode a value.
struct Attempt<T> {
    result: Result<T, FieldMismatch>,
    /// The paths of the unknown fields.
    unknown: Vec<FieldPath>,
}

/// The typed value, and the unknown fields.
fn attempt<T: DeserializeOwned>(value: &Value) -> Attempt<T> {
    let (result, mut unknown) = read_with_unknown_fields(value);
    unknown.retain(|steps| {
        !matches!(
            steps.to_string().as_str(),
            "metadata.managedFields" | "metadata.selfLink"
        )
    });
    Attempt {
        result: result.map_err(FieldMismatch::from),
        unknown,
    }
}

/// Lowercases the first letter of unknown fields where that makes them known fields. Returns their paths as written.
fn lowercase_known_fields<T: DeserializeOwned>(value: &mut Value, unknown: &[FieldPath]) -> Vec<String> {
    let mut lowered = Vec::new();
    for steps in unknown {
        let mut changed = value.clone();
        let Some(respelled) = lowercase_field(&mut changed, steps) else {
            continue;
        };
        let still_unknown = attempt::<T>(&changed).unknown;
        if !still_unknown.contains(&respelled) {
            *value = changed;
            lowered.push(steps.to_string());
        }
    }
    lowered
}

/// Lowercases the first letter of the field at `steps` and returns its new path; `None` if it isn't capitalized or a
/// sibling already has that name.
fn lowercase_field(value: &mut Value, steps: &FieldPath) -> Option<FieldPath> {
    let (last, parents) = steps.split_last()?;
    let Step::Field(name) = last else { return None };
    let mut letters = name.chars();
    let first = letters.next().filter(char::is_ascii_uppercase)?;
    let lowered = format!("{}{}", first.to_ascii_lowercase(), letters.as_str());
    let map = parents.get_mut(value)?.as_object_mut()?;
    if map.contains_key(&lowered) {
        return None;
    }
    let field = map.shift_remove(name)?;
    map.insert(lowered.clone(), field);
    Some(parents.child(lowered))
}

/// Converts the number or boolean at `steps` to a string, and returns whether there was one.
fn quote(value: &mut Value, steps: &FieldPath) -> bool {
    let Some(field) = steps.get_mut(value) else {
        return false;
    };
    let text = match field {
        Value::Number(number) => number.to_string(),
        Value::Bool(flag) => flag.to_string(),
        _ => return false,
    };
    *field = Value::String(text);
    true
}

/// Normalizes as the API server does before it checks types: removes null fields, and converts quantities written as
/// bare numbers to strings.
fn normalize(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.retain(|_, value| !value.is_null());
            for (key, value) in map.iter_mut() {
                match (key.as_str(), value) {
                    // A patch: null means removal there.
                    ("value", Value::Object(_)) => {}
                    ("limits" | "requests", Value::Object(amounts)) => {
                        for amount in amounts.values_mut() {
                            stringify_quantity(amount);
                        }
                    }
                    ("sizeLimit" | "divisor" | "averageValue", amount) => stringify_quantity(amount),
                    ("target", Value::Object(target)) => stringify_metric_target(target),
                    (_, value) => normalize(value),
                }
            }
        }
        Value::Array(items) => {
            for item in items {
                normalize(item);
            }
        }
        _ => {}
    }
}

/// The target of an autoscaling metric.
fn stringify_metric_target(target: &mut Map<String, Value>) {
    target.retain(|_, value| !value.is_null());
    for (key, value) in target.iter_mut() {
        if matches!(key.as_str(), "value" | "averageValue") {
            stringify_quantity(value);
        }
    }
}

fn stringify_quantity(value: &mut Value) {
    if let Value::Number(number) = value {
        *value = Value::String(number.to_string());
    }
}

/// Rewords a serde error message for authors of manifests.
pub(super) fn reword_serde_error(text: &str) -> String {
    if let Some(field) = text.strip_prefix("missing field ") {
        return format!("the field {field} is missing");
    }
    let mismatch = text
        .strip_prefix("invalid type: ")
        .or_else(|| text.strip_prefix("invalid value: "));
    let Some(mismatch) = mismatch else {
        return text.to_owned();
    };
    match mismatch.split_once(", expected ") {
        Some((found, expected)) => format!("must be {}, not {}", yaml_type_name(expected), yaml_type_name(found)),
        None => format!("has the wrong type: {mismatch}"),
    }
}

/// Maps serde's Rust type names to YAML terms.
fn yaml_type_name(serde: &str) -> &str {
    match serde {
        "i8" | "i16" | "i32" | "i64" | "u8" | "u16" | "u32" | "u64" | "usize" | "isize" => {
            "an integer in the allowed range"
        }
        "f32" | "f64" => "a number",
        "a boolean" => "true or false",
        "sequence" | "a sequence" => "a list",
        "map" | "a map" => "a mapping",
        "null" => "nothing",
        other if other.starts_with("struct ") => "a mapping",
        other => other,
    }
}
