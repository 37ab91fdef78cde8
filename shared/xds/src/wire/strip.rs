//! Copies an encoded resource without the `envoy-gateway` metadata, and stops at the first reader in it.
//!
//! Nothing is decoded. A virtual host or route that the previous version of the resource also has is neither stripped
//! nor searched again: its earlier result is copied.

use prost::encoding::{encode_varint, encoded_len_varint};

use super::reader::MetadataAccess;
use super::search::metadata_access;
use crate::cluster::LOAD_ASSIGNMENT;
use crate::cluster::endpoints::ENDPOINTS;
use crate::message::encode::{fields, put_field, put_field_head};
use crate::message::metadata::{MetadataOwner, other_namespaces};
use crate::table::route_configuration::route_name;
use crate::table::virtual_hosts::{ROUTES, VIRTUAL_HOSTS};

/// How many neighbors can be changed or removed at once, before the items after them aren't recognized.
const LOOKAHEAD: usize = 32;
/// Spare bytes, so that the result rarely outgrows its buffer.
const SPARE_CAPACITY: usize = 1024;

/// The messages that have the metadata, or contain messages that do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MessageShape {
    RouteConfiguration,
    VirtualHost,
    Route,
    Cluster,
    LoadAssignment,
    Locality,
}

impl MessageShape {
    /// The number of its metadata field.
    fn metadata_field(self) -> Option<u32> {
        match self {
            Self::RouteConfiguration | Self::LoadAssignment => None,
            Self::VirtualHost => Some(MetadataOwner::VirtualHost as u32),
            Self::Route => Some(MetadataOwner::Route as u32),
            Self::Cluster => Some(MetadataOwner::Cluster as u32),
            Self::Locality => Some(MetadataOwner::Locality as u32),
        }
    }

    /// The number and shape of the field whose items have metadata.
    fn items(self) -> Option<(u32, Self)> {
        match self {
            Self::RouteConfiguration => Some((VIRTUAL_HOSTS, Self::VirtualHost)),
            Self::VirtualHost => Some((ROUTES, Self::Route)),
            Self::Cluster => Some((LOAD_ASSIGNMENT, Self::LoadAssignment)),
            Self::LoadAssignment => Some((ENDPOINTS, Self::Locality)),
            Self::Route | Self::Locality => None,
        }
    }
}

/// A reader in a resource.
#[derive(Clone, Debug)]
pub(super) struct FoundReader {
    pub(super) access: MetadataAccess,
    /// The name of the route that has it.
    pub(super) route: Option<String>,
}

/// The result of [`strip`].
#[derive(Debug)]
pub(super) struct StrippedMessage {
    /// The message without metadata. If there is a reader, only the whole fields before it.
    pub(super) body: Vec<u8>,
    pub(super) reader: Option<FoundReader>,
}

/// An earlier message, and the body that [`strip`] made of it. Both are empty if there is none.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct EarlierMessage<'b> {
    pub(super) source: &'b [u8],
    pub(super) stripped: &'b [u8],
}

/// Strips `message`. The result doesn't depend on `earlier`.
pub(super) fn strip(message: &[u8], shape: MessageShape, earlier: EarlierMessage<'_>) -> StrippedMessage {
    let growth = message.len().saturating_sub(earlier.source.len());
    let expected_len = earlier.stripped.len() + growth + SPARE_CAPACITY;
    let mut body = Vec::with_capacity(expected_len.min(message.len()));
    let reader = put_stripped(&mut body, message, shape, earlier).err();
    StrippedMessage { body, reader }
}

/// Appends the fields of `message` without the metadata.
fn put_stripped(
    out: &mut Vec<u8>,
    message: &[u8],
    shape: MessageShape,
    earlier: EarlierMessage<'_>,
) -> Result<(), FoundReader> {
    let mut earlier_items = EarlierItems(earlier);
    for field in fields(message) {
        let content = field.content_in(message).unwrap_or_default();
        if shape.metadata_field() == Some(field.number) {
            let others = other_namespaces(content);
            if !others.is_empty() {
                put_field(out, field.number, &others);
            }
        } else if let Some((number, item_shape)) = shape.items()
            && number == field.number
        {
            match earlier_items.take(number, content) {
                Some(stripped) => put_field(out, number, stripped),
                None => {
                    let replaced = earlier_items.peek(number);
                    put_stripped_item(out, number, content, item_shape, replaced)?;
                }
            }
        } else {
            let whole = message.get(field.whole).unwrap_or_default();
            if let Some(access) = metadata_access(whole) {
                let route = (shape == MessageShape::Route).then(|| route_name(message).to_owned());
                return Err(FoundReader { access, route });
            }
            out.extend_from_slice(whole);
        }
    }
    Ok(())
}

/// Appends `item` without the metadata, as the field `number`. Appends nothing if it has a reader.
fn put_stripped_item(
    out: &mut Vec<u8>,
    number: u32,
    item: &[u8],
    shape: MessageShape,
    earlier: EarlierMessage<'_>,
) -> Result<(), FoundReader> {
    // The new length is only known afterwards. It needs at most as many bytes as the old one.
    let field_start = out.len();
    put_field_head(out, number, item.len());
    let content_start = out.len();
    if let Err(reader) = put_stripped(out, item, shape, earlier) {
        out.truncate(field_start);
        return Err(reader);
    }

    let mut length = [0; 10];
    let content_len = (out.len() - content_start) as u64;
    encode_varint(content_len, &mut length.as_mut_slice());
    let length_start = content_start - encoded_len_varint(item.len() as u64);
    let length_bytes = length.into_iter().take(encoded_len_varint(content_len));
    out.splice(length_start..content_start, length_bytes);
    Ok(())
}

