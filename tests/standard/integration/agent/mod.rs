//! A whole agent: it reads manifests from a watched folder, calls other servers, and serves a client that acts as Envoy.

mod bundle;
mod extension_policy_targets;
mod extension_server;
mod links;
mod live_change;
pub(crate) mod oidc_issuer;
mod quarantine;
mod version;
