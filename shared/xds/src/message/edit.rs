//! Encodes a message that was edited in its generated type, without losing the fields that this type lacks.
//!
//! Patches and extension servers may set such fields, so every later step that re-encodes a resource must use this.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use prost::{Message, Name};

use super::decode::fields;
use super::encode::{encode, put_field, put_message};

/// Encodes `edited`, which was decoded from `original`, with the fields that decoding dropped.
///
/// An edit may change the items of a list, or add and remove items, but not both in one list. It must not change a map.
pub(crate) fn encode_edited<M: Message + Name + Default>(original: &[u8], edited: &M) -> Vec<u8> {
    let after = encode(edited);
    match M::decode(original) {
        Ok(decoded) if decoded.encoded_len() != original.len() => {
            let mut merged = Vec::new();
            merge(original, &encode(&decoded), &after, &mut merged);
            merged
        }
        _ => after,
    }
}

/// A copy of `message` in which `change` has replaced the content of each field with this `number`.
pub(crate) fn map_field(message: &Bytes, number: u32, mut change: impl FnMut(Bytes) -> Bytes) -> Vec<u8> {
    let mut copy = Vec::with_capacity(message.len());
    for field in fields(message) {
        match field.content {
            Some(content) if field.number == number => put_field(&mut copy, number, &change(message.slice(content))),
            _ => copy.extend_from_slice(&message.slice(field.whole)),
        }
    }
    copy
}

/// One value of a field.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Item<'m> {
    /// Its tag, length and content.
    whole: &'m [u8],
    content: Option<&'m [u8]>,
}

fn items_by_number(message: &[u8]) -> BTreeMap<u32, Vec<Item<'_>>> {
    let mut items: BTreeMap<u32, Vec<Item<'_>>> = BTreeMap::new();
    for field in fields(message) {
        let content = field.content_in(message);
        let whole = message.get(field.whole).unwrap_or_default();
        items.entry(field.number).or_default().push(Item { whole, content });
    }
    items
}

/// Writes the message `original` with the changes from `before` to `after`.
fn merge(original: &[u8], before: &[u8], after: &[u8], out: &mut Vec<u8>) {
    let mut versions = [original, before, after].map(items_by_number);
    let numbers: BTreeSet<u32> = versions.iter().flat_map(BTreeMap::keys).copied().collect();
    for number in numbers {
        let [original, before, after] = versions
            .each_mut()
            .map(|items| items.remove(&number).unwrap_or_default());
        if before == after {
            out.extend(original.iter().flat_map(|item| item.whole));
        } else if before.len() == after.len() && before.len() == original.len() {
            for ((original, before), after) in original.into_iter().zip(before).zip(after) {
                merge_item(number, original, before, after, out);
            }
        } else {
            merge_resized_list(original, before, &after, out);
        }
    }
}

fn merge_item(number: u32, original: Item<'_>, before: Item<'_>, after: Item<'_>, out: &mut Vec<u8>) {
    match (original.content, before.content, after.content) {
        // Only a message can have lost something.
        (Some(original), Some(before), Some(after)) if original != before => {
            put_message(out, number, |out| merge(original, before, after, out));
        }
        _ => out.extend_from_slice(after.whole),
    }
}

/// Writes the items of `after`, each in its original form if it was there before.
fn merge_resized_list<'m>(original: Vec<Item<'m>>, before: Vec<Item<'m>>, after: &[Item<'m>], out: &mut Vec<u8>) {
    let mut unused: Vec<(Item<'_>, Item<'_>)> = before.into_iter().zip(original).collect();
    for item in after {
        match unused.iter().position(|(before, _)| before == item) {
            Some(index) => out.extend_from_slice(unused.remove(index).1.whole),
            None => out.extend_from_slice(item.whole),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::pb::route::{Route, RouteConfiguration};

    /// A message with a name, `children` in field `number`, and perhaps a field that Envoy lacks.
    fn message(name: &str, number: u32, children: &[Vec<u8>], unknown: Option<&str>) -> Vec<u8> {
        let mut encoded = Vec::new();
        put_field(&mut encoded, 1, name.as_bytes());
        for child in children {
            put_field(&mut encoded, number, child);
        }
        if let Some(unknown) = unknown {
            put_field(&mut encoded, 900, unknown.as_bytes());
        }
        encoded
    }

    #[test]
    fn unknown_fields_stay_with_their_messages_when_those_are_changed_or_shifted() {
        let mut route = encode(&Route {
            name: "old".to_owned(),
            ..Route::default()
        });
        put_field(&mut route, 900, b"route");
        let config = |host: &str, routes: &[Vec<u8>]| {
            let hosts = [message("plain", 3, &[], None), message(host, 3, routes, Some("host"))];
            message("c", 2, &hosts, Some("config"))
        };
        let original = config("a", std::slice::from_ref(&route));

        let mut edited = RouteConfiguration::decode(original.as_slice()).unwrap();
        let host = edited.virtual_hosts.last_mut().unwrap();
        host.name = "renamed".to_owned();
        host.routes.insert(0, Route::default());
        assert_eq!(
            encode_edited(&original, &edited),
            config("renamed", &[Vec::new(), route])
        );
    }
}
