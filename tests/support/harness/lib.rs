//! What the tests share: a whole agent in one process, a real xDS client, the real Envoy, and something behind it.

pub mod agent;
pub mod backend;
pub mod benchmark;
pub mod browser;
pub mod cases;
pub mod catalogue_backends;
pub mod certificates;
pub mod client;
pub mod conversion;
pub mod envoy;
pub mod envoy_validator;
pub mod extension_server;
pub mod flux;
pub mod grpc;
pub mod helm;
pub mod host;
pub mod host_admin;
pub mod json_merge;
pub mod load;
pub mod mistakes;
pub mod oidc;
pub mod plugin;
pub mod ports;
pub mod prometheus;
pub mod proxy_config;
pub mod rng;
pub mod tools;
pub mod traffic;
pub mod transcript;
pub mod value_fragments;
pub mod wait;
pub mod xds_client;
pub mod xds_server;

pub use gateway_demo as echo;
pub use gateway_pipeline_tests::{contains, invariants, manifests, policies, proto_descriptors};
