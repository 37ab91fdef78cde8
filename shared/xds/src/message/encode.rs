//! Encoding Envoy's messages so that equal messages have equal bytes, and splicing encoded pieces.
//!
//! The generated types keep proto maps in `HashMap`s, whose iteration order differs between runs and would reach the
//! wire. Map entries are repeated fields of equal tag, so putting the encoded entries of a map in order changes no
//! length: [`encode`] sorts them in place, at any depth, led by a table made from Envoy's descriptors.
//! Everything this layer sends goes through [`encode`] or [`pack`]; nothing else may call prost's `encode`.

use envoy_types::pb::google::protobuf::Any;
use prost::encoding::{WireType, encode_key, encode_varint, encoded_len_varint, key_len};
use prost::{Message, Name};
use prost_reflect::{DynamicMessage, ReflectMessage as _};

use super::decode::{fields, next_field};
use super::descriptors::Field;
use super::descriptors::map_shapes::SHAPES;

/// `message` in protobuf's wire format, with the entries of every map in order.
pub fn encode<M: Message + Name>(message: &M) -> Vec<u8> {
    with_sorted_maps(message.encode_to_vec(), &M::full_name())
}

/// Like `encode`, for a message whose type is only known at run time.
pub fn encode_dynamic(message: &DynamicMessage) -> Vec<u8> {
    with_sorted_maps(message.encode_to_vec(), message.descriptor().full_name())
}

/// Sorts the maps of an encoded message of the type `name`.
fn with_sorted_maps(mut bytes: Vec<u8>, name: &str) -> Vec<u8> {
    if let Ok(index) = SHAPES.binary_search_by(|(shape, _)| (*shape).cmp(name)) {
        sort_maps(&mut bytes, index);
    }
    bytes
}

/// `message` inside an `Any`, encoded as [`encode`] does.
pub fn pack<M: Message + Name>(message: &M) -> Any {
    Any {
        type_url: M::type_url(),
        value: encode(message),
    }
}

/// Adds a length-delimited field (string, bytes or message) with this content.
pub fn put_field(buffer: &mut Vec<u8>, tag: u32, content: &[u8]) {
    encode_key(tag, WireType::LengthDelimited, buffer);
    encode_varint(content.len() as u64, buffer);
    buffer.extend_from_slice(content);
}

/// Adds the tag and length of a length-delimited field; the caller then adds `len` bytes of content.
pub fn put_field_head(buffer: &mut Vec<u8>, tag: u32, len: usize) {
    encode_key(tag, WireType::LengthDelimited, buffer);
    encode_varint(len as u64, buffer);
}

/// Adds a length-delimited field whose content is written by `content`.
pub(crate) fn put_message(buffer: &mut Vec<u8>, tag: u32, content: impl FnOnce(&mut Vec<u8>)) {
    // The length is only known afterwards. Most lengths take one byte, so reserve that.
    put_field_head(buffer, tag, 0);
    let start = buffer.len();
    content(buffer);

    let len = buffer.len() - start;
    if let Ok(one_byte @ ..0x80) = u8::try_from(len)
        && let Some(reserved) = buffer.get_mut(start - 1)
    {
        *reserved = one_byte;
    } else {
        let mut several_bytes = Vec::new();
        encode_varint(len as u64, &mut several_bytes);
        buffer.splice(start - 1..start, several_bytes);
    }
}

/// Inserts a length-delimited field into `message`, after the last field whose number satisfies `comes_before`.
pub fn insert_field(message: &mut Vec<u8>, tag: u32, content: &[u8], comes_before: impl Fn(u32) -> bool) {
    let last_before = fields(message).filter(|field| comes_before(field.number)).last();
    let position = last_before.map_or(0, |field| field.whole.end);

    // Append the field, and then rotate it to its position.
    let len = field_len(tag, content.len());
    message.reserve_exact(len);
    put_field(message, tag, content);
    if let Some(tail) = message.get_mut(position..) {
        tail.rotate_right(len);
    }
}

/// How long a length-delimited field with `len` bytes of content is, tag and length included.
pub fn field_len(tag: u32, len: usize) -> usize {
    key_len(tag) + encoded_len_varint(len as u64) + len
}

