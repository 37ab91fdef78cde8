//! A response as the bytes of a gRPC message, produced piece by piece. A large resource is never copied: all streams
//! send the snapshot's own bytes.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryResponse, DiscoveryResponse};
use gateway_xds::message::encode::{field_len, put_field, put_field_head};
use gateway_xds::table::{Resource, ResourceType};
use prost::Message as _;

use super::Push;
use crate::protocol::stream::XdsVariant;

/// Small resources are copied into pieces of about this size, in bytes.
const CHUNK_BYTES: usize = 16 * 1024;

/// The size of the prefix of a gRPC message: a compression flag and a length.
const PREFIX_BYTES: usize = 5;

/// The field `resources` of both kinds of response.
const RESOURCES: u32 = 2;
/// The fields of the `Resource` in a Delta response.
const VERSION: u32 = 1;
const RESOURCE: u32 = 2;
const NAME: u32 = 3;
/// The fields of an `Any`.
const TYPE_URL: u32 = 1;
const VALUE: u32 = 2;
/// The field `name` of a `RouteConfiguration`.
const ROUTE_CONFIGURATION_NAME: u32 = 1;

/// The pieces of one response.
#[derive(Debug)]
pub struct ResponseChunks {
    layout: Layout,
    /// The start of the next piece.
    buffer: Vec<u8>,
    /// A large body, which comes before `buffer`.
    shared: Option<Bytes>,
    resources: std::vec::IntoIter<Arc<Resource>>,
}

/// What surrounds each resource of a response.
#[derive(Debug)]
struct Layout {
    variant: XdsVariant,
    kind: ResourceType,
    version_suffixes: BTreeMap<Arc<str>, String>,
}

impl ResponseChunks {
    /// The message for `push`; `None` if it exceeds gRPC's limit of 4 GiB.
    pub fn for_push(push: Push, variant: XdsVariant) -> Option<Self> {
        let Push {
            kind,
            nonce,
            version_info,
            resources,
            removals,
            version_suffixes,
        } = push;
        let type_url = kind.type_url().to_owned();
        let head = match variant {
            XdsVariant::Sotw => DiscoveryResponse {
                version_info,
                type_url,
                nonce,
                ..Default::default()
            }
            .encode_to_vec(),
            XdsVariant::Delta => DeltaDiscoveryResponse {
                system_version_info: version_info,
                removed_resources: removals.iter().map(ToString::to_string).collect(),
                type_url,
                nonce,
                ..Default::default()
            }
            .encode_to_vec(),
        };
        let layout = Layout {
            variant,
            kind,
            version_suffixes,
        };

        let resources_length: usize = resources
            .iter()
            .map(|resource| field_len(RESOURCES, layout.entry_len(resource)))
            .sum();
        let length = head.len() + resources_length;

        let mut buffer = Vec::with_capacity(length.min(CHUNK_BYTES) + PREFIX_BYTES);
        buffer.extend(message_prefix(length)?);
        buffer.extend(head);
        Some(Self {
            layout,
            buffer,
            shared: None,
            resources: resources.into_iter(),
        })
    }

    /// A message that is already encoded; `None` if it exceeds gRPC's limit.
    pub fn encoded(message: &[u8], variant: XdsVariant) -> Option<Self> {
        let buffer = [message_prefix(message.len())?.as_slice(), message].concat();
        // Without resources, the layout is never used.
        let layout = Layout {
            variant,
            kind: ResourceType::Runtime,
            version_suffixes: BTreeMap::new(),
        };
        Some(Self {
            layout,
            buffer,
            shared: None,
            resources: Vec::new().into_iter(),
        })
    }
}

/// The gRPC prefix of an uncompressed message of `length` bytes; `None` if that exceeds gRPC's limit.
fn message_prefix(length: usize) -> Option<[u8; PREFIX_BYTES]> {
    let mut prefix = [0; PREFIX_BYTES];
    let [_is_compressed, length_bytes @ ..] = &mut prefix;
    *length_bytes = u32::try_from(length).ok()?.to_be_bytes();
    Some(prefix)
}

impl Iterator for ResponseChunks {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        if let Some(body) = self.shared.take() {
            return Some(body);
        }
        let mut piece = std::mem::take(&mut self.buffer);
        while piece.len() < CHUNK_BYTES
            && let Some(resource) = self.resources.next()
        {
            self.layout.put_before(&resource, &mut piece);
            if resource.body.len() >= CHUNK_BYTES {
                self.shared = Some(resource.body.clone());
                self.layout.put_after(&resource, &mut self.buffer);
                break;
            }
            piece.extend_from_slice(&resource.body);
            self.layout.put_after(&resource, &mut piece);
        }
        (!piece.is_empty()).then(|| piece.into())
    }
}

