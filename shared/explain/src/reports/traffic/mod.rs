//! Judges recent traffic by its counts, and explains it: one finding for each cause, on the object and field to change.

mod backend_tls;
mod backends;
pub mod cause;
mod endpoints;
pub(crate) mod findings;
pub(crate) mod health;
mod history;
pub(crate) mod layer4;
mod limits;
pub(crate) mod listeners;
pub mod probes;
pub(crate) mod refusals;
pub(crate) mod rule;
mod scripts;
pub(crate) mod services;
pub(crate) mod stages;
pub(super) mod waiting;

pub(crate) use listeners::request_headers;
