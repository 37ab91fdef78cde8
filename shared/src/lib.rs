//! The released Rust API of the pure core, for programs outside this workspace. It re-exports the crates below `shared/`
//! under stable paths, and keeps the earlier names of renamed items. `make released-api` checks that none is lost.
//!
//! The workspace itself imports the crates that define the items.

#![expect(missing_docs, reason = "the modules only repeat those of the other crates")]

pub mod api;
pub mod assumed;
pub mod infra;
pub mod inspect;
pub mod install;
pub mod ir;
pub mod pipeline;
pub mod preview;
pub mod reading;
pub mod redaction;
pub mod reports;
pub mod resources;
pub mod trace;
pub mod translate;
pub mod xds;

pub use gateway_convert as convert;
pub use gateway_documents::{archive_headers, similar, yaml};

pub mod proto {
    pub use gateway_proto::*;

    #[expect(hidden_glob_reexports, reason = "not released")]
    mod request_log {}
}

pub use self::api::{config, diagnostic, extension_server, isolation, names, status};
pub use self::ir::{merge, values};
pub use self::resources::{crds, schema};
#[deprecated]
#[doc(hidden)]
pub use self::{reports as explain, translate as gatewayapi};
