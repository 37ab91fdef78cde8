//! Traffic policy settings of a route or cluster.

pub mod admission_control;
pub mod bandwidth_limit;
pub mod circuit_breaker;
pub mod compression;
pub mod connection;
pub mod fault_injection;
pub mod health_check;
pub mod load_balancer;
pub mod rate_limit;
pub mod request_buffer;
pub mod response_override;
pub mod retry;
pub mod telemetry;
pub mod timeout;
pub mod upgrade;

use admission_control::AdmissionControl;
use bandwidth_limit::BandwidthLimit;
use circuit_breaker::CircuitBreaker;
use compression::Compression;
use connection::{BackendConnection, Dns, ProxyProtocol};
use fault_injection::FaultInjection;
use gateway_api::backend::http3::BackendHttp3Mode;
use health_check::HealthCheck;
use load_balancer::LoadBalancer;
use rate_limit::RateLimit;
use request_buffer::RequestBuffer;
use response_override::ResponseOverride;
use retry::Retry;
use telemetry::BackendTelemetry;
use timeout::Timeout;
use upgrade::HttpUpgradeConfig;

use crate::listener::client_connection::TcpKeepalive;
use crate::listener::client_settings::{Http1Settings, Http2Settings};

/// The traffic settings that apply to a cluster.
#[apply(ir_struct!)]
pub struct ClusterTrafficFeatures {
    /// The load balancing policy.
    pub load_balancer: Option<LoadBalancer>,
    /// PROXY protocol sent to upstreams.
    pub proxy_protocol: Option<ProxyProtocol>,
    /// Upstream health checks.
    pub health_check: Option<HealthCheck>,
    /// Rejects requests based on the success rate.
    pub admission_control: Option<AdmissionControl>,
    /// Circuit breaker limits.
    pub circuit_breaker: Option<CircuitBreaker>,
    /// Upstream timeouts.
    pub timeout: Option<Timeout>,
    /// Keepalive of upstream connections.
    pub tcp_keepalive: Option<TcpKeepalive>,
    /// Buffers of upstream connections.
    pub backend_connection: Option<BackendConnection>,
    /// HTTP/1 options towards upstreams. If set, the version isn't negotiated.
    pub http1: Option<Http1Settings>,
    /// HTTP/2 options towards upstreams.
    pub http2: Option<Http2Settings>,
    /// When HTTP/3 is used, in clusters whose backends can all use it.
    pub http3: Option<BackendHttp3Mode>,
    /// DNS settings for upstreams.
    pub dns: Option<Dns>,
}

impl ClusterTrafficFeatures {
    /// The policy's setting that excludes HTTP/3 in `mode`, if any.
    pub fn http3_obstacle(&self, mode: BackendHttp3Mode, use_client_protocol: Option<bool>) -> Option<&'static str> {
        if self.proxy_protocol.is_some() {
            return Some("`proxyProtocol`");
        }
        if use_client_protocol == Some(true) {
            return Some("`useClientProtocol`");
        }
        let active_check = self.health_check.as_ref().and_then(|check| check.active.as_ref());
        if mode == BackendHttp3Mode::Always && active_check.is_some_and(|check| check.grpc.is_some()) {
            return Some("a gRPC health check in mode Always");
        }
        // When parallel requests reach the limit, Envoy 1.39 and 1.40 open no further QUIC connection, and requests time
        // out. In mode Auto, they use TCP then. 0 is no limit.
        let breaker = self.circuit_breaker.as_ref();
        let request_limit = breaker.and_then(|breaker| breaker.max_requests_per_connection);
        if mode == BackendHttp3Mode::Always && request_limit.is_some_and(|limit| limit > 0) {
            return Some("`circuitBreaker.maxRequestsPerConnection` in mode Always");
        }
        None
    }
}

/// All traffic policy settings.
#[apply(ir_struct!)]
pub struct TrafficFeatures {
    /// The settings that apply to the cluster.
    #[serde(flatten)]
    pub cluster: ClusterTrafficFeatures,
    /// Rate limits.
    pub rate_limit: Option<Box<RateLimit>>,
    /// Bandwidth limits.
    pub bandwidth_limit: Option<Box<BandwidthLimit>>,
    /// Fault injection.
    pub fault_injection: Option<Box<FaultInjection>>,
    /// The retry policy.
    pub retry: Option<Box<Retry>>,
    /// Responses to replace.
    pub response_override: Option<Box<ResponseOverride>>,
    /// How responses are compressed.
    pub compression: Vec<Compression>,
    /// Upgrades that are allowed.
    pub http_upgrade: Vec<HttpUpgradeConfig>,
    /// Tracing and statistics of the route.
    pub telemetry: Option<Box<BackendTelemetry>>,
    /// Buffering of requests.
    pub request_buffer: Option<Box<RequestBuffer>>,
}

impl TrafficFeatures {
    /// Whether requests are fully buffered before they are forwarded.
    pub fn buffers_requests(&self) -> bool {
        self.request_buffer.as_deref().is_some_and(RequestBuffer::buffers)
    }

    /// Whether CONNECT requests are upgraded.
    pub fn has_connect_upgrade(&self) -> bool {
        self.http_upgrade
            .iter()
            .any(|upgrade| upgrade.r#type.eq_ignore_ascii_case("CONNECT"))
    }
}
