//! Active and passive health checks of backends.

use k8s_openapi::ByteString;

use crate::duration::Duration;
use crate::envoy_proxy::health_check_log::ProxyHealthCheckLog;
#[cfg(feature = "crds")]
use crate::schema::constraints::{DnsName, HttpStatus};
#[cfg(feature = "crds")]
use crate::schema::rules::{exactly_for, rule};
use crate::schema::string_enum::string_enum;

/// Health checks, which keep requests away from unhealthy endpoints.
#[apply(crd_struct!)]
pub struct HealthCheck {
    /// Sends probes to all endpoints. Endpoints that fail them get no requests.
    pub active: Option<ActiveHealthCheck>,
    /// Outlier detection: watches the responses to real requests, and temporarily ejects endpoints that fail too often.
    pub passive: Option<PassiveHealthCheck>,
    /// When less than this percentage of endpoints is healthy, all endpoints get requests again, so that the remaining
    /// healthy ones aren't overloaded. 50 when absent; 0 turns this off.
    #[cfg_attr(feature = "crds", schemars(range(max = 100)))]
    pub panic_threshold: Option<u32>,
}

/// Probes sent to endpoints.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "crds", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
    exactly_for("HTTP", "http"),
    exactly_for("TCP", "tcp"),
    rule("has(self.grpc) ? self.type == 'GRPC' : true", "grpc needs type GRPC"),
])))]
pub struct ActiveHealthCheck {
    /// How long an endpoint may take to answer a probe. 1s when absent.
    #[cfg_attr(feature = "crds", schemars(extend("default" = "1s")))]
    pub timeout: Option<Duration>,
    /// Time between two probes of an endpoint. 3s when absent.
    #[cfg_attr(feature = "crds", schemars(extend("default" = "3s")))]
    pub interval: Option<Duration>,
    /// Delays the first probe of each endpoint by a random time up to this. When absent, all start at once.
    pub initial_jitter: Option<Duration>,
    /// Consecutive failed probes after which an endpoint is marked unhealthy. 3 when absent. An unexpected HTTP status
    /// marks it unhealthy immediately, unless the status is in `retriableStatuses`.
    #[cfg_attr(feature = "crds", schemars(range(min = 1), extend("default" = 3)))]
    pub unhealthy_threshold: Option<u32>,
    /// Consecutive successful probes after which an unhealthy endpoint gets requests again. 1 when absent.
    #[cfg_attr(feature = "crds", schemars(range(min = 1), extend("default" = 1)))]
    pub healthy_threshold: Option<u32>,
    /// Opens a new connection for each probe. When absent or false, probes reuse one connection.
    pub disable_connection_reuse: Option<bool>,
    /// How endpoints are probed: by `HTTP`, `TCP` or `GRPC`.
    pub r#type: ActiveHealthCheckerType,
    /// The probe request. Required for `type: HTTP`.
    pub http: Option<HttpActiveHealthChecker>,
    /// The data to send and expect. Required for `type: TCP`. With `{}`, the probe only connects.
    pub tcp: Option<TcpActiveHealthChecker>,
    /// Options for `type: GRPC`. Endpoints must serve `grpc.health.v1.Health`.
    pub grpc: Option<GrpcActiveHealthChecker>,
    /// Sends probes to another port.
    pub overrides: Option<HealthCheckOverrides>,
    /// Where probe results are logged. Overrides `telemetry.healthCheckLog` of the EnvoyProxy.
    pub health_check_log: Option<ProxyHealthCheckLog>,
}

string_enum! {
    /// The protocol of the probes.
    pub closed enum ActiveHealthCheckerType {
        Http = "HTTP",
        Tcp = "TCP",
        Grpc = "GRPC",
    }
}

/// Outlier detection: endpoints that fail too often are ejected, and get no requests for a while.
#[apply(crd_struct!)]
pub struct PassiveHealthCheck {
    /// Counts connection failures and timeouts separately from error responses of the endpoint. When absent or false,
    /// they all count as 5xx.
    #[cfg_attr(feature = "crds", schemars(extend("default" = false)))]
    pub split_external_local_origin_errors: Option<bool>,
    /// How often endpoints are checked against `failurePercentageThreshold`, and ejected ones are considered for
    /// return. 3s when absent.
    #[cfg_attr(feature = "crds", schemars(extend("default" = "3s")))]
    pub interval: Option<Duration>,
    /// Ejects an endpoint after this many connection failures or timeouts in a row. 5 when absent. Needs
    /// `splitExternalLocalOriginErrors`.
    #[cfg_attr(feature = "crds", schemars(extend("minimum" = null, "default" = 5)))]
    pub consecutive_local_origin_failures: Option<u32>,
    /// Ejects an endpoint after this many 502, 503 or 504 responses in a row. Off when absent.
    #[cfg_attr(feature = "crds", schemars(extend("minimum" = null)))]
    pub consecutive_gateway_errors: Option<u32>,
    /// Ejects an endpoint after this many 5xx responses in a row. 5 when absent.
    #[cfg_attr(feature = "crds", schemars(extend("minimum" = null, "default" = 5)))]
    pub consecutive5_xx_errors: Option<u32>,
    /// Duration of an endpoint's first ejection. Each further ejection lasts longer, up to 5 minutes. 30s when absent.
    #[cfg_attr(feature = "crds", schemars(extend("default" = "30s")))]
    pub base_ejection_time: Option<Duration>,
    /// Maximum percentage of endpoints ejected at the same time. 10 when absent. With fewer than 10 endpoints,
    /// that default allows no ejection: raise it, or set `alwaysEjectOneEndpoint`.
    #[cfg_attr(feature = "crds", schemars(range(min = 0, max = 100), extend("default" = 10)))]
    pub max_ejection_percent: Option<i32>,
    /// Ejects endpoints that fail at least this percentage of requests within `interval`. Off when absent. Applies only
    /// to backends with 5 or more endpoints, and only to endpoints that received 50 or more requests.
    #[cfg_attr(feature = "crds", schemars(range(max = 100)))]
    pub failure_percentage_threshold: Option<u32>,
    /// Lets one endpoint be ejected even if `maxEjectionPercent` allows none. Off when absent.
    #[cfg_attr(feature = "crds", schemars(extend("default" = false)))]
    pub always_eject_one_endpoint: Option<bool>,
}

