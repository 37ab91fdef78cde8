//! Why one proxy pod isn't ready.

use gateway_api::status::rollout::{FailingPod, FailureReason, RolloutFailure};
use k8s_openapi::api::core::v1::{ContainerStatus, Event, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::fields::{self, RESOURCES};
use super::readiness::{ContainerReason, PodState, UnreadyContainer, condition, is_condition_true, pod_readiness};
use crate::object::InfraKind;

/// For how many seconds a pod may wait for its containers, and then be unready, before that alone is reported.
const MAX_PENDING_SECONDS: i64 = 120;
const MAX_UNREADY_SECONDS: i64 = 60;

/// For how many seconds the exit of a container explains why its successor isn't ready.
const RECENT_EXIT_SECONDS: i64 = 60;

/// The exit code of an Envoy that rejects its arguments or its bootstrap, or lacks a permission at its start.
const STARTUP_ERROR: i32 = 1;

/// The fields that can cause a [`STARTUP_ERROR`].
const STARTUP_FIELDS: [&str; 4] = [
    "spec.extraArgs",
    "spec.bootstrap",
    "container.image",
    "container.securityContext",
];

/// Why `pod` isn't ready; `None` if it is, or may still be starting. `events` are Warning Events about it, and `now` is
/// in seconds since 1970.
pub fn pod_failure(pod: &Pod, events: &[Event], now: i64) -> Option<RolloutFailure> {
    if is_ready(pod) || pod.metadata.deletion_timestamp.is_some() {
        return None;
    }
    let reader = PodReader {
        pod,
        name: pod.metadata.name.as_deref().unwrap_or_default(),
        now,
    };
    let readiness = pod_readiness(pod);
    match readiness.state {
        PodState::Ended { phase, reason, message } => Some(reader.ended(reason.unwrap_or(phase), message)),
        PodState::Unscheduled { reason, message } => {
            Some(reader.unscheduled(reason.unwrap_or("Unschedulable"), message.unwrap_or_default()))
        }
        // The first cause that applies is the most specific one.
        _ => reader
            .failing_container(&readiness.unready_containers)
            .or_else(|| reader.failing_sandbox(events))
            .or_else(|| reader.overdue(&readiness.unready_containers)),
    }
}

pub(super) fn is_ready(pod: &Pod) -> bool {
    is_condition_true(pod, "Ready")
}

pub(super) fn has_phase(pod: &Pod, phase: &str) -> bool {
    pod.status.as_ref().and_then(|status| status.phase.as_deref()) == Some(phase)
}

/// Whether the pod has a node, which hasn't set up its volumes and network yet. Only Events say why.
pub(super) fn waits_for_sandbox(pod: &Pod) -> bool {
    has_phase(pod, "Pending")
        && is_condition_true(pod, "PodScheduled")
        && !is_condition_true(pod, "PodReadyToStartContainers")
}

/// How many seconds before `now` a `time` was; 0 without one.
pub(super) fn seconds_since(time: Option<&Time>, now: i64) -> i64 {
    time.map_or(0, |time| now.saturating_sub(time.0.as_second()))
}

/// The last of `events` with one of `reasons`, and its message.
pub(super) fn last_message<'e>(events: &'e [Event], reasons: &[&str]) -> Option<&'e str> {
    let last = events
        .iter()
        .filter(|event| event.reason.as_deref().is_some_and(|reason| reasons.contains(&reason)))
        .max_by_key(|event| event.last_timestamp.as_ref().map(|time| time.0))?;
    last.message.as_deref()
}

/// The kind of the workload that `pod` belongs to.
fn workload_kind(pod: &Pod) -> InfraKind {
    let mut owners = pod.metadata.owner_references.iter().flatten();
    if owners.any(|owner| owner.kind == "DaemonSet") {
        InfraKind::DaemonSet
    } else {
        InfraKind::Deployment
    }
}

/// When `container` started, if it runs.
fn started_at(container: &ContainerStatus) -> Option<&Time> {
    container.state.as_ref()?.running.as_ref()?.started_at.as_ref()
}

