//! Envoy metadata that names the Kubernetes object a piece of configuration was made from.
//!
//! It is written straight into the encoded message. Every route, cluster and locality has it, and as nested `Struct`s
//! it would be a third of their cost.

use gateway_ir::metadata::{PolicyMetadata, ResourceMetadata};

use super::decode::{contents, fields};
use super::encode::{insert_field, put_field, put_message, sort_entries};

/// The metadata namespace. Users' access logs and extensions depend on it and on its keys.
pub(crate) const NAMESPACE: &str = "envoy-gateway";

/// The field number of `Metadata.filter_metadata`, `Struct.fields` and `ListValue.values`.
const ITEMS: u32 = 1;
/// Field numbers of an entry of a map.
const KEY: u32 = 1;
const VALUE: u32 = 2;
/// Field numbers of `Value`.
const STRING: u32 = 3;
const STRUCT: u32 = 5;
const LIST: u32 = 6;
/// The field number of `Route.direct_response`. It is written where the first field of its `oneof` would be: before the metadata.
const DIRECT_RESPONSE: u32 = 7;

/// The messages that have metadata; the value is the number of their metadata field.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MetadataOwner {
    Route = 4,
    Locality = 9,
    VirtualHost = 24,
    Cluster = 25,
}

impl MetadataOwner {
    /// Whether prost writes the owner's field with this `number` before the metadata.
    fn writes_before_metadata(self, number: u32) -> bool {
        number < self as u32 || (matches!(self, Self::Route) && number == DIRECT_RESPONSE)
    }
}

/// Adds metadata that refers to `source` to an encoded `message`.
pub(crate) fn with_metadata(mut message: Vec<u8>, owner: MetadataOwner, source: Option<&ResourceMetadata>) -> Vec<u8> {
    let Some(source) = source else { return message };
    let mut metadata = Vec::with_capacity(256);
    put_entry(&mut metadata, NAMESPACE, |out| put_namespace(out, source));
    insert_field(&mut message, owner as u32, &metadata, |number| {
        owner.writes_before_metadata(number)
    });
    message
}

/// An encoded `Metadata` message without our namespace.
pub(crate) fn other_namespaces(metadata: &[u8]) -> Vec<u8> {
    let mut others = Vec::new();
    for field in fields(metadata) {
        let entry = field.content_in(metadata).unwrap_or_default();
        let key = fields(entry).find(|member| member.number == KEY);
        let namespace = key.and_then(|key| key.content_in(entry));
        if field.number != ITEMS || namespace != Some(NAMESPACE.as_bytes()) {
            others.extend_from_slice(metadata.get(field.whole).unwrap_or_default());
        }
    }
    others
}

/// The entries `keys` of the object that an encoded `Metadata` message names, if it names one. A missing entry is empty.
pub(crate) fn object_in<'m, const N: usize>(metadata: &'m [u8], keys: [&str; N]) -> Option<[&'m str; N]> {
    let resources = entry_value(entry_value(metadata, NAMESPACE)?, "resources")?;
    let first = contents(contents(resources, LIST).next()?, ITEMS).next()?;
    let object = contents(first, STRUCT).next()?;
    let text = |key: &str| std::str::from_utf8(contents(entry_value(object, key)?, STRING).next()?).ok();
    Some(keys.map(|key| text(key).unwrap_or_default()))
}

/// The value of `key` in an encoded `Metadata` or `Struct`.
fn entry_value<'m>(map: &'m [u8], key: &str) -> Option<&'m [u8]> {
    let entry = contents(map, ITEMS).find(|entry| contents(entry, KEY).next() == Some(key.as_bytes()))?;
    contents(entry, VALUE).next()
}

/// Writes the content of the namespace: `{resources: [OBJECT], policies: [POLICY, …]}`.
fn put_namespace(out: &mut Vec<u8>, source: &ResourceMetadata) {
    put_sorted(out, |out| {
        put_list_entry(out, "resources", std::slice::from_ref(source), put_resource);
        if !source.policies.is_empty() {
            put_list_entry(out, "policies", &source.policies, put_policy);
        }
    });
}

