//! Finds the proxy pods that get traffic, from the EndpointSlices of their Services.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use gateway_shared::names::{FLEET_COMPONENT, OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE};
use gateway_shared::reports::facts::evidence::{InfraFacts, MaybeKnown, ProxyFacts};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointSlice};
use kube::api::ListParams;
use kube::{Api, Client};

/// The timeout for the API server. It is short because a user is waiting.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);

/// The names of the ready pods, by IR key. A fleet whose EndpointSlices couldn't be listed is absent.
pub(in crate::evidence) type ReadyPods = BTreeMap<String, BTreeSet<String>>;

/// The ready proxy pods in `namespaces`. They are listed for each query: a watch may lag behind a pod that has just
/// become ready.
pub(super) async fn list(client: &Client, namespaces: BTreeSet<String>) -> ReadyPods {
    let mut lists = Vec::new();
    for namespace in &namespaces {
        lists.push(fleet_slices(client, namespace));
    }

    let mut slices = Vec::new();
    for listed in join_all(lists).await {
        match listed {
            Ok(found) => slices.extend(found),
            // For a fleet that is absent from the result, `not_connected` compares counts instead of names.
            Err(why) => tracing::debug!("can't list the EndpointSlices of proxies: {why}"),
        }
    }
    by_fleet(slices.into_iter())
}

/// The EndpointSlices of the fleets in `namespace`.
async fn fleet_slices(client: &Client, namespace: &str) -> Result<Vec<EndpointSlice>, String> {
    // EndpointSlices carry the labels of their Service.
    let params = ListParams::default().labels(&format!("{}={}", FLEET_COMPONENT.0, FLEET_COMPONENT.1));
    let slices: Api<EndpointSlice> = Api::namespaced(client.clone(), namespace);
    match tokio::time::timeout(LIST_TIMEOUT, slices.list(&params)).await {
        Ok(Ok(list)) => Ok(list.items),
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err(format!(
            "the API server did not respond within {} s",
            LIST_TIMEOUT.as_secs()
        )),
    }
}

fn by_fleet(slices: impl Iterator<Item = EndpointSlice>) -> ReadyPods {
    let mut ready = ReadyPods::new();
    for slice in slices {
        let Some(key) = slice.metadata.labels.as_ref().and_then(fleet_key) else {
            continue;
        };
        let pods = ready.entry(key).or_default();
        for endpoint in slice.endpoints {
            if is_ready(&endpoint)
                && let Some(pod) = endpoint.target_ref.and_then(|target| target.name)
            {
                pods.insert(pod);
            }
        }
    }
    ready
}

/// The IR key of the fleet that owns an object with these labels.
pub(in crate::evidence) fn fleet_key(labels: &BTreeMap<String, String>) -> Option<String> {
    match (labels.get(OWNING_GATEWAY_NAMESPACE), labels.get(OWNING_GATEWAY_NAME)) {
        (Some(namespace), Some(name)) => Some(format!("{namespace}/{name}")),
        _ => labels.get(OWNING_GATEWAY_CLASS).cloned(),
    }
}

/// Whether an endpoint gets traffic. One without the condition does.
pub(in crate::evidence) fn is_ready(endpoint: &Endpoint) -> bool {
    endpoint.conditions.as_ref().and_then(|conditions| conditions.ready) != Some(false)
}

/// The `ready` pods of a fleet that aren't among the `connected`. If their names are unknown, it compares counts.
pub(in crate::evidence) fn not_connected(
    ready: Option<&BTreeSet<String>>,
    infra: &MaybeKnown<InfraFacts>,
    connected: &[ProxyFacts],
) -> Vec<ProxyFacts> {
    match (ready, infra) {
        (Some(ready), _) => {
            let absent = ready
                .iter()
                .filter(|pod| connected.iter().all(|proxy| proxy.node != **pod));
            absent
                .map(|pod| ProxyFacts {
                    node: pod.clone(),
                    ..ProxyFacts::default()
                })
                .collect()
        }
        (None, MaybeKnown::Is(infra)) => vec![ProxyFacts::default(); infra.ready.saturating_sub(connected.len())],
        (None, MaybeKnown::Unknown(_)) => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ready_pods_are_grouped_by_their_gateway_or_class() {
        let slice = |labels, pod: &str, ready: bool| {
            let endpoint =
                json!({"addresses": ["10.0.0.1"], "conditions": {"ready": ready}, "targetRef": {"name": pod}});
            let slice = json!({"metadata": {"labels": labels}, "addressType": "IPv4", "endpoints": [endpoint]});
            serde_json::from_value(slice).unwrap()
        };
        let edge = json!({OWNING_GATEWAY_NAMESPACE: "infra", OWNING_GATEWAY_NAME: "edge"});
        let slices = [
            slice(edge.clone(), "a", true),
            slice(edge, "b", false),
            slice(json!({OWNING_GATEWAY_CLASS: "eg"}), "c", true),
        ];
        let expected = [("infra/edge", "a"), ("eg", "c")].map(|(key, pod)| (key.to_owned(), [pod.to_owned()].into()));
        assert_eq!(by_fleet(slices.into_iter()), ReadyPods::from(expected));
    }

    #[test]
    fn the_stream_of_a_deleted_pod_does_not_replace_that_of_a_ready_one() {
        let connected = ["a", "deleted"].map(|pod| ProxyFacts {
            node: pod.to_owned(),
            ..ProxyFacts::default()
        });
        let infra = |ready| {
            MaybeKnown::Is(InfraFacts {
                ready,
                ..InfraFacts::default()
            })
        };
        let absent = not_connected(Some(&["a".to_owned(), "b".to_owned()].into()), &infra(2), &connected);
        assert_eq!(
            absent.iter().map(|proxy| proxy.node.as_str()).collect::<Vec<_>>(),
            ["b"]
        );
        assert_eq!(not_connected(None, &infra(3), &connected).len(), 1);
    }
}
