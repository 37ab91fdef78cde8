//! Runs fleets, and handles all interaction with their proxies other than xDS.

pub mod admin_client;
pub mod host;
pub mod kube;
pub mod remote;
pub mod shutdown_manager;
pub mod topology_webhook;
mod webhook_scope;
