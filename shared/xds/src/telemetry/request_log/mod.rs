//! The request log: proxies send the agent the outcome of requests and connections. An entry has no path, body or
//! header value.
//!
//! A token bucket for each [`LogClass`] bounds what the log costs Envoy. Below its rate the log is complete. A random sample
//! that bypasses the buckets shows how much is missing above it.

mod buckets;
mod line;
mod loggers;

pub use buckets::{LogClass, TOKEN_BUCKET_TYPE_URL};
pub use line::{ConnectionLine, MISDIRECTED_ROUTE, RequestLogLine};
pub use loggers::{CONNECTION_SAMPLE, CONNECTIONS, ERRORS, LogStream, OTHERS, REQUEST_SAMPLE, REQUESTS, SAMPLE_ONE_IN};
pub(crate) use loggers::{connection_logs, request_logs, unlimited_request_logs};
