//! Re-exports the layers that both the agent and the plugin use: `gateway-shared` without what only the plugin uses.
//!
//! A crate is exported through its `aliases` module, which adds the earlier names of its renamed items.

pub use gateway_api::aliases::{self as api, config, diagnostic, extension_server, isolation, names, status};
pub use gateway_documents::aliases::{reading, yaml};
pub use gateway_documents::{archive_headers, similar};
pub use gateway_explain::aliases::{assumed, inspect, preview, redaction, reports, trace};
pub use gateway_infra::aliases as infra;
pub use gateway_install::aliases as install;
pub use gateway_ir::aliases::{self as ir, merge, values};
pub use gateway_pipeline::aliases as pipeline;
pub use gateway_proto as proto;
pub use gateway_resources::aliases::{self as resources, crds, schema};
pub use gateway_translate::aliases as translate;
pub use gateway_xds::aliases as xds;
#[deprecated]
#[doc(hidden)]
pub use {reports as explain, translate as gatewayapi};