fn is_envoy(container: &UnreadyContainer<'_>) -> bool {
    container.name == "envoy" && !container.is_init
}

/// `cause`, followed by the `message` of Kubernetes if there is one.
fn quoting(cause: String, message: Option<&str>) -> String {
    match message {
        Some(message) if !message.is_empty() => format!("{cause}: {message}"),
        _ => cause,
    }
}

fn memory_limit<'p>(pod: &'p Pod, container_name: &str) -> Option<&'p str> {
    let containers = &pod.spec.as_ref()?.containers;
    let container = containers.iter().find(|container| container.name == container_name)?;
    let limit = container.resources.as_ref()?.limits.as_ref()?.get("memory")?;
    Some(&limit.0)
}

/// Why one container isn't ready.
struct ContainerFailure {
    reason: FailureReason,
    cause: String,
    /// The message of Kubernetes.
    message: Option<String>,
    /// The fields that can cause it, if the container is Envoy's.
    envoy_fields: &'static [&'static str],
}

struct PodReader<'p> {
    pod: &'p Pod,
    name: &'p str,
    now: i64,
}

impl PodReader<'_> {
    fn failure(&self, reason: FailureReason, cause: String, fields: &[&str]) -> RolloutFailure {
        let pod = FailingPod {
            namespace: self.pod.metadata.namespace.clone().unwrap_or_default(),
            name: self.name.to_owned(),
            container: None,
        };
        RolloutFailure {
            pod: Some(pod),
            fields: fields::paths(workload_kind(self.pod), fields),
            ..RolloutFailure::new(reason, cause)
        }
    }

    /// A failure of one container. `envoy_fields` apply if it is Envoy's.
    fn failure_in(
        &self,
        container: &UnreadyContainer<'_>,
        reason: FailureReason,
        cause: String,
        envoy_fields: &[&str],
    ) -> RolloutFailure {
        let mut failure = if is_envoy(container) {
            self.failure(reason, cause, envoy_fields)
        } else {
            let field = fields::for_other_container(container.name, container.is_init);
            self.failure(reason, cause, &[&field])
        };
        if let Some(pod) = &mut failure.pod {
            pod.container = Some(container.name.to_owned());
        }
        failure
    }

    /// The kubelet refused or stopped the pod.
    fn ended(&self, reason: &str, message: Option<&str>) -> RolloutFailure {
        let fields = fields::for_ended_pod(reason, message.unwrap_or_default());
        let cause = quoting(format!("the node doesn't run pod {} ({reason})", self.name), message);
        if fields.is_empty() {
            self.failure(FailureReason::Other, cause, fields)
        } else {
            self.failure(FailureReason::Refused, cause, fields)
        }
    }

    fn unscheduled(&self, reason: &str, message: &str) -> RolloutFailure {
        // The rest says why preemption and resource claims don't help.
        let why = message.split(". ").next().unwrap_or(message).trim_end_matches('.');
        let cause = format!("pod {} can't be scheduled ({reason}): {why}", self.name);
        self.failure(FailureReason::Unschedulable, cause, &fields::for_scheduler_message(why))
    }

    /// The first of `containers` that can't start or keeps exiting.
    fn failing_container(&self, containers: &[UnreadyContainer<'_>]) -> Option<RolloutFailure> {
        containers
            .iter()
            .find_map(|container| self.container_failure(container))
    }

    fn container_failure(&self, container: &UnreadyContainer<'_>) -> Option<RolloutFailure> {
        let ContainerFailure {
            reason,
            cause,
            message,
            envoy_fields,
        } = self.waiting(container).or_else(|| self.exited(container))?;
        Some(RolloutFailure {
            message,
            ..self.failure_in(container, reason, cause, envoy_fields)
        })
    }

    /// A container that the kubelet can't create.
    fn waiting(&self, container: &UnreadyContainer<'_>) -> Option<ContainerFailure> {
        match container.reason {
            ContainerReason::ImagePull { reason, message } => Some(self.image_not_pulled(container, reason, message)),
            ContainerReason::CannotStart { reason, message } => {
                self.not_created(container, reason, message.unwrap_or_default())
            }
            _ => None,
        }
    }

    fn image_not_pulled(
        &self,
        container: &UnreadyContainer<'_>,
        reason: &str,
        message: Option<&str>,
    ) -> ContainerFailure {
        let reason = match reason {
            // The kubelet alternates between the two.
            "ErrImagePull" => "ImagePullBackOff",
            reason => reason,
        };
        ContainerFailure {
            reason: FailureReason::ImagePull,
            cause: format!(
                "pod {} can't pull the image {} ({reason}){}",
                self.name,
                container.image,
                self.pull_secret_note(container)
            ),
            message: message.map(str::to_owned),
            envoy_fields: &["container.image", "container.imageRepository", "pod.imagePullSecrets"],
        }
    }

    /// Which pull Secrets the pod depends on. The kubelet skips a missing one without saying so in the pod's status.
    fn pull_secret_note(&self, container: &UnreadyContainer<'_>) -> String {
        let references = self
            .pod
            .spec
            .as_ref()
            .and_then(|spec| spec.image_pull_secrets.as_deref());
        let names: Vec<&str> = references
            .unwrap_or_default()
            .iter()
            .map(|secret| secret.name.as_str())
            .collect();
        if !names.is_empty() {
            let namespace = self.pod.metadata.namespace.as_deref().unwrap_or_default();
            format!(
                "; its pull Secret {} must exist in namespace {namespace}",
                names.join(", ")
            )
        } else if container.name == "shutdown-manager" {
            "; it has no pull Secret, which the installation's value imagePullSecrets sets".to_owned()
        } else {
            String::new()
        }
    }

    fn not_created(&self, container: &UnreadyContainer<'_>, reason: &str, message: &str) -> Option<ContainerFailure> {
        let name = self.name;
        if !matches!(reason, "CreateContainerConfigError" | "CreateContainerError") {
            return None;
        }
        Some(ContainerFailure {
            reason: FailureReason::ContainerConfig,
            cause: format!(
                "container {} of pod {name} can't be created ({reason}): {message}",
                container.name
            ),
            message: None,
            envoy_fields: fields::for_creation_message(message),
        })
    }

    /// A container that keeps exiting. It runs between two exits, so the previous exit is reported for a while.
    fn exited(&self, container: &UnreadyContainer<'_>) -> Option<ContainerFailure> {
        let is_running = match container.reason {
            ContainerReason::Unknown => return None,
            ContainerReason::Running { .. } => true,
            _ => false,
        };
        let exit = container.last_exit()?;
        if is_running && seconds_since(exit.finished_at.as_ref(), self.now) > RECENT_EXIT_SECONDS {
            return None;
        }

        let subject = format!("container {} of pod {}", container.name, self.name);
        let message = match exit.reason.as_deref() {
            Some("StartError") => exit.message.clone(),
            _ => None,
        };
        if exit.reason.as_deref() == Some("OOMKilled") || message.as_ref().is_some_and(|text| text.contains("OOM")) {
            let mut cause = format!("{subject} ran out of memory (OOMKilled)");
            if let Some(limit) = memory_limit(self.pod, container.name) {
                cause.push_str(&format!("; its memory limit is {limit}"));
            }
            return Some(ContainerFailure {
                reason: FailureReason::OutOfMemory,
                cause,
                message,
                envoy_fields: &[RESOURCES],
            });
        }

        // The restart count lacks the last exit until the container runs again.
        let exits = container.restart_count.saturating_add(i32::from(!is_running));
        if exits <= 1 {
            return None;
        }
        Some(ContainerFailure {
            reason: FailureReason::CrashLoop,
            cause: format!(
                "{subject} keeps exiting with code {} (CrashLoopBackOff)",
                exit.exit_code
            ),
            message,
            envoy_fields: if exit.exit_code == STARTUP_ERROR {
                &STARTUP_FIELDS
            } else {
                &[]
            },
        })
    }

    /// The node can't set up the pod's volumes or network, according to `events`.
    fn failing_sandbox(&self, events: &[Event]) -> Option<RolloutFailure> {
        if !waits_for_sandbox(self.pod) {
            return None;
        }

        // A busy kubelet reports that its cache is behind, and then mounts the volume.
        if let Some(message) = last_message(events, &["FailedMount", "FailedAttachVolume"])
            && !message.contains("failed to sync")
        {
            let field = fields::for_mount_message(message);
            let cause = format!("pod {} can't mount a volume: {message}", self.name);
            return Some(self.failure(FailureReason::Volume, cause, field.as_deref().as_slice()));
        }

        let message = last_message(events, &["FailedCreatePodSandBox", "NetworkNotReady"])?;
        let failure = if message.contains("OOM") {
            let cause = format!(
                "pod {} ran out of memory while its sandbox was created (OOMKilled)",
                self.name
            );
            self.failure(FailureReason::OutOfMemory, cause, &[RESOURCES])
        } else {
            let cause = format!("the node can't create the sandbox or the network of pod {}", self.name);
            self.failure(FailureReason::Other, cause, &[])
        };
        Some(RolloutFailure {
            message: Some(message.to_owned()),
            ..failure
        })
    }

    /// A pod that takes too long. `unready` are its containers that aren't ready.
    fn overdue(&self, unready: &[UnreadyContainer<'_>]) -> Option<RolloutFailure> {
        if has_phase(self.pod, "Running") {
            self.unready_too_long(unready)
        } else {
            self.pending_too_long(unready)
        }
    }

    fn pending_too_long(&self, unready: &[UnreadyContainer<'_>]) -> Option<RolloutFailure> {
        let age = seconds_since(self.pod.metadata.creation_timestamp.as_ref(), self.now);
        if age <= MAX_PENDING_SECONDS {
            return None;
        }
        let cause = format!(
            "pod {} hasn't started its containers within {MAX_PENDING_SECONDS} s",
            self.name
        );
        for container in unready {
            match container.reason {
                ContainerReason::Running { .. } if container.is_init => {
                    let cause = format!("{cause}: it waits for the init container {}", container.name);
                    return Some(self.failure_in(container, FailureReason::Other, cause, &[]));
                }
                ContainerReason::CannotStart { reason, message } => {
                    let cause = quoting(format!("{cause} ({reason})"), message);
                    return Some(self.failure(FailureReason::Other, cause, &[]));
                }
                _ => {}
            }
        }
        Some(self.failure(FailureReason::Other, cause, &[]))
    }

    /// The time is measured from the last start of a container, or from the last change of readiness if that is later.
    fn unready_too_long(&self, unready: &[UnreadyContainer<'_>]) -> Option<RolloutFailure> {
        let ready = condition(self.pod, "Ready")?;
        let containers = self.pod.status.as_ref()?.container_statuses.iter().flatten();
        let times = containers.filter_map(started_at).chain(&ready.last_transition_time);
        let unready_seconds = times.map(|time| seconds_since(Some(time), self.now)).min()?;
        if unready_seconds <= MAX_UNREADY_SECONDS {
            return None;
        }

        let cause = format!(
            "pod {} runs, and hasn't been ready for more than {MAX_UNREADY_SECONDS} s",
            self.name
        );
        if unready.iter().any(is_envoy) {
            return Some(RolloutFailure {
                message: ready.message.clone(),
                ..self.failure(FailureReason::NotReady, cause, &["spec.bootstrap"])
            });
        }

        // Envoy is ready. The pod waits for another container, a readiness gate or its node.
        let cause = match &ready.reason {
            Some(reason) => format!("{cause} ({reason})"),
            None => cause,
        };
        let cause = quoting(cause, ready.message.as_deref());
        Some(match unready.first() {
            Some(container) => self.failure_in(container, FailureReason::Other, cause, &[]),
            None => self.failure(FailureReason::Other, cause, &[]),
        })
    }
}
