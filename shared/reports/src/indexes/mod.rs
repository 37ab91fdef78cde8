//! Indexes that let a report decide about one object without a scan of all others. Each is built on first use.

pub(crate) mod generated;
pub(crate) mod host_routes;
pub(crate) mod index;
mod listeners;
pub(crate) mod names;
pub(crate) mod of_context;
mod remarks;
pub(crate) mod resource_sets;
mod suggestions;
pub(crate) mod values;
