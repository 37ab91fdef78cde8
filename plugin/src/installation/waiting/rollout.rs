//! A Deployment's rollout progress, and why its pods aren't ready, derived from their statuses.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{ContainerStatus, Pod};

/// The reasons for which a container waits when its image can't be pulled.
pub(crate) const PULL_FAILURES: [&str; 4] = [
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "ErrImageNeverPull",
];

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
    let count = |count: Option<i32>| count.unwrap_or_default();
    let updated = count(status.updated_replicas);
    let ready = count(status.ready_replicas);
    let available = count(status.available_replicas);
    let all = count(status.replicas);
    if updated >= wanted && available >= wanted && all == updated {
        return RolloutProgress::Ready(format!("{ready} of {wanted} replicas ready"));
    }
    let mut message = if updated < wanted || all == updated {
        format!("{} of {wanted} replicas ready", ready.min(updated))
    } else {
        format!(
            "{updated} of {wanted} replicas updated, {} old remaining",
            all - updated
        )
    };
    let forbidden = status
        .conditions
        .iter()
        .flatten()
        .find(|condition| condition.type_ == "ReplicaFailure" && condition.status == "True");
    let reason = forbidden
        .and_then(|condition| condition.message.clone())
        .or_else(|| unready_reason(pods));
    if let Some(reason) = reason {
        message = format!("{message}: {reason}");
    }
    RolloutProgress::Waiting(message)
}

/// Why pods aren't ready, preferring reasons that won't resolve by themselves.
pub fn unready_reason(pods: &[Pod]) -> Option<String> {
    pods.iter()
        .find_map(permanent_reason)
        .or_else(|| pods.iter().find_map(transient_reason))
}

/// Whether a container of `pods` waits because `image` can't be pulled.
pub fn cannot_pull(pods: &[Pod], image: &str) -> bool {
    pods.iter()
        .filter_map(|pod| pod.status.as_ref()?.container_statuses.as_ref())
        .flatten()
        .filter(|container| container.image == image)
        .filter_map(|container| container.state.as_ref()?.waiting.as_ref()?.reason.as_deref())
        .any(|reason| PULL_FAILURES.contains(&reason))
}

/// Why a pod can't run, if waiting won't resolve it.
fn permanent_reason(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    let unschedulable = status
        .conditions
        .iter()
        .flatten()
        .find(|condition| condition.type_ == "PodScheduled" && condition.status == "False");
    if let Some(condition) = unschedulable {
        return Some(format!(
            "the pod can't be scheduled: {}",
            condition.message.as_deref().unwrap_or("no reason given")
        ));
    }
    status.container_statuses.iter().flatten().find_map(|container| {
        let waiting = container.state.as_ref()?.waiting.as_ref()?;
        let reason = waiting.reason.as_deref()?;
        let message = waiting.message.as_deref().unwrap_or_default();
        match reason {
            _ if PULL_FAILURES.contains(&reason) => {
                Some(format!("image {} can't be pulled ({reason})", container.image))
            }
            "CrashLoopBackOff" => Some(format!(
                "the container exited {}{}",
                times(container.restart_count),
                exit_code(container)
            )),
            "ContainerCreating" | "PodInitializing" => None,
            other => Some(format!("{other}: {message}")),
        }
    })
}

/// The transient reason why a pod isn't ready.
fn transient_reason(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    let container = status
        .container_statuses
        .as_ref()
        .and_then(|containers| containers.first());
    let Some(container) = container else {
        return Some("waiting for a node".to_owned());
    };
    let state = container.state.as_ref()?;
    if state.waiting.is_some() {
        return Some("starting the container".to_owned());
    }
    if state.running.is_some() && !container.ready {
        return Some(match container.restart_count {
            0 => "running but not ready yet".to_owned(),
            restarts => {
                format!(
                    "running but not ready yet; the container exited {} before{}",
                    times(restarts),
                    exit_code(container)
                )
            }
        });
    }
    state
        .terminated
        .as_ref()
        .map(|ended| format!("the container exited with code {}", ended.exit_code))
}

fn exit_code(container: &ContainerStatus) -> String {
    let ended = container
        .last_state
        .as_ref()
        .and_then(|state| state.terminated.as_ref());
    ended
        .map(|ended| format!(", with code {}", ended.exit_code))
        .unwrap_or_default()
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
    pods.iter().find_map(|pod| {
        let containers = pod.status.as_ref()?.container_statuses.as_ref()?;
        let container = containers.iter().find(|container| !container.ready)?;
        let state = container.state.as_ref()?;
        let last = container.last_state.as_ref().and_then(|last| last.terminated.as_ref());
        let ended = state.terminated.as_ref().or(last);
        (ended.is_some() || state.running.is_some()).then(|| CrashedContainer {
            pod: pod.metadata.name.clone().unwrap_or_default(),
            container: container.name.clone(),
            previous: state.terminated.is_none() && container.restart_count > 0,
        })
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn deployment(status: &Value) -> Deployment {
        serde_json::from_value(json!({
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
        serde_json::from_value(json!({ "metadata": { "name": "p" }, "status": { "containerStatuses": [container] } }))
            .unwrap()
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
