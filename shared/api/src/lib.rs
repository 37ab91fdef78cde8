//! Typed objects: Gateway API kinds and `gateway.envoyproxy.io` kinds, one file per kind. Beside them are the
//! values that every layer shares: the configuration, generated names, diagnostics and status conditions.
//!
//! An object holds only what its author wrote: manifests from files don't pass through an API server, so defaults are
//! not filled in. Where the API has a default, a method of the type returns the effective value.

#[macro_use]
extern crate macro_rules_attribute;
#[macro_use]
mod serde_object;

mod aliases;
pub mod any_object;
pub mod backend;
pub mod backend_traffic_policy;
pub mod client_traffic_policy;
pub mod config;
pub mod diagnostic;
pub mod duration;
pub mod envoy_extension_policy;
pub mod envoy_gateway;
pub mod envoy_patch_policy;
pub mod envoy_proxy;
pub mod extension_server;
pub mod gateway_api;
pub mod http_route_filter;
pub mod isolation;
pub mod kinds;
pub mod kubernetes;
pub mod names;
pub mod policy;
pub mod raw_object;
pub mod schema;
pub mod security_policy;
pub mod status;
pub mod string_match;
pub mod unknown_fields;
