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
use super::objects::resources_of_kinds;
use super::runner::{HookError, HookRunner, HookTarget};
use crate::listener::sockets::listeners_by_port;
use crate::message::encode::{encode, fields, put_field};
use crate::message::pb::route::{Route, VirtualHost};
use crate::options::XdsBuildOptions;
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
    let has_extensions =
        |route: &&Arc<HttpRoute>| !route.extension_refs.is_empty() || !route.extension_server_policies.is_empty();
    let extended_routes: ExtendedRoutes<'_> = http_routes(ir)
        .filter(has_extensions)
        .map(|route| (&*route.name, route))
        .collect();
    if extended_routes.is_empty() && runner.servers_for(Hook::VirtualHost).next().is_none() {
        return;
    }
    let configurations: Vec<Arc<Resource>> = table.of(ResourceType::Route).iter().cloned().collect();
    let mut policies = host_policies(ir, options);
    for configuration in configurations {
        let policies = policies.remove(&*configuration.name).unwrap_or_default();
        let body = with_field(&configuration.body, VIRTUAL_HOSTS, |host| {
            apply_to_virtual_host(&extended_routes, &policies, failed_clusters, runner, host)
        });
        table
            .of_mut(ResourceType::Route)
            .insert(Arc::new(Resource::new(Arc::clone(&configuration.name), body)));
    }
}

/// The policies of the virtual hosts, by the name of their route configuration.
fn host_policies<'i>(ir: &'i Xds, options: &XdsBuildOptions) -> FxHashMap<String, HostPolicies<'i>> {
    let mut all: FxHashMap<String, HostPolicies<'i>> = FxHashMap::default();
    for port in listeners_by_port(ir).values() {
        for &listener in port
            .http
            .iter()
            .filter(|listener| !listener.core.extension_refs.is_empty())
        {
            let hosts = listener
                .routes
                .iter()
                .map(|route| (&*route.hostname, listener.core.extension_refs.as_slice()));
            all.entry(port.route_config(listener, options))
                .or_default()
                .extend(hosts);
        }
    }
    all
}

/// The message with the contents of the fields `number` changed.
fn with_field(message: &Bytes, number: u32, mut change: impl FnMut(Bytes) -> Bytes) -> Vec<u8> {
    let mut made = Vec::with_capacity(message.len());
    for field in fields(message) {
        match field.content {
            Some(content) if field.number == number => put_field(&mut made, number, &change(message.slice(content))),
            _ => made.extend_from_slice(&message.slice(field.whole)),
        }
    }
    made
}

fn apply_to_virtual_host(
    extended_routes: &ExtendedRoutes<'_>,
    policies: &HostPolicies<'_>,
    failed_clusters: &FailedClusters,
    runner: &mut HookRunner<'_>,
    host: Bytes,
) -> Bytes {
    let domains: Vec<String> = EncodedHost(&host).domains().map(str::to_owned).collect();
    let mut is_pending = false;
    let made = with_field(&host, ROUTES, |route| {
        let name = route_name(&route).to_owned();
        let Some(source) = extended_routes.get(name.as_str()) else {
            return route;
        };
        match apply_to_route(source, &domains, failed_clusters, runner, route.clone()) {
            Ok(route) => route,
            Err(HookError::Failed(error)) => {
                runner.report_closed_route(&name, &error);
                Route::decode(route.clone()).map_or(route, |route| encode(&fail_closed(route)).into())
            }
            Err(HookError::Pending) => {
                is_pending = true;
                route
            }
        }
    });
    let made = Bytes::from(made);
    // Virtual hosts that only reject misdirected requests are internal, and aren't sent to servers.
    let is_ours = || VirtualHost::decode(made.clone()).is_ok_and(|host| is_misdirected_host(&host));
    if is_pending || runner.servers_for(Hook::VirtualHost).next().is_none() || is_ours() {
        return made;
    }
    let name = EncodedHost(&made).name();
    let target = HookTarget {
        hook: Hook::VirtualHost,
        description: &format!("virtual host {name}"),
    };
    let policies = domains
        .first()
        .and_then(|domain| policies.get(domain.as_str()))
        .copied()
        .unwrap_or_default();
    let changed = runner.run_hook(target, made.clone(), |server, virtual_host| {
        let extension_resources = resources_of_kinds(server.policies.iter(), policies);
        let context = Some(api::PostVirtualHostExtensionContext { extension_resources });
        api::PostVirtualHostModifyRequest {
            virtual_host,
            post_virtual_host_context: context,
        }
        .encode_to_vec()
    });
    changed.unwrap_or_else(|failure| {
        runner.block_publication(failure);
        made
    })
}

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
    let target = HookTarget {
        hook: Hook::Route,
        description: &format!("route {}", source.name),
    };
    runner.run_hook(target, route, |server, route| {
        let kinds = server.filters.iter().chain(&server.backends);
        let context = api::PostRouteExtensionContext {
            extension_resources: resources_of_kinds(kinds, &source.extension_refs),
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
