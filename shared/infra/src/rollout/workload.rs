//! Why a Deployment or DaemonSet lacks available pods of its current template.

use std::collections::BTreeMap;

use gateway_api::status::rollout::{FailureReason, RolloutFailure, StuckRollout};
use k8s_openapi::api::core::v1::{Event, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde_json::Value;

use super::fields;
use super::pod::{has_phase, is_ready, last_message, pod_failure, seconds_since, waits_for_sandbox};
use crate::object::InfraKind;

/// After how many seconds Events are read. A pod that starts normally needs none.
const EVENT_DELAY_SECONDS: i64 = 4;

/// After how many seconds an unfinished workload is reported although its pods can't be read.
const MAX_UNKNOWN_SECONDS: i64 = 60;

/// For how many seconds after its creation a failed pod is reported. It stays listed after it was replaced.
const FAILED_POD_SECONDS: i64 = 60;

/// A Deployment or DaemonSet that has fewer available pods of its current template than desired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnfinishedWorkload {
    kind: InfraKind,
    /// Its kind and name, for messages.
    title: String,
    selector: String,
    desired: i32,
    /// How many pods have the current template.
    updated: i32,
    /// How many pods of any template exist, and are available.
    existing: i32,
    available: i32,
    /// Whether pods of an earlier template are waiting to be replaced.
    has_old_pods: bool,
    is_paused: bool,
    /// The message of the condition `ReplicaFailure`.
    replica_failure: Option<String>,
    /// Why the condition `Progressing` is false.
    stall: Option<DeploymentStall>,
    /// When its controller last updated a condition, in seconds since 1970. A DaemonSet has no conditions.
    last_update: Option<i64>,
}

/// Why a Deployment makes no progress, with the message of its controller.
#[derive(Clone, Debug, PartialEq, Eq)]
enum DeploymentStall {
    DeadlineExceeded(String),
    /// The API server refuses the ReplicaSet of the current template.
    NoReplicaSet(String),
    Other(String),
}

impl DeploymentStall {
    fn read(object: &Value) -> Option<Self> {
        let condition = find_condition(object, "Progressing", "False")?;
        let message = message_of(condition);
        Some(match condition.get("reason").and_then(Value::as_str) {
            Some("ProgressDeadlineExceeded") => Self::DeadlineExceeded(message),
            Some("ReplicaSetCreateError") => Self::NoReplicaSet(message),
            _ => Self::Other(message),
        })
    }
}

/// What was read about an [`UnfinishedWorkload`].
#[derive(Clone, Copy, Debug)]
pub struct Observation<'a> {
    /// Its pods, or why they are unknown.
    pub pods: Result<&'a [Pod], &'a str>,
    /// The Warning Events about the object that [`UnfinishedWorkload::needs_events`] names.
    pub events: &'a [Event],
    /// For how many seconds it has been unfinished.
    pub seconds: i64,
    /// The time, in seconds since 1970.
    pub now: i64,
}

/// The numbers of pods in a workload. Each has the meaning of the same field of [`UnfinishedWorkload`].
struct PodCounts {
    desired: i32,
    updated: i32,
    existing: i32,
    available: i32,
}

impl PodCounts {
    fn from_deployment(object: &Value) -> Self {
        Self {
            desired: count_at(object, "/spec/replicas"),
            updated: count_at(object, "/status/updatedReplicas"),
            existing: count_at(object, "/status/replicas"),
            available: count_at(object, "/status/availableReplicas"),
        }
    }

    fn from_daemon_set(object: &Value) -> Self {
        Self {
            desired: count_at(object, "/status/desiredNumberScheduled"),
            updated: count_at(object, "/status/updatedNumberScheduled"),
            existing: count_at(object, "/status/currentNumberScheduled"),
            available: count_at(object, "/status/numberAvailable"),
        }
    }
}

impl UnfinishedWorkload {
    /// Reads the `spec` and `status` of a workload. `None` if it is complete, or if its controller hasn't seen this
    /// `generation` yet.
    pub fn read(kind: InfraKind, name: &str, generation: i64, object: &Value) -> Option<Self> {
        let (title, counts) = match kind {
            InfraKind::Deployment => (format!("Deployment {name}"), PodCounts::from_deployment(object)),
            InfraKind::DaemonSet => (format!("DaemonSet {name}"), PodCounts::from_daemon_set(object)),
            _ => return None,
        };
        let PodCounts {
            desired,
            updated,
            existing,
            available,
        } = counts;

        // Without the new ReplicaSet, the controller updates only the condition. The rest is about the earlier template.
        let stall = DeploymentStall::read(object);
        let lacks_replica_set = matches!(stall, Some(DeploymentStall::NoReplicaSet(_)));
        let updated = if lacks_replica_set { 0 } else { updated };

        // With `OnDelete`, the user replaces the pods.
        let is_manual = object.pointer("/spec/updateStrategy/type").and_then(Value::as_str) == Some("OnDelete");
        let has_old_pods = existing > updated && !is_manual;
        let is_complete = if desired == 0 {
            // A Deployment can be scaled to zero, but a DaemonSet without pods matches no node.
            kind == InfraKind::Deployment
        } else {
            available >= desired && !has_old_pods
        };
        let observed_generation = object.pointer("/status/observedGeneration").and_then(Value::as_i64);
        let is_observed = lacks_replica_set || observed_generation.is_some_and(|observed| observed >= generation);
        if is_complete || !is_observed {
            return None;
        }

        Some(Self {
            kind,
            title,
            selector: label_selector(object)?,
            desired,
            updated,
            existing,
            available,
            has_old_pods,
            is_paused: object.pointer("/spec/paused").and_then(Value::as_bool) == Some(true),
            replica_failure: find_condition(object, "ReplicaFailure", "True").map(message_of),
            stall,
            last_update: last_condition_update(object),
        })
    }

