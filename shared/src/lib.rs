//! The released Rust API of the pure core, for programs outside this workspace. It lists each item that is promised, under a
//! stable path. `make released-api` checks that none is lost.
//!
//! The workspace itself imports the crates that define the items.

#![expect(missing_docs, reason = "the modules only repeat those of the other crates")]
#![expect(deprecated, reason = "it exports the deprecated items")]

pub mod api;
pub mod convert;
pub mod infra;
pub mod inspect;
pub mod install;
pub mod ir;
pub mod pipeline;
pub mod preview;
pub mod proto;
pub mod redaction;
mod released;
pub mod reports;
pub mod resources;
pub mod trace;
pub mod translate;
pub mod xds;

pub use crate::api::{config, diagnostic, extension_server, isolation, names, status};
pub use crate::ir::{merge, values};
pub use crate::resources::{crds, schema};

#[doc(hidden)]
pub use crate::released::names::root::{explain, gatewayapi};

pub mod archive_headers {
    pub use gateway_documents::archive_headers::HeaderLimit;
}

pub mod similar {
    pub use gateway_documents::similar::{max_distance, similar};
}

pub mod yaml {
    pub use gateway_documents::yaml::{Budget, Error, FILE_BYTES, Limit, check_json, documents, embedded, file};
}

pub mod reading {
    pub use gateway_documents::reading::{ReadError, ReadErrorKind, field_names, read, read_with_unknown_fields};

    #[doc(hidden)]
    pub use crate::released::names::reading::read_noting;
}

pub mod assumed {
    pub use gateway_evidence::assumed::{
        ASSUMED_ADDRESS, READY_PODS, add_stand_ins, assume_oidc_hmac_secret, assume_ready_endpoints,
        placeholder_endpoint_slice,
    };

    #[doc(hidden)]
    pub use crate::released::names::assumed::{cookie_key, ready_pods};
}
