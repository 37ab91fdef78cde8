//! When and why agents stopped, according to their pods and the Events about them.

use k8s_openapi::api::core::v1::{ContainerStatus, Event, Pod};

/// For how long a termination is reported.
const RECENT_SECONDS: i64 = 24 * 60 * 60;

/// The longest time from the kubelet's decision to stop a container to its exit.
const STOP_SECONDS: i64 = 120;

/// The last time that an agent's container stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgentTermination {
    /// Its pod.
    pub pod: String,
    /// How long ago it stopped, if that is recorded.
    pub seconds_ago: Option<i64>,
    /// How often it has restarted.
    pub restarts: i32,
    /// Why it stopped.
    pub cause: TerminationCause,
}

/// Why an agent stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TerminationCause {
    /// The kernel killed it. It had this memory limit, if any.
    OutOfMemory(Option<String>),
    /// The kubelet evicted its pod, with this message.
    Evicted(String),
    /// The kubelet killed it, because this probe failed.
    FailedProbe(&'static str),
    /// Only this exit code is known.
    Exited(i32),
}

/// The recent terminations in `pods` at the time `now`, latest first.
pub fn recent(pods: &[Pod], events: &[Event], now: i64) -> Vec<AgentTermination> {
    let mut found = Vec::new();
    for pod in pods {
        found.extend(eviction(pod, now).or_else(|| last_exit(pod, events, now)));
    }
    found.retain(|termination| termination.seconds_ago.is_none_or(|seconds| seconds <= RECENT_SECONDS));
    found.sort_by_key(|termination| termination.seconds_ago.unwrap_or(i64::MAX));
    found
}

fn eviction(pod: &Pod, now: i64) -> Option<AgentTermination> {
    let status = pod.status.as_ref()?;
    if status.reason.as_deref() != Some("Evicted") {
        return None;
    }
    let conditions = status.conditions.iter().flatten();
    let changes = conditions.filter_map(|condition| condition.last_transition_time.as_ref());
    let time = changes.max().or(status.start_time.as_ref());
    let message = status.message.as_deref().unwrap_or("no reason given");
    Some(AgentTermination {
        pod: pod.metadata.name.clone()?,
        seconds_ago: time.map(|time| now.saturating_sub(time.0.as_second())),
        restarts: 0,
        cause: TerminationCause::Evicted(message.trim_end_matches(['.', ' ']).to_owned()),
    })
}

fn last_exit(pod: &Pod, events: &[Event], now: i64) -> Option<AgentTermination> {
    let containers = pod.status.as_ref()?.container_statuses.as_ref()?;
    let container = containers
        .iter()
        .find(|container| container.name == gateway_install::NAME)?;
    // The container of a deleted pod is meant to stop.
    let current = if pod.metadata.deletion_timestamp.is_none() {
        container.state.as_ref()
    } else {
        None
    };
    let mut states = current.into_iter().chain(&container.last_state);
    let exit = states.find_map(|state| state.terminated.as_ref())?;
    let finished = exit.finished_at.as_ref().map(|time| time.0.as_second());

    let cause = if exit.reason.as_deref() == Some("OOMKilled") {
        TerminationCause::OutOfMemory(memory_limit(pod, container))
    } else if let Some(probe) = events.iter().find_map(|event| failed_probe(event, pod, finished?)) {
        TerminationCause::FailedProbe(probe)
    } else {
        TerminationCause::Exited(exit.exit_code)
    };
    Some(AgentTermination {
        pod: pod.metadata.name.clone()?,
        seconds_ago: finished.map(|finished| now.saturating_sub(finished)),
        restarts: container.restart_count,
        cause,
    })
}

fn memory_limit(pod: &Pod, status: &ContainerStatus) -> Option<String> {
    let containers = &pod.spec.as_ref()?.containers;
    let container = containers.iter().find(|container| container.name == status.name)?;
    let limit = container.resources.as_ref()?.limits.as_ref()?.get("memory")?;
    Some(limit.0.clone())
}

/// The probe for which the kubelet stopped the agent of `pod` at the time `finished`, if `event` reports that.
fn failed_probe(event: &Event, pod: &Pod, finished: i64) -> Option<&'static str> {
    if event.reason.as_deref() != Some("Killing") || event.involved_object.name != pod.metadata.name {
        return None;
    }
    if finished.saturating_sub(event.last_timestamp.as_ref()?.0.as_second()) > STOP_SECONDS {
        return None;
    }
    // Only the kubelet's message names the probe.
    let message = event.message.as_deref()?;
    let is_named = |probe: &&str| message.contains(&format!("{} failed {probe} probe", gateway_install::NAME));
    ["liveness", "startup"].into_iter().find(is_named)
}
