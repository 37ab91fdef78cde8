//! Removes the endpoints of the clusters that a hook or a patch has removed, or has given another source of endpoints.
//!
//! Envoy never requests them, so no proxy could acknowledge them.

use std::collections::BTreeSet;

use gateway_ir::xds::Xds;
use prost::Message as _;

use crate::message::pb::cluster::Cluster;
use crate::table::{ResourceType, XdsResourceChange, XdsResources};

/// Removes them from `table`, which was made from `draft`, the translation of `ir`.
pub(crate) fn remove(ir: &Xds, draft: &XdsResources, table: &mut XdsResources) {
    let mut changed = BTreeSet::new();
    let mut used = BTreeSet::new();
    for change in draft.of(ResourceType::Cluster).changes(table.of(ResourceType::Cluster)) {
        match change {
            XdsResourceChange::Removed(name) => {
                changed.insert(name.to_string());
            }
            XdsResourceChange::Updated(resource) => {
                if let Ok(cluster) = Cluster::decode(resource.body.as_ref()) {
                    changed.insert(resource.name.to_string());
                    used.extend(endpoints_name(cluster));
                }
            }
        }
    }
    // A cluster in the bootstrap uses these too.
    if let Some(global) = &ir.global_resources
        && let Some(proxies) = &global.proxy_service_cluster
    {
        used.insert(proxies.name.to_string());
    }

    for name in changed.difference(&used) {
        table.of_mut(ResourceType::Endpoints).remove(name);
    }
}

/// The name of the endpoints that Envoy requests for `cluster`.
fn endpoints_name(cluster: Cluster) -> Option<String> {
    let service_name = cluster.eds_cluster_config?.service_name;
    Some(if service_name.is_empty() {
        cluster.name
    } else {
        service_name
    })
}
