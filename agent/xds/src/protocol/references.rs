//! Which names an encoded resource mentions, found without knowing its type.
//!
//! A listener or route configuration refers to clusters in many places: route actions, weights, mirrors, and the
//! configuration of any HTTP filter inside an `Any`. All of these are strings on the wire, so one walk over the length
//! delimited fields finds them, whatever message they stand in. A string that only looks like a name makes a push wait
//! a moment longer than it had to; none that is a reference is missed.

use std::collections::BTreeSet;
use std::sync::Arc;

/// Messages nest about a dozen levels deep in what Envoy is sent; deeper "messages" are text that happens to parse.
const MAX_DEPTH: u32 = 48;

/// The wire types of protobuf, which are the low three bits of a field's tag.
const VARINT: u64 = 0;
const FIXED_64: u64 = 1;
const LENGTH_DELIMITED: u64 = 2;
const FIXED_32: u64 = 5;

/// The names in `body` that `known` recognises, sorted, each once.
pub fn mentioned(body: &[u8], known: impl Fn(&str) -> Option<Arc<str>>) -> Vec<Arc<str>> {
    let mut found = BTreeSet::new();
    walk(body, MAX_DEPTH, &mut |text| {
        if let Some(name) = known(text) {
            found.insert(name);
        }
    });
    found.into_iter().collect()
}

/// Whether `body` may have a field that is exactly `name`. This searches bytes, at a small part of the cost of a walk.
pub fn may_mention(body: &[u8], name: &str) -> bool {
    let mut field = Vec::with_capacity(name.len() + 2);
    prost::encoding::encode_varint(name.len() as u64, &mut field);
    field.extend_from_slice(name.as_bytes());
    memchr::memmem::find(body, &field).is_some()
}

/// Calls `visit` with every text field of the message `bytes`, on all levels.
fn walk(bytes: &[u8], depth: u32, visit: &mut dyn FnMut(&str)) {
    if depth == 0 || !is_message(bytes) {
        return;
    }
    let mut rest = bytes;
    while let Some((field, after)) = next_field(rest) {
        rest = after;
        let Some(value) = field else { continue };
        if let Ok(text) = std::str::from_utf8(value) {
            visit(text);
        }
        walk(value, depth - 1, visit);
    }
}

/// Whether `bytes` is a well-formed sequence of fields.
fn is_message(bytes: &[u8]) -> bool {
    let mut rest = bytes;
    while !rest.is_empty() {
        match next_field(rest) {
            Some((_, after)) => rest = after,
            None => return false,
        }
    }
    true
}

/// The first field of `bytes` (its content, if it is length delimited) and what follows it.
fn next_field(bytes: &[u8]) -> Option<(Option<&[u8]>, &[u8])> {
    let (tag, rest) = varint(bytes)?;
    let field_number = tag >> 3;
    let wire_type = tag & 7;
    if field_number == 0 {
        return None;
    }
    match wire_type {
        VARINT => varint(rest).map(|(_, rest)| (None, rest)),
        FIXED_64 => Some((None, rest.get(8..)?)),
        FIXED_32 => Some((None, rest.get(4..)?)),
        LENGTH_DELIMITED => {
            let (length, rest) = varint(rest)?;
            let (value, rest) = rest.split_at_checked(usize::try_from(length).ok()?)?;
            Some((Some(value), rest))
        }
        _ => None,
    }
}

/// The variable-length integer at the start of `bytes`, and what follows it.
fn varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let mut value = 0u64;
    let mut rest = bytes;
    for shift in (0..64).step_by(7) {
        let (byte, after) = rest.split_first()?;
        rest = after;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some((value, rest));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::config::route::v3::route_action::{ClusterSpecifier, RequestMirrorPolicy};
    use envoy_types::pb::envoy::config::route::v3::weighted_cluster::ClusterWeight;
    use envoy_types::pb::envoy::config::route::v3::{
        Route, RouteAction, RouteConfiguration, VirtualHost, WeightedCluster, route,
    };
    use envoy_types::pb::google::protobuf::Any;
    use prost::Message;

    use super::*;

    fn configuration() -> Vec<u8> {
        let weighted = WeightedCluster {
            clusters: vec![
                ClusterWeight {
                    name: "ns/one".into(),
                    ..ClusterWeight::default()
                },
                ClusterWeight {
                    name: "ns/two".into(),
                    ..ClusterWeight::default()
                },
            ],
            ..WeightedCluster::default()
        };
        let action = RouteAction {
            cluster_specifier: Some(ClusterSpecifier::WeightedClusters(weighted)),
            request_mirror_policies: vec![RequestMirrorPolicy {
                cluster: "mirror".into(),
                ..Default::default()
            }],
            ..RouteAction::default()
        };
        let auth = RouteAction {
            cluster_specifier: Some(ClusterSpecifier::Cluster("auth".into())),
            ..RouteAction::default()
        };
        let hidden = Any {
            type_url: "type.googleapis.com/some.Filter".into(),
            value: auth.encode_to_vec(),
        };
        RouteConfiguration {
            name: "infra/edge/http".into(),
            virtual_hosts: vec![VirtualHost {
                name: "host".into(),
                routes: vec![Route {
                    action: Some(route::Action::Route(action)),
                    ..Route::default()
                }],
                typed_per_filter_config: [("filter".to_owned(), hidden)].into(),
                ..VirtualHost::default()
            }],
            ..RouteConfiguration::default()
        }
        .encode_to_vec()
    }

    #[test]
    fn names_are_found_in_actions_weights_mirrors_and_filters() {
        let clusters = ["auth", "mirror", "ns/one", "ns/two", "ns/three"];
        let found = mentioned(&configuration(), |name| {
            clusters.contains(&name).then(|| Arc::from(name))
        });
        assert_eq!(
            found.iter().map(|name| &**name).collect::<Vec<_>>(),
            ["auth", "mirror", "ns/one", "ns/two"]
        );
    }

    #[test]
    fn malformed_protobuf_yields_no_references() {
        for bytes in [
            &b""[..],
            b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff",
            b"\x0a\xff",
            b"\x00",
            b"\x0a\x05abc",
        ] {
            assert!(
                mentioned(bytes, |name| (name == "abc").then(|| Arc::from(name))).is_empty(),
                "{bytes:?}"
            );
        }
    }
}
