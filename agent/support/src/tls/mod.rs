//! TLS for the agent's servers, with certificates that are reloaded when their files change and an accept loop that no
//! peer can block, and for the agent's clients.

pub mod client;
pub mod connection;
pub mod generate;
pub mod http;
pub mod incoming;
pub mod metrics;
pub mod server_config;

#[cfg(test)]
mod tests;
