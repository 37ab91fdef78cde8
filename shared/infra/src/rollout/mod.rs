//! Reads from a workload, its pods and their Events why proxies don't start, and which EnvoyProxy field decides it.

mod decode;
mod fields;
mod pod;
mod readiness;
#[cfg(test)]
mod tests;
mod workload;

pub use decode::{decode_event, decode_pod};
pub use pod::pod_failure;
pub use readiness::{ContainerReason, PodReadiness, PodState, UnreadyContainer, pod_readiness};
pub use workload::{Observation, UnfinishedWorkload};
