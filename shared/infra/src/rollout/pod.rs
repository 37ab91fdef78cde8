//! Why one proxy pod isn't ready.

use gateway_api::status::rollout::{FailingPod, FailureReason, RolloutFailure};
use k8s_openapi::api::core::v1::{ContainerStatus, Event, Pod, PodCondition};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::fields::{self, RESOURCES, SECURITY};
use crate::object::InfraKind;

/// For how many seconds a pod may wait for its containers, and then be unready, before that alone is reported.
const MAX_PENDING_SECONDS: i64 = 120;
const MAX_UNREADY_SECONDS: i64 = 60;

/// For how many seconds the exit of a container explains why its successor isn't ready.
const RECENT_EXIT_SECONDS: i64 = 60;

/// The volumes of every proxy pod, as the kubelet's messages name them. No EnvoyProxy field defines them.
const OWN_VOLUMES: [&str; 3] = ["volume \"certs\"", "volume \"sds\"", "volume \"sa-token\""];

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
    let reported = reader
        .rejected()
        .or_else(|| reader.unscheduled())
        .or_else(|| reader.of_containers());
    reported
        .or_else(|| reader.of_events(events))
        .or_else(|| reader.overdue())
}

pub(super) fn is_ready(pod: &Pod) -> bool {
    condition(pod, "Ready").is_some_and(|it| it.status == "True")
}

pub(super) fn has_phase(pod: &Pod, phase: &str) -> bool {
    pod.status.as_ref().and_then(|status| status.phase.as_deref()) == Some(phase)
}

/// Whether the pod has a node, which hasn't set up its volumes and network yet. Only Events say why.
pub(super) fn waits_for_sandbox(pod: &Pod) -> bool {
    let is_true = |name| condition(pod, name).is_some_and(|it| it.status == "True");
    has_phase(pod, "Pending") && is_true("PodScheduled") && !is_true("PodReadyToStartContainers")
}

/// How many seconds before `now` a `time` was; 0 without one.
pub(super) fn seconds_since(time: Option<&Time>, now: i64) -> i64 {
    time.map_or(0, |time| now.saturating_sub(time.0.as_second()))
}

/// The last of `events` with one of `reasons`, and its message.
pub(super) fn last_message<'e>(events: &'e [Event], reasons: &[&str]) -> Option<&'e str> {
    let with_reason = events
        .iter()
        .filter(|it| it.reason.as_deref().is_some_and(|reason| reasons.contains(&reason)));
    with_reason
        .max_by_key(|it| it.last_timestamp.as_ref().map(|time| time.0))?
        .message
        .as_deref()
}

fn condition<'p>(pod: &'p Pod, name: &str) -> Option<&'p PodCondition> {
    pod.status
        .as_ref()?
        .conditions
        .iter()
        .flatten()
        .find(|it| it.type_ == name)
}

/// What a container is for, which decides the fields that configure it.
#[derive(Clone, Copy)]
enum Role {
    Envoy,
    Init,
    Sidecar,
}

struct PodReader<'p> {
    pod: &'p Pod,
    name: &'p str,
    now: i64,
}

