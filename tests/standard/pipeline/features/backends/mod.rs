//! Services, Backends and their clusters.

mod app_protocol;
mod backend_resource;
mod backend_tls;
mod broken_backends;
mod cluster_settings;
#[cfg(test)]
mod followed_endpoints;
mod lean_profile;
mod reference_grant;
mod service_import;
mod services;
