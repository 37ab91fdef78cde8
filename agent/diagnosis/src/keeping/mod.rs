//! The tasks that keep the history whole while our own pods and processes come and go.

pub mod checkpoint;
pub mod hand_over;
pub mod ready_proxies;
