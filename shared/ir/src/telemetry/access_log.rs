//! Access logs.

use std::sync::Arc;

use gateway_api::envoy_proxy::access_log::{AlsEnvoyProxyAccessLogType, ProxyAccessLogType};
use gateway_api::gateway_api::http_route_rule_filter::HttpHeader;

use crate::destination::RouteDestination;
use crate::metadata::MapEntry;
use crate::serialization::absence::is_default;
use crate::traffic::TrafficFeatures;

/// All access logs.
#[apply(ir_struct!)]
pub struct AccessLog {
    /// Lines of text in files.
    pub text: Vec<TextAccessLog>,
    /// JSON in files.
    pub json: Vec<JsonAccessLog>,
    /// Sent to gRPC access log services.
    pub als: Vec<AlsAccessLog>,
    /// Sent to OpenTelemetry collectors.
    pub open_telemetry: Vec<OpenTelemetryAccessLog>,
}

/// Lines of text in a file.
#[apply(ir_struct!)]
pub struct TextAccessLog {
    /// CEL expressions that must be true for an entry to be logged.
    pub cel_matches: Vec<String>,
    /// The line's format.
    pub format: Option<String>,
    /// The file.
    pub path: String,
    /// Whether it is a listener or a route log; both if not set.
    pub log_type: Option<ProxyAccessLogType>,
}

/// JSON in a file.
#[apply(ir_struct!)]
pub struct JsonAccessLog {
    /// CEL expressions that must be true for an entry to be logged.
    pub cel_matches: Vec<String>,
    /// The object's fields.
    pub json: Vec<MapEntry>,
    /// The file.
    pub path: String,
    /// Whether it is a listener or a route log; both if not set.
    pub log_type: Option<ProxyAccessLogType>,
}

/// Sent to a gRPC access log service.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
pub struct AlsAccessLog {
    /// CEL expressions that must be true for an entry to be logged.
    pub cel_matches: Vec<String>,
    /// The log's name.
    #[serde(default)]
    pub name: String,
    /// The server.
    #[serde(default, skip_serializing_if = "is_default")]
    pub destination: RouteDestination,
    /// Traffic settings for calls to the server.
    pub traffic: Option<Arc<TrafficFeatures>>,
    /// Whether entries are HTTP or TCP.
    pub r#type: AlsEnvoyProxyAccessLogType,
    /// The entry's format.
    pub text: Option<String>,
    /// The entry's attributes.
    pub attributes: Vec<MapEntry>,
    /// Headers of HTTP entries.
    pub http: Option<AlsAccessLogHttp>,
    /// Whether it is a listener or a route log; both if not set.
    pub log_type: Option<ProxyAccessLogType>,
}

/// Headers that are logged.
#[apply(ir_struct!)]
pub struct AlsAccessLogHttp {
    /// Request headers.
    pub request_headers: Vec<String>,
    /// Response headers.
    pub response_headers: Vec<String>,
    /// Response trailers.
    pub response_trailers: Vec<String>,
}

/// Sent to an OpenTelemetry collector.
#[apply(ir_struct!)]
pub struct OpenTelemetryAccessLog {
    /// CEL expressions that must be true for an entry to be logged.
    pub cel_matches: Vec<String>,
    /// The authority header.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub authority: String,
    /// The entry's body.
    pub text: Option<String>,
    /// The entry's attributes.
    pub attributes: Vec<MapEntry>,
    /// OpenTelemetry resource attributes of the proxy.
    pub resource_attributes: Vec<MapEntry>,
    /// Headers sent to the collector.
    pub headers: Vec<HttpHeader>,
    /// The server.
    #[serde(skip_serializing_if = "is_default")]
    pub destination: RouteDestination,
    /// Traffic settings for calls to the server.
    pub traffic: Option<Arc<TrafficFeatures>>,
    /// Whether it is a listener or a route log; both if not set.
    pub log_type: Option<ProxyAccessLogType>,
}
