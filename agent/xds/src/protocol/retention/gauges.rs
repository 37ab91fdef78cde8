//! Keeps the membership gauges of a cluster right, which it shares with the retained clusters of its usual name.
//!
//! Whichever cluster last had a change of hosts has set them. That is not the current one after an undo, or when a
//! retained cluster checks its hosts. Envoy ignores an unchanged resource, so the current one is sent with a change that
//! has no effect, and then as it was.

use std::sync::Arc;
use std::time::{Duration, Instant};

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::cluster::v3::cluster::ClusterDiscoveryType;
use envoy_types::pb::envoy::config::core::v3::Metadata;
use envoy_types::pb::envoy::config::endpoint::v3::ClusterLoadAssignment;
use envoy_types::pb::envoy::config::endpoint::v3::cluster_load_assignment::Policy;
use envoy_types::pb::google::protobuf::Struct;
use gateway_xds::table::{Resource, ResourceType};
use gateway_xds::{can_be_rebuilt, without_content_hash};
use prost::Message as _;

use crate::protocol::stream::XdsStream;

/// How often gauges are set again while a retained cluster can overwrite them.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);
/// With more such clusters than this, gauges are only set again when these are removed.
const MAX_REFRESHED: usize = 256;

impl XdsStream {
    /// Notes whether the retained cluster `name` can overwrite the gauges of its replacement.
    pub(super) fn note_gauge_writer(&mut self, name: &Arc<str>) {
        let usual = without_content_hash(name);
        let clusters = self.types.get(&ResourceType::Cluster);
        let Some(retained) = clusters.and_then(|clusters| clusters.known.get(name)) else {
            return;
        };
        let Some(current) = self.current(ResourceType::Cluster, usual) else {
            return;
        };

        // A cluster from an earlier stream most likely has the settings of its replacement, and may be the newer one.
        let is_unknown = retained.body.is_empty();
        if watches_its_hosts(if is_unknown { current } else { retained }) {
            self.retention.gauge_writers.insert(Arc::clone(name));
        }
        if is_unknown && *usual != **name {
            self.retention.stale_gauges.insert(usual.to_owned());
        }
    }

    /// The resources that make the proxy set its stale gauges again, if any. They wait for all other changes.
    pub(in crate::protocol) fn gauge_refresh(&mut self, now: Instant) -> Option<(ResourceType, Vec<Arc<Resource>>)> {
        self.follow_gauge_writers(now);
        if !self.is_quiet() {
            return None;
        }

        // A cluster without EDS has to be built again, which only an edit of it justifies.
        let mut clusters = Vec::new();
        for name in std::mem::take(&mut self.types.get_mut(&ResourceType::Cluster)?.revived) {
            let usual = without_content_hash(&name);
            if !self.has_namesake(&name) {
                continue;
            }
            if self.current(ResourceType::Endpoints, usual).is_some() {
                self.retention.stale_gauges.insert(usual.to_owned());
            } else if let Some(cluster) = self.current(ResourceType::Cluster, usual)
                && can_be_rebuilt(usual, &cluster.body)
            {
                clusters.push(changed_cluster(cluster));
            }
        }
        if !clusters.is_empty() {
            return Some((ResourceType::Cluster, clusters));
        }

        let mut endpoints = Vec::new();
        for usual in std::mem::take(&mut self.retention.stale_gauges) {
            endpoints.extend(self.current(ResourceType::Endpoints, &usual).map(changed_endpoints));
        }
        (!endpoints.is_empty()).then_some((ResourceType::Endpoints, endpoints))
    }

    /// Marks gauges as stale at each interval, and when the cluster that can overwrite them has gone.
    fn follow_gauge_writers(&mut self, now: Instant) {
        let Some(clusters) = self.types.get(&ResourceType::Cluster) else {
            return;
        };
        let retention = &mut self.retention;
        let is_due = retention.next_gauge_refresh.take_if(|at| *at <= now).is_some();
        retention.gauge_writers.retain(|name| {
            let is_retained = clusters.retained.contains_key(name);
            if is_due || !is_retained {
                retention.stale_gauges.insert(without_content_hash(name).to_owned());
            }
            is_retained
        });
        if (1..=MAX_REFRESHED).contains(&retention.gauge_writers.len()) {
            retention.next_gauge_refresh.get_or_insert(now + REFRESH_INTERVAL);
        }
    }

    /// The snapshot's resource with this `usual` name, if the proxy has it.
    fn current(&self, kind: ResourceType, usual: &str) -> Option<&Resource> {
        let wanted = self.snapshot.as_ref()?.table.of(kind).by_usual_name(usual).next()?;
        let known = self.types.get(&kind)?.known.get(&wanted.name)?;
        (known.version == wanted.version).then_some(wanted)
    }
}

/// Whether the hosts of `cluster` or their health can change without the agent.
fn watches_its_hosts(cluster: &Resource) -> bool {
    let Ok(cluster) = Cluster::decode(&*cluster.body) else {
        return true;
    };
    let resolves_names = matches!(
        cluster.cluster_discovery_type,
        Some(ClusterDiscoveryType::ClusterType(_))
    );
    resolves_names || !cluster.health_checks.is_empty() || cluster.outlier_detection.is_some()
}

/// All endpoints have the weight 1, so weighting their health changes nothing.
fn changed_endpoints(endpoints: &Resource) -> Arc<Resource> {
    let change = ClusterLoadAssignment {
        policy: Some(Policy {
            weighted_priority_health: true,
            ..Policy::default()
        }),
        ..ClusterLoadAssignment::default()
    };
    merged(endpoints, &change.encode_to_vec())
}

fn changed_cluster(cluster: &Resource) -> Arc<Resource> {
    let change = Cluster {
        metadata: Some(Metadata {
            filter_metadata: [("gateway.envoyproxy.io/refresh".to_owned(), Struct::default())].into(),
            ..Metadata::default()
        }),
        ..Cluster::default()
    };
    merged(cluster, &change.encode_to_vec())
}

/// Protobuf merges messages that follow each other.
fn merged(resource: &Resource, change: &[u8]) -> Arc<Resource> {
    Arc::new(Resource::new(
        Arc::clone(&resource.name),
        [&resource.body, change].concat(),
    ))
}
