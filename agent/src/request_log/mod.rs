//! Receives the outcome of requests and connections from the proxies, and keeps counts for the last half minute.

mod fleet_traffic;
mod moment;
pub mod probe;
mod proxy_clock;
mod sampling;
pub mod service;
pub mod store;
mod tally;
mod window;
