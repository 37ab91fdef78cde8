//! Installation: the requested options, the cluster's state, the preflight checks, and the steps that apply it.

pub mod apply;
pub mod backup;
pub mod checks;
pub mod differences;
pub mod documents;
mod downgrades;
pub(crate) mod environment;
pub mod facts;
#[cfg(test)]
pub(crate) mod fake_cluster;
pub mod gateway_api;
pub mod live;
pub mod objects;
pub mod platform;
pub mod prompt;
pub mod removal;
pub mod settings;
pub mod skew;
pub mod version;
pub mod waiting;