impl Layout {
    fn version(&self, resource: &Resource) -> String {
        resource.version_info() + self.version_suffixes.get(&resource.name).map_or("", String::as_str)
    }

    /// Route configurations with different names share a body. The name is appended: in protobuf, a field's last
    /// occurrence wins.
    fn appended_name<'r>(&self, resource: &'r Resource) -> Option<&'r [u8]> {
        (self.kind == ResourceType::Route).then(|| resource.name.as_bytes())
    }

    fn value_len(&self, resource: &Resource) -> usize {
        match self.appended_name(resource) {
            Some(name) => resource.body.len() + field_len(ROUTE_CONFIGURATION_NAME, name.len()),
            None => resource.body.len(),
        }
    }

    fn any_len(&self, resource: &Resource) -> usize {
        field_len(TYPE_URL, self.kind.type_url().len()) + field_len(VALUE, self.value_len(resource))
    }

    fn entry_len(&self, resource: &Resource) -> usize {
        match self.variant {
            XdsVariant::Sotw => self.any_len(resource),
            XdsVariant::Delta => {
                field_len(VERSION, self.version(resource).len())
                    + field_len(NAME, resource.name.len())
                    + field_len(RESOURCE, self.any_len(resource))
            }
        }
    }

    fn put_before(&self, resource: &Resource, buffer: &mut Vec<u8>) {
        put_field_head(buffer, RESOURCES, self.entry_len(resource));
        if self.variant == XdsVariant::Delta {
            put_field(buffer, VERSION, self.version(resource).as_bytes());
            put_field(buffer, NAME, resource.name.as_bytes());
            put_field_head(buffer, RESOURCE, self.any_len(resource));
        }
        put_field(buffer, TYPE_URL, self.kind.type_url().as_bytes());
        put_field_head(buffer, VALUE, self.value_len(resource));
    }

    fn put_after(&self, resource: &Resource, buffer: &mut Vec<u8>) {
        if let Some(name) = self.appended_name(resource) {
            put_field(buffer, ROUTE_CONFIGURATION_NAME, name);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_decode_to_the_response_and_share_large_bodies() {
        let sizes = [
            0,
            200,
            CHUNK_BYTES - 1,
            CHUNK_BYTES,
            3,
            5 * CHUNK_BYTES,
            5 * CHUNK_BYTES,
        ];
        let resources: Vec<_> = sizes
            .iter()
            .map(|size| Arc::new(Resource::new("r", vec![7; *size])))
            .collect();
        for (kind, appended) in [(ResourceType::Cluster, &b""[..]), (ResourceType::Route, b"\x0a\x01r")] {
            let message = |variant| {
                let nonce = "1".to_owned();
                let version_info = "v".to_owned();
                let removals = vec!["gone".into()];
                let push = Push {
                    version_suffixes: BTreeMap::new(),
                    kind,
                    nonce,
                    version_info,
                    resources: resources.clone(),
                    removals,
                };
                let pieces: Vec<Bytes> = ResponseChunks::for_push(push, variant).unwrap().collect();
                assert!(pieces.iter().any(|piece| piece.as_ptr() == resources[5].body.as_ptr()));
                let bytes = pieces.concat();
                assert_eq!(bytes[..5], (bytes.len() as u64 - 5).to_be_bytes()[3..]);
                bytes[5..].to_vec()
            };
            let sotw = DiscoveryResponse::decode(&*message(XdsVariant::Sotw)).unwrap();
            let delta = DeltaDiscoveryResponse::decode(&*message(XdsVariant::Delta)).unwrap();
            assert_eq!(
                [sotw.nonce, sotw.version_info, delta.nonce, delta.system_version_info],
                ["1", "v", "1", "v"]
            );
            assert_eq!(
                (sotw.resources.len(), delta.resources.len()),
                (sizes.len(), sizes.len())
            );
            assert_eq!(delta.removed_resources, ["gone"]);
            for ((any, sent), resource) in sotw.resources.iter().zip(&delta.resources).zip(&resources) {
                assert_eq!(
                    (&*any.type_url, &any.value),
                    (kind.type_url(), &[&resource.body, appended].concat())
                );
                assert_eq!((&*sent.name, sent.resource.as_ref()), ("r", Some(any)));
                assert_eq!(sent.version, resource.version_info());
            }
        }
    }
}
