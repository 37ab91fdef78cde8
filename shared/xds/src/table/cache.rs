//! What is kept from one translation of a fleet to the next.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::envoy_proxy::filter_order::FilterPosition;
use gateway_ir::listener::ReadyListener;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::listener::tcp::TcpListener;
use gateway_ir::listener::udp::UdpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::telemetry::access_log::AccessLog;
use gateway_ir::telemetry::metrics::Metrics;
use gateway_ir::telemetry::tracing::Tracing;
use gateway_ir::traffic::compression::Compression;
use gateway_ir::traffic::health_check::ProxyHealthCheckLog;
use gateway_ir::xds::{GlobalResources, Xds};

use super::Resource;
use super::registry::ResourceRegistry;
use super::resources::{Contribution, ResourceCollector};
use super::slots::RouteSlot;
use super::virtual_hosts::VirtualHosts;
use crate::http_filters::route_guard::plan::RouteGuard;
use crate::problem::XdsProblem;
use crate::route::action::SharedClusters;
use crate::route::host_guards::HostGuards;

/// What is kept from one translation of a fleet to the next. An empty one gives the same result, only slower.
#[derive(Clone, Debug, Default)]
pub struct XdsBuildCache {
    pub(crate) registry: ResourceRegistry,
    /// The previous IR, which has the sources of `shared_clusters`.
    pub(crate) ir: Arc<Xds>,
    pub(crate) fleet_settings: FleetWideSettings,
    /// Names of clusters that routes share.
    pub(crate) shared_names: SharedClusters,
    pub(crate) shared_clusters: BTreeMap<Arc<str>, SharedCluster>,
    /// HTTP listeners in the IR's order.
    pub(crate) listeners: Vec<ListenerState>,
    pub(crate) route_configs: BTreeMap<Arc<str>, RouteConfig>,
    pub(crate) ports: BTreeMap<(String, u32), PortState>,
    pub(crate) global: BuiltResources,
}

/// Contributions, with the problems found while building them.
#[derive(Clone, Debug, Default)]
pub(crate) struct BuiltResources {
    pub(crate) contributions: Box<[Contribution]>,
    pub(crate) problems: Vec<XdsProblem>,
}

impl BuiltResources {
    /// The contributions in `resources`. Their validation errors are added after `problems`.
    pub(crate) fn new(mut resources: ResourceCollector, mut problems: Vec<XdsProblem>) -> Self {
        problems.extend(resources.take_problems());
        Self {
            contributions: resources.into_contributions(),
            problems,
        }
    }
}

/// The previous IR, without HTTP listeners and shared clusters.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct FleetWideSettings {
    ready_listener: Option<ReadyListener>,
    access_log: Option<AccessLog>,
    tracing: Option<Tracing>,
    metrics: Option<Metrics>,
    health_check_log: Option<ProxyHealthCheckLog>,
    tcp: Vec<TcpListener>,
    udp: Vec<UdpListener>,
    filter_order: Vec<FilterPosition>,
    global_resources: Option<GlobalResources>,
}

impl FleetWideSettings {
    /// Whether the fleet-wide settings that routes depend on are unchanged in `ir`.
    pub(crate) fn has_same_route_inputs(&self, ir: &Xds) -> bool {
        self.metrics == ir.metrics && self.health_check_log == ir.health_check_log
    }

    pub(crate) fn from_ir(ir: &Xds) -> Self {
        // Patches and extension servers come after translation.
        let Xds {
            ready_listener,
            access_log,
            tracing,
            metrics,
            health_check_log,
            http: _,
            tcp,
            udp,
            envoy_patch_policies: _,
            filter_order,
            global_resources,
            extension_server_policies: _,
            backend_clusters: _,
            unready_listeners: _,
        } = ir;
        Self {
            ready_listener: ready_listener.clone(),
            access_log: access_log.clone(),
            tracing: tracing.clone(),
            metrics: metrics.clone(),
            health_check_log: health_check_log.clone(),
            tcp: tcp.clone(),
            udp: udp.clone(),
            filter_order: filter_order.clone(),
            global_resources: global_resources.clone(),
        }
    }
}

/// A cluster that routes share.
#[derive(Clone, Debug)]
pub(crate) struct SharedCluster {
    /// The index of its source in the previous IR.
    pub(crate) index: usize,
    pub(crate) built: BuiltResources,
}

/// One HTTP listener with its routes.
#[derive(Clone, Debug, Default)]
pub(crate) struct ListenerState {
    /// The listener without its routes.
    pub(crate) header: HttpListener,
    /// The geolocation headers, which its routes remove from requests.
    pub(crate) location_headers: Vec<&'static str>,
    /// The compressors of its filter chain that have plain names.
    pub(crate) compressors: Vec<Compression>,
    /// The guard of its filter chain, if a route of that can be recomputed.
    pub(crate) route_guard: Option<RouteGuard>,
    /// Secrets of the listener itself.
    pub(crate) secrets: BuiltResources,
    /// Its routes, contiguous in memory, so that the next run finds the changed ones without visiting each slot.
    pub(crate) routes: Arc<[Arc<HttpRoute>]>,
    pub(crate) slots: Vec<RouteSlot>,
    /// The problems of all slots.
    pub(crate) problems: Vec<XdsProblem>,
    pub(crate) hosts: VirtualHosts,
    /// Hostnames of other listeners, whose requests may be misdirected here.
    pub(crate) misdirected: Vec<String>,
    /// The requests that its wildcard routes must not serve.
    pub(crate) guards: HostGuards,
    /// The route configuration its virtual hosts are in.
    pub(crate) route_config: Arc<str>,
}

impl ListenerState {
    /// What the listener contributes, followed by what its routes do.
    pub(crate) fn contributions(&self) -> impl Iterator<Item = &Contribution> {
        let from_routes = self.slots.iter().flat_map(|slot| slot.fragment.contributions.iter());
        self.secrets.contributions.iter().chain(from_routes)
    }
}

/// A route configuration and the listeners whose virtual hosts it holds.
#[derive(Clone, Debug)]
pub(crate) struct RouteConfig {
    pub(crate) members: Vec<String>,
    pub(crate) resource: Arc<Resource>,
}

/// Envoy's listeners on one port.
#[derive(Clone, Debug, Default)]
pub(crate) struct PortState {
    /// The HTTP listeners they were made from, by name.
    pub(crate) members: Vec<String>,
    pub(crate) built: BuiltResources,
}
