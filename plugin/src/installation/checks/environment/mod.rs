//! Checks of what the cluster does to an installation's pods.

pub(crate) mod admission;
pub(crate) mod namespaces;
pub(crate) mod proxies;
