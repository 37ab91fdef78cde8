//! Serialization helpers for the IR: absent values, byte strings, key-value pairs.

pub(super) mod absence;
pub mod bytes;
pub mod map_entry;
