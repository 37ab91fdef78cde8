//! How HTTP listeners treat what clients send: paths, hosts, headers, protocol options.

use gateway_api::client_traffic_policy::requests::{
    PathEscapedSlashAction, RequestIdAction, WithUnderscoresAction, XfccCertData, XfccForwardMode,
};
use gateway_api::duration::Duration;
use serde::{Deserialize, Serialize};

use crate::listener::header_mutation::HeaderMutation;
use crate::route::header::AddHeader;
use crate::route::string_match::StringMatch;
use crate::serialization::absence::{empty_as_none, is_default};

/// The largest `max_header_field_size_kb` that Envoy accepts: the limit of one compressed HTTP/2 header.
pub const MAX_HTTP2_FIELD_KIB: u32 = 256;

/// Normalization of request paths.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PathSettings {
    /// Whether adjacent slashes become one.
    #[serde(default)]
    pub merge_slashes: bool,
    /// What to do with `%2F` and `%5C`; Envoy's default if not set.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "empty_as_none")]
    pub escaped_slashes_action: Option<PathEscapedSlashAction>,
}

/// Normalization of the Host header.
#[apply(ir_struct!)]
pub struct HostSettings {
    /// Whether a trailing dot is removed.
    #[serde(skip_serializing_if = "is_default")]
    pub strip_trailing_host_dot: bool,
}

/// PROXY protocol expected from clients.
#[apply(ir_struct!)]
pub struct ProxyProtocolSettings {
    /// Whether connections without it are accepted too.
    #[serde(skip_serializing_if = "is_default")]
    pub optional: bool,
}

impl ProxyProtocolSettings {
    /// Whether a listener with these `settings` refuses connections without the header.
    #[doc(hidden)]
    pub fn is_required(settings: Option<&Self>) -> bool {
        settings.is_some_and(|settings| !settings.optional)
    }
}

/// Treatment of the `x-forwarded-client-cert` header.
#[apply(ir_struct!)]
pub struct XForwardedClientCert {
    /// Whether to strip, keep, append or set it.
    #[serde(deserialize_with = "empty_as_none")]
    pub mode: Option<XfccForwardMode>,
    /// Parts of the client certificate to write into it.
    pub cert_details_to_add: Vec<XfccCertData>,
}

/// HTTP/1 options of a listener.
#[apply(ir_struct!)]
pub struct Http1Settings {
    /// Whether trailers are proxied.
    #[serde(skip_serializing_if = "is_default")]
    pub enable_trailers: bool,
    /// Whether header names keep their case.
    #[serde(skip_serializing_if = "is_default")]
    pub preserve_header_case: bool,
    /// HTTP/1.0 is accepted when set.
    pub http10: Option<Http10Settings>,
    /// Whether the connection duration limit closes HTTP/1 connections without waiting for a response.
    #[serde(skip_serializing_if = "is_default")]
    pub disable_safe_max_connection_duration: bool,
    /// Upgrades to ignore instead of refusing.
    pub ignored_upgrade_types: Vec<StringMatch>,
}

/// HTTP/1.0 options.
#[apply(ir_struct!)]
pub struct Http10Settings {
    /// The host of requests that have none.
    pub default_host: Option<String>,
    /// Whether that host is yet to be taken from the listener's routes. Never set in a finished IR.
    #[serde(skip)]
    pub host_from_routes: bool,
}

/// HTTP/2 options, of a listener or an upstream.
#[apply(ir_struct!)]
pub struct Http2Settings {
    /// Flow control window of a stream, in bytes. The two windows have each other's names in the serialized form:
    /// Envoy Gateway v1.9.0 writes them so.
    #[serde(rename = "initialConnectionWindowSize")]
    pub initial_stream_window_size: Option<u32>,
    /// Flow control window of a connection, in bytes.
    #[serde(rename = "initialStreamWindowSize")]
    pub initial_connection_window_size: Option<u32>,
    /// Streams allowed at once on a connection.
    pub max_concurrent_streams: Option<u32>,
    /// Whether a malformed message resets its stream (true) or closes the connection.
    pub reset_stream_on_error: Option<bool>,
    /// PING frames that find dead connections.
    pub connection_keepalive: Option<Http2KeepaliveSettings>,
}

/// HTTP/2 PING keepalive.
#[apply(ir_struct!)]
pub struct Http2KeepaliveSettings {
    /// Time between PINGs.
    pub interval: Option<Duration>,
    /// How long to wait for the answer.
    pub timeout: Option<Duration>,
    /// Random jitter added to the interval, in percent.
    pub interval_jitter: Option<u32>,
    /// How long a connection may be idle before a PING is sent ahead of a new stream.
    pub idle_interval: Option<Duration>,
}

/// gRPC filters of a listener.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GrpcSettings {
    /// Whether gRPC-Web is translated.
    #[serde(rename = "enableGRPCWeb", default, skip_serializing_if = "Option::is_none")]
    pub enable_grpc_web: Option<bool>,
    /// Whether gRPC statistics are kept.
    #[serde(rename = "enableGRPCStats", default, skip_serializing_if = "Option::is_none")]
    pub enable_grpc_stats: Option<bool>,
}

/// What a listener does to headers.
#[apply(ir_struct!)]
pub struct HeaderSettings {
    /// Whether `x-envoy-*` headers are sent.
    #[serde(skip_serializing_if = "is_default")]
    pub enable_envoy_headers: bool,
    /// Whether `x-ratelimit-*` headers are left out.
    #[serde(skip_serializing_if = "is_default")]
    pub disable_rate_limit_headers: bool,
    /// Treatment of `x-forwarded-client-cert`.
    pub x_forwarded_client_cert: Option<XForwardedClientCert>,
    /// What to do with headers that have underscores in their name; Envoy's default if not set.
    #[serde(deserialize_with = "empty_as_none")]
    pub with_underscores_action: Option<WithUnderscoresAction>,
    /// What happens to `x-request-id`.
    #[serde(rename = "requestID")]
    pub request_id: Option<RequestIdAction>,
    /// The maximum size of a request's headers, in KiB.
    #[serde(rename = "maxRequestHeadersKB")]
    pub max_request_headers_kb: Option<u32>,
    /// Ordered changes before routing, applied before the other early ones.
    pub early_request_header_mutations: Vec<HeaderMutation>,
    /// Headers to add before routing.
    pub early_add_request_headers: Vec<AddHeader>,
    /// Headers to remove before routing.
    pub early_remove_request_headers: Vec<String>,
    /// Headers to remove before routing, by name pattern.
    pub early_remove_request_headers_on_match: Vec<StringMatch>,
    /// Ordered changes to responses, applied before the other late ones.
    pub late_response_header_mutations: Vec<HeaderMutation>,
    /// Headers to add to responses at the very end.
    pub late_add_response_headers: Vec<AddHeader>,
    /// Headers to remove from responses at the very end.
    pub late_remove_response_headers: Vec<String>,
    /// Headers to remove from responses at the very end, by name pattern.
    pub late_remove_response_headers_on_match: Vec<StringMatch>,
}

/// Enables HTTP/3.
#[apply(ir_struct!)]
#[derive(Copy, Eq)]
pub struct Http3Settings {
    /// The port in `alt-svc`, if it isn't the listener's.
    pub advertised_port: Option<u32>,
}
