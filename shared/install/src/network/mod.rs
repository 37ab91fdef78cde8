//! How an installation's pods are reached.

pub(crate) mod policies;
pub(crate) mod ports;
