//! HTTP and HTTPS listeners.

use std::sync::Arc;

use gateway_api::client_traffic_policy::requests::{
    ClientIpDetectionSettings, ForwardProtoConfig, HealthCheckSettings,
};
use gateway_api::envoy_proxy::RequestIdExtensionAction;
use gateway_api::raw_object::RawId;

use crate::listener::CoreListenerDetails;
use crate::listener::client_connection::{ClientConnection, ClientTimeout, TcpKeepalive};
use crate::listener::client_settings::{
    GrpcSettings, HeaderSettings, HostSettings, Http1Settings, Http2Settings, Http3Settings, PathSettings,
    ProxyProtocolSettings,
};
use crate::listener::client_trust::ClientTrust;
use crate::listener::geo_ip::GeoIpProvider;
use crate::route::http::HttpRoute;
use crate::serialization::absence::{is_default, null_as_default};
use crate::tls::TlsConfig;

/// One HTTP or HTTPS listener with its routes.
#[apply(ir_struct!)]
pub struct HttpListener {
    /// Name, address and port.
    #[serde(flatten)]
    pub core: CoreListenerDetails,
    /// Hostnames it serves; `*` matches all.
    #[serde(deserialize_with = "null_as_default")]
    #[serde_with(skip_apply)]
    pub hostnames: Vec<String>,
    /// TLS termination; none on cleartext listeners.
    pub tls: Option<TlsConfig>,
    /// Whether its certificates overlap with those of another listener on the port, which rules out HTTP/2 connection
    /// reuse.
    #[serde(skip_serializing_if = "is_default")]
    pub tls_overlaps: bool,
    /// The policies that protect its routes unless they have their own. They also count while it has no routes.
    #[serde(skip)]
    #[serde_with(skip_apply)]
    pub protecting_policies: Vec<RawId>,
    /// Routes in the order Envoy matches them; shared with the fragments they come from.
    #[serde(deserialize_with = "null_as_default", skip_serializing_if = "is_default")]
    pub routes: Arc<[Arc<HttpRoute>]>,
    /// Keepalive of client connections.
    pub tcp_keepalive: Option<TcpKeepalive>,
    /// Request and response header handling.
    pub headers: Option<HeaderSettings>,
    /// Whether the 429 responses of rate limits have `Retry-After`.
    #[serde(skip_serializing_if = "is_default")]
    pub retry_after: bool,
    /// PROXY protocol expected from clients.
    pub proxy_protocol: Option<ProxyProtocolSettings>,
    /// How the destination port in the PROXY header sets `x-forwarded-proto`.
    pub forward_proto_config: Option<ForwardProtoConfig>,
    /// How the client's IP address is detected, as written. [`Self::client_trust`] interprets it.
    #[serde(rename = "clientIPDetection")]
    pub client_ip_detection: Option<ClientIpDetectionSettings>,
    /// The GeoIP provider for client addresses.
    #[serde(rename = "geoIPProvider")]
    pub geo_ip_provider: Option<GeoIpProvider>,
    /// Normalization of request paths.
    pub path: PathSettings,
    /// Normalization of the Host header.
    pub host: Option<HostSettings>,
    /// HTTP/1 options.
    pub http1: Option<Http1Settings>,
    /// Whether those options don't also apply to the clusters of its routes.
    #[serde(skip_serializing_if = "is_default")]
    pub http1_for_clients_only: bool,
    /// HTTP/2 options.
    pub http2: Option<Http2Settings>,
    /// HTTP/3 is served when set.
    pub http3: Option<Http3Settings>,
    /// gRPC filters.
    pub grpc: Option<GrpcSettings>,
    /// Whether only a GRPCRoute enables gRPC-Web in its filter chain, and it has other routes, which don't convert it.
    #[serde(rename = "grpcWebForGRPCRoutesOnly", skip_serializing_if = "is_default")]
    pub grpc_web_for_grpc_routes_only: bool,
    /// A path on which the proxy itself answers health checks.
    pub health_check: Option<HealthCheckSettings>,
    /// Timeouts of client connections and requests.
    pub timeout: Option<ClientTimeout>,
    /// Limits and buffers of client connections.
    pub connection: Option<ClientConnection>,
    /// Keep routes as written instead of sorting by precedence.
    #[serde(skip_serializing_if = "is_default")]
    pub preserve_route_order: bool,
    /// Set the scheme header from the upstream connection.
    #[serde(skip_serializing_if = "is_default")]
    pub match_backend_scheme: bool,
    /// How the request ID extension takes part in tracing.
    #[serde(rename = "requestID")]
    pub request_id: Option<RequestIdExtensionAction>,
}

impl HttpListener {
    /// Which proxies it trusts to name the client.
    ///
    /// # Errors
    /// The first trusted range that is invalid.
    pub fn client_trust(&self) -> Result<ClientTrust, &str> {
        ClientTrust::from_settings(self.client_ip_detection.as_ref())
    }
}
