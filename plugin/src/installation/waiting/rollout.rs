//! A Deployment's rollout progress, and why its pods aren't ready, derived from their statuses.

use gateway_infra::rollout::{ContainerReason, PodReadiness, PodState, UnreadyContainer, pod_readiness};
use k8s_openapi::api::apps::v1::{Deployment, DeploymentStatus};
use k8s_openapi::api::core::v1::Pod;

/// The progress of a rollout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RolloutProgress {
    /// Every replica is updated and ready.
    Ready(String),
    /// Not ready yet, for this reason.
    Waiting(String),
}

/// A pod that fails to start, whose log is worth reading.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CrashedContainer {
    /// Its name.
    pub pod: String,
    /// The failing container.
    pub container: String,
    /// Whether to read the log of the previous container instance.
    pub previous: bool,
}

/// The rollout progress of `deployment`, given its `pods`.
pub fn progress(deployment: &Deployment, pods: &[Pod]) -> RolloutProgress {
    let wanted = deployment.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or(1);
    let status = deployment.status.clone().unwrap_or_default();
    if status.observed_generation < deployment.metadata.generation {
        return RolloutProgress::Waiting("the rollout hasn't started yet".to_owned());
    }

    let updated = status.updated_replicas.unwrap_or(0);
    let ready = status.ready_replicas.unwrap_or(0);
    let available = status.available_replicas.unwrap_or(0);
    let old = status.replicas.unwrap_or(0) - updated;
    if updated >= wanted && available >= wanted && old == 0 {
        return RolloutProgress::Ready(format!("{ready} of {wanted} replicas ready"));
    }

    let counts = if updated < wanted || old == 0 {
        format!("{} of {wanted} replicas ready", ready.min(updated))
    } else {
        format!("{updated} of {wanted} replicas updated, {old} old remaining")
    };
    match replica_failure(&status).or_else(|| unready_reason(pods)) {
        Some(reason) => RolloutProgress::Waiting(format!("{counts}: {reason}")),
        None => RolloutProgress::Waiting(counts),
    }
}

/// Why the Deployment can't create pods, if it can't.
fn replica_failure(status: &DeploymentStatus) -> Option<String> {
    let mut conditions = status.conditions.iter().flatten();
    let failure = conditions.find(|condition| condition.type_ == "ReplicaFailure" && condition.status == "True")?;
    failure.message.clone()
}

/// Why pods aren't ready, preferring reasons that won't resolve by themselves.
pub fn unready_reason(pods: &[Pod]) -> Option<String> {
    let pods: Vec<PodReadiness<'_>> = pods.iter().map(pod_readiness).collect();
    pods.iter()
        .find_map(permanent_reason)
        .or_else(|| pods.iter().find_map(transient_reason))
}

/// Whether a container of `pods` waits because `image` can't be pulled.
pub fn cannot_pull(pods: &[Pod], image: &str) -> bool {
    pods.iter().map(pod_readiness).any(|pod| {
        unready_main_containers(&pod)
            .any(|container| container.image == image && matches!(container.reason, ContainerReason::ImagePull { .. }))
    })
}

/// The unready containers other than init containers.
fn unready_main_containers<'r, 'p>(pod: &'r PodReadiness<'p>) -> impl Iterator<Item = &'r UnreadyContainer<'p>> {
    pod.unready_containers.iter().filter(|container| !container.is_init)
}

/// Why a pod can't run, if waiting won't resolve it.
fn permanent_reason(pod: &PodReadiness<'_>) -> Option<String> {
    if let PodState::Unscheduled { reason: _, message } = pod.state {
        let message = message.unwrap_or("no reason given");
        return Some(format!("the pod can't be scheduled: {message}"));
    }
    unready_main_containers(pod).find_map(permanent_container_reason)
}

fn permanent_container_reason(container: &UnreadyContainer<'_>) -> Option<String> {
    match container.reason {
        ContainerReason::ImagePull { reason, message: _ } => {
            Some(format!("image {} can't be pulled ({reason})", container.image))
        }
        ContainerReason::CrashLoopBackOff => Some(format!(
            "the container exited {}{}",
            times(container.restart_count),
            with_exit_code(container)
        )),
        ContainerReason::CannotStart { reason, message } => Some(format!("{reason}: {}", message.unwrap_or_default())),
        ContainerReason::Starting { .. }
        | ContainerReason::Running { .. }
        | ContainerReason::Exited(_)
        | ContainerReason::Unknown => None,
    }
}

/// The transient reason why a pod isn't ready.
fn transient_reason(pod: &PodReadiness<'_>) -> Option<String> {
    if pod.state == PodState::Pending {
        return Some("waiting for a node".to_owned());
    }
    let container = unready_main_containers(pod).next()?;
    match container.reason {
        ContainerReason::Starting { .. } => Some("starting the container".to_owned()),
        ContainerReason::Running { .. } if container.restart_count == 0 => Some("running but not ready yet".to_owned()),
        ContainerReason::Running { .. } => Some(format!(
            "running but not ready yet; the container exited {} before{}",
            times(container.restart_count),
            with_exit_code(container)
        )),
        ContainerReason::Exited(exit) => Some(format!("the container exited with code {}", exit.exit_code)),
        ContainerReason::ImagePull { .. }
        | ContainerReason::CannotStart { .. }
        | ContainerReason::CrashLoopBackOff
        | ContainerReason::Unknown => None,
    }
}

