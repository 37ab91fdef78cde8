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
    let certificate = ir
        .global_resources
        .as_ref()
        .and_then(|global| global.envoy_client_certificate.as_ref());
    let in_cluster = certificate.filter(|_| !options.shares_host).map(control_plane_socket);
    let limits = routes.iter().any(|route| rate_limit::global::limit(route).is_some());
    let modules = routes
        .iter()
        .flat_map(|route| wasm::modules(route))
        .any(|module| module.path.is_none());
    let local_address = |port| {
        options
            .shares_host
            .then(|| SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
    };
    let services = [
        (
            limits,
            rate_limit::global::CLUSTER,
            "envoy-ratelimit",
            RATE_LIMIT_PORT,
            local_address(RATE_LIMIT_PORT),
        ),
        (
            modules,
            wasm::CLUSTER,
            "envoy-gateway",
            MODULE_PORT,
            options.module_server.or_else(|| local_address(MODULE_PORT)),
        ),
    ];
    for (_, cluster, service, port, local_address) in services.into_iter().filter(|(wanted, ..)| *wanted) {
        let (host, port, endpoint_type, socket) = match (local_address, &in_cluster) {
            (Some(address), _) => (address.ip().to_string(), address.port(), EndpointType::Static, None),
            (None, Some(socket)) => {
                let host = format!("{service}.{}.svc.{}", options.controller_namespace, options.dns_domain);
                (host, port, EndpointType::Dns, Some(socket))
            }
            (None, None) => continue,
        };
        let pods = ir.global_resources.as_ref().map(|global| &global.rate_limit_endpoints);
        let pods =
            pods.filter(|pods| cluster == rate_limit::global::CLUSTER && local_address.is_none() && !pods.is_empty());
        let (endpoint_type, endpoints) = match pods {
            Some(pods) => (EndpointType::Static, pods.clone()),
            None => (endpoint_type, vec![DestinationEndpoint::at(host, port.into())]),
        };
        let settings = [DestinationSetting {
            name: format!("{cluster}/backend/-1").into(),
            weight: Some(1),
            protocol: Some(AppProtocol::Grpc),
            endpoints,
            ..DestinationSetting::default()
        }];
        let traffic = ir
            .global_resources
            .as_ref()
            .and_then(|global| global.rate_limit_traffic.as_deref());
        let source = ClusterSource {
            traffic: ClusterTraffic::of(traffic.filter(|_| cluster == rate_limit::global::CLUSTER)),
            endpoint_type,
            transport_socket: socket,
            metrics: ir.metrics.as_ref(),
            ..ClusterSource::new(cluster, &settings)
        };
        add_cluster(&source, resources)?;
    }
    Ok(())
}
