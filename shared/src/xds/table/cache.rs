//! What is kept from one translation of a fleet to the next.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Resource;
use super::registry::Registry;
use super::resources::Contribution;
use super::slots::Slot;
use super::virtual_hosts::VirtualHosts;
use crate::api::envoy_proxy::filter_order::FilterPosition;
use crate::ir::destination::BackendCluster;
use crate::ir::listener::ReadyListener;
use crate::ir::listener::http::HttpListener;
use crate::ir::listener::tcp::TcpListener;
use crate::ir::listener::udp::UdpListener;
use crate::ir::route::http::HttpRoute;
use crate::ir::telemetry::access_log::AccessLog;
use crate::ir::telemetry::metrics::Metrics;
use crate::ir::telemetry::tracing::Tracing;
use crate::ir::traffic::health_check::ProxyHealthCheckLog;
use crate::ir::xds::{GlobalResources, Xds};
use crate::xds::problem::Problem;
use crate::xds::route::action::SharedClusters;

/// What is kept from one translation of a fleet to the next. An empty one gives the same result, only slower.
#[derive(Clone, Debug, Default)]
pub struct Cache {
    pub(in crate::xds) registry: Registry,
    pub(in crate::xds) fleet: Fleet,
    /// Names of clusters that routes share.
    pub(in crate::xds) shared_names: SharedClusters,
    pub(in crate::xds) shared_clusters: BTreeMap<Arc<str>, SharedCluster>,
    /// HTTP listeners in the IR's order.
    pub(in crate::xds) listeners: Vec<ListenerState>,
    pub(in crate::xds) route_configs: BTreeMap<Arc<str>, RouteConfig>,
    pub(in crate::xds) ports: BTreeMap<(String, u32), PortState>,
    pub(in crate::xds) global: Made,
}

/// Contributions, with the problems found while building them.
#[derive(Clone, Debug, Default)]
pub(in crate::xds) struct Made {
    pub(in crate::xds) contributions: Box<[Contribution]>,
    pub(in crate::xds) problems: Vec<Problem>,
}

/// The previous IR, without HTTP listeners and shared clusters.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::xds) struct Fleet {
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

impl Fleet {
    /// Whether the fleet-wide settings that routes depend on are unchanged in `ir`.
    pub(in crate::xds) fn routes_see_the_same(&self, ir: &Xds) -> bool {
        self.metrics == ir.metrics && self.health_check_log == ir.health_check_log
    }

    pub(in crate::xds) fn of(ir: &Xds) -> Self {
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

/// A cluster that routes share, with what it was made from.
#[derive(Clone, Debug)]
pub(in crate::xds) struct SharedCluster {
    pub(in crate::xds) source: BackendCluster,
    pub(in crate::xds) made: Made,
}

/// One HTTP listener with its routes.
#[derive(Clone, Debug)]
pub(in crate::xds) struct ListenerState {
    /// The listener without its routes.
    pub(in crate::xds) header: HttpListener,
    /// Whether its routes advertise HTTP/3.
    pub(in crate::xds) http3: bool,
    /// The geolocation headers, which its routes remove from requests.
    pub(in crate::xds) location_headers: Vec<&'static str>,
    /// Secrets of the listener itself.
    pub(in crate::xds) own: Made,
    /// Its routes, contiguous in memory, so that the next run finds the changed ones without visiting each slot.
    pub(in crate::xds) routes: Arc<[Arc<HttpRoute>]>,
    pub(in crate::xds) slots: Vec<Slot>,
    /// The problems of all slots.
    pub(in crate::xds) problems: Vec<Problem>,
    pub(in crate::xds) hosts: VirtualHosts,
    /// Hostnames of other listeners, whose requests may be misdirected here.
    pub(in crate::xds) misdirected: Vec<String>,
    /// The route configuration its virtual hosts are in.
    pub(in crate::xds) route_config: Arc<str>,
}

/// A route configuration and the listeners whose virtual hosts it holds.
#[derive(Clone, Debug)]
pub(in crate::xds) struct RouteConfig {
    pub(in crate::xds) members: Vec<String>,
    pub(in crate::xds) resource: Arc<Resource>,
}

/// Envoy's listeners on one port.
#[derive(Clone, Debug, Default)]
pub(in crate::xds) struct PortState {
    /// The HTTP listeners they were made from, by name.
    pub(in crate::xds) members: Vec<String>,
    pub(in crate::xds) made: Made,
}
