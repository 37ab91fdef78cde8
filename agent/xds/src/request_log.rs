//! What the server needs of the request log, which proxies send to the same port.

use gateway_xds::request_log::LogWeights;
use tokio::sync::watch;
use tonic::service::Routes;

use super::authentication::ProxyAuthenticator;
use super::node::NodeIdentity;

/// Receives the proxies' request log, and chooses its sampling rates.
pub trait RequestLogReceiver: std::fmt::Debug + Send + Sync {
    /// `routes` with the gRPC service that receives the log.
    fn add_service(&self, routes: Routes, authentication: Option<ProxyAuthenticator>) -> Routes;

    /// The weights to send on the xDS stream of `node`.
    fn follow_weights(&self, node: &NodeIdentity) -> watch::Receiver<LogWeights>;
}
