//! TCP keepalive of a connection.

use crate::api::duration::Duration;

/// TCP keep-alive probes on idle connections. Times are whole seconds.
#[apply(crd_struct!)]
pub struct TcpKeepalive {
    /// Closes the connection after this many unanswered probes. 9 when absent.
    #[schemars(extend("minimum" = null))]
    pub probes: Option<u32>,
    /// How long a connection must be idle before the first probe, in whole seconds. 2h when absent.
    pub idle_time: Option<Duration>,
    /// Time between two probes, in whole seconds. 75s when absent.
    pub interval: Option<Duration>,
}
