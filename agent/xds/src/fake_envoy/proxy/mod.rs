//! What Envoy does on a delta ADS stream, without IO and in simulated time.
//!
//! The benchmark of many proxies includes this folder with `#[path]`, so it imports nothing else from its crate.

mod clusters;
mod listeners;
pub(crate) mod resource;
pub(crate) mod state;
mod subscription;
