//! The request log: proxies send the agent the outcome of requests and connections. An entry has no path, body or
//! header value.
//!
//! Each listener has a few loggers with fixed sampling rates, and a logger's name says how many requests an entry stands
//! for. A runtime layer chooses one logger for each [`SamplingClass`], so a new rate drains no listener, and any agent replica
//! can count a batch without knowing the current rate.

mod classes;
mod filters;
mod ladder;
mod line;
mod loggers;
mod runtime;

pub use classes::SamplingClass;
pub use ladder::{LogSource, SAMPLE_ONE_IN, SamplingLogger};
pub use line::{ConnectionLine, MISDIRECTED_ROUTE, RequestLogLine};
pub use loggers::{COMPLETE_REQUESTS, CONNECTION_SAMPLE, ERRORS, LogStream, OTHERS, REQUEST_SAMPLE};
pub(crate) use loggers::{is_request_log, sampled_logs, unlimited_request_logs};
pub use runtime::{LogWeights, RUNTIME_LAYER};
