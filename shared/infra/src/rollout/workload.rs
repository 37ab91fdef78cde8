//! Why a Deployment or DaemonSet lacks available pods of its current template.

use std::collections::BTreeMap;

use gateway_api::status::rollout::{FailureReason, RolloutFailure, StuckRollout};
use k8s_openapi::api::core::v1::{Event, Pod};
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
    /// The message of the condition `Progressing`, if the deadline has passed.
    deadline_exceeded: Option<String>,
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

impl UnfinishedWorkload {
    /// Reads the `spec` and `status` of a workload. `None` if it is complete, or if its controller hasn't seen this
    /// `generation` yet.
    pub fn read(kind: InfraKind, name: &str, generation: i64, object: &Value) -> Option<Self> {
        let integer = |pointer: &str| object.pointer(pointer).and_then(Value::as_i64);
        let number = |pointer: &str| {
            integer(pointer)
                .and_then(|it| i32::try_from(it).ok())
                .unwrap_or_default()
        };
        let (title, [desired, updated, existing, available]) = match kind {
            InfraKind::Deployment => (
                format!("Deployment {name}"),
                [
                    "/spec/replicas",
                    "/status/updatedReplicas",
                    "/status/replicas",
                    "/status/availableReplicas",
                ]
                .map(number),
            ),
            InfraKind::DaemonSet => (
                format!("DaemonSet {name}"),
                [
                    "desiredNumberScheduled",
                    "updatedNumberScheduled",
                    "currentNumberScheduled",
                    "numberAvailable",
                ]
                .map(|field| number(&format!("/status/{field}"))),
            ),
            _ => return None,
        };
        // With `OnDelete`, the user replaces the pods.
        let is_manual = object
            .pointer("/spec/updateStrategy/type")
            .is_some_and(|it| it == "OnDelete");
        let has_old_pods = existing > updated && !is_manual;
        let is_complete = if desired == 0 {
            kind == InfraKind::Deployment
        } else {
            available >= desired && !has_old_pods
        };
        if is_complete || integer("/status/observedGeneration")? < generation {
            return None;
        }
        let message = |name: &str, status: &str| {
            let mut conditions = object.pointer("/status/conditions")?.as_array()?.iter();
            let has = |it: &Value, field: &str, value: &str| it.get(field).is_some_and(|found| found == value);
            let found = conditions.find(|it| has(it, "type", name) && has(it, "status", status))?;
            Some(found.get("message")?.as_str()?.to_owned())
        };
        let labels = object.pointer("/spec/selector/matchLabels")?.as_object()?.iter();
        let labels: Vec<String> = labels
            .filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?)))
            .collect();
        Some(Self {
            kind,
            title,
            selector: labels.join(","),
            desired,
            updated,
            existing,
            available,
            has_old_pods,
            is_paused: object.pointer("/spec/paused").is_some_and(|it| it == true),
            replica_failure: message("ReplicaFailure", "True"),
            deadline_exceeded: message("Progressing", "False"),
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
        let is_late = |pod: &&Pod| seconds_since(pod.metadata.creation_timestamp.as_ref(), now) >= EVENT_DELAY_SECONDS;
        match self
            .current_pods(pods)
            .into_iter()
            .filter(is_late)
            .find(|pod| waits_for_sandbox(pod))
        {
            Some(pod) => pod.metadata.uid.as_deref(),
            None => (seconds >= EVENT_DELAY_SECONDS && self.is_daemon_set_without_pod(pods)).then_some(own_uid),
        }
    }

    /// Why it doesn't finish; `None` if it may still be making progress.
    pub fn failure(&self, observed: &Observation<'_>) -> Option<RolloutFailure> {
        let current = self.current_pods(observed.pods.unwrap_or_default());
        let failure = self.cause(&current, observed)?;
        let current = match observed.pods {
            Ok(_) => i32::try_from(current.iter().filter(|pod| is_ready(pod)).count()).unwrap_or(i32::MAX),
            Err(_) => self
                .available
                .saturating_sub(self.existing.saturating_sub(self.updated))
                .max(0),
        };
        let stuck = (self.has_old_pods && self.available > 0).then_some(StuckRollout {
            current,
            desired: self.desired,
        });
        Some(RolloutFailure { stuck, ..failure })
    }

    fn cause(&self, current: &[&Pod], observed: &Observation<'_>) -> Option<RolloutFailure> {
        let Observation {
            pods,
            events,
            seconds,
            now,
        } = *observed;
        let Self { kind, title, .. } = self;
        let with_fields = |reason, cause: String, fields: &[&str]| RolloutFailure {
            fields: fields::paths(*kind, fields),
            ..RolloutFailure::new(reason, cause)
        };
        if self.desired == 0 {
            let cause = format!("no node matches the node selector, affinity and tolerations of {title}");
            let fields = ["pod.nodeSelector", "pod.affinity", "pod.tolerations"];
            return Some(with_fields(FailureReason::Unschedulable, cause, &fields));
        }
        if self.is_paused && (self.has_old_pods || self.existing == 0) {
            return Some(with_fields(FailureReason::Paused, format!("{title} is paused"), &[]));
        }
        let is_recent = |pod: &&Pod| seconds_since(pod.metadata.creation_timestamp.as_ref(), now) < FAILED_POD_SECONDS;
        let failed = pods
            .unwrap_or_default()
            .iter()
            .filter(|pod| has_phase(pod, "Failed"))
            .filter(is_recent);
        let of_pods = current.iter().copied().chain(failed).filter_map(|pod| {
            let is_about = |event: &Event| event.involved_object.uid == pod.metadata.uid;
            pod_failure(pod, if events.iter().all(is_about) { events } else { &[] }, now)
        });
        // A DaemonSet has no condition for a pod that the API server refuses.
        let refusal = self
            .replica_failure
            .as_deref()
            .or_else(|| last_message(events, &["FailedCreate"]));
        let refusal = refusal.map(|message| fields::refusal(*kind, title, message));
        if let Some(failure) = of_pods.chain(refusal).min_by_key(|failure| failure.reason) {
            return Some(failure);
        }
        let cause = match (pods, &self.deadline_exceeded) {
            (Err(why), _) if seconds > MAX_UNKNOWN_SECONDS => {
                format!("{title} lacks ready pods, and the cause is unknown: {why}")
            }
            (_, Some(message)) => format!("{title} exceeded its progress deadline: {message}"),
            (_, None) => return None,
        };
        Some(RolloutFailure::new(FailureReason::Other, cause))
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
        let label = if self.kind == InfraKind::DaemonSet {
            "controller-revision-hash"
        } else {
            "pod-template-hash"
        };
        let mut groups: BTreeMap<Option<&String>, Vec<&Pod>> = BTreeMap::new();
        for pod in pods
            .iter()
            .filter(|pod| pod.metadata.deletion_timestamp.is_none() && !has_phase(pod, "Failed"))
        {
            groups
                .entry(pod.metadata.labels.as_ref().and_then(|labels| labels.get(label)))
                .or_default()
                .push(pod);
        }
        // A DaemonSet doesn't count a surge pod until the old pod of its node is gone.
        if self.updated == 0 && self.has_old_pods && (self.kind == InfraKind::Deployment || groups.len() < 2) {
            return Vec::new();
        }
        let rank = |group: &Vec<&Pod>| {
            let created = group
                .iter()
                .filter_map(|pod| Some(pod.metadata.creation_timestamp.as_ref()?.0))
                .max();
            (usize::try_from(self.updated) == Ok(group.len()), created)
        };
        groups.into_values().max_by_key(rank).unwrap_or_default()
    }
}
