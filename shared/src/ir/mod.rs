//! The intermediate representation (IR): the listeners, routes and destinations that the input objects translate to.
//!
//! Its serialized form matches the IR of Envoy Gateway v1.9.0, field for field.

pub mod destination;
pub mod extensions;
pub mod form;
pub mod infra;
pub mod listener;
pub mod metadata;
pub mod patch;
pub mod route;
pub mod security;
pub mod served;
pub mod telemetry;
pub mod tls;
pub mod traffic;
mod validation;
pub mod xds;
