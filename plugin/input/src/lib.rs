//! The files that a command names, and how a command fails. The commands and `gateway-tree` share this.

pub mod decoding;
pub mod exit;
pub mod flags;
pub mod input;
