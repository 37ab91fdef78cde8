//! Resources as proto3 JSON and back: for dumps and for patches.
//!
//! Decoding Envoy's descriptors takes tens of milliseconds and megabytes, so it happens once and only where JSON is
//! asked for.
//!
//! An extension server may return types and fields that the descriptors lack. Their bytes are kept in the member `@unknown`.

use std::collections::HashMap;
use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use prost_reflect::{DynamicMessage, Kind, MapKey, MessageDescriptor, ReflectMessage as _, SerializeOptions};
use serde_json::{Map, Value, json};

use super::descriptors::POOL;
use super::encode::encode_dynamic;
use super::json_parser::{UNKNOWN, message_name, parse_message};
use crate::table::{Resource, ResourceType};

/// Why a resource could not be turned into JSON or back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JsonError {
    /// A human-readable message.
    pub message: String,
}

impl fmt::Display for JsonError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl std::error::Error for JsonError {}

/// The style of field names in JSON output; both styles are accepted as input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldNaming {
    /// As proto3 JSON has them: `routeConfigName`.
    Json,
    /// As Envoy's documentation has them: `route_config_name`.
    Proto,
}

/// A resource in proto3 JSON: lowerCamelCase names, `@type` in every `Any`, fields with default values left out.
///
/// # Errors
/// When the body is no message of this type.
pub fn to_json(kind: ResourceType, resource: &Resource) -> Result<Value, JsonError> {
    to_named_json(kind, resource, FieldNaming::Json)
}

/// Like `to_json`, with the given style of field names.
///
/// # Errors
/// As for [`to_json`].
pub fn to_named_json(kind: ResourceType, resource: &Resource, naming: FieldNaming) -> Result<Value, JsonError> {
    let error = |reason: &dyn fmt::Display| JsonError {
        message: format!("{} {} cannot be shown as JSON: {reason}", kind.label(), resource.name),
    };
    let message = DynamicMessage::decode(descriptor(kind)?, resource.body.as_ref()).map_err(|reason| error(&reason))?;
    message_json(&message, naming).map_err(|reason| error(&reason))
}

/// An encoded virtual host, as [`to_json`] writes it in a route configuration.
///
/// # Errors
/// As for [`to_json`].
pub fn virtual_host_json(encoded: &[u8]) -> Result<Value, JsonError> {
    let error = |reason: &dyn fmt::Display| JsonError {
        message: format!("a virtual host cannot be shown as JSON: {reason}"),
    };
    let descriptor = message_descriptor("envoy.config.route.v3.VirtualHost")?;
    let message = DynamicMessage::decode(descriptor, encoded).map_err(|reason| error(&reason))?;
    message_json(&message, FieldNaming::Json).map_err(|reason| error(&reason))
}

/// A packed message as JSON with its `@type`, and with field names as in Envoy's documentation.
pub(crate) fn packed_json(packed: &super::pb::wkt::Any) -> Option<Value> {
    let descriptor = message_descriptor("google.protobuf.Any").ok()?;
    let mut message = DynamicMessage::new(descriptor);
    message.transcode_from(packed).ok()?;
    message_json(&message, FieldNaming::Proto).ok()
}

/// A message as JSON. The library alone isn't enough because of `Any`: it rejects an empty one, which to Envoy means
/// "no override".
fn message_json(message: &DynamicMessage, naming: FieldNaming) -> Result<Value, String> {
    let descriptor = message.descriptor();
    let name = descriptor.full_name();
    if name == "google.protobuf.Any" {
        return any_json(message, naming);
    }
    if name.starts_with("google.protobuf.") {
        return message
            .serialize_with_options(serde_json::value::Serializer, &SerializeOptions::new())
            .map_err(|reason| reason.to_string());
    }
    let mut object = Map::new();
    for (field, value) in message.fields() {
        let name = if naming == FieldNaming::Json {
            field.json_name()
        } else {
            field.name()
        };
        object.insert(name.to_owned(), value_json(value, &field.kind(), naming)?);
    }

    let mut unknown = Vec::new();
    for field in message.unknown_fields() {
        field.encode(&mut unknown);
    }
    if !unknown.is_empty() {
        object.insert(UNKNOWN.to_owned(), STANDARD.encode(unknown).into());
    }
    Ok(Value::Object(object))
}

