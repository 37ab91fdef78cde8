//! What a cluster is made from.

use gateway_api::backend::http3::BackendHttp3Mode;
use gateway_api::envoy_proxy::IpFamily;
use gateway_ir::destination::{DestinationSetting, RouteDestination};
use gateway_ir::listener::client_connection::TcpKeepalive;
use gateway_ir::listener::client_settings::{Http1Settings, Http2Settings};
use gateway_ir::metadata::ResourceMetadata;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::url_rewrite::UrlRewrite;
use gateway_ir::telemetry::metrics::Metrics;
use gateway_ir::traffic::ClusterTrafficFeatures;
use gateway_ir::traffic::admission_control::AdmissionControl;
use gateway_ir::traffic::circuit_breaker::CircuitBreaker;
use gateway_ir::traffic::connection::{BackendConnection, Dns, ProxyProtocol};
use gateway_ir::traffic::health_check::{HealthCheck, ProxyHealthCheckLog};
use gateway_ir::traffic::load_balancer::LoadBalancer;
use gateway_ir::traffic::timeout::Timeout;

use super::destination::{EndpointType, endpoint_type};
use crate::message::pb::core::TransportSocket;
use crate::message::pb::hcm::HttpFilter;

/// The traffic policy settings of a cluster.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ClusterTraffic<'a> {
    pub(crate) load_balancer: Option<&'a LoadBalancer>,
    pub(crate) proxy_protocol: Option<&'a ProxyProtocol>,
    pub(crate) health_check: Option<&'a HealthCheck>,
    pub(crate) admission_control: Option<&'a AdmissionControl>,
    pub(crate) circuit_breaker: Option<&'a CircuitBreaker>,
    pub(crate) timeout: Option<&'a Timeout>,
    pub(crate) tcp_keepalive: Option<&'a TcpKeepalive>,
    pub(crate) backend_connection: Option<&'a BackendConnection>,
    pub(crate) http1: Option<&'a Http1Settings>,
    pub(crate) http2: Option<&'a Http2Settings>,
    pub(crate) http3: Option<BackendHttp3Mode>,
    pub(crate) dns: Option<&'a Dns>,
}

impl<'a> ClusterTraffic<'a> {
    /// Borrows the cluster settings of a traffic policy.
    pub(crate) fn from_policy(source: Option<&'a ClusterTrafficFeatures>) -> Self {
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
            http1,
            http2,
            http3,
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
            http1: http1.as_ref(),
            http2: http2.as_ref(),
            http3: *http3,
            dns: dns.as_ref(),
        }
    }
}

/// The Host with which requests reach a cluster's backends.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RequestHost<'a> {
    /// The hostname of their route.
    OfRoute,
    Rewritten(&'a str),
    /// It depends on the request or the endpoint, or the cluster has no route of its own.
    Varying,
}

impl<'a> RequestHost<'a> {
    pub(crate) fn of(route: &'a HttpRoute) -> Self {
        let received = if route.hostname.contains('*') {
            Self::Varying
        } else {
            Self::OfRoute
        };
        received.after(route.url_rewrite.as_deref())
    }

    /// The Host that `rewrite` leaves.
    pub(crate) fn after(self, rewrite: Option<&'a UrlRewrite>) -> Self {
        match rewrite.and_then(|rewrite| rewrite.host.as_ref()) {
            Some(host) => host.name.as_deref().map_or(Self::Varying, Self::Rewritten),
            None => self,
        }
    }
}

/// All inputs for building a cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClusterSource<'a> {
    pub(crate) name: &'a str,
    pub(crate) settings: &'a [DestinationSetting],
    pub(crate) endpoint_type: EndpointType,
    pub(crate) traffic: ClusterTraffic<'a>,
    /// The hostname of the route, for health checks.
    pub(crate) hostname: &'a str,
    pub(crate) request_host: RequestHost<'a>,
    /// The listener's HTTP/1 settings, which apply unless the traffic policy has its own.
    pub(crate) http1: Option<&'a Http1Settings>,
    pub(crate) metrics: Option<&'a Metrics>,
    pub(crate) health_check_log: Option<&'a ProxyHealthCheckLog>,
    pub(crate) use_client_protocol: bool,
    pub(crate) ip_family: Option<IpFamily>,
    pub(crate) metadata: Option<&'a ResourceMetadata>,
    pub(crate) stat_name: Option<&'a str>,
    /// A transport socket supplied by the caller rather than by a backend's TLS settings.
    pub(crate) transport_socket: Option<&'a TransportSocket>,
    /// An upstream HTTP filter supplied by the caller.
    pub(crate) upstream_filter: Option<&'a HttpFilter>,
    /// Whether a route sends requests here, in which case the route's own options apply.
    pub(crate) is_route_destination: bool,
    /// Whether that route leaves the maximum stream duration to the cluster.
    pub(crate) limits_streams: bool,
    /// Whether a dynamic resolver filters out loopback and cloud metadata addresses.
    pub(crate) dynamic_resolver_protection: bool,
}

impl<'a> ClusterSource<'a> {
    /// A cluster of `settings` with default options.
    pub(crate) fn new(name: &'a str, settings: &'a [DestinationSetting]) -> Self {
        Self {
            name,
            settings,
            endpoint_type: endpoint_type(settings),
            traffic: ClusterTraffic::default(),
            hostname: "",
            request_host: RequestHost::Varying,
            http1: None,
            metrics: None,
            health_check_log: None,
            use_client_protocol: false,
            ip_family: None,
            metadata: None,
            stat_name: None,
            transport_socket: None,
            upstream_filter: None,
            is_route_destination: false,
            limits_streams: false,
            dynamic_resolver_protection: true,
        }
    }

    /// A cluster of a whole destination with default options.
    pub(crate) fn for_destination(destination: &'a RouteDestination) -> Self {
        Self {
            metadata: destination.metadata.as_deref(),
            ..Self::new(&destination.name, &destination.settings)
        }
    }
}
