//! TLS for the agent's servers, with certificates that are reloaded when their files change and an accept loop that no
//! peer can block, and for the agent's clients.

pub mod client;
pub mod connection;
pub mod http;
pub mod incoming;
pub(crate) mod metrics;
pub mod server_config;

pub(crate) use gateway_probe::clock_skew;

#[cfg(test)]
mod tests;
