//! The xDS server: each fleet's snapshot, the protocol, and each proxy's ACKs and NACKs.
//!
//! [`cache`] holds one snapshot for each IR key. [`protocol::stream`] is the protocol as a state machine without IO: it
//! receives requests and snapshots and is polled for the next response; [`protocol::delta`] and [`protocol::sotw`]
//! adapt it to the two protocol variants, and [`protocol::push`] decides what can be sent now and what has to wait.
//! [`session`] drives one state machine from one gRPC stream, [`service`] is the gRPC server, and [`ledger`] records
//! what every proxy acknowledged or rejected. In a burst, `pace` decides when a stream gets the next snapshot.
//! Before that, `rate_limit_wait` keeps a snapshot back until the rate limit service has its rules.
//! [`trial`] asks a proxy whether it would accept a resource.

pub mod authentication;
pub mod cache;
mod grpc;
pub mod ledger;
mod log_layer;
pub mod metrics;
pub mod node;
mod pace;
pub mod protocol;
mod rate_limit_wait;
pub mod request_log;
pub mod service;
pub mod session;
pub mod tls;
pub mod trial;

mod token_cache;

#[cfg(test)]
mod fake_envoy;
#[cfg(test)]
mod tests;