/// Puts the map entries inside one encoded message in order. Bytes that don't parse are left as they are.
fn sort_maps(bytes: &mut [u8], shape: usize) {
    let Some((_, shape_fields)) = SHAPES.get(shape) else {
        return;
    };
    // The entries of a map are contiguous, so they are complete when the field number changes.
    let mut map_entries = 0..0;
    let mut current_number = 0;
    let mut position = 0;
    while position < bytes.len() {
        let Some(field) = next_field(bytes, position) else {
            return;
        };
        position = field.whole.end;

        if field.number != current_number {
            sort_entries(bytes.get_mut(map_entries).unwrap_or_default());
            map_entries = field.whole.start..field.whole.start;
            current_number = field.number;
        }

        let Some((_, kind)) = shape_fields.iter().find(|(number, _)| *number == field.number) else {
            continue;
        };
        let Some(content) = field.content.and_then(|range| bytes.get_mut(range)) else {
            continue;
        };
        match *kind {
            Field::Message(inner_shape) => sort_maps(content, inner_shape),
            Field::Map(value_shape) => {
                if let Some(value_shape) = value_shape {
                    sort_value(content, value_shape);
                }
                map_entries.end = field.whole.end;
            }
        }
    }
    sort_entries(bytes.get_mut(map_entries).unwrap_or_default());
}

/// Puts the maps inside the value of one map entry in order.
fn sort_value(entry: &mut [u8], shape: usize) {
    /// The field number of the value in a map entry.
    const VALUE: u32 = 2;
    let mut position = 0;
    while let Some(field) = next_field(entry, position) {
        position = field.whole.end;
        if field.number == VALUE
            && let Some(value) = field.content.and_then(|range| entry.get_mut(range))
        {
            sort_maps(value, shape);
        }
    }
}

/// Sorts the encoded entries of one map.
pub(super) fn sort_entries(entries: &mut [u8]) {
    let each_entry = || fields(entries).filter_map(|entry| entries.get(entry.whole));
    if each_entry().is_sorted() {
        return;
    }
    let mut sorted: Vec<&[u8]> = each_entry().collect();
    sorted.sort_unstable();
    let sorted = sorted.concat();
    if sorted.len() == entries.len() {
        entries.copy_from_slice(&sorted);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use envoy_types::pb::envoy::config::core::v3::Metadata;
    use envoy_types::pb::envoy::config::route::v3::{Route, RouteConfiguration, VirtualHost};
    use envoy_types::pb::google::protobuf::value::Kind;
    use envoy_types::pb::google::protobuf::{Struct, Value};

    use super::*;

    fn string_value(value: &str) -> Value {
        Value {
            kind: Some(Kind::StringValue(value.to_owned())),
        }
    }

    fn fields() -> HashMap<String, Value> {
        ["kind", "name", "namespace", "sectionName", "annotations"]
            .into_iter()
            .map(|key| (key.to_owned(), string_value(key)))
            .collect()
    }

    fn message() -> RouteConfiguration {
        let inner = Value {
            kind: Some(Kind::StructValue(Struct { fields: fields() })),
        };
        let metadata = Metadata {
            filter_metadata: ["a", "b", "c"]
                .into_iter()
                .map(|key| {
                    let mut fields = fields();
                    fields.insert("inner".to_owned(), inner.clone());
                    (key.to_owned(), Struct { fields })
                })
                .collect(),
            ..Metadata::default()
        };
        let route = Route {
            name: "route".to_owned(),
            metadata: Some(metadata.clone()),
            typed_per_filter_config: ["x", "y", "z"]
                .into_iter()
                .map(|key| {
                    (
                        key.to_owned(),
                        Any {
                            type_url: key.to_owned(),
                            value: vec![1, 2],
                        },
                    )
                })
                .collect(),
            ..Route::default()
        };
        RouteConfiguration {
            name: "config".to_owned(),
            virtual_hosts: vec![
                VirtualHost {
                    routes: vec![route.clone(), route],
                    ..VirtualHost::default()
                };
                3
            ],
            metadata: Some(metadata),
            ..RouteConfiguration::default()
        }
    }

    #[test]
    fn encoding_of_a_message_with_maps_is_deterministic() {
        let first = encode(&message());
        for _ in 0..100 {
            assert_eq!(encode(&message()), first);
        }
    }

    #[test]
    fn message_with_sorted_maps_decodes_to_the_original() {
        let decoded = RouteConfiguration::decode(encode(&message()).as_slice());
        assert_eq!(decoded, Ok(message()));
    }

    #[test]
    fn map_shapes_table_lists_common_messages_with_maps() {
        for name in [
            "envoy.config.cluster.v3.Cluster",
            "envoy.config.core.v3.Metadata",
            "envoy.config.endpoint.v3.ClusterLoadAssignment",
            "envoy.config.listener.v3.Listener",
            "envoy.config.rbac.v3.RBAC",
            "envoy.extensions.access_loggers.file.v3.FileAccessLog",
            "google.protobuf.Struct",
        ] {
            assert!(
                SHAPES.binary_search_by(|(shape, _)| (*shape).cmp(name)).is_ok(),
                "{name}"
            );
        }
    }
}
