//! The route hook, for routes with extension resources or policies, and the virtual host hook. A route configuration is
//! split into its encoded parts and reassembled.

use std::sync::Arc;

use bytes::Bytes;
use gateway_api::envoy_gateway::extension::XdsTranslatorHook as Hook;
use gateway_ir::route::extension_ref::UnstructuredRef;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::xds::Xds;
use gateway_proto::extension as api;
use prost::Message as _;
use rustc_hash::FxHashMap;

use super::clusters::{FailedClusters, cluster_names, http_routes};
use super::objects::{objects_for_cluster, resources_of_kinds};
use super::runner::{HookError, HookRunner, HookTarget};
use crate::listener::sockets::listeners_by_port;
use crate::message::edit::map_field;
use crate::message::encode::encode;
use crate::message::pb::route::{Route, VirtualHost};
use crate::options::XdsBuildOptions;
use crate::route::backend_routes::backend_cluster;
use crate::route::fail_closed;
use crate::route::misdirected::is_misdirected_host;
use crate::table::route_configuration::{EncodedHost, route_name};
use crate::table::virtual_hosts::{ROUTES, VIRTUAL_HOSTS};
use crate::table::{Resource, ResourceType, XdsResources};

/// The routes with extension resources or policies, by name.
type ExtendedRoutes<'i> = FxHashMap<&'i str, &'i Arc<HttpRoute>>;

/// The extension policies of the listener that serves each domain of a route configuration.
type HostPolicies<'i> = FxHashMap<&'i str, &'i [UnstructuredRef]>;

/// Applies the route and virtual host hooks. Routes to `failed_clusters` clusters respond with 500.
pub(super) fn apply(
    ir: &Xds,
    options: &XdsBuildOptions,
    failed_clusters: &FailedClusters,
    runner: &mut HookRunner<'_>,
    table: &mut XdsResources,
) {
    let extended_routes: ExtendedRoutes<'_> = http_routes(ir)
        .filter(|route| !route.extension_refs.is_empty() || !route.extension_server_policies.is_empty())
        .map(|route| (&*route.name, route))
        .collect();
    if extended_routes.is_empty() && !runner.has_server_for(Hook::VirtualHost) {
        return;
    }

    let configurations: Vec<Arc<Resource>> = table.of(ResourceType::Route).iter().cloned().collect();
    let mut policies_by_config = host_policies(ir, options);
    for configuration in configurations {
        let policies = policies_by_config.remove(&*configuration.name).unwrap_or_default();
        let body = map_field(&configuration.body, VIRTUAL_HOSTS, |host| {
            apply_to_virtual_host(&extended_routes, &policies, failed_clusters, runner, host)
        });
        let modified = Resource::new(Arc::clone(&configuration.name), body);
        table.of_mut(ResourceType::Route).insert(Arc::new(modified));
    }
}

/// The policies of the virtual hosts, by the name of their route configuration.
fn host_policies<'i>(ir: &'i Xds, options: &XdsBuildOptions) -> FxHashMap<String, HostPolicies<'i>> {
    let mut by_config: FxHashMap<String, HostPolicies<'i>> = FxHashMap::default();
    for port in listeners_by_port(ir).values() {
        for &listener in &port.http {
            let policies = listener.core.extension_refs.as_slice();
            if policies.is_empty() {
                continue;
            }
            let by_domain = by_config.entry(port.route_config(listener, options)).or_default();
            for route in listener.routes.iter() {
                by_domain.insert(&route.hostname, policies);
            }
        }
    }
    by_config
}

