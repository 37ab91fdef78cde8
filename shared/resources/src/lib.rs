//! The input: every object translation may look at, as one immutable snapshot with the look-ups it needs.

pub mod aliases;
pub mod crds;
pub mod decode;
pub mod envoy_versions;
pub mod externals;
mod kind;
pub mod questions;
mod raw_objects;
mod read;
pub mod references;
pub mod schema;
mod store;

pub use kind::{Kind, TableChange};
pub use raw_objects::RawObjects;
pub use read::{LookupKey, LookupKind};
pub use store::{Resources, ServiceOwner};
