//! Reads the proxies' own access logs, which have the paths that the agent's history lacks.

pub mod failed;
pub mod lost_paths;
mod paths;
mod reader;
mod request;
mod setup;

pub use self::paths::by_path;
pub use self::reader::{AccessLogReader, LogCoverage, LogSelection};
pub use self::request::AccessLogRequest;
pub use self::setup::{AccessLogFormat, AccessLogSetup};

/// How many lines of each proxy a filter searches. That is more than the kubelet keeps in one file by default.
pub const SEARCHED_TAIL: u32 = 50_000;
