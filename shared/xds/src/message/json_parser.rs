//! Parses proto3 JSON into a message.
//!
//! The library parses the values. This file walks the messages, because the library rejects an empty `Any`, which to
//! Envoy means "no override", and has no form for unknown types and fields.

use std::collections::HashMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;
use prost_reflect::{
    DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, ReflectMessage as _, Value as Proto,
};
use serde_json::{Map, Value};

use super::encode::encode_dynamic;

/// The member with the encoded fields that the descriptors lack, in base64. For an unknown type, those are all fields.
pub(super) const UNKNOWN: &str = "@unknown";
const TYPE: &str = "@type";
const ANY: &str = "google.protobuf.Any";

/// The members of a JSON object.
type Members<'j> = Vec<(&'j String, &'j Value)>;

/// The full name of the message that a type URL refers to.
pub(super) fn message_name(type_url: &str) -> &str {
    type_url.rsplit('/').next().unwrap_or_default()
}

/// Parses a message. Each `Any` in it has our deterministic encoding.
pub(super) fn parse_message(descriptor: &MessageDescriptor, json: &Value) -> Result<DynamicMessage, String> {
    match json {
        Value::Object(members) if descriptor.full_name() == ANY => parse_any(descriptor, members),
        Value::Object(members) if !is_well_known(descriptor) => parse_fields(descriptor, members.iter().collect()),
        _ => parse_with_library(descriptor, json),
    }
}

fn parse_with_library(descriptor: &MessageDescriptor, json: &Value) -> Result<DynamicMessage, String> {
    DynamicMessage::deserialize(descriptor.clone(), json).map_err(|reason| reason.to_string())
}

/// Whether the type has a JSON form of its own, such as `"1s"`.
fn is_well_known(descriptor: &MessageDescriptor) -> bool {
    descriptor.package_name() == "google.protobuf"
}

fn parse_fields(descriptor: &MessageDescriptor, members: Members<'_>) -> Result<DynamicMessage, String> {
    let mut values = Map::new();
    let mut messages = Vec::new();
    let mut unknown = None;
    for (name, json) in members {
        let field = descriptor
            .get_field_by_json_name(name)
            .or_else(|| descriptor.get_field_by_name(name));
        if name == UNKNOWN {
            unknown = Some(json);
        } else if let Some(field) = field
            && let Some(parsed) = parse_messages_of(&field, json)?
        {
            messages.push((field, parsed));
        } else {
            values.insert(name.clone(), json.clone());
        }
    }

    let mut message = parse_with_library(descriptor, &Value::Object(values))?;
    for (field, parsed) in messages {
        if let Some(oneof) = field.containing_oneof()
            && oneof.fields().any(|other| message.has_field(&other))
        {
            return Err(format!("multiple fields provided for oneof '{}'", oneof.name()));
        }
        message
            .try_set_field(&field, parsed)
            .map_err(|reason| reason.to_string())?;
    }
    if let Some(unknown) = unknown {
        add_unknown_fields(&mut message, &unknown_bytes(unknown)?)?;
    }
    Ok(message)
}

/// The message, list of messages or map of messages in `field`; `None` for any other value.
fn parse_messages_of(field: &FieldDescriptor, json: &Value) -> Result<Option<Proto>, String> {
    let Kind::Message(descriptor) = field.kind() else {
        return Ok(None);
    };
    match json {
        Value::Object(members) if field.is_map() => parse_map(&descriptor, members),
        Value::Object(_) if !field.is_list() => Ok(Some(Proto::Message(parse_message(&descriptor, json)?))),
        Value::Array(items) if field.is_list() => {
            let mut list = Vec::with_capacity(items.len());
            for item in items {
                list.push(Proto::Message(parse_message(&descriptor, item)?));
            }
            Ok(Some(Proto::List(list)))
        }
        _ => Ok(None),
    }
}

/// A map from strings to messages; `None` if `entry` describes another map.
fn parse_map(entry: &MessageDescriptor, members: &Map<String, Value>) -> Result<Option<Proto>, String> {
    let kinds = (entry.map_entry_key_field().kind(), entry.map_entry_value_field().kind());
    let (Kind::String, Kind::Message(descriptor)) = kinds else {
        return Ok(None);
    };
    let mut map = HashMap::new();
    for (key, json) in members {
        map.insert(
            MapKey::String(key.clone()),
            Proto::Message(parse_message(&descriptor, json)?),
        );
    }
    Ok(Some(Proto::Map(map)))
}

fn parse_any(descriptor: &MessageDescriptor, members: &Map<String, Value>) -> Result<DynamicMessage, String> {
    let mut any = DynamicMessage::new(descriptor.clone());
    if members.is_empty() {
        return Ok(any);
    }
    let Some(Value::String(type_url)) = members.get(TYPE) else {
        return Err(format!("a typed configuration needs the field {TYPE}"));
    };

    let name = message_name(type_url);
    let content: Members<'_> = members.iter().filter(|(member, _)| *member != TYPE).collect();
    let encoded = match descriptor.parent_pool().get_message_by_name(name) {
        Some(packed) if is_well_known(&packed) => encode_dynamic(&parse_packed_value(&packed, content)?),
        Some(packed) => encode_dynamic(&parse_fields(&packed, content)?),
        None => match content.as_slice() {
            [(member, json)] if *member == UNKNOWN => unknown_bytes(json)?,
            _ => {
                return Err(format!(
                    "unknown type {name}; correct {TYPE}, or use xds.type.v3.TypedStruct if your Envoy has that type"
                ));
            }
        },
    };
    any.set_field_by_name("type_url", Proto::String(type_url.clone()));
    any.set_field_by_name("value", Proto::Bytes(encoded.into()));
    Ok(any)
}

/// A well-known type in an `Any`, which has it in the member `value`.
fn parse_packed_value(descriptor: &MessageDescriptor, members: Members<'_>) -> Result<DynamicMessage, String> {
    let name = descriptor.full_name();
    if let Some((other, _)) = members.iter().find(|(member, _)| *member != "value") {
        return Err(format!(
            "{name} needs its content in the field value, and has no field {other:?}"
        ));
    }
    match members.first() {
        Some((_, json)) => parse_message(descriptor, json),
        None if name == "google.protobuf.Empty" => Ok(DynamicMessage::new(descriptor.clone())),
        None => Err(format!("{name} needs the field value")),
    }
}

fn unknown_bytes(json: &Value) -> Result<Vec<u8>, String> {
    let decoded = json.as_str().and_then(|text| STANDARD.decode(text).ok());
    decoded.ok_or_else(|| format!("{UNKNOWN} is not valid base64"))
}

/// Adds encoded fields to `message`. Known ones are refused, because they would evade the limits on a patch's depth.
fn add_unknown_fields(message: &mut DynamicMessage, encoded: &[u8]) -> Result<(), String> {
    let invalid = |reason: prost::DecodeError| format!("{UNKNOWN} is invalid: {reason}");
    let decoded = DynamicMessage::decode(message.descriptor(), encoded).map_err(invalid)?;
    if let Some((field, _)) = decoded.fields().next() {
        return Err(format!("{UNKNOWN} has the known field {}", field.name()));
    }
    message.merge(encoded).map_err(invalid)
}
