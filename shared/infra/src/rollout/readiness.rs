//! Reads from a pod's status why the pod isn't ready. Each caller words the result for its own kind of pod.

use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStateWaiting, ContainerStatus, Pod, PodCondition};

/// Whether a pod is ready, and why not.
#[derive(Clone, Debug, PartialEq)]
pub struct PodReadiness<'p> {
    /// The state of the pod as a whole.
    pub state: PodState<'p>,
    /// The containers that aren't ready, init containers first. A pod that ends or has ended can have some too.
    pub unready_containers: Vec<UnreadyContainer<'p>>,
}

/// The state of a pod. If several apply, it is the first of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PodState<'p> {
    /// The pod will never run again.
    Ended {
        /// `Succeeded` or `Failed`.
        phase: &'p str,
        /// Why the kubelet refused or stopped the pod, such as `Evicted`.
        reason: Option<&'p str>,
        /// The kubelet's message.
        message: Option<&'p str>,
    },
    /// The pod is being deleted.
    Terminating,
    /// The pod is ready.
    Ready,
    /// The scheduler has found no node.
    Unscheduled {
        /// The scheduler's reason, such as `Unschedulable`.
        reason: Option<&'p str>,
        /// The scheduler's message.
        message: Option<&'p str>,
    },
    /// At least one container isn't ready.
    ContainersUnready,
    /// Every container is ready. A readiness gate or the node keeps the pod unready.
    Gated {
        /// The message of the `Ready` condition.
        message: Option<&'p str>,
    },
    /// The kubelet hasn't reported on the pod yet.
    Pending,
}

/// A container that isn't ready.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct UnreadyContainer<'p> {
    /// The container's name.
    pub name: &'p str,
    /// The image, as the kubelet reports it.
    pub image: &'p str,
    /// Whether it is an init container.
    pub is_init: bool,
    /// Why it isn't ready.
    pub reason: ContainerReason<'p>,
    /// How often it was restarted. A restart that is still due isn't counted.
    pub restart_count: i32,
    /// How it exited before its last restart, or before the restart that is due.
    pub previous_exit: Option<&'p ContainerStateTerminated>,
}

/// Why a container isn't ready.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ContainerReason<'p> {
    /// The kubelet is creating it, or waits for the init containers.
    Starting {
        /// The kubelet's message.
        message: Option<&'p str>,
    },
    /// Its image can't be pulled.
    ImagePull {
        /// The kubelet's reason, such as `ImagePullBackOff`.
        reason: &'p str,
        /// The kubelet's message.
        message: Option<&'p str>,
    },
    /// It can't be created or started for another reason.
    CannotStart {
        /// The kubelet's reason, such as `CreateContainerConfigError`.
        reason: &'p str,
        /// The kubelet's message.
        message: Option<&'p str>,
    },
    /// It runs.
    Running {
        /// Whether it has passed its startup probe, or has none.
        has_started: bool,
    },
    /// It has exited.
    Exited(&'p ContainerStateTerminated),
    /// It has exited repeatedly, and the kubelet delays its restart.
    CrashLoopBackOff,
    /// The kubelet reports no state.
    Unknown,
}

impl<'p> UnreadyContainer<'p> {
    /// The container's most recent exit.
    pub fn last_exit(&self) -> Option<&'p ContainerStateTerminated> {
        match self.reason {
            ContainerReason::Exited(exit) => Some(exit),
            _ => self.previous_exit,
        }
    }
}

/// Reads the status of `pod`.
pub fn pod_readiness(pod: &Pod) -> PodReadiness<'_> {
    let unready_containers = unready_containers(pod);
    PodReadiness {
        state: pod_state(pod, &unready_containers),
        unready_containers,
    }
}

pub(super) fn condition<'p>(pod: &'p Pod, name: &str) -> Option<&'p PodCondition> {
    let conditions = pod.status.as_ref()?.conditions.as_ref()?;
    conditions.iter().find(|condition| condition.type_ == name)
}

pub(super) fn is_condition_true(pod: &Pod, name: &str) -> bool {
    condition(pod, name).is_some_and(|condition| condition.status == "True")
}

fn pod_state<'p>(pod: &'p Pod, unready_containers: &[UnreadyContainer<'p>]) -> PodState<'p> {
    if let Some(status) = &pod.status
        && let Some(phase @ ("Succeeded" | "Failed")) = status.phase.as_deref()
    {
        return PodState::Ended {
            phase,
            reason: status.reason.as_deref(),
            message: status.message.as_deref(),
        };
    }
    if pod.metadata.deletion_timestamp.is_some() {
        return PodState::Terminating;
    }
    if is_condition_true(pod, "Ready") {
        return PodState::Ready;
    }
    if let Some(scheduled) = condition(pod, "PodScheduled")
        && scheduled.status == "False"
    {
        return PodState::Unscheduled {
            reason: scheduled.reason.as_deref(),
            message: scheduled.message.as_deref(),
        };
    }
    if !unready_containers.is_empty() {
        return PodState::ContainersUnready;
    }
    if let Some(status) = &pod.status
        && status.container_statuses.is_some()
        && let Some(ready) = condition(pod, "Ready")
    {
        return PodState::Gated {
            message: ready.message.as_deref(),
        };
    }
    PodState::Pending
}

fn unready_containers(pod: &Pod) -> Vec<UnreadyContainer<'_>> {
    let Some(status) = &pod.status else {
        return Vec::new();
    };

    let mut unready = Vec::new();
    for (containers, is_init) in [
        (&status.init_container_statuses, true),
        (&status.container_statuses, false),
    ] {
        for container in containers.iter().flatten() {
            if container.ready {
                continue;
            }
            unready.push(UnreadyContainer {
                name: &container.name,
                image: &container.image,
                is_init,
                reason: container_reason(container),
                restart_count: container.restart_count,
                previous_exit: container.last_state.as_ref().and_then(|last| last.terminated.as_ref()),
            });
        }
    }
    unready
}

fn container_reason(container: &ContainerStatus) -> ContainerReason<'_> {
    let Some(state) = &container.state else {
        return ContainerReason::Unknown;
    };
    if let Some(exit) = &state.terminated {
        ContainerReason::Exited(exit)
    } else if let Some(waiting) = &state.waiting {
        waiting_reason(waiting)
    } else if state.running.is_some() {
        ContainerReason::Running {
            has_started: container.started == Some(true),
        }
    } else {
        ContainerReason::Unknown
    }
}

fn waiting_reason(waiting: &ContainerStateWaiting) -> ContainerReason<'_> {
    let message = waiting.message.as_deref();
    match waiting.reason.as_deref() {
        None | Some("ContainerCreating" | "PodInitializing") => ContainerReason::Starting { message },
        Some("CrashLoopBackOff") => ContainerReason::CrashLoopBackOff,
        Some(reason) if is_pull_failure(reason) => ContainerReason::ImagePull { reason, message },
        Some(reason) => ContainerReason::CannotStart { reason, message },
    }
}

/// Most of these reasons have the word, such as `ErrImagePull`, `ImagePullBackOff` and `InvalidImageName`.
fn is_pull_failure(reason: &str) -> bool {
    reason.contains("Image") || matches!(reason, "RegistryUnavailable" | "SignatureValidationFailed")
}
