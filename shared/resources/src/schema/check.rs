//! Validates a value against its schema: type, format, bounds and required fields.

use std::collections::BTreeSet;
use std::net::IpAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gateway_api::kubernetes::metadata::Timestamp;
use gateway_documents::field_path::Cursor;
use gateway_documents::similar::similar;
use serde_json::{Map, Value};

use super::node::{Bounds, Combinator, SchemaNode, SchemaType};
use super::{FieldError, Suggestion};

/// Collects every fault of `value` and its children.
pub(super) fn check(node: &SchemaNode, value: &Value, path: Cursor<'_>, faults: &mut Vec<FieldError>) {
    if !has_type(node.type_, value) {
        let fits = coerced(node, value);
        let with_unit = if fits.is_none() { in_seconds(node, value) } else { None };
        let message = match &with_unit {
            Some(time) => format!("must be a duration with a unit, not {value}; write {time}"),
            None => wrong_type(node.type_, value),
        };
        let instead = fits.or(with_unit.map(Value::from)).map(|value| Suggestion {
            path: path.path().to_string(),
            value,
        });
        return faults.push(FieldError {
            instead,
            ..FieldError::new(path, message)
        });
    }
    if !node.allowed.is_empty() && !node.allowed.contains(value) {
        let (message, near) = not_allowed(&node.allowed, value);
        let instead = near.map(|value| Suggestion {
            path: path.path().to_string(),
            value,
        });
        faults.push(FieldError {
            instead,
            ..FieldError::new(path, message)
        });
    }
    if let Value::String(text) = value {
        check_pattern(node, text, path, faults);
    }
    let mut fault = |message: String| faults.push(FieldError::new(path, message));
    match value {
        Value::String(text) => check_text(node, text, &mut fault),
        Value::Number(number) => check_number(node, number, &mut fault),
        Value::Object(fields) => {
            check_size(node, fields.len(), "field", &mut fault);
            for (name, value) in fields {
                if let Some(field) = node.field(name) {
                    check(field, value, Cursor::Field(&path, name), faults);
                }
            }
            for name in node.required.iter().filter(|name| !fields.contains_key(*name)) {
                faults.push(FieldError::new(Cursor::Field(&path, name), "is required".to_owned()));
            }
        }
        Value::Array(items) => {
            check_size(node, items.len(), "item", &mut fault);
            if let Some(item) = &node.items {
                for (index, value) in items.iter().enumerate() {
                    check(item, value, Cursor::Item(&path, index), faults);
                }
            }
            check_unique(node, items, path, faults);
        }
        Value::Null | Value::Bool(_) => {}
    }
    node.combinators
        .iter()
        .for_each(|also| check_combinator(also, value, path, faults));
}

fn has_type(type_: SchemaType, value: &Value) -> bool {
    match type_ {
        SchemaType::Mapping => value.is_object(),
        SchemaType::List => value.is_array(),
        SchemaType::String => value.is_string(),
        SchemaType::Integer => is_integer(value),
        SchemaType::Number => value.is_number(),
        SchemaType::Boolean => value.is_boolean(),
        SchemaType::IntOrString => value.is_string() || is_integer(value),
        SchemaType::Any => true,
    }
}

fn is_integer(value: &Value) -> bool {
    value.is_i64() || value.is_u64()
}

/// The value coerced to the type of `node`, if that makes it valid: an item to a list, a number to a string, a string
/// to a number.
pub(super) fn coerced(node: &SchemaNode, value: &Value) -> Option<Value> {
    let fitting = match (node.type_, value) {
        (type_, value) if has_type(type_, value) => value.clone(),
        (SchemaType::List, _) => Value::Array(vec![coerced(node.items.as_deref()?, value)?]),
        (SchemaType::String, Value::Number(_) | Value::Bool(_)) => value.to_string().into(),
        (SchemaType::Integer, Value::String(text)) => text.parse::<i64>().ok()?.into(),
        _ => return None,
    };
    let mut faults = Vec::new();
    check(node, &fitting, Cursor::Root, &mut faults);
    faults.is_empty().then_some(fitting)
}

/// A number with the unit `s`, if `node` accepts that but not the bare number.
fn in_seconds(node: &SchemaNode, value: &Value) -> Option<String> {
    let time = value
        .as_u64()
        .filter(|_| node.type_ == SchemaType::String)
        .map(|number| format!("{number}s"))?;
    let mut faults = Vec::new();
    check(node, &Value::from(time.as_str()), Cursor::Root, &mut faults);
    faults.is_empty().then_some(time)
}