/// Applies the route hook to the routes of an encoded `host`, and then the virtual host hook to the result.
fn apply_to_virtual_host(
    extended_routes: &ExtendedRoutes<'_>,
    policies: &HostPolicies<'_>,
    failed_clusters: &FailedClusters,
    runner: &mut HookRunner<'_>,
    host: Bytes,
) -> Bytes {
    let domains: Vec<String> = EncodedHost(&host).domains().map(str::to_owned).collect();
    let mut has_pending_route = false;
    let host = Bytes::from(map_field(&host, ROUTES, |route| {
        let Some(source) = extended_routes.get(route_name(&route)).copied() else {
            return route;
        };
        match apply_to_route(source, &domains, failed_clusters, runner, route.clone()) {
            Ok(modified) => modified,
            Err(HookError::Failed(error)) => {
                runner.report_closed_route(&source.name, &error);
                closed_route(route)
            }
            Err(HookError::Pending) => {
                has_pending_route = true;
                route
            }
        }
    }));

    if has_pending_route || !runner.has_server_for(Hook::VirtualHost) || is_internal_host(&host) {
        return host;
    }
    let host_policies = domains.first().and_then(|domain| policies.get(domain.as_str()));
    match run_virtual_host_hook(&host, host_policies.copied().unwrap_or_default(), runner) {
        Ok(modified) => modified,
        Err(failure) => {
            runner.block_publication(failure);
            host
        }
    }
}

/// The encoded `route`, changed to respond with 500.
fn closed_route(route: Bytes) -> Bytes {
    match Route::decode(route.clone()) {
        Ok(decoded) => encode(&fail_closed(decoded)).into(),
        Err(_) => route,
    }
}

/// Whether `host` only rejects misdirected requests. Such hosts aren't sent to servers.
fn is_internal_host(host: &Bytes) -> bool {
    VirtualHost::decode(host.clone()).is_ok_and(|host| is_misdirected_host(&host))
}

fn run_virtual_host_hook(
    host: &Bytes,
    policies: &[UnstructuredRef],
    runner: &mut HookRunner<'_>,
) -> Result<Bytes, HookError> {
    let target = HookTarget {
        hook: Hook::VirtualHost,
        description: &format!("virtual host {}", EncodedHost(host).name()),
    };
    runner.run_hook(target, host.clone(), |server, virtual_host| {
        let extension_resources = resources_of_kinds(server.policies.iter(), policies);
        let request = api::PostVirtualHostModifyRequest {
            virtual_host,
            post_virtual_host_context: Some(api::PostVirtualHostExtensionContext { extension_resources }),
        };
        request.encode_to_vec()
    })
}

/// Passes an encoded `route` through the servers. It fails without that if the hook of one of its clusters failed.
fn apply_to_route(
    source: &Arc<HttpRoute>,
    domains: &[String],
    failed_clusters: &FailedClusters,
    runner: &mut HookRunner<'_>,
    route: Bytes,
) -> Result<Bytes, HookError> {
    if let Some(error) = cluster_names(source).find_map(|name| failed_clusters.get(name)) {
        return Err(HookError::Failed(error.clone()));
    }

    let objects = objects_for_route(source, &route);
    if objects.is_empty() && source.extension_server_policies.is_empty() {
        return Ok(route);
    }

    let target = HookTarget {
        hook: Hook::Route,
        description: &format!("route {}", source.name),
    };
    runner.run_hook(target, route, |server, route| {
        let kinds = server.filters.iter().chain(&server.backends);
        let context = api::PostRouteExtensionContext {
            extension_resources: resources_of_kinds(kinds, &objects),
            hostnames: domains.to_vec(),
            extension_policies: resources_of_kinds(server.policies.iter(), &source.extension_server_policies),
        };
        api::PostRouteModifyRequest {
            route,
            post_route_context: Some(context),
        }
        .encode_to_vec()
    })
}

/// The custom filters and backends that apply to `route`, an encoded route of `source`.
fn objects_for_route(source: &HttpRoute, route: &[u8]) -> Vec<UnstructuredRef> {
    if source.splits_with_custom_backend()
        && let Ok(decoded) = Route::decode(route)
        && let Some(cluster) = backend_cluster(&decoded, source)
    {
        return objects_for_cluster(source, cluster);
    }
    source.extension_refs.clone()
}
