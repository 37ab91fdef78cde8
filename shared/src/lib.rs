//! The pure core of the gateway: no IO, no clock, no randomness.
//!
//! Modules stand in the order data flows through them; a module imports only what stands above it.

#[macro_use]
extern crate macro_rules_attribute;
#[macro_use]
mod serde_object;

pub mod api;
pub mod config;
pub mod crds;
pub mod diagnostic;
pub mod explain;
pub mod extension_server;
pub mod gatewayapi;
pub mod infra;
pub mod inspect;
pub mod install;
pub mod ir;
pub mod isolation;
pub mod merge;
pub mod names;
pub mod pipeline;
pub mod preview;
pub mod proto;
pub mod reading;
pub mod redaction;
pub mod resources;
pub mod schema;
mod similar;
pub mod status;
pub mod trace;
pub mod values;
pub mod xds;
pub mod yaml;
