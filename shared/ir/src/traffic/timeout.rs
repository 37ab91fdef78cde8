//! Upstream timeouts.

use gateway_api::duration::Duration;

/// Upstream timeouts.
#[apply(ir_struct!)]
pub struct Timeout {
    /// Of connections.
    pub tcp: Option<TcpTimeout>,
    /// Of requests.
    pub http: Option<HttpTimeout>,
}

/// Timeouts of an upstream connection.
#[apply(ir_struct!)]
pub struct TcpTimeout {
    /// How long connecting may take.
    pub connect_timeout: Option<Duration>,
}

/// The timeouts that are set on a cluster.
#[apply(ir_struct!)]
#[deprecated = "no part of the IR has this type; use `Timeout`"]
pub struct ClusterTimeout {
    /// Of connections.
    pub tcp: Option<TcpTimeout>,
    /// Of streams.
    pub http: Option<ClusterHttpTimeout>,
}

/// The HTTP timeouts that are set on a cluster.
#[apply(ir_struct!)]
pub struct ClusterHttpTimeout {
    /// How long a connection may be without requests.
    pub connection_idle_timeout: Option<Duration>,
    /// How long a connection may live.
    pub max_connection_duration: Option<Duration>,
    /// How long a stream may live.
    pub max_stream_duration: Option<Duration>,
}

/// All upstream HTTP timeouts.
#[apply(ir_struct!)]
pub struct HttpTimeout {
    /// The timeouts that are set on the cluster.
    #[serde(flatten)]
    pub cluster: ClusterHttpTimeout,
    /// How long a whole response may take.
    pub request_timeout: Option<Duration>,
    /// How long a stream may be without activity.
    pub stream_idle_timeout: Option<Duration>,
}