/// The contents of an `Any` as JSON, with `@type`.
fn any_json(message: &DynamicMessage, naming: FieldNaming) -> Result<Value, String> {
    let (type_url, inner) = match unpacked(message)? {
        AnyContent::Empty => return Ok(json!({})),
        AnyContent::Unknown(type_url, bytes) => return Ok(json!({"@type": type_url, UNKNOWN: STANDARD.encode(bytes)})),
        AnyContent::Known(type_url, inner) => (type_url, inner),
    };
    let is_well_known = inner.descriptor().full_name().starts_with("google.protobuf.");
    let mut object = Map::new();
    object.insert("@type".to_owned(), Value::String(type_url));
    match message_json(&inner, naming)? {
        Value::Object(fields) if !is_well_known => object.extend(fields),
        value => {
            object.insert("value".to_owned(), value);
        }
    }
    Ok(Value::Object(object))
}

/// What an `Any` holds, with its type URL.
enum AnyContent {
    Empty,
    Known(String, DynamicMessage),
    /// A message of a type that the descriptors lack.
    Unknown(String, Bytes),
}

fn unpacked(any: &DynamicMessage) -> Result<AnyContent, String> {
    let url_field = any.get_field_by_name("type_url");
    let type_url = url_field
        .as_deref()
        .and_then(prost_reflect::Value::as_str)
        .unwrap_or_default();
    if type_url.is_empty() {
        return Ok(AnyContent::Empty);
    }

    let value_field = any.get_field_by_name("value");
    let bytes = value_field
        .and_then(|value| value.as_bytes().cloned())
        .unwrap_or_default();
    let Some(descriptor) = any
        .descriptor()
        .parent_pool()
        .get_message_by_name(message_name(type_url))
    else {
        return Ok(AnyContent::Unknown(type_url.to_owned(), bytes));
    };
    let inner = DynamicMessage::decode(descriptor, bytes).map_err(|reason| reason.to_string())?;
    Ok(AnyContent::Known(type_url.to_owned(), inner))
}

/// Re-encodes every `Any` inside `message`, so that equal messages have equal bytes.
fn normalize(message: &mut DynamicMessage) -> Result<(), String> {
    if message.descriptor().full_name() == "google.protobuf.Any" {
        return normalize_any(message);
    }
    for (_, value) in message.fields_mut() {
        normalize_value(value)?;
    }
    Ok(())
}

/// Re-encodes the message inside `any`, if its type is known.
fn normalize_any(any: &mut DynamicMessage) -> Result<(), String> {
    if let AnyContent::Known(_, mut inner) = unpacked(any)? {
        normalize(&mut inner)?;
        any.set_field_by_name("value", prost_reflect::Value::Bytes(encode_dynamic(&inner).into()));
    }
    Ok(())
}

fn normalize_value(value: &mut prost_reflect::Value) -> Result<(), String> {
    use prost_reflect::Value as Proto;
    match value {
        Proto::Message(message) => normalize(message)?,
        Proto::List(items) => {
            for item in items {
                normalize_value(item)?;
            }
        }
        Proto::Map(entries) => {
            for entry in entries.values_mut() {
                normalize_value(entry)?;
            }
        }
        _ => {}
    }
    Ok(())
}

fn value_json(value: &prost_reflect::Value, kind: &Kind, naming: FieldNaming) -> Result<Value, String> {
    use prost_reflect::Value as Proto;
    Ok(match value {
        Proto::Bool(value) => Value::Bool(*value),
        Proto::I32(value) => Value::from(*value),
        Proto::U32(value) => Value::from(*value),
        // JSON numbers can't hold 64 bits exactly.
        Proto::I64(value) => Value::String(value.to_string()),
        Proto::U64(value) => Value::String(value.to_string()),
        Proto::F32(value) => float_json(f64::from(*value), value.to_string()),
        Proto::F64(value) => float_json(*value, value.to_string()),
        Proto::String(value) => Value::String(value.clone()),
        Proto::Bytes(value) => Value::String(STANDARD.encode(value)),
        Proto::EnumNumber(number) => match kind.as_enum().and_then(|kind| kind.get_value(*number)) {
            Some(known) => Value::String(known.name().to_owned()),
            None => Value::from(*number),
        },
        Proto::Message(message) => message_json(message, naming)?,
        Proto::List(items) => {
            let items = items.iter().map(|item| value_json(item, kind, naming));
            Value::Array(items.collect::<Result<_, _>>()?)
        }
        Proto::Map(entries) => map_json(entries, kind, naming)?,
    })
}

