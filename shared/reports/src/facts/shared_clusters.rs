//! The Routes that use each shared cluster. Its name and its statistics are those of a backend, not of a Route.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_evidence::requests::RuleId;
use gateway_ir::destination::RouteDestination;
use gateway_ir::metadata::ResourceMetadata;
use gateway_ir::xds::Xds;
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::translate::Translation;

/// One shared cluster of a fleet.
#[derive(Debug, Default)]
pub struct SharedCluster {
    /// The Routes that send traffic to it.
    pub routes: BTreeSet<RouteId>,
    /// Its Service, ServiceImport or Backend.
    pub backend: Option<Arc<ResourceMetadata>>,
}

impl SharedCluster {
    /// The Route that all its traffic belongs to; `None` if several use it.
    pub fn only_route(&self) -> Option<&RouteId> {
        if self.routes.len() == 1 {
            self.routes.first()
        } else {
            None
        }
    }
}

/// The shared clusters of one fleet, by name.
pub type SharedClusters = BTreeMap<Arc<str>, SharedCluster>;

/// The shared clusters of each fleet that has any, by IR key.
pub(super) fn of_fleets(translation: &Translation) -> BTreeMap<Arc<str>, SharedClusters> {
    let mut fleets = BTreeMap::new();
    for (ir_key, xds) in &translation.xds {
        if !xds.backend_clusters.is_empty() {
            fleets.insert(Arc::clone(ir_key), of_fleet(xds));
        }
    }
    fleets
}

fn of_fleet(xds: &Xds) -> SharedClusters {
    let mut clusters = SharedClusters::new();
    for cluster in &xds.backend_clusters {
        clusters.entry(Arc::clone(&cluster.name)).or_default().backend = cluster.metadata.clone();
    }

    for listener in &xds.http {
        for route in listener.routes.iter() {
            add_route(&mut clusters, route.destination.as_deref());
            for mirror in &route.mirrors {
                add_route(&mut clusters, Some(&mirror.destination));
            }
        }
    }
    for route in xds.tcp.iter().flat_map(|listener| &listener.routes) {
        add_route(&mut clusters, route.destination.as_deref());
    }
    for route in xds.udp.iter().flat_map(|listener| &listener.route) {
        add_route(&mut clusters, route.destination.as_deref());
    }
    clusters
}

/// Adds the Route that `destination` is named after to the clusters that it refers to.
fn add_route(clusters: &mut SharedClusters, destination: Option<&RouteDestination>) {
    let Some(destination) = destination else {
        return;
    };
    for reference in &destination.backend_cluster_refs {
        if let Some(cluster) = clusters.get_mut(&reference.name) {
            cluster.routes.extend(RuleId::route(&destination.name));
        }
    }
}
