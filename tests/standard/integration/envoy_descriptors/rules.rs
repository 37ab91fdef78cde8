//! Envoy's field rules (`validate.rules`), in the line format that `shared/xds/src/message/rules.rs` parses.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use prost_reflect::{
    DescriptorPool, DynamicMessage, ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor, Value,
};

/// Packages whose messages are never sent over xDS.
const UNSERVED_PACKAGES: [&str; 8] = [
    "envoy.admin.",
    "envoy.config.bootstrap.",
    "envoy.config.metrics.",
    "envoy.config.overload.",
    "envoy.config.tap.",
    "envoy.data.",
    "envoy.service.",
    "envoy.watchdog.",
];

const ANY: &str = "google.protobuf.Any";

/// The rules of one message.
struct MessageRules {
    /// Lines about fields, each with the message that the field holds.
    fields: Vec<(String, Option<String>)>,
    /// Whether there is a rule here, and not only further down.
    has_rules: bool,
}

/// The lines for every message that has rules, or holds one that has.
pub(super) fn table(pool: &DescriptorPool) -> String {
    let rules = pool.get_extension_by_name("validate.rules").unwrap();
    let required = pool.get_extension_by_name("validate.required").unwrap();
    let messages: BTreeMap<String, MessageRules> = pool
        .all_messages()
        .filter(|message| {
            !UNSERVED_PACKAGES
                .iter()
                .any(|other| message.full_name().starts_with(other))
        })
        .filter(|message| message.full_name() != ANY)
        .map(|message| {
            (
                message.full_name().to_owned(),
                message_rules(&message, &rules, &required),
            )
        })
        .collect();
    let mut kept: BTreeSet<&str> = messages
        .iter()
        .filter(|(_, message)| message.has_rules)
        .map(|(name, _)| name.as_str())
        .collect();
    kept.insert(ANY);
    loop {
        let holds = |message: &MessageRules| {
            message
                .fields
                .iter()
                .any(|(_, held)| held.as_deref().is_some_and(|held| kept.contains(held)))
        };
        let more: Vec<&str> = messages
            .iter()
            .filter(|(name, message)| !kept.contains(name.as_str()) && holds(message))
            .map(|(name, _)| name.as_str())
            .collect();
        if more.is_empty() {
            break;
        }
        kept.extend(more);
    }
    let mut lines = String::new();
    for (name, MessageRules { fields, .. }) in messages.iter().filter(|(name, _)| kept.contains(name.as_str())) {
        let _ = writeln!(lines, "{name}");
        for (line, held) in fields {
            if held.as_deref().is_none_or(|held| kept.contains(held)) || line.contains('=') || line.ends_with(" needed")
            {
                let _ = writeln!(lines, " {line}");
            }
        }
    }
    lines
}

fn message_rules(
    message: &MessageDescriptor,
    rules: &ExtensionDescriptor,
    required: &ExtensionDescriptor,
) -> MessageRules {
    let mut ruled = MessageRules {
        fields: Vec::new(),
        has_rules: false,
    };
    for field in message.fields() {
        let options = field.options();
        let rules = options
            .has_extension(rules)
            .then(|| options.get_extension(rules).into_owned());
        let mut words = rules
            .as_ref()
            .map(|rules| field_rules(&field, rules.as_message().unwrap()))
            .unwrap_or_default();
        let skipped = words.iter().any(|word| word == "skipped");
        // No single field of a `oneof` is required.
        if field.containing_oneof().is_some() {
            words.retain(|word| word != "needed");
        }
        let held = match field.kind() {
            Kind::Message(held) if !skipped => Some(held.full_name().to_owned()),
            _ => None,
        };
        if skipped || (words.is_empty() && held.is_none()) {
            continue;
        }
        ruled.has_rules |= !words.is_empty();
        let list = if field.is_list() || field.is_map() { "[]" } else { "" };
        let is_wrapper = held
            .as_deref()
            .is_some_and(|held| held.ends_with("Value") && held.starts_with("google."));
        let optional = if field.containing_oneof().is_some() || is_wrapper {
            "?"
        } else {
            ""
        };
        let mut line = format!("{} {} {optional}{list}{}", field.number(), field.name(), kind(&field));
        for word in &words {
            line.push(' ');
            line.push_str(word);
        }
        ruled.fields.push((line, held));
    }
    for choice in message.oneofs() {
        let options = choice.options();
        if options.has_extension(required) && options.get_extension(required).as_bool() == Some(true) {
            let numbers: Vec<String> = choice.fields().map(|field| field.number().to_string()).collect();
            ruled
                .fields
                .push((format!("0 {} ?whole one={}", choice.name(), numbers.join("|")), None));
            ruled.has_rules = true;
        }
    }
    ruled
}

