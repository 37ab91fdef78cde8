//! Policies: attachment, precedence, and the handling of settings that aren't enforced.

pub mod attachment;
pub mod backend_tls;
mod backend_traffic;
pub(super) mod client_traffic;
pub mod cluster_settings;
pub mod enforcement;
mod extension;
pub mod extension_server;
pub mod forward_auth;
pub mod left_out;
pub(super) mod patch;
pub mod placement;
pub mod routing;
pub mod security;
mod setting_fault;
pub(crate) mod string_match;
pub mod unapplied_patches;

#[cfg(test)]
mod tests;