/// Writes the entries that describe the object.
fn put_resource(out: &mut Vec<u8>, source: &ResourceMetadata) {
    let ResourceMetadata {
        kind,
        name,
        namespace,
        annotations,
        section_name,
        policies: _,
    } = source;
    put_string_entry(out, "kind", kind);
    put_string_entry(out, "name", name);
    put_string_entry(out, "namespace", namespace);

    if !annotations.is_empty() {
        let put_annotations = |out: &mut Vec<u8>| {
            for annotation in annotations {
                put_string_entry(out, &annotation.key, &annotation.value);
            }
        };
        put_entry(out, "annotations", |out| put_struct_value(out, put_annotations));
    }
    if !section_name.is_empty() {
        put_string_entry(out, "sectionName", section_name);
    }
}

/// Writes the entries that describe a policy.
fn put_policy(out: &mut Vec<u8>, source: &PolicyMetadata) {
    let PolicyMetadata { kind, name, namespace } = source;
    put_string_entry(out, "kind", kind);
    put_string_entry(out, "name", name);
    put_string_entry(out, "namespace", namespace);
}

/// Writes an entry whose value is a list, with a struct for each of `items`.
fn put_list_entry<T>(out: &mut Vec<u8>, key: &str, items: &[T], put_item_entries: fn(&mut Vec<u8>, &T)) {
    let put_items = |out: &mut Vec<u8>| {
        for item in items {
            put_message(out, ITEMS, |out| {
                put_struct_value(out, |out| put_item_entries(out, item))
            });
        }
    };
    put_entry(out, key, |out| put_message(out, LIST, put_items));
}

fn put_string_entry(out: &mut Vec<u8>, key: &str, value: &str) {
    put_entry(out, key, |out| put_field(out, STRING, value.as_bytes()));
}

/// Writes one entry of a map.
fn put_entry(out: &mut Vec<u8>, key: &str, put_value: impl FnOnce(&mut Vec<u8>)) {
    put_message(out, ITEMS, |out| {
        put_field(out, KEY, key.as_bytes());
        put_message(out, VALUE, put_value);
    });
}

/// Writes a `Value` that is a struct.
fn put_struct_value(out: &mut Vec<u8>, put_entries: impl FnOnce(&mut Vec<u8>)) {
    put_message(out, STRUCT, |out| put_sorted(out, put_entries));
}

/// Writes the entries of a map, and then sorts them.
fn put_sorted(out: &mut Vec<u8>, put_entries: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    put_entries(out);
    sort_entries(out.get_mut(start..).unwrap_or_default());
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use prost::Message as _;
    use serde_json::json;

    use super::*;
    use crate::message::encode::encode;
    use crate::message::json::to_json;
    use crate::message::pb::cluster::Cluster;
    use crate::table::{Resource, ResourceType};

    #[test]
    fn encoded_metadata_equals_prost_encoding() {
        let long = "x".repeat(20_000);
        let policy = json!({"kind": "BackendTrafficPolicy", "name": "b", "namespace": "shop"});
        let source = json!({
            "kind": "Service", "name": "cart", "namespace": "", "sectionName": "80",
            "annotations": [{"key": "a", "value": long}, {"key": "b", "value": ""}], "policies": [policy, policy],
        });
        let cluster = Cluster {
            name: "cart".to_owned(),
            alt_stat_name: "behind".to_owned(),
            ..Cluster::default()
        };
        let made = with_metadata(
            encode(&cluster),
            MetadataOwner::Cluster,
            Some(&reading::read(&source).unwrap()),
        );
        assert_eq!(made, encode(&Cluster::decode(made.as_slice()).unwrap()));
        let object = json!({"kind": "Service", "name": "cart", "namespace": "", "sectionName": "80", "annotations": {"a": long, "b": ""}});
        let read = to_json(ResourceType::Cluster, &Resource::new("cart", made)).unwrap();
        assert_eq!(
            read["metadata"]["filterMetadata"][NAMESPACE],
            json!({"resources": [object], "policies": [policy, policy]})
        );
    }
}
