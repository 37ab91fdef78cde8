//! Renders the resources, stats and log levels of proxies.

pub mod levels;
pub mod resources;
pub mod traffic;
