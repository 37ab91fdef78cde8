//! Restores what other and earlier agents have fetched, so that a new agent doesn't need the sources to be up.

pub mod discovery_store;
mod earlier_release;
pub mod restorer;