/// The name of a field's type in the table.
fn kind(field: &FieldDescriptor) -> String {
    match field.kind() {
        Kind::String | Kind::Bytes => "text".to_owned(),
        Kind::Bool | Kind::Enum(_) | Kind::Uint32 | Kind::Uint64 => "whole".to_owned(),
        Kind::Int32 | Kind::Int64 => "signed".to_owned(),
        Kind::Double => "double".to_owned(),
        Kind::Float => "float".to_owned(),
        Kind::Message(held) => match held.full_name() {
            "google.protobuf.Duration" => "duration".to_owned(),
            "google.protobuf.StringValue" => "text".to_owned(),
            "google.protobuf.BoolValue" | "google.protobuf.UInt32Value" | "google.protobuf.UInt64Value" => {
                "whole".to_owned()
            }
            "google.protobuf.Int32Value" | "google.protobuf.Int64Value" => "signed".to_owned(),
            "google.protobuf.DoubleValue" => "double".to_owned(),
            "google.protobuf.FloatValue" => "float".to_owned(),
            name => format!(".{name}"),
        },
        other => panic!(
            "{}: no rule was about a field of type {other:?} before",
            field.full_name()
        ),
    }
}

/// The rules of one field.
fn field_rules(field: &FieldDescriptor, rules: &DynamicMessage) -> Vec<String> {
    let mut words = Vec::new();
    for (part, value) in rules.fields() {
        let of_part = value.as_message().unwrap();
        let set = || {
            of_part
                .fields()
                .filter(|(rule, value)| rule.name() == "const" || value.as_bool() != Some(false))
        };
        match part.name() {
            "message" => {
                for (rule, _) in set() {
                    words.push(match rule.name() {
                        "required" => "needed".to_owned(),
                        "skip" => "skipped".to_owned(),
                        other => panic!("{}: {other}", field.full_name()),
                    });
                }
            }
            "repeated" => {
                for (rule, value) in set() {
                    match rule.name() {
                        "min_items" => words.push(format!("fewest={}", number(value))),
                        "max_items" => words.push(format!("most={}", number(value))),
                        "unique" => words.push("distinct".to_owned()),
                        "items" => words.extend(field_rules(field, value.as_message().unwrap())),
                        other => panic!("{}: {other}", field.full_name()),
                    }
                }
            }
            "map" => {
                for (rule, value) in set() {
                    match rule.name() {
                        "min_pairs" => words.push(format!("fewest={}", number(value))),
                        // Keys and values are fields of the entry, which has no options of its own.
                        "keys" | "values" => {}
                        other => panic!("{}: {other}", field.full_name()),
                    }
                }
            }
            _ => words.extend(scalar_rules(field, of_part)),
        }
    }
    // A pattern may have blanks in it, and ends the line.
    words.sort_by_key(|word| word.starts_with("pattern="));
    words
}

/// The rules of a value that is no message.
fn scalar_rules(field: &FieldDescriptor, rules: &DynamicMessage) -> Vec<String> {
    let mut words = Vec::new();
    let flag = |name: &str, otherwise: bool| {
        if rules.has_field_by_name(name) {
            rules.get_field_by_name(name).and_then(|value| value.as_bool()).unwrap()
        } else {
            otherwise
        }
    };
    let set = rules
        .fields()
        .filter(|(rule, value)| rule.name() == "const" || value.as_bool() != Some(false));
    for (rule, value) in set {
        words.push(match rule.name() {
            // A minimum length of 0 always holds.
            "min_len" if number(value) == "0" => continue,
            "ignore_empty" if flag("ignore_empty", false) => "or_empty".to_owned(),
            "ignore_empty" | "strict" => continue,
            "required" => "needed".to_owned(),
            "defined_only" => {
                let Kind::Enum(kind) = field.kind() else {
                    panic!("{}", field.full_name())
                };
                let numbers: BTreeSet<i32> = kind.values().map(|value| value.number()).collect();
                format!(
                    "in={}",
                    numbers.iter().map(ToString::to_string).collect::<Vec<_>>().join("|")
                )
            }
            "well_known_regex" => {
                let strict = if flag("strict", true) { "_strictly" } else { "" };
                match value.as_enum_number().unwrap() {
                    1 => format!("header_name{strict}"),
                    2 => format!("header_value{strict}"),
                    other => panic!("{}: {other}", field.full_name()),
                }
            }
            name @ ("in" | "not_in") => {
                format!(
                    "{name}={}",
                    value
                        .as_list()
                        .unwrap()
                        .iter()
                        .map(number)
                        .collect::<Vec<_>>()
                        .join("|")
                )
            }
            name @ ("const" | "gt" | "gte" | "lt" | "lte" | "max_bytes" | "max_len" | "min_len" | "prefix"
            | "suffix" | "pattern") => format!("{name}={}", number(value)),
            other => panic!("{}: {other}", field.full_name()),
        });
    }
    words
}

/// A bound as text; durations in nanoseconds.
fn number(value: &Value) -> String {
    match value {
        Value::Bool(value) => u8::from(*value).to_string(),
        Value::I32(value) | Value::EnumNumber(value) => value.to_string(),
        Value::I64(value) => value.to_string(),
        Value::U32(value) => value.to_string(),
        Value::U64(value) => value.to_string(),
        Value::F32(value) => value.to_string(),
        Value::F64(value) => value.to_string(),
        Value::String(value) => value.clone(),
        Value::Message(duration) => {
            let part = |name: &str| duration.get_field_by_name(name).unwrap().into_owned();
            let nanos = part("seconds").as_i64().unwrap() * 1_000_000_000 + i64::from(part("nanos").as_i32().unwrap());
            nanos.to_string()
        }
        other => panic!("{other:?}"),
    }
}
