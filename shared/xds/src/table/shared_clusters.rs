//! Brings the cached clusters that routes share up to date.

use std::sync::Arc;

use gateway_ir::destination::BackendCluster;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::xds::Xds;
use rustc_hash::FxHashSet;

use super::cache::{BuiltResources, SharedCluster, XdsBuildCache};
use super::changes::ContributionChanges;
use super::resources::ResourceCollector;
use crate::global::add_shared_cluster;

/// Rebuilds the shared clusters that changed. Returns the names of those that were added or removed.
pub(crate) fn update_shared_clusters(
    ir: &Arc<Xds>,
    cache: &mut XdsBuildCache,
    changes: &mut ContributionChanges,
) -> FxHashSet<Arc<str>> {
    let same_fleet_inputs = cache.fleet_settings.has_same_route_inputs(ir);
    let previous_ir = std::mem::replace(&mut cache.ir, Arc::clone(ir));
    let mut added_or_removed = FxHashSet::default();

    let mut current: FxHashSet<&Arc<str>> = FxHashSet::default();
    for (index, source) in ir.backend_clusters.iter().enumerate() {
        if !current.insert(&source.name) {
            continue;
        }
        if let Some(cluster) = cache.shared_clusters.get_mut(&source.name) {
            let previous_source = previous_ir.backend_clusters.get(cluster.index);
            if !same_fleet_inputs || previous_source != Some(source) {
                let old = std::mem::replace(&mut cluster.built, build(source, ir));
                changes.replace(old, &cluster.built);
            }
            cluster.index = index;
        } else {
            let built = build(source, ir);
            changes.replace(BuiltResources::default(), &built);
            let name = &source.name;
            cache
                .shared_clusters
                .insert(Arc::clone(name), SharedCluster { index, built });
            cache.shared_names.insert(Arc::clone(name));
            added_or_removed.insert(Arc::clone(name));
        }
    }

    let mut deleted = Vec::new();
    for name in &cache.shared_names {
        if !current.contains(name) {
            deleted.push(Arc::clone(name));
        }
    }
    for name in deleted {
        if let Some(cluster) = cache.shared_clusters.remove(&name) {
            changes.removed.extend(cluster.built.contributions);
        }
        cache.shared_names.remove(&name);
        added_or_removed.insert(name);
    }
    added_or_removed
}

fn build(source: &BackendCluster, ir: &Xds) -> BuiltResources {
    let mut resources = ResourceCollector::default();
    let mut problems = Vec::new();
    if let Err(invalid) = add_shared_cluster(
        source,
        ir.metrics.as_ref(),
        ir.health_check_log.as_ref(),
        &mut resources,
    ) {
        problems.push(invalid.into_problem(&source.name));
    }
    BuiltResources::new(resources, problems)
}

/// Whether a route of `ir` that already has a fragment in `cache` refers to one of the shared clusters `names`.
pub(crate) fn has_cached_route_to(names: &FxHashSet<Arc<str>>, ir: &Xds, cache: &XdsBuildCache) -> bool {
    if names.is_empty() {
        return false;
    }

    let mut cached_users: FxHashSet<*const HttpRoute> = FxHashSet::default();
    for route in cache.listeners.iter().flat_map(|listener| listener.routes.iter()) {
        let mut references = route
            .destination
            .iter()
            .flat_map(|destination| &destination.backend_cluster_refs);
        if references.any(|reference| names.contains(&reference.name)) {
            cached_users.insert(Arc::as_ptr(route));
        }
    }
    let mut routes = ir.http.iter().flat_map(|listener| listener.routes.iter());
    routes.any(|route| cached_users.contains(&Arc::as_ptr(route)))
}
