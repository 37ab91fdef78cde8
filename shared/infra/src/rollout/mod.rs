//! Reads from a workload, its pods and their Events why proxies don't start, and which EnvoyProxy field decides it.

mod fields;
mod pod;
#[cfg(test)]
mod tests;
mod workload;

pub use pod::pod_failure;
pub use workload::{Observation, UnfinishedWorkload};