impl PodReader<'_> {
    fn failure(&self, reason: FailureReason, cause: String, fields: &[&str]) -> RolloutFailure {
        let is_of_daemon_set = self
            .pod
            .metadata
            .owner_references
            .iter()
            .flatten()
            .any(|it| it.kind == "DaemonSet");
        let kind = if is_of_daemon_set {
            InfraKind::DaemonSet
        } else {
            InfraKind::Deployment
        };
        let namespace = self.pod.metadata.namespace.clone().unwrap_or_default();
        let pod = FailingPod {
            namespace,
            name: self.name.to_owned(),
            container: None,
        };
        RolloutFailure {
            pod: Some(pod),
            fields: fields::paths(kind, fields),
            ..RolloutFailure::new(reason, cause)
        }
    }

    /// The kubelet refused or evicted the pod.
    fn rejected(&self) -> Option<RolloutFailure> {
        let status = self.pod.status.as_ref().filter(|_| has_phase(self.pod, "Failed"))?;
        let reason = status.reason.as_deref()?;
        let message = status.message.as_deref().unwrap_or_default();
        let fields: &[&str] = if reason == "Evicted" || reason.starts_with("OutOf") {
            &[RESOURCES]
        } else {
            &SECURITY
        };
        let cause = format!("the node doesn't run pod {} ({reason}): {message}", self.name);
        Some(self.failure(FailureReason::Refused, cause, fields))
    }

    fn unscheduled(&self) -> Option<RolloutFailure> {
        let scheduled = condition(self.pod, "PodScheduled").filter(|it| it.status == "False")?;
        let message = scheduled.message.as_deref().unwrap_or_default();
        // The rest says why preemption and resource claims don't help.
        let why = message.split(". ").next().unwrap_or(message).trim_end_matches('.');
        let reason = scheduled.reason.as_deref().unwrap_or("Unschedulable");
        let cause = format!("pod {} can't be scheduled ({reason}): {why}", self.name);
        Some(self.failure(FailureReason::Unschedulable, cause, &fields::of_scheduling(why)))
    }

    fn of_containers(&self) -> Option<RolloutFailure> {
        let status = self.pod.status.as_ref()?;
        let init = status
            .init_container_statuses
            .iter()
            .flatten()
            .map(|it| (Role::Init, it));
        let main = status.container_statuses.iter().flatten();
        let main = main.map(|it| (if it.name == "envoy" { Role::Envoy } else { Role::Sidecar }, it));
        init.chain(main)
            .filter(|(_, container)| !container.ready)
            .find_map(|(role, container)| {
                let (reason, cause, message, of_envoy) = self.waiting(container).or_else(|| self.exited(container))?;
                let fields = match role {
                    Role::Envoy => of_envoy,
                    Role::Init => &["initContainers"],
                    Role::Sidecar => &[],
                };
                let mut failure = RolloutFailure {
                    message,
                    ..self.failure(reason, cause, fields)
                };
                failure
                    .pod
                    .iter_mut()
                    .for_each(|pod| pod.container = Some(container.name.clone()));
                Some(failure)
            })
    }

    /// A container that the kubelet can't create.
    fn waiting(&self, container: &ContainerStatus) -> Option<ContainerFailure> {
        let waiting = container.state.as_ref()?.waiting.as_ref()?;
        let name = self.name;
        let message = waiting.message.as_deref().unwrap_or_default();
        let reason = match waiting.reason.as_deref()? {
            // The kubelet alternates between the two.
            "ErrImagePull" => "ImagePullBackOff",
            reason => reason,
        };
        if reason.contains("Image") || ["RegistryUnavailable", "SignatureValidationFailed"].contains(&reason) {
            let cause = format!("pod {name} can't pull the image {} ({reason})", container.image);
            let fields = &["container.image", "container.imageRepository", "pod.imagePullSecrets"];
            return Some((FailureReason::ImagePull, cause, waiting.message.clone(), fields));
        }
        let fields: &[&str] = match reason {
            "CreateContainerConfigError" if message.contains("runAs") => &SECURITY,
            "CreateContainerConfigError" => &["container.env", "container.volumeMounts"],
            "CreateContainerError" => &["container.volumeMounts", "container.securityContext", "container.image"],
            _ => return None,
        };
        let cause = format!(
            "container {} of pod {name} can't be created ({reason}): {message}",
            container.name
        );
        Some((FailureReason::ContainerConfig, cause, None, fields))
    }

    /// A container that keeps exiting. Between two exits it runs, so the previous exit counts for a while.
    fn exited(&self, container: &ContainerStatus) -> Option<ContainerFailure> {
        let state = container.state.as_ref()?;
        let exit = state
            .terminated
            .as_ref()
            .or_else(|| container.last_state.as_ref()?.terminated.as_ref())?;
        if state.running.is_some() && seconds_since(exit.finished_at.as_ref(), self.now) > RECENT_EXIT_SECONDS {
            return None;
        }
        let subject = format!("container {} of pod {}", container.name, self.name);
        let message = exit
            .message
            .clone()
            .filter(|_| exit.reason.as_deref() == Some("StartError"));
        if exit.reason.as_deref() == Some("OOMKilled") || message.as_ref().is_some_and(|it| it.contains("OOM")) {
            let mut containers = self.pod.spec.iter().flat_map(|spec| &spec.containers);
            let resources = containers
                .find(|it| it.name == container.name)
                .and_then(|it| it.resources.as_ref());
            let limit = resources.and_then(|it| it.limits.as_ref()?.get("memory"));
            let limit = limit
                .map(|limit| format!("; its memory limit is {}", limit.0))
                .unwrap_or_default();
            let cause = format!("{subject} ran out of memory (OOMKilled){limit}");
            return Some((FailureReason::OutOfMemory, cause, message, &[RESOURCES]));
        }
        let exits = container
            .restart_count
            .saturating_add(i32::from(state.running.is_none()));
        let cause = format!(
            "{subject} keeps exiting with code {} (CrashLoopBackOff)",
            exit.exit_code
        );
        let fields = &[
            "spec.extraArgs",
            "spec.bootstrap",
            "container.image",
            "container.securityContext",
        ];
        (exits > 1).then_some((FailureReason::CrashLoop, cause, message, fields))
    }

    fn of_events(&self, events: &[Event]) -> Option<RolloutFailure> {
        if !waits_for_sandbox(self.pod) {
            return None;
        }
        // A busy kubelet reports that its cache is behind, and then mounts the volume.
        let mount = last_message(events, &["FailedMount", "FailedAttachVolume"]);
        if let Some(message) = mount.filter(|message| !message.contains("failed to sync")) {
            let is_own = OWN_VOLUMES.iter().any(|volume| message.contains(volume));
            let cause = format!("pod {} can't mount a volume: {message}", self.name);
            return Some(self.failure(
                FailureReason::Volume,
                cause,
                if is_own { &[] } else { &["pod.volumes"] },
            ));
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

    /// A pod that takes too long, for no reported reason.
    fn overdue(&self) -> Option<RolloutFailure> {
        let name = self.name;
        if !has_phase(self.pod, "Running") {
            let age = seconds_since(self.pod.metadata.creation_timestamp.as_ref(), self.now);
            let cause = format!("pod {name} hasn't started its containers within {MAX_PENDING_SECONDS} s");
            return (age > MAX_PENDING_SECONDS).then(|| self.failure(FailureReason::Other, cause, &["initContainers"]));
        }
        let ready = condition(self.pod, "Ready")?;
        let containers = self
            .pod
            .status
            .iter()
            .flat_map(|status| status.container_statuses.iter().flatten());
        let started = containers.filter_map(|it| it.state.as_ref()?.running.as_ref()?.started_at.as_ref());
        let unready = started
            .chain(&ready.last_transition_time)
            .map(|time| seconds_since(Some(time), self.now))
            .min()?;
        let cause = format!("pod {name} runs, and hasn't been ready for more than {MAX_UNREADY_SECONDS} s");
        let failure = self.failure(FailureReason::NotReady, cause, &["spec.bootstrap"]);
        (unready > MAX_UNREADY_SECONDS).then(|| RolloutFailure {
            message: ready.message.clone(),
            ..failure
        })
    }
}

/// The reason, the cause, the message of Kubernetes, and the fields if the container is Envoy's.
type ContainerFailure = (FailureReason, String, Option<String>, &'static [&'static str]);
