//! Judges recent traffic by its counts, and explains it: one finding for each cause, on the object and field to change.

mod backend_tls;
mod backends;
mod endpoints;
pub mod findings;
mod history;
pub(crate) mod layer4;
mod limits;
pub mod listeners;
pub mod probes;
pub(crate) mod refusals;
pub mod rule;
mod scripts;
pub mod services;
pub(crate) mod stages;
pub(crate) mod waiting;
