//! JSON patches of finished resources.
//!
//! A patch that finds nothing to patch is skipped, because any team can cause that. An invalid patch stops its policy: none
//! of the policy's patches is applied.

mod cache;
mod dependence;
mod locations;
mod name_index;
mod names;
mod parts;
mod patcher;
mod policy;
mod selection;

pub(super) use cache::PatchCache;

#[cfg(test)]
mod tests;
