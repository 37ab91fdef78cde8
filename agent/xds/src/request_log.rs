//! What the server needs of the request log, which proxies send to the same port.

use tonic::service::Routes;

use super::authentication::ProxyAuthenticator;

/// Receives the proxies' request log.
pub trait RequestLogReceiver: std::fmt::Debug + Send + Sync {
    /// `routes` with the gRPC service that receives the log.
    fn add_service(&self, routes: Routes, authentication: Option<ProxyAuthenticator>) -> Routes;
}
