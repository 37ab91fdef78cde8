//! How the IR serializes absent values and byte strings.

pub(super) mod absence;
pub mod bytes;
