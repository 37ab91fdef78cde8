//! Authentication, authorization and credential filters.

pub(super) mod api_key_auth;
pub(in crate::xds) mod authorization;
pub(super) mod basic_auth;
pub(super) mod cors;
pub(in crate::xds) mod credential_injector;
pub(super) mod csrf;
pub(in crate::xds) mod ext_auth;
pub(in crate::xds) mod geo_ip;
pub(in crate::xds) mod jwt;
pub(in crate::xds) mod oidc;
