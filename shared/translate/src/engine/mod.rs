//! Incremental translation: recorded look-ups, cached results, and assembly of the fragments.

pub mod assembly;
pub(crate) mod changes;
pub(crate) mod dependency;
pub mod memo;
pub mod overlaps;
pub(crate) mod parent_index;
pub mod policy_index;
pub mod precedence;
pub mod view;
