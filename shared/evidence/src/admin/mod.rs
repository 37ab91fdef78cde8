//! Turns the responses of Envoy's admin interface into evidence, for the agent and for the plugin without one.

pub mod clusters;
pub mod config_dump;
pub mod load;

pub use gateway_envoy_process::{responses, stats};
