//! The cluster hook, for routes that refer to extension resources, and the endpoints hook, for all clusters that routes
//! send requests to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::envoy_gateway::extension::XdsTranslatorHook as Hook;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::xds::Xds;
use gateway_proto::extension as api;
use prost::Message as _;

use super::objects::resources_of_kinds;
use super::responses::named_resource;
use super::runner::{HookError, HookRunner, HookTarget};
use crate::table::{ResourceType, XdsResources};

/// Clusters whose hook failed, with the error.
pub(super) type FailedClusters = BTreeMap<Arc<str>, String>;

/// Applies the cluster and endpoints hooks. Returns the clusters that no request may be sent to.
pub(super) fn apply(ir: &Xds, runner: &mut HookRunner<'_>, table: &mut XdsResources) -> FailedClusters {
    if runner.servers_for(Hook::Endpoints).next().is_some() {
        apply_endpoints_hook(ir, runner, table);
    }
    let mut failed_clusters = FailedClusters::new();
    if runner.servers_for(Hook::Cluster).next().is_none() {
        return failed_clusters;
    }
    let mut seen = BTreeSet::new();
    for route in http_routes(ir).filter(|route| !route.extension_refs.is_empty()) {
        for name in cluster_names(route).filter(|name| seen.insert(Arc::clone(name))) {
            let Some(found) = table.of(ResourceType::Cluster).get(name).cloned() else {
                continue;
            };
            let target = HookTarget {
                hook: Hook::Cluster,
                description: &format!("cluster {name}"),
            };
            let made = runner.run_hook(target, found.body.clone(), |server, cluster| {
                let kinds = server.filters.iter().chain(&server.backends);
                let context = api::PostClusterExtensionContext {
                    backend_extension_resources: resources_of_kinds(kinds, &route.extension_refs),
                };
                api::PostClusterModifyRequest {
                    cluster,
                    post_cluster_context: Some(context),
                }
                .encode_to_vec()
            });
            match made.and_then(|body| named_resource(ResourceType::Cluster, &body).map_err(HookError::Failed)) {
                Ok(cluster) => {
                    let clusters = table.of_mut(ResourceType::Cluster);
                    clusters.remove(name);
                    clusters.insert(Arc::new(cluster));
                }
                Err(HookError::Failed(error)) => drop(failed_clusters.insert(Arc::clone(name), error)),
                Err(HookError::Pending) => {}
            }
        }
    }
    failed_clusters
}

fn apply_endpoints_hook(ir: &Xds, runner: &mut HookRunner<'_>, table: &mut XdsResources) {
    let of_routes: BTreeSet<&Arc<str>> = http_routes(ir).flat_map(cluster_names).collect();
    let shared = ir.backend_clusters.iter().map(|cluster| &cluster.name);
    for name in of_routes.into_iter().chain(shared) {
        let Some(found) = table.of(ResourceType::Endpoints).get(name).cloned() else {
            continue;
        };
        let target = HookTarget {
            hook: Hook::Endpoints,
            description: &format!("endpoints of {name}"),
        };
        let made = runner.run_hook(target, found.body.clone(), |_, load_assignment| {
            let context = Some(api::PostEndpointsExtensionContext {});
            api::PostEndpointsModifyRequest {
                load_assignment,
                post_endpoints_context: context,
            }
            .encode_to_vec()
        });
        match made.and_then(|body| named_resource(ResourceType::Endpoints, &body).map_err(HookError::Failed)) {
            Ok(endpoints) => {
                let all = table.of_mut(ResourceType::Endpoints);
                all.remove(name);
                all.insert(Arc::new(endpoints));
            }
            Err(failure) => runner.block_publication(failure),
        }
    }
}

/// All routes of HTTP listeners.
pub(super) fn http_routes(ir: &Xds) -> impl Iterator<Item = &Arc<HttpRoute>> {
    ir.http.iter().flat_map(|listener| listener.routes.iter())
}

/// The possible cluster names of a route: that of its destination, and that of each backend.
pub(super) fn cluster_names(route: &Arc<HttpRoute>) -> impl Iterator<Item = &Arc<str>> {
    let destination = route.destination.as_deref();
    let settings = destination.into_iter().flat_map(|destination| &destination.settings);
    destination
        .map(|destination| &destination.name)
        .into_iter()
        .chain(settings.map(|setting| &setting.name))
}