    /// The label selector of its pods.
    pub fn selector(&self) -> &str {
        &self.selector
    }

    /// The uid of the object whose Events may name the cause: one of the pods, or the workload with `own_uid`.
    pub fn needs_events<'a>(&self, own_uid: &'a str, observed: &Observation<'a>) -> Option<&'a str> {
        let Observation {
            pods,
            events: _,
            seconds,
            now,
        } = *observed;
        let pods = pods.unwrap_or_default();

        for pod in self.current_pods(pods) {
            if age_seconds(pod, now) >= EVENT_DELAY_SECONDS && waits_for_sandbox(pod) {
                return pod.metadata.uid.as_deref();
            }
        }
        if seconds >= EVENT_DELAY_SECONDS && self.is_daemon_set_without_pod(pods) {
            return Some(own_uid);
        }
        None
    }

    /// Why it doesn't finish; `None` if it may still be making progress.
    pub fn failure(&self, observed: &Observation<'_>) -> Option<RolloutFailure> {
        let current = self.current_pods(observed.pods.unwrap_or_default());
        let failure = self.cause(&current, observed)?;

        let ready_current = if observed.pods.is_ok() {
            i32::try_from(current.iter().filter(|pod| is_ready(pod)).count()).unwrap_or(i32::MAX)
        } else {
            // Without the pods, all old ones are assumed to be available.
            let old = self.existing.saturating_sub(self.updated);
            self.available.saturating_sub(old).max(0)
        };
        let stuck = (self.has_old_pods && self.available > 0).then_some(StuckRollout {
            current: ready_current,
            desired: self.desired,
        });
        Some(RolloutFailure { stuck, ..failure })
    }

    /// The cause in the workload's settings, or else in its pods, or else that it takes too long.
    fn cause(&self, current: &[&Pod], observed: &Observation<'_>) -> Option<RolloutFailure> {
        let Observation {
            pods,
            events,
            seconds,
            now,
        } = *observed;
        if let Some(failure) = self.cause_in_settings() {
            return Some(failure);
        }

        let mut failures = pod_failures(current, pods.unwrap_or_default(), events, now);
        if let Some(refusal) = self.refusal(events) {
            failures.push(refusal);
        }
        if let Some(failure) = failures.into_iter().min_by_key(|failure| failure.reason) {
            return Some(failure);
        }

        // Every agent replica reads the same time from the workload, however long it has run itself.
        let seconds = self.last_update.map_or(seconds, |updated| now.saturating_sub(updated));
        let title = &self.title;
        let cause = match (pods, &self.stall) {
            (Err(why), _) if seconds > MAX_UNKNOWN_SECONDS => {
                format!("{title} lacks ready pods, and the cause is unknown: {why}")
            }
            (_, Some(DeploymentStall::DeadlineExceeded(message))) => {
                format!("{title} exceeded its progress deadline: {message}")
            }
            (_, Some(DeploymentStall::NoReplicaSet(message) | DeploymentStall::Other(message))) => {
                format!("{title} makes no progress: {message}")
            }
            (_, None) => return None,
        };
        Some(RolloutFailure::new(FailureReason::Other, cause))
    }

    /// The workload creates no pods, because no node matches, it is paused, or it has no ReplicaSet.
    fn cause_in_settings(&self) -> Option<RolloutFailure> {
        let title = &self.title;
        if self.desired == 0 {
            let cause = format!("no node matches the node selector, affinity and tolerations of {title}");
            return Some(RolloutFailure {
                fields: fields::paths(self.kind, &["pod.nodeSelector", "pod.affinity", "pod.tolerations"]),
                ..RolloutFailure::new(FailureReason::Unschedulable, cause)
            });
        }
        if self.is_paused && (self.has_old_pods || self.existing == 0) {
            return Some(RolloutFailure {
                fields: fields::paths(self.kind, &["patch.value.spec.paused"]),
                ..RolloutFailure::new(FailureReason::Paused, format!("{title} is paused"))
            });
        }
        if let Some(DeploymentStall::NoReplicaSet(message)) = &self.stall {
            let reason = if message.contains("exceeded quota") {
                FailureReason::Quota
            } else {
                FailureReason::Refused
            };
            let cause = format!("{title} can't create a ReplicaSet: {message}");
            return Some(RolloutFailure::new(reason, cause));
        }
        None
    }

