//! Receives the outcome of requests and connections from the proxies, and keeps their counts for an hour.

pub(crate) mod backends;
mod batch;
mod fleet_traffic;
mod metering;
mod moment;
pub mod own_requests;
pub mod probe;
mod proxy_clock;
mod proxy_header;
pub mod replica_history;
pub mod roster;
mod route_traffic;
pub mod service;
pub mod store;
mod tally;
mod traffic;
mod window;
