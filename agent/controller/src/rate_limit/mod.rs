//! The global rate limit service (envoyproxy/ratelimit): its configuration and, when Envoys run on this host, its
//! process. Its Kubernetes objects are made in [`gateway_agent_infra::kube`].

pub mod configuration;
pub mod confirmation;
pub mod connections;
mod history;
pub mod process;
pub mod publisher;
mod secrets;
pub mod server;

use std::net::SocketAddr;
use std::path::PathBuf;

use gateway_api::envoy_gateway::rate_limit::EnvoyGatewayRateLimit;

/// The settings of the rate limit service.
#[derive(Clone, Debug, PartialEq)]
pub struct RateLimitSettings {
    /// Its section of the configuration file.
    pub service: EnvoyGatewayRateLimit,
    /// Where its configuration is served.
    pub address: SocketAddr,
    /// The path of its binary, if given. Only used when it runs on this host.
    pub program: Option<PathBuf>,
}
