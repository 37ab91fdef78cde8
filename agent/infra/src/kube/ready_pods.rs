//! Watches which proxy pods get traffic: the ready endpoints of the fleets' Services.

use std::collections::{BTreeMap, BTreeSet};

use futures::stream::{self, Stream, StreamExt as _};
use gateway_agent_support::cluster::watching;
use gateway_agent_support::program::clock::Clock;
use gateway_api::names::label_value;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::core::{ApiResource, DynamicObject};
use kube::{Api, Client};
use serde_json::Value;

use super::api_errors;
use super::live_objects::fleet_of;
use super::watches::{WatchChange, of_proxies, scopes, to_change};

/// The namespace and the name of an EndpointSlice.
type SliceKey = (String, String);
/// Its fleet as its labels name it, and its ready pods.
type SlicePods = (String, BTreeSet<String>);

/// The ready pods of all fleets at one moment.
#[derive(Debug, Default)]
pub struct ReadyPods(BTreeMap<String, BTreeSet<String>>);

impl ReadyPods {
    /// The names of those of the fleet `ir_key`.
    pub fn of_fleet(&self, ir_key: &str) -> BTreeSet<String> {
        let labelled = match ir_key.split_once('/') {
            Some((namespace, name)) => format!("{namespace}/{}", label_value(name)),
            None => label_value(ir_key),
        };
        self.0.get(&labelled).cloned().unwrap_or_default()
    }
}

/// Yields after each change, once all `namespaces` are listed. An empty set means all.
pub(super) fn follow(client: &Client, namespaces: &BTreeSet<String>) -> impl Stream<Item = ReadyPods> + Send + use<> {
    let resource = ApiResource::erase::<EndpointSlice>(&());
    let mut watches = Vec::new();
    for (index, scope) in scopes(namespaces).into_iter().enumerate() {
        let api: Api<DynamicObject> = match scope {
            Some(namespace) => Api::namespaced_with(client.clone(), &namespace, &resource),
            None => Api::all_with(client.clone(), &resource),
        };
        let mut listed = Vec::new();
        let changes = watching::follow(api, of_proxies(), Clock::System).map(move |received| match received {
            Ok(event) => (index, to_change(event, &mut listed, &read_slice)),
            Err(error) => (
                index,
                Some(WatchChange::Failed(api_errors::watch_failed("EndpointSlices", &error))),
            ),
        });
        watches.push(changes.boxed());
    }

    let mut slices = WatchedSlices {
        by_watch: vec![None; watches.len()],
        is_failing: false,
    };
    stream::select_all(watches)
        .filter_map(move |(index, change)| std::future::ready(change.and_then(|change| slices.apply(index, change))))
}

struct WatchedSlices {
    /// `None` for a watch that has yet to list them.
    by_watch: Vec<Option<BTreeMap<SliceKey, SlicePods>>>,
    is_failing: bool,
}

impl WatchedSlices {
    /// Applies a `change` at the watch with this `index`. Returns the ready pods, if they are known.
    fn apply(&mut self, index: usize, change: WatchChange<SliceKey, SlicePods>) -> Option<ReadyPods> {
        let slices = self.by_watch.get_mut(index)?;
        match change {
            WatchChange::Listed(listed) => *slices = Some(listed.into_iter().collect()),
            WatchChange::Set(key, pods) => drop(slices.as_mut()?.insert(key, pods)),
            WatchChange::Deleted(key) => drop(slices.as_mut()?.remove(&key)),
            WatchChange::Failed(error) => {
                if !std::mem::replace(&mut self.is_failing, true) {
                    tracing::warn!(error, "the history may miss proxies that come or go");
                }
                return None;
            }
        }
        self.is_failing = false;

        let mut ready = ReadyPods::default();
        for watched in &self.by_watch {
            for (fleet, pods) in watched.as_ref()?.values() {
                ready.0.entry(fleet.clone()).or_default().extend(pods.iter().cloned());
            }
        }
        Some(ready)
    }
}

/// An EndpointSlice has the labels of its Service.
fn read_slice(slice: DynamicObject) -> Option<(SliceKey, SlicePods)> {
    let labels = slice.metadata.labels?;
    let fleet = fleet_of(|name| labels.get(name).cloned(), |_| None)?;
    let mut pods = BTreeSet::new();
    for endpoint in slice
        .data
        .get("endpoints")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
    {
        // An endpoint without the condition is ready.
        if endpoint.pointer("/conditions/ready") != Some(&Value::Bool(false)) {
            let name = endpoint
                .pointer("/targetRef/name")
                .or_else(|| endpoint.pointer("/addresses/0"));
            pods.extend(name.and_then(Value::as_str).map(str::to_owned));
        }
    }
    Some((
        (slice.metadata.namespace?, slice.metadata.name?),
        (fleet.to_string(), pods),
    ))
}

#[cfg(test)]
mod tests {
    use gateway_api::names::{OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE};
    use serde_json::json;

    use super::*;

    #[test]
    fn ready_pods_are_known_after_all_lists_and_lack_a_pod_that_is_not_ready() {
        let name = "long".repeat(20);
        let labels = json!({OWNING_GATEWAY_NAMESPACE: "shop", OWNING_GATEWAY_NAME: label_value(&name)});
        let slice = json!({"metadata": {"namespace": "n", "name": "s", "labels": labels}, "endpoints": [
            {"targetRef": {"name": "a"}}, {"targetRef": {"name": "b"}, "conditions": {"ready": false}},
        ]});
        let listed = Vec::from_iter(read_slice(serde_json::from_value(slice).unwrap()));
        let mut slices = WatchedSlices {
            by_watch: vec![None; 2],
            is_failing: false,
        };
        assert!(slices.apply(0, WatchChange::Listed(listed)).is_none());
        let ready = slices.apply(1, WatchChange::Listed(Vec::new())).unwrap();
        assert_eq!(ready.of_fleet(&format!("shop/{name}")), ["a".to_owned()].into());
    }
}
