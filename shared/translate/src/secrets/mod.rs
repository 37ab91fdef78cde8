//! Reads TLS certificates, keys and CAs from Secrets and ConfigMaps.

pub(super) mod ca_certificates;
pub(super) mod certificate_cache;
pub(super) mod certificates;
mod der;
pub(super) mod frontend_validation;
pub(super) mod gateway_tls;
mod leaf_usage;
mod ocsp_response;
pub(super) mod pem_blocks;
pub(super) mod policy_refs;
pub(super) mod private_key;
pub mod redacted;
pub(super) mod sds;
pub(super) mod upstream_ca;

pub use self::ca_certificates::ca_bundle;
pub use self::certificates::{CLOCK_SKEW_SECONDS, starts_too_late};
pub use self::sds::SDS_SECRET_TYPE;
