//! The cluster hook, for routes that refer to extension resources, and the endpoints hook, for all clusters that routes
//! send requests to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use gateway_api::envoy_gateway::extension::XdsTranslatorHook as Hook;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::xds::Xds;
use gateway_proto::extension as api;
use prost::Message as _;

use super::objects::{objects_for_cluster, resources_of_kinds};
use super::responses::named_resource;
use super::runner::{HookError, HookRunner, HookTarget};
use crate::table::{ResourceType, XdsResources};

/// Clusters whose hook failed, with the error.
pub(super) type FailedClusters = BTreeMap<Arc<str>, String>;

/// Applies the cluster and endpoints hooks. Returns the clusters that no request may be sent to.
pub(super) fn apply(ir: &Xds, runner: &mut HookRunner<'_>, table: &mut XdsResources) -> FailedClusters {
    if runner.has_server_for(Hook::Endpoints) {
        let route_clusters: BTreeSet<&Arc<str>> = http_routes(ir).flat_map(cluster_names).collect();
        let shared_clusters = ir.backend_clusters.iter().map(|cluster| &cluster.name);
        for name in route_clusters.into_iter().chain(shared_clusters) {
            if let Err(failure) = apply_endpoints_hook(name, runner, table) {
                runner.block_publication(failure);
            }
        }
    }

    let mut failed_clusters = FailedClusters::new();
    if !runner.has_server_for(Hook::Cluster) {
        return failed_clusters;
    }
    let mut seen = BTreeSet::new();
    for route in http_routes(ir).filter(|route| !route.extension_refs.is_empty()) {
        for name in cluster_names(route) {
            let is_new = seen.insert(name);
            if is_new && let Err(HookError::Failed(error)) = apply_cluster_hook(name, route, runner, table) {
                failed_clusters.insert(Arc::clone(name), error);
            }
        }
    }
    failed_clusters
}

/// Passes the cluster `name` of `route` through the servers, if the table has it.
fn apply_cluster_hook(
    name: &str,
    route: &HttpRoute,
    runner: &mut HookRunner<'_>,
    table: &mut XdsResources,
) -> Result<(), HookError> {
    let Some(original) = table.of(ResourceType::Cluster).get(name) else {
        return Ok(());
    };
    let objects = objects_for_cluster(route, name);
    if objects.is_empty() {
        return Ok(());
    }
    let target = HookTarget {
        hook: Hook::Cluster,
        description: &format!("cluster {name}"),
    };
    let body = runner.run_hook(target, original.body.clone(), |server, cluster| {
        let kinds = server.filters.iter().chain(&server.backends);
        let context = api::PostClusterExtensionContext {
            backend_extension_resources: resources_of_kinds(kinds, &objects),
        };
        let request = api::PostClusterModifyRequest {
            cluster,
            post_cluster_context: Some(context),
        };
        request.encode_to_vec()
    })?;
    replace_resource(table, ResourceType::Cluster, name, &body)
}

/// Passes the endpoints of the cluster `name` through the servers, if the table has them.
fn apply_endpoints_hook(name: &str, runner: &mut HookRunner<'_>, table: &mut XdsResources) -> Result<(), HookError> {
    let Some(original) = table.of(ResourceType::Endpoints).get(name) else {
        return Ok(());
    };
    let target = HookTarget {
        hook: Hook::Endpoints,
        description: &format!("endpoints of {name}"),
    };
    let body = runner.run_hook(target, original.body.clone(), |_, load_assignment| {
        let request = api::PostEndpointsModifyRequest {
            load_assignment,
            post_endpoints_context: Some(api::PostEndpointsExtensionContext {}),
        };
        request.encode_to_vec()
    })?;
    replace_resource(table, ResourceType::Endpoints, name, &body)
}

/// Replaces the resource `name` with `body`, which may have another name.
fn replace_resource(table: &mut XdsResources, kind: ResourceType, name: &str, body: &Bytes) -> Result<(), HookError> {
    let replacement = named_resource(kind, body).map_err(HookError::Failed)?;
    let resources = table.of_mut(kind);
    resources.remove(name);
    resources.insert(Arc::new(replacement));
    Ok(())
}

/// All routes of HTTP listeners.
pub(super) fn http_routes(ir: &Xds) -> impl Iterator<Item = &Arc<HttpRoute>> {
    ir.http.iter().flat_map(|listener| listener.routes.iter())
}

/// The possible cluster names of a route: that of its destination, and that of each backend.
pub(super) fn cluster_names(route: &Arc<HttpRoute>) -> impl Iterator<Item = &Arc<str>> {
    route.destination.iter().flat_map(|destination| {
        let backend_names = destination.settings.iter().map(|setting| &setting.name);
        std::iter::once(&destination.name).chain(backend_names)
    })
}
