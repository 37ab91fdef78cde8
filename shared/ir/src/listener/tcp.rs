//! TCP and TLS listeners and their routes.

use std::sync::Arc;

use crate::destination::RouteDestination;
use crate::listener::CoreListenerDetails;
use crate::listener::client_connection::{ClientConnection, ClientTimeout, TcpKeepalive};
use crate::listener::client_settings::ProxyProtocolSettings;
use crate::metadata::ResourceMetadata;
use crate::security::authorization::Authorization;
use crate::tls::TlsConfig;
use crate::traffic::circuit_breaker::CircuitBreaker;
use crate::traffic::connection::{BackendConnection, Dns, Preconnect, ProxyProtocol};
use crate::traffic::health_check::HealthCheck;
use crate::traffic::load_balancer::LoadBalancer;
use crate::traffic::timeout::Timeout;

/// One TCP or TLS listener.
#[apply(ir_struct!)]
pub struct TcpListener {
    /// Name, address and port.
    #[serde(flatten)]
    pub core: CoreListenerDetails,
    /// TLS termination.
    pub tls: Option<TlsConfig>,
    /// Keepalive of client connections.
    pub tcp_keepalive: Option<TcpKeepalive>,
    /// PROXY protocol expected from clients.
    pub proxy_protocol: Option<ProxyProtocolSettings>,
    /// Timeouts of client connections.
    pub timeout: Option<ClientTimeout>,
    /// Limits and buffers of client connections.
    pub connection: Option<ClientConnection>,
    /// Its routes.
    pub routes: Vec<TcpRoute>,
}

/// One TCP or TLS route.
#[apply(ir_struct!)]
pub struct TcpRoute {
    /// Unique in its listener.
    pub name: String,
    /// The name used in its statistics.
    pub stat_name: Option<String>,
    /// How TLS is matched or terminated.
    pub tls: Option<Tls>,
    /// Where connections go.
    pub destination: Option<Arc<RouteDestination>>,
    /// Keepalive of upstream connections.
    pub tcp_keepalive: Option<TcpKeepalive>,
    /// The load balancing policy.
    pub load_balancer: Option<LoadBalancer>,
    /// Upstream timeouts.
    pub timeout: Option<Timeout>,
    /// Circuit breaker limits.
    pub circuit_breaker: Option<CircuitBreaker>,
    /// Upstream health checks.
    pub health_check: Option<HealthCheck>,
    /// PROXY protocol sent to upstreams.
    pub proxy_protocol: Option<ProxyProtocol>,
    /// The object it was made from.
    pub metadata: Option<Arc<ResourceMetadata>>,
    /// Buffers of upstream connections.
    pub backend_connection: Option<BackendConnection>,
    /// Preconnect settings.
    pub preconnect: Option<Preconnect>,
    /// DNS settings for upstreams.
    pub dns: Option<Dns>,
    /// Authorization rules for connections.
    pub authorization: Option<Authorization>,
}

/// TLS of a TCP route.
#[apply(ir_struct!)]
pub struct Tls {
    /// Server names to match without terminating.
    pub inspector: Option<TlsInspectorConfig>,
    /// Terminate with these options.
    pub terminate: Option<TlsConfig>,
}

/// The SNI names a connection must match.
#[apply(ir_struct!)]
pub struct TlsInspectorConfig {
    /// The names; a leading `*.` matches any subdomain.
    pub snis: Vec<String>,
}

impl TcpRoute {
    /// Whether the upstream is resolved from the connection's server name.
    pub fn is_dynamic_resolver(&self) -> bool {
        self.destination
            .as_deref()
            .is_some_and(RouteDestination::is_dynamic_resolver)
    }
}
