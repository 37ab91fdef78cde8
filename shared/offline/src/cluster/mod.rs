//! Translates, previews and traces with the objects that the caller may read in a cluster.

pub mod foreign_preview;
pub mod preview;
pub mod stand_in_gateway;
pub(crate) mod stand_ins;
#[cfg(test)]
mod tests;
pub mod trace;
pub mod translation;
