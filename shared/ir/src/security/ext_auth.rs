//! External authorization.

use std::sync::Arc;

use gateway_api::duration::Duration;

use crate::destination::RouteDestination;
use crate::serialization::absence::is_default;
use crate::serialization::bytes::PrivateBytes;
use crate::traffic::TrafficFeatures;

/// An external authorization service. One protocol is set.
#[apply(ir_struct!)]
pub struct ExtAuth {
    /// Unique name, used in the filter name.
    pub name: String,
    /// A gRPC service.
    pub grpc: Option<GrpcExtAuthService>,
    /// An HTTP service.
    pub http: Option<HttpExtAuthService>,
    /// Traffic settings for calls to the service.
    pub traffic: Option<Arc<TrafficFeatures>>,
    /// Request headers sent to it.
    pub headers_to_ext_auth: Vec<String>,
    /// How much of the request body is sent to it.
    pub body_to_ext_auth: Option<BodyToExtAuth>,
    /// Timeout for calls to it.
    pub timeout: Option<Duration>,
    /// Whether requests pass when it fails.
    pub fail_open: Option<bool>,
    /// Whether the route is recomputed afterwards.
    pub recompute_route: Option<bool>,
    /// Whether the route's metadata is sent to it.
    pub include_route_metadata: Option<bool>,
    /// Additional key-value pairs sent to it.
    pub context_extensions: Vec<ContextExtention>,
    /// The status when it fails.
    pub status_on_error: Option<i32>,
}

/// How much of the request body is sent to the service.
#[apply(ir_struct!)]
pub struct BodyToExtAuth {
    /// The limit, in bytes.
    pub max_request_bytes: u32,
    /// Whether a gRPC service gets it as bytes instead of text.
    #[serde(skip_serializing_if = "is_default")]
    pub pack_as_bytes: bool,
}

/// A key-value pair sent to the service. (The name's spelling is Envoy Gateway's.)
#[apply(ir_struct!)]
pub struct ContextExtention {
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: PrivateBytes,
}

/// An HTTP authorization service.
#[apply(ir_struct!)]
pub struct HttpExtAuthService {
    /// The server.
    pub destination: RouteDestination,
    /// The Host header.
    pub authority: String,
    /// A prefix for the request's path.
    pub path: String,
    /// A replacement for the request's path.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub path_override: String,
    /// Headers of its response to forward upstream.
    pub headers_to_backend: Vec<String>,
}

/// A gRPC authorization service.
#[apply(ir_struct!)]
pub struct GrpcExtAuthService {
    /// The server.
    pub destination: RouteDestination,
    /// The authority header.
    pub authority: String,
}

impl ExtAuth {
    /// The default of `timeout`.
    pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
}
