//! A listener with a filter chain for each tenant waits, and keeps clusters, only for the chains that change.

use std::sync::Arc;

use envoy_types::pb::envoy::config::listener::v3 as listener;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3 as hcm;
use gateway_xds::message::encode::encode;
use gateway_xds::table::{Resource, XdsResources};

use crate::fake_envoy::{Cluster, FakeEnvoy, Listener, RETENTION, Route, table};
use crate::protocol::filter_chain::manager_filter;
use crate::protocol::stream::XdsVariant;

const NONE: [&str; 0] = [];

/// The listener `l` with a chain for each of the `tenants`. That requests the routes `rN`, and mentions the cluster `cN`.
fn fleet(tenants: impl IntoIterator<Item = usize>) -> XdsResources {
    let mut lines = Vec::new();
    let mut listener = listener::Listener::default();
    for tenant in tenants {
        lines.extend([format!("cluster c{tenant} 1"), format!("route r{tenant} 1")]);
        let manager = hcm::HttpConnectionManager {
            stat_prefix: format!("c{tenant}"),
            route_specifier: Some(hcm::http_connection_manager::RouteSpecifier::Rds(hcm::Rds {
                route_config_name: format!("r{tenant}"),
                ..hcm::Rds::default()
            })),
            ..hcm::HttpConnectionManager::default()
        };
        listener.filter_chains.push(listener::FilterChain {
            filters: vec![manager_filter(encode(&manager))],
            ..listener::FilterChain::default()
        });
    }
    let mut resources = table(&lines.iter().map(String::as_str).collect::<Vec<_>>());
    let listener = Resource::new("l", encode(&listener));
    resources.of_mut(Listener).insert(Arc::new(listener));
    resources
}

fn serving(count: usize) -> FakeEnvoy {
    let mut proxy = FakeEnvoy::new(XdsVariant::Delta);
    proxy.publish_table(fleet(0..count));
    proxy.subscribe(Cluster, &[]);
    proxy.ack_all();
    proxy.subscribe(Listener, &[]);
    for tenant in 0..count {
        proxy.subscribe(Route, &[&format!("r{tenant}")]);
    }
    proxy.ack_all();
    proxy
}

#[test]
fn listener_waits_for_the_clusters_of_its_new_chains() {
    for added in [1, 40] {
        let mut proxy = serving(2);
        let sent = proxy.publish_table(fleet(0..2 + added));
        assert!(sent.len() == 1 && sent[0].starts_with("cluster"), "{sent:?}");
        assert_eq!(proxy.ack(Cluster), ["listener +l"]);
    }
}

#[test]
fn removal_of_a_tenant_does_not_wait_for_the_cluster_of_another() {
    let mut proxy = serving(2);
    let mut changed = fleet([1]);
    let cluster = Resource::new("c1", b"changed".to_vec());
    changed.of_mut(Cluster).insert(Arc::new(cluster));
    assert_eq!(proxy.publish_table(changed), ["cluster +c1", "listener +l"]);
}

#[test]
fn cluster_of_a_removed_chain_stays_until_that_has_drained() {
    for count in [3, 40] {
        let mut proxy = serving(count);
        for first in 1..count {
            proxy.publish_table(fleet(first..count));
            proxy.ack_all();
        }
        assert_eq!(proxy.wait(RETENTION * 2), NONE);
        for tenant in 0..count - 1 {
            let routes = format!("r{tenant}");
            assert_eq!(proxy.change(Route, &[], &[&routes]), [format!("cluster -c{tenant}")]);
            proxy.ack_all();
        }
    }
}
