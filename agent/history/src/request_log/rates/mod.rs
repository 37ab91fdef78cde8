//! Sets the sampling rates of the proxies' request logs.
//!
//! Each worker thread of a proxy sends its log to any replica, and only the replica with the proxy's xDS stream can set
//! its rates. So each replica decides from what it receives, and tells the others what it can't set itself.

mod controller;
mod meter;
mod shared;
pub mod task;
mod wishes;

pub use controller::ClassCounts;
pub use shared::LogRates;
