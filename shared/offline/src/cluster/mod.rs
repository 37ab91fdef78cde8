//! Translates, previews and traces with the objects that the caller may read in a cluster.

pub mod preview;
pub(crate) mod stand_ins;
#[cfg(test)]
mod tests;
pub mod trace;
pub mod translation;
