//! The daemon as a library, so that tests can run all of it in one process.

pub mod access;
pub mod admin;
pub mod certificates;
pub mod cluster;
pub mod dashboard;
pub mod events;
pub mod evidence;
pub mod extension_servers;
pub mod externals;
pub mod infra;
pub mod leader;
pub mod lifecycle;
pub mod metrics;
mod paging;
pub mod program;
pub mod provider;
pub mod query_service;
pub mod rate_limit;
pub mod request_log;
pub mod runtime;
pub mod serving;
pub mod status_writer;
pub mod telemetry;
pub mod tls;
pub mod translation;
pub mod xds;
