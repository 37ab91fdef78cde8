//! A fleet's infrastructure: the bootstrap of its Envoys and, on Kubernetes, its objects.

mod aliases;
pub mod bootstrap;
pub mod faults;
mod fleet;
mod isolation;
pub mod log_cluster;
pub mod memory;
pub mod object;
mod objects;
mod patch;
mod pod;
pub mod rate_limit;
pub mod render;
pub mod rollout;
pub mod settings;

pub use patch::dropped_patch_fields;
pub use pod::arguments::{LogLevels, log_levels};
pub use pod::tuning::tune_workload;
