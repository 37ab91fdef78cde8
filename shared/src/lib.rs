//! The pure core of the gateway: no IO, no clock, no randomness. This crate only re-exports its layers.

pub use gateway_api::{self as api, config, diagnostic, extension_server, isolation, names, status};
pub use gateway_documents::{reading, yaml};
pub use gateway_explain::{assumed, inspect, preview, redaction, reports, trace};
pub use gateway_infra as infra;
pub use gateway_install as install;
pub use gateway_ir::{self as ir, merge, values};
pub use gateway_pipeline as pipeline;
pub use gateway_proto as proto;
pub use gateway_resources::{self as resources, crds, schema};
pub use gateway_translate as translate;
pub use gateway_xds as xds;
