//! Variables in paths and header values that don't expand to what their author expects.

pub(super) mod attributes;
pub(super) mod client_address;
pub(super) mod header_patterns;
pub(super) mod header_writes;
pub(super) mod literal;