/// `, with code 1` if the container has exited before.
fn with_exit_code(container: &UnreadyContainer<'_>) -> String {
    match container.previous_exit {
        Some(exit) => format!(", with code {}", exit.exit_code),
        None => String::new(),
    }
}

fn times(count: i32) -> String {
    match count {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        count => format!("{count} times"),
    }
}

/// The first pod with an unready container that is running or has terminated, and so has a log.
pub fn crashed(pods: &[Pod]) -> Option<CrashedContainer> {
    pods.iter().find_map(crashed_container)
}

fn crashed_container(pod: &Pod) -> Option<CrashedContainer> {
    let readiness = pod_readiness(pod);
    let container = unready_main_containers(&readiness).next()?;
    let is_running = matches!(container.reason, ContainerReason::Running { .. });
    if !is_running && container.last_exit().is_none() {
        return None;
    }

    let has_just_exited = matches!(container.reason, ContainerReason::Exited(_));
    Some(CrashedContainer {
        pod: pod.metadata.name.clone().unwrap_or_default(),
        container: container.name.to_owned(),
        previous: !has_just_exited && container.restart_count > 0,
    })
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::{Value, json};

    use super::*;

    fn deployment(status: &Value) -> Deployment {
        reading::read(&json!({
            "metadata": { "generation": 2 },
            "spec": { "replicas": 2, "selector": {}, "template": {} },
            "status": status,
        }))
        .unwrap()
    }

    fn pod(state: &Value, restarts: i32) -> Pod {
        let container = json!({
            "name": "envoy-gateway", "image": "r.example/a:1", "imageID": "", "ready": false,
            "restartCount": restarts, "state": state,
            "lastState": if restarts > 0 { json!({ "terminated": { "exitCode": 1 } }) } else { json!({}) },
        });
        reading::read(&json!({ "metadata": { "name": "p" }, "status": { "containerStatuses": [container] } })).unwrap()
    }

    fn describe_progress(status: &Value, pods: &[Pod]) -> String {
        match progress(&deployment(status), pods) {
            RolloutProgress::Ready(message) => format!("ready: {message}"),
            RolloutProgress::Waiting(message) => message,
        }
    }

    #[test]
    fn rollout_is_ready_when_all_replicas_are_updated_and_available() {
        let full = json!({ "observedGeneration": 2, "replicas": 2, "updatedReplicas": 2, "readyReplicas": 2, "availableReplicas": 2 });
        assert_eq!(describe_progress(&full, &[]), "ready: 2 of 2 replicas ready");
        let stale = json!({ "observedGeneration": 1, "replicas": 2, "updatedReplicas": 2, "readyReplicas": 2, "availableReplicas": 2 });
        assert!(describe_progress(&stale, &[]).contains("hasn't started"));
        let old = json!({ "observedGeneration": 2, "replicas": 3, "updatedReplicas": 2, "readyReplicas": 3, "availableReplicas": 3 });
        assert_eq!(describe_progress(&old, &[]), "2 of 2 replicas updated, 1 old remaining");
    }

    #[test]
    fn rollout_progress_includes_why_a_pod_is_not_ready() {
        let none = json!({ "observedGeneration": 2, "replicas": 2, "updatedReplicas": 2 });
        let pull = pod(&json!({ "waiting": { "reason": "ImagePullBackOff" } }), 0);
        assert_eq!(
            describe_progress(&none, &[pull]),
            "0 of 2 replicas ready: image r.example/a:1 can't be pulled (ImagePullBackOff)"
        );
        let crash = pod(&json!({ "waiting": { "reason": "CrashLoopBackOff" } }), 3);
        assert_eq!(
            describe_progress(&none, std::slice::from_ref(&crash)),
            "0 of 2 replicas ready: the container exited 3 times, with code 1"
        );
        assert_eq!(crashed(&[crash]).unwrap().pod, "p");
        let starting = pod(&json!({ "waiting": { "reason": "ContainerCreating" } }), 0);
        assert_eq!(
            describe_progress(&none, std::slice::from_ref(&starting)),
            "0 of 2 replicas ready: starting the container"
        );
        assert_eq!(crashed(&[starting]), None);
        let running = pod(&json!({ "running": {} }), 0);
        assert_eq!(
            describe_progress(&none, &[running]),
            "0 of 2 replicas ready: running but not ready yet"
        );
        let quota = json!({ "observedGeneration": 2, "conditions": [
            { "type": "ReplicaFailure", "status": "True", "message": "exceeded quota" } ] });
        assert_eq!(describe_progress(&quota, &[]), "0 of 2 replicas ready: exceeded quota");
    }
}
