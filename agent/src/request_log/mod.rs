//! Receives the outcome of requests and connections from the proxies, and keeps counts for the last half minute.

pub mod probe;
mod sampling;
pub mod service;
pub mod store;
mod tally;
mod window;
