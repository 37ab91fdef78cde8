//! Reads the status of the proxy pods' Envoy containers. Every agent replica reads the same from the API server.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::kubernetes::metadata::Timestamp;
use gateway_envoy_process::exit::ProxyExit;
use gateway_evidence::processes::{HangEvidence, ProcessLocation, ProxyProcess, RestartSeries};
use serde_json::Value;

use crate::evidence::pods::ENVOY;

/// A container that has run for fewer milliseconds may not have been ready yet.
const START_TIME: u64 = 30_000;

/// The containers of each fleet by IR key, or why they are unknown.
pub(in crate::evidence) type FleetContainers = BTreeMap<Arc<str>, Result<Vec<EnvoyContainer>, String>>;

/// The Envoy container of one pod. Times are in milliseconds since 1970.
#[derive(Debug)]
pub(in crate::evidence) struct EnvoyContainer {
    pub(super) pod: String,
    namespace: String,
    pub(super) is_ready: bool,
    exits: usize,
    pub(super) last_exit: Option<ProxyExit>,
    /// When the run began that ended with `last_exit`.
    last_start: u64,
    /// Since when it runs, if it has passed its startup probe and fails its readiness probe.
    unready_run: Option<u64>,
}

/// The containers of those `pods` that aren't being deleted.
pub(super) fn containers_of(pods: &[Value]) -> Vec<EnvoyContainer> {
    let mut containers = Vec::new();
    for pod in pods {
        if pod.pointer("/metadata/deletionTimestamp").is_none() {
            containers.extend(EnvoyContainer::read(pod));
        }
    }
    containers
}

/// The time at `pointer` in `value`.
fn time_at(value: &Value, pointer: &str) -> Option<u64> {
    let time: Timestamp = value.pointer(pointer)?.as_str()?.parse().ok()?;
    time.unix_milliseconds().try_into().ok()
}

/// `OOMKilled`, `signal 9` or `exit code 1`, for the state of a `terminated` container.
fn describe_exit(terminated: &Value) -> String {
    let reason = terminated.get("reason").and_then(Value::as_str);
    let code = terminated.get("exitCode").and_then(Value::as_i64).unwrap_or_default();
    match (reason, code) {
        // Container runtimes report a signal as 128 plus its number.
        (None | Some("Error"), 129..=192) => format!("signal {}", code - 128),
        (None | Some("Error" | "Completed"), _) => format!("exit code {code}"),
        (Some(reason), _) => reason.to_owned(),
    }
}

impl EnvoyContainer {
    /// The container of `pod`; `None` until the kubelet has reported on it.
    fn read(pod: &Value) -> Option<Self> {
        let statuses = pod.pointer("/status/containerStatuses")?.as_array()?;
        let status = statuses
            .iter()
            .find(|status| status.get("name").and_then(Value::as_str) == Some(ENVOY))?;
        let flag = |name: &str| status.get(name).and_then(Value::as_bool);

        let terminated = status
            .pointer("/state/terminated")
            .or_else(|| status.pointer("/lastState/terminated"));
        let last_exit = terminated.and_then(|terminated| {
            Some(ProxyExit {
                at: time_at(terminated, "/finishedAt")?,
                reason: describe_exit(terminated),
            })
        });
        let running_since = time_at(status, "/state/running/startedAt");
        let restarts: usize = status.get("restartCount")?.as_u64()?.try_into().ok()?;
        // The kubelet counts a restart when the next run starts.
        let is_between_runs = running_since.is_none() && last_exit.is_some();
        let is_unready = flag("started") == Some(true) && flag("ready") == Some(false);

        Some(Self {
            pod: pod.pointer("/metadata/name")?.as_str()?.to_owned(),
            namespace: pod.pointer("/metadata/namespace")?.as_str()?.to_owned(),
            is_ready: flag("ready") == Some(true),
            exits: restarts.saturating_add(usize::from(is_between_runs)),
            last_exit,
            last_start: terminated
                .and_then(|terminated| time_at(terminated, "/startedAt"))
                .unwrap_or_default(),
            unready_run: if is_unready { running_since } else { None },
        })
    }

    /// Its process, if that has a problem. `is_silent` means that the admin query failed.
    pub(super) fn process(&self, is_silent: bool, now: u64) -> Option<ProxyProcess> {
        let restarts = self
            .last_exit
            .as_ref()
            .and_then(|last| RestartSeries::of_container(self.exits, self.last_start, last, now));
        let fails_probe = self
            .unready_run
            .is_some_and(|since| now.saturating_sub(since) >= START_TIME);
        let hang = (is_silent && fails_probe).then_some(HangEvidence::FailedProbe);
        if restarts.is_none() && hang.is_none() {
            return None;
        }
        Some(ProxyProcess {
            name: self.pod.clone(),
            location: ProcessLocation::Pod {
                namespace: self.namespace.clone(),
            },
            restarts,
            hang,
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The process of a pod at 12:10.
    fn process(restarts: u64, is_ready: bool, is_silent: bool) -> Option<ProxyProcess> {
        let envoy = json!({
            "name": "envoy", "restartCount": restarts, "started": true, "ready": is_ready,
            "state": {"running": {"startedAt": "2026-01-31T12:09:00Z"}},
            "lastState": {"terminated": {
                "reason": "OOMKilled", "exitCode": 137,
                "startedAt": "2026-01-31T12:07:00Z", "finishedAt": "2026-01-31T12:08:50Z",
            }},
        });
        let pod = json!({
            "metadata": {"namespace": "infra", "name": "edge-1"},
            "status": {"containerStatuses": [{"name": "shutdown-manager", "restartCount": 9}, envoy]},
        });

        let now = time_at(&json!("2026-01-31T12:10:00Z"), "").unwrap();
        containers_of(&[pod]).remove(0).process(is_silent, now)
    }

    #[test]
    fn container_with_several_recent_restarts_has_their_number_and_reason() {
        let series = process(4, true, false).unwrap().restarts.unwrap();
        assert_eq!((series.count, series.last.reason.as_str()), (4, "OOMKilled"));
        assert_eq!(process(1, true, false), None);
    }

    #[test]
    fn container_hangs_only_if_the_admin_query_and_the_readiness_probe_fail() {
        assert_eq!(process(1, false, true).unwrap().hang, Some(HangEvidence::FailedProbe));
        assert_eq!(process(1, true, true), None);
        assert_eq!(process(1, false, false), None);
    }

    #[test]
    fn exit_code_above_128_is_described_as_a_signal() {
        assert_eq!(describe_exit(&json!({"reason": "Error", "exitCode": 139})), "signal 11");
        assert_eq!(describe_exit(&json!({"reason": "Error", "exitCode": 1})), "exit code 1");
    }
}
