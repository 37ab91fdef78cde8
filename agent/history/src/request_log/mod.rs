//! Receives the outcome of requests and connections from the proxies, and keeps their counts for an hour.

mod backends;
mod fleet_traffic;
mod moment;
pub mod probe;
mod proxy_clock;
pub mod rates;
pub mod replica_history;
pub mod roster;
mod route_traffic;

mod sampling;
pub mod service;
pub mod store;
mod tally;
mod traffic;
mod window;
