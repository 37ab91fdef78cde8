//! Keeps the membership gauges of a cluster right, which it shares with the retained clusters of its usual name.
//!
//! Whichever cluster last had a change of hosts has set them. That is not the current one after an undo, or when a
//! retained cluster checks its hosts. Envoy ignores an unchanged resource, so the current one is sent with a change that
//! has no effect, and then as it was.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::cluster::v3::cluster::ClusterDiscoveryType;
use envoy_types::pb::envoy::config::core::v3::Metadata;
use envoy_types::pb::envoy::config::endpoint::v3::ClusterLoadAssignment;
use envoy_types::pb::envoy::config::endpoint::v3::cluster_load_assignment::Policy;
use envoy_types::pb::google::protobuf::Struct;
use gateway_xds::table::{Resource, ResourceType};
use gateway_xds::{UsualName, can_be_rebuilt};
use prost::Message as _;

use crate::protocol::proxy::ProxyState;
use crate::protocol::proxy::known::KnownResource;

/// How often gauges are set again while a retained cluster can overwrite them.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);
/// With more such clusters than this, gauges are only set again when these are removed.
const MAX_REFRESHED: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct SharedGauges {
    /// The retained clusters that can overwrite the gauges of their replacements.
    writers: BTreeSet<Arc<str>>,
    next_refresh: Option<Instant>,
    /// The usual names of the clusters whose gauges may be wrong.
    stale: BTreeSet<String>,
}

impl SharedGauges {
    /// When the gauges are set again.
    pub(crate) const fn deadline(&self) -> Option<Instant> {
        self.next_refresh
    }

    /// Notes whether the retained cluster `name` can overwrite the gauges of its replacement.
    pub(crate) fn note_writer(&mut self, proxy: &ProxyState, name: &Arc<str>) {
        let usual = UsualName::of(name).as_str();
        let clusters = proxy.types.get(&ResourceType::Cluster);
        let Some(retained) = clusters.and_then(|clusters| clusters.known.get(name)) else {
            return;
        };
        let Some(replacement) = current(proxy, ResourceType::Cluster, usual) else {
            return;
        };

        // A cluster from an earlier stream most likely has the settings of its replacement, and may be the newer one.
        let is_writer = match &retained {
            KnownResource::Sent(cluster) => watches_its_hosts(cluster),
            KnownResource::Reported(_) => watches_its_hosts(replacement),
        };
        if is_writer {
            self.writers.insert(Arc::clone(name));
        }
        if retained.is_reported() && *usual != **name {
            self.stale.insert(usual.to_owned());
        }
    }

    /// Marks gauges as stale at each interval, and when the cluster that can overwrite them has gone.
    pub(crate) fn follow_writers(&mut self, proxy: &ProxyState, now: Instant) {
        let Some(clusters) = proxy.types.get(&ResourceType::Cluster) else {
            return;
        };
        let is_due = self.next_refresh.take_if(|at| *at <= now).is_some();
        self.writers.retain(|name| {
            let is_retained = clusters.retained.contains_key(name);
            if is_due || !is_retained {
                self.stale.insert(UsualName::of(name).as_str().to_owned());
            }
            is_retained
        });
        if (1..=MAX_REFRESHED).contains(&self.writers.len()) {
            self.next_refresh.get_or_insert(now + REFRESH_INTERVAL);
        }
    }

    /// The resources that make the proxy set its stale gauges again, and those of the `revived` clusters.
    pub(crate) fn refresh(
        &mut self,
        proxy: &ProxyState,
        revived: BTreeSet<Arc<str>>,
    ) -> Option<(ResourceType, Vec<Arc<Resource>>)> {
        // A cluster without EDS has to be built again, which only an edit of it justifies.
        let mut clusters = Vec::new();
        for name in revived {
            let usual = UsualName::of(&name).as_str();
            if !proxy.has_namesake(&name) {
                continue;
            }
            if current(proxy, ResourceType::Endpoints, usual).is_some() {
                self.stale.insert(usual.to_owned());
            } else if let Some(cluster) = current(proxy, ResourceType::Cluster, usual)
                && can_be_rebuilt(usual, &cluster.body)
            {
                clusters.push(changed_cluster(cluster));
            }
        }
        if !clusters.is_empty() {
            return Some((ResourceType::Cluster, clusters));
        }

        let mut endpoints = Vec::new();
        for usual in std::mem::take(&mut self.stale) {
            endpoints.extend(current(proxy, ResourceType::Endpoints, &usual).map(changed_endpoints));
        }
        (!endpoints.is_empty()).then_some((ResourceType::Endpoints, endpoints))
    }
}

/// The snapshot's resource with this `usual` name, if the proxy has it.
fn current<'p>(proxy: &'p ProxyState, kind: ResourceType, usual: &str) -> Option<&'p Resource> {
    let wanted = proxy.wanted(kind)?.with_usual_name(UsualName::of(usual)).next()?;
    let known = proxy.types.get(&kind)?.known.version(&wanted.name)?;
    (known == wanted.version).then_some(wanted)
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
