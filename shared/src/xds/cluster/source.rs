//! What a cluster is made from.

use super::destination::{EndpointType, endpoint_type};
use crate::api::envoy_proxy::IpFamily;
use crate::ir::destination::{DestinationSetting, RouteDestination};
use crate::ir::listener::client_connection::TcpKeepalive;
use crate::ir::listener::client_settings::{Http1Settings, Http2Settings};
use crate::ir::metadata::ResourceMetadata;
use crate::ir::telemetry::metrics::Metrics;
use crate::ir::traffic::ClusterTrafficFeatures;
use crate::ir::traffic::admission_control::AdmissionControl;
use crate::ir::traffic::circuit_breaker::CircuitBreaker;
use crate::ir::traffic::connection::{BackendConnection, Dns, ProxyProtocol};
use crate::ir::traffic::health_check::{HealthCheck, ProxyHealthCheckLog};
use crate::ir::traffic::load_balancer::LoadBalancer;
use crate::ir::traffic::timeout::Timeout;
use crate::xds::message::pb::core::TransportSocket;

/// The traffic policy settings of a cluster.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::xds) struct Traffic<'a> {
    pub(in crate::xds) load_balancer: Option<&'a LoadBalancer>,
    pub(in crate::xds) proxy_protocol: Option<&'a ProxyProtocol>,
    pub(in crate::xds) health_check: Option<&'a HealthCheck>,
    pub(in crate::xds) admission_control: Option<&'a AdmissionControl>,
    pub(in crate::xds) circuit_breaker: Option<&'a CircuitBreaker>,
    pub(in crate::xds) timeout: Option<&'a Timeout>,
    pub(in crate::xds) tcp_keepalive: Option<&'a TcpKeepalive>,
    pub(in crate::xds) backend_connection: Option<&'a BackendConnection>,
    pub(in crate::xds) http2: Option<&'a Http2Settings>,
    pub(in crate::xds) dns: Option<&'a Dns>,
}

impl<'a> Traffic<'a> {
    /// Borrows the cluster settings of a traffic policy.
    pub(in crate::xds) fn of(source: Option<&'a ClusterTrafficFeatures>) -> Self {
        let Some(source) = source else { return Self::default() };
        let ClusterTrafficFeatures {
            load_balancer,
            proxy_protocol,
            health_check,
            admission_control,
            circuit_breaker,
            timeout,
            tcp_keepalive,
            backend_connection,
            http2,
            dns,
        } = source;
        Self {
            load_balancer: load_balancer.as_ref(),
            proxy_protocol: proxy_protocol.as_ref(),
            health_check: health_check.as_ref(),
            admission_control: admission_control.as_ref(),
            circuit_breaker: circuit_breaker.as_ref(),
            timeout: timeout.as_ref(),
            tcp_keepalive: tcp_keepalive.as_ref(),
            backend_connection: backend_connection.as_ref(),
            http2: http2.as_ref(),
            dns: dns.as_ref(),
        }
    }
}

/// All inputs for building a cluster.
#[derive(Clone, Copy, Debug)]
pub(in crate::xds) struct ClusterSource<'a> {
    pub(in crate::xds) name: &'a str,
    pub(in crate::xds) settings: &'a [DestinationSetting],
    pub(in crate::xds) endpoint_type: EndpointType,
    pub(in crate::xds) traffic: Traffic<'a>,
    /// The hostname of the route, for health checks.
    pub(in crate::xds) hostname: &'a str,
    pub(in crate::xds) http1: Option<&'a Http1Settings>,
    pub(in crate::xds) metrics: Option<&'a Metrics>,
    pub(in crate::xds) health_check_log: Option<&'a ProxyHealthCheckLog>,
    pub(in crate::xds) use_client_protocol: bool,
    pub(in crate::xds) ip_family: Option<IpFamily>,
    pub(in crate::xds) metadata: Option<&'a ResourceMetadata>,
    pub(in crate::xds) stat_name: Option<&'a str>,
    /// A transport socket supplied by the caller rather than by a backend's TLS settings.
    pub(in crate::xds) transport_socket: Option<&'a TransportSocket>,
    /// Whether a route sends requests here, in which case the route's own options apply.
    pub(in crate::xds) of_route: bool,
    /// Whether a dynamic resolver filters out loopback and cloud metadata addresses.
    pub(in crate::xds) dynamic_resolver_protection: bool,
}

impl<'a> ClusterSource<'a> {
    /// A cluster of `settings` with default options.
    pub(in crate::xds) fn new(name: &'a str, settings: &'a [DestinationSetting]) -> Self {
        Self {
            name,
            settings,
            endpoint_type: endpoint_type(settings),
            traffic: Traffic::default(),
            hostname: "",
            http1: None,
            metrics: None,
            health_check_log: None,
            use_client_protocol: false,
            ip_family: None,
            metadata: None,
            stat_name: None,
            transport_socket: None,
            of_route: false,
            dynamic_resolver_protection: true,
        }
    }

    /// A cluster of a whole destination with default options.
    pub(in crate::xds) fn of(destination: &'a RouteDestination) -> Self {
        Self { metadata: destination.metadata.as_deref(), ..Self::new(&destination.name, &destination.settings) }
    }
}
