//! Indexes that let a report decide about one object without a scan of all others. Each is built on first use.

pub(crate) mod host_routes;
mod listeners;
pub(crate) mod memo;
pub(crate) mod names;
mod remarks;
pub(crate) mod resource_sets;