    /// The API server refuses its pods.
    fn refusal(&self, events: &[Event]) -> Option<RolloutFailure> {
        let message = match &self.replica_failure {
            Some(message) => message.as_str(),
            // A DaemonSet has no condition for this.
            None => last_message(events, &["FailedCreate"])?,
        };
        Some(fields::refusal(self.kind, &self.title, message))
    }

    /// Whether it is a DaemonSet that should be creating a pod: it waits for none to start or to terminate.
    fn is_daemon_set_without_pod(&self, pods: &[Pod]) -> bool {
        self.kind == InfraKind::DaemonSet
            && self.updated < self.desired
            && pods.iter().all(|pod| pod.metadata.deletion_timestamp.is_none())
            && self.current_pods(pods).into_iter().all(is_ready)
    }

    /// The pods of the current template. A broken pod of an earlier one says nothing about the rollout that replaces it.
    ///
    /// The workload doesn't name the hash of its template. The current pods are the newest group of the size that its
    /// status reports, or else the newest group.
    fn current_pods<'p>(&self, pods: &'p [Pod]) -> Vec<&'p Pod> {
        let groups = self.pods_by_template(pods);
        // A DaemonSet doesn't count a surge pod until the old pod of its node is gone.
        if self.updated == 0 && self.has_old_pods && (self.kind == InfraKind::Deployment || groups.len() < 2) {
            return Vec::new();
        }

        let rank = |group: &Vec<&Pod>| {
            let has_reported_size = usize::try_from(self.updated) == Ok(group.len());
            let last_created = group
                .iter()
                .filter_map(|pod| Some(pod.metadata.creation_timestamp.as_ref()?.0))
                .max();
            (has_reported_size, last_created)
        };
        groups.into_values().max_by_key(rank).unwrap_or_default()
    }

    /// The pods that are neither terminating nor failed, by the hash of their template.
    fn pods_by_template<'p>(&self, pods: &'p [Pod]) -> BTreeMap<Option<&'p String>, Vec<&'p Pod>> {
        let hash_label = if self.kind == InfraKind::DaemonSet {
            "controller-revision-hash"
        } else {
            "pod-template-hash"
        };
        let mut groups: BTreeMap<_, Vec<&Pod>> = BTreeMap::new();
        for pod in pods {
            if pod.metadata.deletion_timestamp.is_none() && !has_phase(pod, "Failed") {
                let hash = pod.metadata.labels.as_ref().and_then(|labels| labels.get(hash_label));
                groups.entry(hash).or_default().push(pod);
            }
        }
        groups
    }
}

/// The failures of the `current` pods, and of those among `all_pods` that are new and have failed.
fn pod_failures(current: &[&Pod], all_pods: &[Pod], events: &[Event], now: i64) -> Vec<RolloutFailure> {
    let recently_failed = all_pods
        .iter()
        .filter(|pod| has_phase(pod, "Failed") && age_seconds(pod, now) < FAILED_POD_SECONDS);

    let mut failures = Vec::new();
    for pod in current.iter().copied().chain(recently_failed) {
        // The Events were read for one object only.
        let are_about_pod = events.iter().all(|event| event.involved_object.uid == pod.metadata.uid);
        let pod_events = if are_about_pod { events } else { &[] };
        if let Some(failure) = pod_failure(pod, pod_events, now) {
            failures.push(failure);
        }
    }
    failures
}

fn age_seconds(pod: &Pod, now: i64) -> i64 {
    seconds_since(pod.metadata.creation_timestamp.as_ref(), now)
}

/// The number at `pointer`. Kubernetes leaves out a count of 0.
fn count_at(object: &Value, pointer: &str) -> i32 {
    let count = object.pointer(pointer).and_then(Value::as_i64);
    count.and_then(|count| i32::try_from(count).ok()).unwrap_or_default()
}

/// The `matchLabels` of a workload as a label selector: `a=b,c=d`.
fn label_selector(object: &Value) -> Option<String> {
    let mut requirements = Vec::new();
    for (key, value) in object.pointer("/spec/selector/matchLabels")?.as_object()? {
        if let Some(value) = value.as_str() {
            requirements.push(format!("{key}={value}"));
        }
    }
    Some(requirements.join(","))
}

/// The condition `name` of a workload, if it has this `status`.
fn find_condition<'o>(object: &'o Value, name: &str, status: &str) -> Option<&'o Value> {
    let conditions = object.pointer("/status/conditions")?.as_array()?;
    conditions.iter().find(|condition| {
        let field = |field: &str| condition.get(field).and_then(Value::as_str);
        field("type") == Some(name) && field("status") == Some(status)
    })
}

fn last_condition_update(object: &Value) -> Option<i64> {
    let mut latest = None;
    for condition in object.pointer("/status/conditions")?.as_array()? {
        // Without a readable time, the caller's own measurement applies.
        if let Some(time) = condition.get("lastUpdateTime")
            && let Ok(time) = serde_json::from_value::<Time>(time.clone())
        {
            latest = latest.max(Some(time.0.as_second()));
        }
    }
    latest
}

fn message_of(condition: &Value) -> String {
    let message = condition.get("message").and_then(Value::as_str);
    message.unwrap_or("no message").to_owned()
}
