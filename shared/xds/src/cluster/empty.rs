//! Clusters without endpoints: the target of listeners without routes (Envoy requires one in every filter chain), and
//! placeholders for clusters that can't be built.

use crate::message::pb::cluster::{Cluster, cluster};

/// The name of the cluster for listeners without routes.
pub const NAME: &str = "EmptyCluster";

/// An empty cluster called `name`.
pub(crate) fn cluster(name: &str) -> Cluster {
    Cluster {
        name: name.to_owned(),
        cluster_discovery_type: Some(cluster::ClusterDiscoveryType::Type(
            cluster::DiscoveryType::Static.into(),
        )),
        ..Cluster::default()
    }
}
