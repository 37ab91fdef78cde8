//! Clusters of the control plane services that proxies call: the rate limit service and the Wasm module server.

use std::net::{Ipv4Addr, SocketAddr};

use gateway_api::config::MODULE_PORT;
use gateway_ir::destination::{AppProtocol, DestinationEndpoint, DestinationSetting};
use gateway_ir::route::http::HttpRoute;
use gateway_ir::xds::Xds;

use super::add_cluster;
use super::destination::EndpointType;
use super::source::{ClusterSource, ClusterTraffic};
use crate::http_filters::extensions::wasm;
use crate::http_filters::rate_limit;
use crate::message::pb::core::TransportSocket;
use crate::options::XdsBuildOptions;
use crate::problem::BuildError;
use crate::table::resources::ResourceCollector;
use crate::tls::upstream::control_plane_socket;

const RATE_LIMIT_PORT: u16 = 8081;

/// Adds the clusters of the services that the filters of `routes` call. Proxies present the fleet's client certificate;
/// without one, the clusters are left out. In host mode the services run next to the proxies and are called in
/// plaintext.
pub(crate) fn add_control_plane_clusters(
    routes: &[&HttpRoute],
    ir: &Xds,
    options: &XdsBuildOptions,
    resources: &mut ResourceCollector,
) -> Result<(), BuildError> {
    let has_global_limits = routes.iter().any(|route| rate_limit::global::limit(route).is_some());
    if has_global_limits && let Some(service) = rate_limit_service(ir, options) {
        let policy = ir
            .global_resources
            .as_ref()
            .and_then(|global| global.rate_limit_traffic.as_deref());
        service.add_cluster(
            rate_limit::global::CLUSTER,
            ClusterTraffic::from_policy(policy),
            ir,
            resources,
        )?;
    }

    let mut modules = routes.iter().flat_map(|route| wasm::modules(route));
    let downloads_modules = modules.any(|module| module.path.is_none());
    if downloads_modules && let Some(service) = module_server(ir, options) {
        service.add_cluster(wasm::CLUSTER, ClusterTraffic::default(), ir, resources)?;
    }
    Ok(())
}

/// How proxies reach the rate limit service: by the addresses of its pods if those are known.
fn rate_limit_service(ir: &Xds, options: &XdsBuildOptions) -> Option<ControlPlaneService> {
    if options.shares_host {
        return Some(ControlPlaneService::on_localhost(RATE_LIMIT_PORT));
    }
    let mut service = ControlPlaneService::in_cluster("envoy-ratelimit", RATE_LIMIT_PORT, ir, options)?;
    if let Some(global) = &ir.global_resources
        && !global.rate_limit_endpoints.is_empty()
    {
        service.endpoint_type = EndpointType::Static;
        service.endpoints.clone_from(&global.rate_limit_endpoints);
    }
    Some(service)
}

/// How proxies reach the Wasm module server.
fn module_server(ir: &Xds, options: &XdsBuildOptions) -> Option<ControlPlaneService> {
    if let Some(address) = options.module_server {
        Some(ControlPlaneService::plaintext(address))
    } else if options.shares_host {
        Some(ControlPlaneService::on_localhost(MODULE_PORT))
    } else {
        ControlPlaneService::in_cluster("envoy-gateway", MODULE_PORT, ir, options)
    }
}

/// How proxies connect to a service of the control plane.
struct ControlPlaneService {
    endpoint_type: EndpointType,
    endpoints: Vec<DestinationEndpoint>,
    /// `None` for plaintext.
    tls: Option<TransportSocket>,
}

impl ControlPlaneService {
    fn plaintext(address: SocketAddr) -> Self {
        Self {
            endpoint_type: EndpointType::Static,
            endpoints: vec![DestinationEndpoint::at(address.ip().to_string(), address.port().into())],
            tls: None,
        }
    }

    fn on_localhost(port: u16) -> Self {
        Self::plaintext(SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
    }

    /// The Service `name` in the agent's namespace; `None` if the fleet has no client certificate.
    fn in_cluster(name: &str, port: u16, ir: &Xds, options: &XdsBuildOptions) -> Option<Self> {
        let certificate = ir.global_resources.as_ref()?.envoy_client_certificate.as_ref()?;
        let host = format!("{name}.{}.svc.{}", options.controller_namespace, options.dns_domain);
        Some(Self {
            endpoint_type: EndpointType::Dns,
            endpoints: vec![DestinationEndpoint::at(host, port.into())],
            tls: Some(control_plane_socket(certificate)),
        })
    }

    /// Adds a gRPC cluster with this `name` for the service.
    fn add_cluster(
        self,
        name: &str,
        traffic: ClusterTraffic<'_>,
        ir: &Xds,
        resources: &mut ResourceCollector,
    ) -> Result<(), BuildError> {
        let settings = [DestinationSetting {
            name: format!("{name}/backend/-1").into(),
            weight: Some(1),
            protocol: Some(AppProtocol::Grpc),
            endpoints: self.endpoints,
            ..DestinationSetting::default()
        }];
        let source = ClusterSource {
            traffic,
            endpoint_type: self.endpoint_type,
            transport_socket: self.tls.as_ref(),
            metrics: ir.metrics.as_ref(),
            ..ClusterSource::new(name, &settings)
        };
        add_cluster(&source, resources)
    }
}