/// The rest of an earlier message, whose items are compared in order with those of the current one.
#[derive(Clone, Copy)]
struct EarlierItems<'b>(EarlierMessage<'b>);

impl<'b> EarlierItems<'b> {
    /// The earlier result for `item`, if it is among the next few. The items up to it are then passed.
    fn take(&mut self, number: u32, item: &[u8]) -> Option<&'b [u8]> {
        let mut ahead = *self;
        for _ in 0..LOOKAHEAD {
            let candidate = ahead.advance(number)?;
            if candidate.source == item {
                *self = ahead;
                return Some(candidate.stripped);
            }
        }
        None
    }

    /// The next item, which a changed item most likely replaces.
    fn peek(mut self, number: u32) -> EarlierMessage<'b> {
        self.advance(number).unwrap_or_default()
    }

    fn advance(&mut self, number: u32) -> Option<EarlierMessage<'b>> {
        Some(EarlierMessage {
            source: next_item(&mut self.0.source, number)?,
            stripped: next_item(&mut self.0.stripped, number)?,
        })
    }
}

/// The content of the next field `number` in `rest`, which then begins after it.
fn next_item<'b>(rest: &mut &'b [u8], number: u32) -> Option<&'b [u8]> {
    let message = *rest;
    let field = fields(message).find(|field| field.number == number)?;
    *rest = message.get(field.whole.end..)?;
    field.content_in(message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::encode::encode;
    use crate::message::metadata::NAMESPACE;
    use crate::message::pb::core::Metadata;
    use crate::message::pb::route::{Route, RouteConfiguration, VirtualHost};
    use crate::message::values::{string_value, structure};

    const OTHER: &str = "other";
    const READER: &str = "%METADATA(ROUTE:a)%";

    /// A route configuration with routes of these names in each host. Hosts and routes have these `namespaces`.
    fn configuration(hosts: &[&[&str]], namespaces: &[&str]) -> Vec<u8> {
        let mut metadata = None;
        for namespace in namespaces {
            let content = structure([("key", string_value(&namespace.repeat(10)))]);
            let Metadata { filter_metadata, .. } = metadata.get_or_insert_default();
            filter_metadata.insert((*namespace).to_owned(), content);
        }
        let route = |name: &&str| Route {
            name: (*name).to_owned(),
            metadata: metadata.clone(),
            ..Route::default()
        };
        let host = |names: &&[&str]| VirtualHost {
            name: "host".to_owned(),
            routes: names.iter().map(route).collect(),
            metadata: metadata.clone(),
            ..VirtualHost::default()
        };
        encode(&RouteConfiguration {
            name: "edge".to_owned(),
            virtual_hosts: hosts.iter().map(host).collect(),
            ignore_port_in_host_matching: true,
            ..RouteConfiguration::default()
        })
    }

    fn strip_after(message: &[u8], source: &[u8], stripped: &[u8]) -> StrippedMessage {
        strip(
            message,
            MessageShape::RouteConfiguration,
            EarlierMessage { source, stripped },
        )
    }

    #[test]
    fn stripped_configuration_equals_one_encoded_without_our_namespace() {
        let hosts: &[&[&str]] = &[&["a", "b"], &[], &["c"; 200]];
        let ours = configuration(hosts, &[NAMESPACE]);
        assert_eq!(strip_after(&ours, &[], &[]).body, configuration(hosts, &[]));
        let both = configuration(hosts, &[NAMESPACE, OTHER]);
        assert_eq!(strip_after(&both, &[], &[]).body, configuration(hosts, &[OTHER]));
    }

    #[test]
    fn unchanged_hosts_and_routes_are_copied_from_the_earlier_result() {
        let source = configuration(&[&["a"], &["b", "c", "d"], &["e"], &["f"]], &[NAMESPACE]);
        // Capital letters mark what is copied.
        let marked = configuration(&[&["A"], &["B", "C", "D"], &["E"], &["F"]], &[]);
        let changed = configuration(&[&["new"], &["a"], &["b", "edited", "d"], &["f"]], &[NAMESPACE]);
        assert_eq!(
            strip_after(&changed, &source, &marked).body,
            configuration(&[&["new"], &["A"], &["B", "edited", "D"], &["F"]], &[])
        );
    }

    #[test]
    fn reader_in_an_unchanged_host_is_found_again() {
        let source = configuration(&[&["a"], &["b", READER], &["c"]], &[NAMESPACE]);
        let first = strip_after(&source, &[], &[]);
        let changed = configuration(&[&["edited"], &["b", READER], &["c"]], &[NAMESPACE]);
        let second = strip_after(&changed, &source, &first.body);
        for result in [first, second] {
            assert_eq!(result.reader.unwrap().route.as_deref(), Some(READER));
        }
    }
}