/// A map as a JSON object with sorted keys. `kind` is the type of its entries.
fn map_json(
    entries: &HashMap<MapKey, prost_reflect::Value>,
    kind: &Kind,
    naming: FieldNaming,
) -> Result<Value, String> {
    let value_kind = kind.as_message().map(|entry| entry.map_entry_value_field().kind());
    let value_kind = value_kind.as_ref().unwrap_or(kind);

    let mut sorted: Vec<_> = entries.iter().map(|(key, value)| (key_text(key), value)).collect();
    sorted.sort_by(|(a, _), (b, _)| a.cmp(b));

    let mut object = Map::new();
    for (key, value) in sorted {
        object.insert(key, value_json(value, value_kind, naming)?);
    }
    Ok(Value::Object(object))
}

/// A float as JSON. The number is parsed from `text`, because an `f32` gains digits when it is converted to an `f64`.
fn float_json(value: f64, text: String) -> Value {
    if let Ok(parsed) = text.parse()
        && let Some(number) = serde_json::Number::from_f64(parsed)
    {
        return Value::Number(number);
    }
    let name = if value.is_nan() {
        "NaN"
    } else if value > 0.0 {
        "Infinity"
    } else {
        "-Infinity"
    };
    Value::String(name.to_owned())
}

fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::Bool(key) => key.to_string(),
        MapKey::I32(key) => key.to_string(),
        MapKey::I64(key) => key.to_string(),
        MapKey::U32(key) => key.to_string(),
        MapKey::U64(key) => key.to_string(),
        MapKey::String(key) => key.clone(),
    }
}

/// Parses a resource from `json`, which also supplies its name.
///
/// # Errors
/// When the JSON has unknown fields, wrong types or no name.
pub fn from_json(kind: ResourceType, json: &Value) -> Result<Resource, JsonError> {
    let Some(name) = resource_name(kind, json) else {
        return Err(JsonError {
            message: format!("a {} needs a name", kind.label()),
        });
    };
    let error = |reason: &dyn fmt::Display| JsonError {
        message: format!("{} {name}: {reason}", kind.label()),
    };

    let message = parse_message(&descriptor(kind)?, json).map_err(|reason| error(&reason))?;
    Ok(Resource::new(name, encode_dynamic(&message)))
}

/// Encodes the JSON of a `message` that is part of a resource.
pub(crate) fn encode_part(message: &str, json: &Value) -> Result<Vec<u8>, String> {
    let descriptor = message_descriptor(message).map_err(|error| error.message)?;
    Ok(encode_dynamic(&parse_message(&descriptor, json)?))
}

/// The JSON of a `message` that is part of a resource, with field names as in Envoy's documentation.
pub(crate) fn decode_part(message: &str, encoded: &[u8]) -> Result<Value, String> {
    let descriptor = message_descriptor(message).map_err(|error| error.message)?;
    let decoded = DynamicMessage::decode(descriptor, encoded).map_err(|reason| reason.to_string())?;
    message_json(&decoded, FieldNaming::Proto)
}

/// The name in the JSON of a resource, unless it is missing or empty.
fn resource_name(kind: ResourceType, json: &Value) -> Option<&str> {
    let field = if kind == ResourceType::Endpoints {
        json.get("clusterName").or(json.get("cluster_name"))
    } else {
        json.get("name")
    };
    field?.as_str().filter(|name| !name.is_empty())
}

/// Re-encodes a message of this type in our deterministic encoding.
///
/// # Errors
/// When the bytes aren't such a message.
pub(crate) fn normalized(message: &str, encoded: &[u8]) -> Result<Vec<u8>, JsonError> {
    let error = |reason: &dyn fmt::Display| JsonError {
        message: format!("the message is invalid: {reason}"),
    };
    let mut message = DynamicMessage::decode(message_descriptor(message)?, encoded).map_err(|reason| error(&reason))?;
    normalize(&mut message).map_err(|reason| error(&reason))?;
    Ok(encode_dynamic(&message))
}

/// The message descriptor of a resource type.
fn descriptor(kind: ResourceType) -> Result<MessageDescriptor, JsonError> {
    message_descriptor(message_name(kind.type_url()))
}

