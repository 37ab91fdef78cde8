//! A proxy whose start is blocked by DNS.

use std::sync::Arc;

use gateway_xds::message::json::from_json;
use serde_json::json;

use super::super::fake_envoy::{Cluster, FakeEnvoy, Listener, table};
use crate::protocol::startup::DNS_WAIT;
use crate::protocol::stream::XdsVariant;

/// A proxy that has acknowledged the clusters `dns`, `pinned` and `static`.
fn with_clusters() -> FakeEnvoy {
    let mut table = table(&["listener l 1"]);
    for cluster in [
        json!({"name": "dns", "cluster_type": {"name": "envoy.cluster.dns"}}),
        json!({"name": "pinned", "type": "STRICT_DNS", "wait_for_warm_on_init": true}),
        json!({"name": "static", "type": "STATIC"}),
    ] {
        table
            .of_mut(Cluster)
            .insert(Arc::new(from_json(Cluster, &cluster).unwrap()));
    }
    let mut client = FakeEnvoy::new(XdsVariant::Delta);
    client.publish_table(table);
    client.subscribe(Cluster, &[]);
    assert!(client.wait(DNS_WAIT * 2).is_empty() && client.ack(Cluster).is_empty());
    client
}

#[test]
fn a_proxy_that_requests_no_listeners_gets_its_dns_clusters_again_once() {
    let mut client = with_clusters();
    let versions = client.loaded.clone();
    assert_eq!(client.stream.next_deadline(), Some(client.now + DNS_WAIT));
    assert_eq!(client.wait(DNS_WAIT), ["cluster +dns"]);
    assert!(client.ack(Cluster).is_empty() && client.wait(DNS_WAIT * 2).is_empty());
    assert_eq!((client.stream.next_deadline(), &client.loaded), (None, &versions));
}

#[test]
fn a_proxy_that_requests_listeners_in_time_keeps_its_clusters() {
    let mut client = with_clusters();
    assert_eq!(client.subscribe(Listener, &[]), ["listener +l"]);
    assert!(client.wait(DNS_WAIT * 2).is_empty());
}
