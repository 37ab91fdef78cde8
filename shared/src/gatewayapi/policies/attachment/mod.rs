//! From the policies on an object and above it to what counts there, the same way for every kind.

pub mod applied;
pub(crate) mod apply;
pub mod attached;
pub mod decision;
pub(super) mod deprecated;
pub mod of_listener;
pub mod of_route;
pub(super) mod source;
pub mod spec;
