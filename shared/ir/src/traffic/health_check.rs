//! Upstream health checks.

use gateway_api::backend::health_check::HttpHealthCheckProtocol;
use gateway_api::duration::Duration;

use crate::serialization::absence::is_default;
use crate::serialization::bytes::Bytes;

/// Upstream health checks.
#[apply(ir_struct!)]
pub struct HealthCheck {
    /// Active health checks.
    pub active: Option<ActiveHealthCheck>,
    /// Outlier detection.
    pub passive: Option<OutlierDetection>,
    /// Below this share of healthy endpoints, all are used; in percent.
    pub panic_threshold: Option<u32>,
}

/// Ejects endpoints based on their responses.
#[apply(ir_struct!)]
pub struct OutlierDetection {
    /// Time between sweeps.
    pub interval: Option<Duration>,
    /// Whether local errors are counted separately.
    pub split_external_local_origin_errors: Option<bool>,
    /// Consecutive local errors that eject an endpoint.
    pub consecutive_local_origin_failures: Option<u32>,
    /// Consecutive gateway errors that eject an endpoint.
    pub consecutive_gateway_errors: Option<u32>,
    /// Consecutive 5xx errors that eject an endpoint.
    #[serde(rename = "consecutive5XxErrors")]
    pub consecutive_5xx_errors: Option<u32>,
    /// The ejection time; multiplied by the number of ejections so far.
    pub base_ejection_time: Option<Duration>,
    /// The maximum share of ejected endpoints, in percent.
    pub max_ejection_percent: Option<u32>,
    /// The failure rate that ejects an endpoint, in percent.
    pub failure_percentage_threshold: Option<u32>,
    /// Whether one endpoint may be ejected regardless of the maximum.
    pub always_eject_one_endpoint: Option<bool>,
}

/// An active health check. One kind of check is set.
#[apply(ir_struct!)]
pub struct ActiveHealthCheck {
    /// Timeout of each check.
    #[serde_with(skip_apply)]
    pub timeout: Option<Duration>,
    /// Time between checks.
    #[serde_with(skip_apply)]
    pub interval: Option<Duration>,
    /// Random delay before the first check.
    pub initial_jitter: Option<Duration>,
    /// Failures in a row until unhealthy.
    #[serde_with(skip_apply)]
    pub unhealthy_threshold: Option<u32>,
    /// Successes in a row until healthy.
    #[serde_with(skip_apply)]
    pub healthy_threshold: Option<u32>,
    /// Whether each check opens a new connection.
    pub disable_connection_reuse: Option<bool>,
    /// By an HTTP request.
    pub http: Option<HttpHealthChecker>,
    /// By connecting.
    pub tcp: Option<TcpHealthChecker>,
    /// By the gRPC health protocol.
    pub grpc: Option<GrpcHealthChecker>,
    /// Overrides the port to check.
    pub overrides: Option<HealthCheckOverrides>,
    /// Where events are written.
    pub backend_health_check_log: Option<ProxyHealthCheckLog>,
}

/// Where health check events are written.
#[apply(ir_struct!)]
pub struct ProxyHealthCheckLog {
    /// Files.
    pub file_sinks: Vec<FileEnvoyProxyHealthCheckLog>,
    /// Whether every failure is written, not only changes.
    #[serde(skip_serializing_if = "is_default")]
    pub always_log_health_check_failures: bool,
    /// Whether every success is written, not only changes.
    #[serde(skip_serializing_if = "is_default")]
    pub always_log_health_check_success: bool,
}

/// A file for health check events.
#[apply(ir_struct!)]
pub struct FileEnvoyProxyHealthCheckLog {
    /// Its path inside the proxy.
    pub path: String,
}

/// An HTTP health check.
#[apply(ir_struct!)]
pub struct HttpHealthChecker {
    /// The Host header.
    pub host: String,
    /// The path.
    pub path: String,
    /// The method; GET when not set.
    pub method: Option<String>,
    /// The HTTP version. If not set, HTTP/2 for the serving port of HTTP/2 backends, and HTTP/1.1 otherwise.
    pub protocol: Option<HttpHealthCheckProtocol>,
    /// Whether `Auto` may negotiate the version by ALPN, which needs Envoy 1.40.
    #[serde(skip_serializing_if = "is_default")]
    pub may_negotiate: bool,
    /// Statuses that mean healthy.
    pub expected_statuses: Vec<u16>,
    /// Statuses that count as failure only at the threshold.
    pub retriable_statuses: Vec<u16>,
    /// What the response body must contain.
    pub expected_response: Option<HealthCheckPayload>,
    /// The body sent.
    pub request_body: Option<HealthCheckPayload>,
}

/// A gRPC health check.
#[apply(ir_struct!)]
pub struct GrpcHealthChecker {
    /// The service to check.
    pub service: Option<String>,
    /// The `:authority` header.
    pub authority: Option<String>,
}

/// A TCP health check.
#[apply(ir_struct!)]
pub struct TcpHealthChecker {
    /// What to send.
    pub send: Option<HealthCheckPayload>,
    /// What must come back.
    pub receive: Option<HealthCheckPayload>,
}

/// Overrides the endpoint's own port for health checks.
#[apply(ir_struct!)]
pub struct HealthCheckOverrides {
    /// The port to check.
    #[serde(skip_serializing_if = "is_default")]
    pub port: u32,
}

/// Bytes of a health check. One form is set.
#[apply(ir_struct!)]
pub struct HealthCheckPayload {
    /// As text.
    pub text: Option<String>,
    /// As bytes.
    #[serde(skip_serializing_if = "Bytes::is_empty")]
    pub binary: Bytes,
}