/// The message for a value of the wrong type.
fn wrong_type(type_: SchemaType, found: &Value) -> String {
    let expected = match type_ {
        SchemaType::Mapping => "a mapping",
        SchemaType::List => "a list",
        SchemaType::String => "a string",
        SchemaType::Integer => "an integer",
        SchemaType::Number => "a number",
        SchemaType::Boolean => "true or false",
        SchemaType::IntOrString => "an integer or a string",
        SchemaType::Any => "something",
    };
    match found {
        Value::Null => format!("must be {expected}, but is empty"),
        Value::Object(_) => format!("must be {expected}, not a mapping"),
        Value::Array(_) => format!("must be {expected}, not a list"),
        Value::Bool(_) | Value::Number(_) if type_ == SchemaType::String => {
            format!("must be a string, not {found}; put it in quotes")
        }
        Value::String(text) if type_ == SchemaType::List => {
            format!("must be a list, not {}; write [{text}]", abbreviated(found))
        }
        _ => format!("must be {expected}, not {}", abbreviated(found)),
    }
}

/// A value as text, truncated for messages.
fn abbreviated(value: &Value) -> String {
    const LONGEST: usize = 60;
    let text = value.to_string();
    if text.chars().count() <= LONGEST {
        text
    } else {
        text.chars().take(LONGEST).chain("…".chars()).collect()
    }
}

/// The `names` that `written` may stand for, the nearest first. One that differs only in case is certain.
pub(super) fn candidates<'a>(written: &str, names: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    let mut near = similar(written, names);
    if near.first().is_some_and(|name| name.eq_ignore_ascii_case(written)) {
        near.truncate(1);
    }
    near
}

/// The message for a value outside the enum, and the value that may have been meant.
fn not_allowed(allowed: &[Value], found: &Value) -> (String, Option<Value>) {
    let words: Vec<String> = allowed
        .iter()
        .map(|it| it.as_str().map_or_else(|| it.to_string(), str::to_owned))
        .collect();
    let near = found
        .as_str()
        .map(|text| candidates(text, words.iter().map(String::as_str)))
        .unwrap_or_default();
    let instead = near.first().filter(|_| near.len() == 1).map(|only| Value::from(*only));
    let near = if near.is_empty() {
        String::new()
    } else {
        format!("; did you mean {}?", near.join(" or "))
    };
    let words = match words.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} or {last}", rest.join(", ")),
        _ => words.concat(),
    };
    (format!("must be {words}, not {}{near}", abbreviated(found)), instead)
}

/// Descriptions of known patterns, by prefix of the pattern.
const PATTERN_DESCRIPTIONS: &[(&str, &str)] = &[
    (
        "^((25[0-5]|",
        "an IP address such as 10.0.0.1; put a hostname such as localhost in `fqdn`",
    ),
    ("((25[0-5]|", "a CIDR such as 10.0.0.0/8"),
    (
        r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\.?$",
        "only a lowercase hostname, such as db.example.com",
    ),
    (r"(^\*$)|(^(http", "an origin such as https://www.example.com"),
    (r"^(\*|[A-Za-z]", "an origin such as https://www.example.com"),
    ("^[A-Za-z0-9!#$%&'*+", "a header name, such as x-request-id"),
    (r"^[!-~]+(", "a header value without leading or trailing whitespace"),
    (
        r"^([0-9]{1,5}(h|m|s|ms)){1,4}$",
        "a duration such as 10s, 500ms or 1h30m",
    ),
    (
        r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$",
        "lowercase letters, digits and -, with a letter or digit at both ends",
    ),
    (
        r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$",
        "lowercase letters, digits, - and ., with a letter or digit at both ends of each part",
    ),
    (
        r"^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$",
        "a lowercase hostname such as www.example.com or *.example.com",
    ),
];

/// Checks `text` against the pattern of `node`, and suggests a fix if a small change makes it match.
fn check_pattern(node: &SchemaNode, text: &str, path: Cursor<'_>, faults: &mut Vec<FieldError>) {
    let Some(pattern) = node.pattern.as_ref().filter(|pattern| !pattern.is_match(text)) else {
        return;
    };
    let form = PATTERN_DESCRIPTIONS
        .iter()
        .find(|(form, _)| pattern.text.starts_with(form));
    let form = form.map_or_else(
        || format!("a string that matches {}", pattern.text),
        |(_, words)| (*words).to_owned(),
    );
    let message = format!("{} isn't allowed here: write {form}", abbreviated(&text.into()));
    let address = text
        .parse::<IpAddr>()
        .map(|address| if address.is_ipv4() { "/32" } else { "/128" });
    let near = address.map_or_else(|_| text.to_lowercase(), |length| format!("{text}{length}"));
    let instead = pattern.is_match(&near).then(|| Suggestion {
        path: path.path().to_string(),
        value: near.into(),
    });
    faults.push(FieldError {
        instead,
        ..FieldError::new(path, message)
    });
}