/// The HTTP probe request and the expected response.
#[apply(crd_struct!)]
#[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
    rule(
        "!has(self.requestBody) || (has(self.method) && self.method.upperAscii() in ['POST','PUT'])",
        "requestBody needs a method that carries one: POST or PUT",
    ),
])))]
pub struct HttpActiveHealthChecker {
    /// `Host` header of the request. When absent, the endpoint's hostname, or else the route's.
    #[cfg_attr(feature = "crds", schemars(with = "DnsName"))]
    pub hostname: Option<String>,
    /// Path of the request, such as `/healthz`.
    #[cfg_attr(feature = "crds", schemars(length(min = 1, max = 1024)))]
    pub path: String,
    /// Method of the request. `GET` when absent.
    #[cfg_attr(feature = "crds", schemars(length(max = 16)))]
    pub method: Option<String>,
    /// HTTP version of the request: `HTTP1`, `HTTP2`, or `Auto` for the version that requests to the backend use. With
    /// Envoy 1.40 or newer, `Auto` negotiates it with TLS backends. When absent, `Auto` if the agent's `behavior` is
    /// `v1.10`, and otherwise HTTP/2 for the serving port of gRPC and h2c backends and HTTP/1.1 for the rest.
    pub protocol: Option<HttpHealthCheckProtocol>,
    /// Status codes that mean healthy. Only 200 when absent.
    #[cfg_attr(feature = "crds", schemars(with = "Vec<HttpStatus>"))]
    pub expected_statuses: Vec<i64>,
    /// Status codes that fail the probe without marking the endpoint unhealthy immediately: see `unhealthyThreshold`.
    #[cfg_attr(feature = "crds", schemars(with = "Vec<HttpStatus>"))]
    pub retriable_statuses: Vec<i64>,
    /// Content that must appear in the first 1024 bytes of the response body. When absent, the body isn't checked.
    pub expected_response: Option<ActiveHealthCheckPayload>,
    /// Body of the request. Needs `method` `POST` or `PUT`.
    pub request_body: Option<ActiveHealthCheckPayload>,
}

string_enum! {
    /// The HTTP version of a probe.
    pub closed enum HttpHealthCheckProtocol {
        Auto = "Auto",
        Http1 = "HTTP1",
        Http2 = "HTTP2",
    }
}

/// The data that a TCP probe sends and expects.
#[apply(crd_struct!)]
pub struct TcpActiveHealthChecker {
    /// Data to send. When absent, the probe succeeds if the endpoint accepts the connection.
    pub send: Option<ActiveHealthCheckPayload>,
    /// Data that the response must contain.
    pub receive: Option<ActiveHealthCheckPayload>,
}

/// Options for gRPC probes.
#[apply(crd_struct!)]
pub struct GrpcActiveHealthChecker {
    /// Name of the gRPC service to check. When absent, the health of the whole server is checked.
    pub service: Option<String>,
    /// `:authority` of the request. When absent, the endpoint's hostname, or else the route's, or else the backend's
    /// name.
    #[cfg_attr(feature = "crds", schemars(with = "DnsName"))]
    pub hostname: Option<String>,
}

/// A port to probe instead of each endpoint's own port.
#[apply(crd_struct!)]
pub struct HealthCheckOverrides {
    /// Port to probe. Required.
    #[cfg_attr(feature = "crds", schemars(range(min = 1, max = 65535)))]
    pub port: Option<i32>,
}

/// Bytes that are sent or expected.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "crds", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
    exactly_for("Text", "text"),
    exactly_for("Binary", "binary"),
])))]
pub struct ActiveHealthCheckPayload {
    /// Encoding of the payload: `Text` uses the field `text`, `Binary` the field `binary`.
    pub r#type: ActiveHealthCheckPayloadType,
    /// The bytes as text.
    pub text: Option<String>,
    /// The bytes in Base64.
    #[cfg_attr(feature = "crds", schemars(with = "Option<String>", extend("format" = "byte")))]
    pub binary: Option<ByteString>,
}

string_enum! {
    /// The encoding of a payload in the manifest.
    pub closed enum ActiveHealthCheckPayloadType {
        Text = "Text",
        Binary = "Binary",
    }
}
