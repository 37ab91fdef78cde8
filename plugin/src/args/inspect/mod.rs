//! The arguments of the commands that inspect proxies.

pub mod config;
pub mod ir;
pub mod log_level;
pub mod logs;
pub mod snapshot;
pub mod stats;
