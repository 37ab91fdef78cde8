//! Access logs and tracing.

pub(super) mod access_log;
pub(super) mod log_cluster;
pub mod request_log;
pub(super) mod tracing;
