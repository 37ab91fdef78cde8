//! Which names an encoded resource mentions, found without knowing its type.
//!
//! A listener or route configuration refers to clusters in many places: route actions, weights, mirrors, and the
//! configuration of any HTTP filter inside an `Any`. All of these are strings on the wire, so one walk over the length
//! delimited fields finds them, whatever message they stand in. A string that only looks like a name makes a push wait
//! a moment longer than it had to; none that is a reference is missed.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_xds::message::decode::{WireValue, is_message, values};

/// How many names are searched for one by one, before all references of a resource are collected.
pub(super) const SEARCHES: usize = 16;

/// Messages nest about a dozen levels deep in what Envoy is sent; deeper "messages" are text that happens to parse.
pub(super) const MAX_DEPTH: u32 = 48;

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

/// Calls `visit` with every text field of the message `bytes`, on all levels.
fn walk(bytes: &[u8], depth: u32, visit: &mut dyn FnMut(&str)) {
    if depth == 0 || !is_message(bytes) {
        return;
    }
    for (_, value) in values(bytes) {
        let WireValue::Bytes(value) = value else { continue };
        if let Ok(text) = std::str::from_utf8(value) {
            visit(text);
        }
        walk(value, depth - 1, visit);
    }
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
