//! The agent's ports that the API server connects to.

/// The port of the API that `kubectl gateway` calls.
pub const API_PORT: u16 = 19010;

/// A second port for the API server's connections to the API and the webhook. The firewalls of managed clusters allow
/// it, because kubelets use the same number.
pub const TUNNEL_PORT: u16 = 10250;

/// The port of the topology webhook.
pub(crate) const WEBHOOK_PORT: u16 = 9443;
