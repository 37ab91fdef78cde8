//! Renders the resources, stats and log levels of proxies.

pub mod levels;
pub mod requests;
pub mod resources;
pub mod timeline;
pub mod traffic;
