//! Trial clusters: for a cluster, its endpoints, or the TLS settings that use a secret.
//!
//! Envoy accepts no other cluster while one is warming. So a trial cluster has its endpoints and secrets inline, and
//! waits neither for DNS nor for a health check.

use std::sync::Arc;

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::cluster::v3::cluster::{ClusterDiscoveryType, DiscoveryType};
use gateway_xds::message::decode::may_mention;
use gateway_xds::message::decode::without_fields;
use gateway_xds::message::encode::{encode, put_field};
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use gateway_xds::without_dns_wait;
use prost::Message as _;

use super::request::TrialConfig;
use super::secrets;

/// The field numbers of `Cluster`.
const NAME: u32 = 1;
const TYPE: u32 = 2;
const EDS_CLUSTER_CONFIG: u32 = 3;
const HEALTH_CHECKS: u32 = 8;
const TRANSPORT_SOCKET: u32 = 24;
const ALT_STAT_NAME: u32 = 28;
const LOAD_ASSIGNMENT: u32 = 33;
const TYPED_EXTENSION_PROTOCOL_OPTIONS: u32 = 36;
const TRANSPORT_SOCKET_MATCHES: u32 = 43;

/// All of `cluster`. Its health checks and its static endpoints are tried separately.
pub(super) fn of_cluster(cluster: &Resource, table: &XdsResources) -> Vec<TrialConfig> {
    // The agent encoded it, so it decodes.
    let Ok(decoded) = Cluster::decode(cluster.body.as_ref()) else {
        return Vec::new();
    };
    let without_wait = without_dns_wait(cluster);
    let source = without_wait.as_ref().unwrap_or(cluster);
    // With the name of the real cluster for its statistics, it would overwrite that one's gauges.
    let replaced = [NAME, ALT_STAT_NAME, TRANSPORT_SOCKET, TRANSPORT_SOCKET_MATCHES];
    let mut body = without_fields(&source.body, &replaced);
    body.extend(tls_settings(&decoded, table));

    let bodies = match discovery_type(&decoded) {
        Some(DiscoveryType::Eds) => vec![without_fields(&body, &[TYPE, EDS_CLUSTER_CONFIG])],
        Some(DiscoveryType::Static) => vec![
            without_fields(&body, &[LOAD_ASSIGNMENT]),
            without_fields(&body, &[HEALTH_CHECKS]),
        ],
        _ => vec![body],
    };
    bodies.into_iter().map(config).collect()
}

/// `endpoints`, in each cluster of `table` that has them.
pub(super) fn of_endpoints(endpoints: &Resource, table: &XdsResources) -> Vec<TrialConfig> {
    let left_out = [
        NAME,
        TYPE,
        EDS_CLUSTER_CONFIG,
        HEALTH_CHECKS,
        TRANSPORT_SOCKET,
        ALT_STAT_NAME,
        LOAD_ASSIGNMENT,
        // Envoy rejects ALPN and HTTP/3 without the transport sockets.
        TYPED_EXTENSION_PROTOCOL_OPTIONS,
        TRANSPORT_SOCKET_MATCHES,
    ];
    let mut configs = Vec::new();
    for cluster in clusters_mentioning(table, &endpoints.name) {
        let mut body = without_fields(&cluster.body, &left_out);
        put_field(&mut body, LOAD_ASSIGNMENT, &endpoints.body);
        configs.push(config(body));
    }
    configs
}

/// The TLS settings of each cluster of `table` that uses `secret`.
pub(super) fn of_secret(secret: &Resource, table: &XdsResources) -> Vec<TrialConfig> {
    let clusters = clusters_mentioning(table, &secret.name);
    let decoded = clusters.filter_map(|cluster| Cluster::decode(cluster.body.as_ref()).ok());
    decoded.map(|cluster| config(tls_settings(&cluster, table))).collect()
}

/// A cluster that only trusts the CA certificates in `pem`.
pub(super) fn of_ca(pem: &str) -> TrialConfig {
    config(encode(&Cluster {
        transport_socket: Some(secrets::trusting(pem)),
        ..Cluster::default()
    }))
}

fn clusters_mentioning<'t>(table: &'t XdsResources, name: &'t str) -> impl Iterator<Item = &'t Arc<Resource>> {
    let clusters = table.of(ResourceType::Cluster).iter();
    clusters.filter(move |cluster| may_mention(&cluster.body, name))
}

/// `None` for a cluster whose type is an extension.
fn discovery_type(cluster: &Cluster) -> Option<DiscoveryType> {
    match &cluster.cluster_discovery_type {
        None => Some(DiscoveryType::Static),
        Some(ClusterDiscoveryType::Type(number)) => DiscoveryType::try_from(*number).ok(),
        Some(ClusterDiscoveryType::ClusterType(_)) => None,
    }
}

/// The encoded transport sockets of `cluster`, with the secrets of `table` inline.
fn tls_settings(cluster: &Cluster, table: &XdsResources) -> Vec<u8> {
    let mut settings = Cluster {
        transport_socket: cluster.transport_socket.clone(),
        transport_socket_matches: cluster.transport_socket_matches.clone(),
        ..Cluster::default()
    };
    let matches = settings.transport_socket_matches.iter_mut();
    let of_matches = matches.filter_map(|matched| matched.transport_socket.as_mut());
    for socket in of_matches.chain(&mut settings.transport_socket) {
        secrets::inline(socket, table);
    }
    encode(&settings)
}

fn config(body: Vec<u8>) -> TrialConfig {
    TrialConfig::new(ResourceType::Cluster, body)
}
