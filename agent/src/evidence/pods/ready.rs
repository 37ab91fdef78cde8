//! Finds the proxy pods that get traffic, from the EndpointSlices of their Services.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use gateway_shared::names::{FLEET_COMPONENT, OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE};
use gateway_shared::reports::facts::evidence::{InfraFacts, MaybeKnown, ProxyFacts};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::ListParams;
use kube::{Api, Client};

/// The timeout for the API server. It is short because a user is waiting.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);

/// The names of the ready pods, by IR key. A fleet whose EndpointSlices couldn't be listed is absent.
pub(in crate::evidence) type ReadyPods = BTreeMap<String, BTreeSet<String>>;

/// The ready proxy pods in `namespaces`. They are listed for each query: a watch may lag behind a pod that has just
/// become ready.
pub(super) async fn list(client: &Client, namespaces: BTreeSet<String>) -> ReadyPods {
    // EndpointSlices carry the labels of their Service.
    let wanted = &ListParams::default().labels(&format!("{}={}", FLEET_COMPONENT.0, FLEET_COMPONENT.1));
    let lists = namespaces.iter().map(|namespace| async move {
        let slices: Api<EndpointSlice> = Api::namespaced(client.clone(), namespace);
        tokio::time::timeout(LIST_TIMEOUT, slices.list(wanted)).await.ok()?.ok()
    });
    by_fleet(join_all(lists).await.into_iter().flatten().flatten())
}

fn by_fleet(slices: impl Iterator<Item = EndpointSlice>) -> ReadyPods {
    let mut ready = ReadyPods::new();
    for slice in slices {
        let labels = slice.metadata.labels.unwrap_or_default();
        let gateway = labels
            .get(OWNING_GATEWAY_NAMESPACE)
            .zip(labels.get(OWNING_GATEWAY_NAME));
        let gateway = gateway.map(|(namespace, name)| format!("{namespace}/{name}"));
        let Some(key) = gateway.or_else(|| labels.get(OWNING_GATEWAY_CLASS).cloned()) else {
            continue;
        };
        let endpoints = slice.endpoints.into_iter();
        let endpoints = endpoints.filter(|it| it.conditions.as_ref().and_then(|it| it.ready) != Some(false));
        ready
            .entry(key)
            .or_default()
            .extend(endpoints.filter_map(|endpoint| endpoint.target_ref?.name));
    }
    ready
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