fn check_text(node: &SchemaNode, text: &str, fault: &mut impl FnMut(String)) {
    if matches!(node.size, (Some(_), _) | (_, Some(_))) {
        check_size(node, text.chars().count(), "character", fault);
    }
    let expected = match node.format.as_str() {
        "date-time" if text.parse::<Timestamp>().is_err() => "a timestamp such as 2026-01-31T12:00:00Z",
        "byte" if STANDARD.decode(text).is_err() => "base64",
        "ipv4" if text.parse::<std::net::Ipv4Addr>().is_err() => "an IPv4 address",
        "ipv6" if text.parse::<std::net::Ipv6Addr>().is_err() => "an IPv6 address",
        _ => return,
    };
    fault(format!("must be {expected}, not {}", abbreviated(&text.into())));
}

fn check_number(node: &SchemaNode, number: &serde_json::Number, fault: &mut impl FnMut(String)) {
    let (format_least, format_most) = match node.format.as_str() {
        "int32" => (Some(f64::from(i32::MIN)), Some(f64::from(i32::MAX))),
        _ => (None, None),
    };
    let Some(value) = number.as_f64() else { return };
    let (min, max) = node.range;
    if let Some(min) = min.or(format_least).filter(|min| value < *min) {
        fault(format!("must be {min} or more, not {number}"));
    }
    if let Some(max) = max.or(format_most).filter(|max| value > *max) {
        fault(format!("must be {max} or less, not {number}"));
    }
}

fn check_size(node: &SchemaNode, size: usize, unit: &str, fault: &mut impl FnMut(String)) {
    let (min, max): Bounds<u64> = node.size;
    let size = size as u64;
    let plural_suffix = |count: u64| if count == 1 { String::new() } else { "s".to_owned() };
    if let Some(min) = min.filter(|min| size < *min) {
        fault(format!(
            "must have at least {min} {unit}{}, not {size}",
            plural_suffix(min)
        ));
    }
    if let Some(max) = max.filter(|max| size > *max) {
        fault(format!(
            "must have at most {max} {unit}{}, not {size}",
            plural_suffix(max)
        ));
    }
}

/// Reports duplicate items in a list of type `set` or `map`.
fn check_unique(node: &SchemaNode, items: &[Value], path: Cursor<'_>, faults: &mut Vec<FieldError>) {
    let Some(keys) = &node.unique_by else { return };
    let mut seen = BTreeSet::new();
    for (index, item) in items.iter().enumerate() {
        let of = |fields: &Map<String, Value>| keys.iter().map(|key| fields.get(key).cloned()).collect::<Vec<_>>();
        let identity = match item {
            Value::Object(fields) if !keys.is_empty() => format!("{:?}", of(fields)),
            _ => item.to_string(),
        };
        if !seen.insert(identity) {
            let what = if keys.is_empty() {
                "it".to_owned()
            } else {
                format!("its {}", keys.join(", "))
            };
            let message = format!("{what} is already in this list; duplicates are not allowed");
            faults.push(FieldError::new(Cursor::Item(&path, index), message));
        }
    }
}

fn check_combinator(combinator: &Combinator, value: &Value, path: Cursor<'_>, faults: &mut Vec<FieldError>) {
    let broken = |node: &SchemaNode| {
        let mut faults = Vec::new();
        check(node, value, path, &mut faults);
        faults
    };
    match combinator {
        Combinator::AllOf(nodes) => nodes.iter().for_each(|node| check(node, value, path, faults)),
        Combinator::AnyOf(nodes) => {
            let mut broken: Vec<_> = nodes.iter().map(broken).collect();
            if broken.iter().all(|faults| !faults.is_empty()) {
                faults.append(&mut broken.swap_remove(0));
            }
        }
        Combinator::OneOf(nodes) => {
            let mut broken: Vec<_> = nodes.iter().map(broken).collect();
            if broken.iter().filter(|faults| faults.is_empty()).count() != 1 {
                let first_errors = broken.drain(..).find(|faults| !faults.is_empty()).unwrap_or_default();
                faults.extend(first_errors);
            }
        }
        Combinator::Not(node) => {
            if broken(node).is_empty() {
                let message = format!("{} isn't allowed here", abbreviated(value));
                faults.push(FieldError::new(path, message));
            }
        }
    }
}
