//! Envoy metadata that names the Kubernetes object a piece of configuration was made from.
//!
//! It is written straight into the encoded message. Every route, cluster and locality has it, and as nested `Struct`s
//! it would be a third of their cost.

use gateway_ir::metadata::{PolicyMetadata, ResourceMetadata};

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

/// Adds metadata that refers to `source` to an encoded `message`.
pub(crate) fn with_metadata(mut message: Vec<u8>, owner: MetadataOwner, source: Option<&ResourceMetadata>) -> Vec<u8> {
    if let Some(source) = source {
        let mut metadata = Vec::with_capacity(256);
        entry(&mut metadata, NAMESPACE, |out| sorted(out, |out| lists(out, source)));
        insert_field(&mut message, owner as u32, &metadata, |other| {
            other < owner as u32 || matches!((owner, other), (MetadataOwner::Route, DIRECT_RESPONSE))
        });
    }
    message
}

fn lists(out: &mut Vec<u8>, source: &ResourceMetadata) {
    let ResourceMetadata {
        kind,
        name,
        namespace,
        annotations,
        section_name,
        policies,
    } = source;
    list(out, "resources", &[()], |out, ()| {
        texts(out, [("kind", &**kind), ("name", name), ("namespace", namespace)]);
        if !annotations.is_empty() {
            let each = annotations.iter().map(|it| (&*it.key, &*it.value));
            entry(out, "annotations", |out| structure(out, |out| texts(out, each)));
        }
        if !section_name.is_empty() {
            texts(out, [("sectionName", &**section_name)]);
        }
    });
    if !policies.is_empty() {
        list(
            out,
            "policies",
            policies,
            |out, PolicyMetadata { kind, name, namespace }| {
                texts(out, [("kind", &**kind), ("name", name), ("namespace", namespace)]);
            },
        );
    }
}

/// An entry that is a list, with a struct for each of `items`.
fn list<T>(out: &mut Vec<u8>, key: &str, items: &[T], entries: impl Fn(&mut Vec<u8>, &T)) {
    let values = |out: &mut Vec<u8>| {
        for item in items {
            put_message(out, ITEMS, |out| structure(out, |out| entries(out, item)));
        }
    };
    entry(out, key, |out| put_message(out, LIST, values));
}

fn texts<'t>(out: &mut Vec<u8>, entries: impl IntoIterator<Item = (&'t str, &'t str)>) {
    for (key, text) in entries {
        entry(out, key, |out| put_field(out, STRING, text.as_bytes()));
    }
}

fn entry(out: &mut Vec<u8>, key: &str, value: impl FnOnce(&mut Vec<u8>)) {
    put_message(out, ITEMS, |out| {
        put_field(out, KEY, key.as_bytes());
        put_message(out, VALUE, value);
    });
}

fn structure(out: &mut Vec<u8>, entries: impl FnOnce(&mut Vec<u8>)) {
    put_message(out, STRUCT, |out| sorted(out, entries));
}

fn sorted(out: &mut Vec<u8>, entries: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    entries(out);
    sort_entries(out.get_mut(start..).unwrap_or_default());
}

#[cfg(test)]
mod tests {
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
            Some(&serde_json::from_value(source).unwrap()),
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