/// One of Envoy's messages by its full name.
pub fn message_descriptor(name: &str) -> Result<MessageDescriptor, JsonError> {
    let pool = POOL.as_ref().map_err(|reason| JsonError {
        message: format!("Envoy's descriptors cannot be read: {reason}"),
    })?;
    pool.get_message_by_name(name).ok_or_else(|| JsonError {
        message: format!("Envoy's descriptors do not have {name}"),
    })
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::config::route::v3::{FilterConfig, Route, RouteConfiguration, VirtualHost};
    use envoy_types::pb::google::protobuf::Any;

    use super::super::encode::{encode, pack, put_field};
    use super::*;

    #[test]
    fn any_is_expanded_in_json_and_an_empty_any_round_trips() {
        let enabled = pack(&FilterConfig {
            config: Some(Any::default()),
            ..FilterConfig::default()
        });
        let route = Route {
            typed_per_filter_config: [("f".to_owned(), enabled)].into(),
            ..Route::default()
        };
        let config = RouteConfiguration {
            name: "c".to_owned(),
            virtual_hosts: vec![VirtualHost {
                routes: vec![route],
                ..VirtualHost::default()
            }],
            ..RouteConfiguration::default()
        };
        let resource = Resource::new("c", encode(&config));
        let json = to_json(ResourceType::Route, &resource).unwrap();
        let pointer = "/virtualHosts/0/routes/0/typedPerFilterConfig/f";
        let want = json!({"@type": "type.googleapis.com/envoy.config.route.v3.FilterConfig", "config": {}});
        assert_eq!(json.pointer(pointer), Some(&want));
        assert_eq!(from_json(ResourceType::Route, &json), Ok(resource));
    }

    #[test]
    fn resource_round_trips_through_json_and_unknown_fields_are_rejected() {
        let config = RouteConfiguration {
            name: "c".to_owned(),
            ignore_port_in_host_matching: true,
            ..RouteConfiguration::default()
        };
        let resource = Resource::new("c", encode(&config));
        let json = to_json(ResourceType::Route, &resource).unwrap();
        assert_eq!(from_json(ResourceType::Route, &json), Ok(resource));
        assert!(from_json(ResourceType::Route, &json!({"name": "c", "nope": 1})).is_err());
    }

    #[test]
    fn unknown_types_and_fields_keep_their_bytes_through_json_and_normalizing() {
        let newer = Any {
            type_url: "type.googleapis.com/example.Newer".to_owned(),
            value: vec![0xff, 0, 1],
        };
        let mut wrapper = pack(&FilterConfig {
            config: Some(newer),
            ..FilterConfig::default()
        });
        put_field(&mut wrapper.value, 900, b"inner");
        let mut body = encode(&RouteConfiguration {
            name: "c".to_owned(),
            typed_per_filter_config: [("f".to_owned(), wrapper)].into(),
            ..RouteConfiguration::default()
        });
        put_field(&mut body, 901, b"outer");
        assert_eq!(normalized(ResourceType::Route.message(), &body).as_ref(), Ok(&body));

        let resource = Resource::new("c", body);
        let json = to_json(ResourceType::Route, &resource).unwrap();
        let shown = json!({"@type": "type.googleapis.com/example.Newer", "@unknown": "/wAB"});
        assert_eq!(json.pointer("/typedPerFilterConfig/f/config"), Some(&shown));
        assert_eq!(from_json(ResourceType::Route, &json), Ok(resource));
    }

    #[test]
    fn json_that_cannot_be_encoded_as_written_is_rejected() {
        let with_config = |config: Value| json!({"typedPerFilterConfig": {"f": config}});
        for (route, reason) in [
            (
                with_config(json!({"@type": "a/example.Newer"})),
                "unknown type example.Newer",
            ),
            (
                with_config(json!({"@type": "a/example.Newer", "@unknown": "", "b": 1})),
                "unknown type",
            ),
            (with_config(json!({"b": 1})), "@type"),
            (
                with_config(json!({"@type": "a/google.protobuf.Struct", "b": 1})),
                "\"b\"",
            ),
            (json!({"route": {}, "redirect": {}}), "oneof"),
            (json!({"match": {"prefix": "/", "safeRegex": {}}}), "oneof"),
            (json!({"match": []}), "expected"),
            (json!({"requestHeadersToAdd": {}}), "expected"),
            (json!({"match": {"@type": "a/b"}}), "@type"),
            // This is the field `name`.
            (json!({"@unknown": "cgFh"}), "known field"),
        ] {
            let config = json!({"name": "c", "virtualHosts": [{"routes": [route]}]});
            let error = from_json(ResourceType::Route, &config).unwrap_err();
            assert!(error.message.contains(reason), "{route}: {error}");
        }
    }
}
