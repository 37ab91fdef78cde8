//! Lists the Services of fleets, with their EndpointSlices, pods and Events.
//!
//! They are listed for each query. A watch may lag behind a pod that has just become ready, and differently at each
//! replica.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use futures::future::join_all;
use gateway_api::names::{
    FLEET_COMPONENT, OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE, label_value,
};
use gateway_errors::error_text;
use gateway_evidence::live::MaybeKnown;
use gateway_evidence::service::{ServiceObjects, ServiceState, ready_pods, service_of, slice_selector};
use k8s_openapi::api::core::v1::{Event, Pod, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::{Api, Client};
use serde_json::Value;

/// The timeout for the API server. It is short because a user is waiting.
const LIST_TIMEOUT: Duration = Duration::from_secs(4);

/// The Kubernetes objects of fleets, by IR key.
pub(in crate::evidence) type ListedFleets = BTreeMap<Arc<str>, ListedFleet>;

/// What the objects of one fleet show.
#[derive(Debug)]
pub(in crate::evidence) struct ListedFleet {
    pub(in crate::evidence) service: MaybeKnown<ServiceState>,
    /// The pods that its Service sends clients to; `None` if it has no EndpointSlices, or they couldn't be listed.
    pub(in crate::evidence) ready_pods: Option<BTreeSet<String>>,
    /// All its pods, or why they are unknown.
    pub(in crate::evidence) pods: Result<Vec<Value>, String>,
}

/// Lists the objects of `fleets`, which are grouped by the namespace of their proxies.
pub(super) async fn list(client: &Client, fleets: &BTreeMap<String, Vec<&Arc<str>>>) -> ListedFleets {
    let mut lists = Vec::new();
    for (namespace, keys) in fleets {
        lists.push(list_namespace(client, namespace, keys));
    }
    join_all(lists).await.into_iter().flatten().collect()
}

async fn list_namespace(client: &Client, namespace: &str, keys: &[&Arc<str>]) -> ListedFleets {
    let of_fleets = ListParams::default().labels(&selector(keys));
    let of_services = ListParams::default().fields("involvedObject.kind=Service");
    let services_then_pods = async {
        let services = list_services(client, namespace, &of_fleets).await;
        // The pods come last, so that they include that of each endpoint.
        let pods = list_objects(client, namespace, ApiResource::erase::<Pod>(&()), &of_fleets).await;
        (services, pods)
    };
    let ((services, pods), events) = tokio::join!(
        services_then_pods,
        list_objects(client, namespace, ApiResource::erase::<Event>(&()), &of_services),
    );
    let mut slices = SlicesByService::new();
    let mut services = match services {
        Ok((services, listed_slices)) => {
            for slice in listed_slices {
                slices.entry(service_of(&slice).to_owned()).or_default().push(slice);
            }
            Ok(by_owner(services))
        }
        Err(why) => Err(why),
    };
    let mut pods = pods.map(by_owner);
    // This fails only for a clock that is set before 1970.
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().cast_signed();

    let mut fleets = ListedFleets::new();
    for key in keys {
        let services = take_owned(&mut services, key);
        let slices = take_slices(&mut slices, services.as_deref().unwrap_or_default());
        let pods = take_owned(&mut pods, key);
        let service = match &services {
            Ok(services) => MaybeKnown::Is(ServiceState::read(&ServiceObjects {
                services,
                slices: &slices,
                pods: pods.as_deref().unwrap_or_default(),
                events: events.as_deref().map_err(String::as_str),
                now,
            })),
            Err(why) => MaybeKnown::unknown(why),
        };
        let service = unknown_without_pods(service, &pods);
        let ready_pods = (!slices.is_empty()).then(|| ready_pods(&slices));
        let fleet = ListedFleet {
            service,
            ready_pods,
            pods,
        };
        fleets.insert(Arc::clone(key), fleet);
    }
    fleets
}

/// `service`, unless it has endpoints that can't be compared with the `pods`.
fn unknown_without_pods(
    service: MaybeKnown<ServiceState>,
    pods: &Result<Vec<Value>, String>,
) -> MaybeKnown<ServiceState> {
    match (&service, pods) {
        (MaybeKnown::Is(ServiceState::Present(present)), Err(why)) if present.has_ready_endpoint => {
            MaybeKnown::unknown(why)
        }
        _ => service,
    }
}

/// The Services that `params` selects, and their EndpointSlices.
async fn list_services(
    client: &Client,
    namespace: &str,
    params: &ListParams,
) -> Result<(Vec<Value>, Vec<Value>), String> {
    let services = list_objects(client, namespace, ApiResource::erase::<Service>(&()), params).await?;
    let Some(selector) = slice_selector(&services) else {
        return Ok((services, Vec::new()));
    };
    let params = ListParams::default().labels(&selector);
    let slices = list_objects(client, namespace, ApiResource::erase::<EndpointSlice>(&()), &params).await?;
    Ok((services, slices))
}

type SlicesByService = BTreeMap<String, Vec<Value>>;

/// Takes the EndpointSlices of `services` out of `slices`.
fn take_slices(slices: &mut SlicesByService, services: &[Value]) -> Vec<Value> {
    let mut taken = Vec::new();
    for service in services {
        if let Some(name) = service.pointer("/metadata/name").and_then(Value::as_str) {
            taken.extend(slices.remove(name).unwrap_or_default());
        }
    }
    taken
}

async fn list_objects(
    client: &Client,
    namespace: &str,
    resource: ApiResource,
    params: &ListParams,
) -> Result<Vec<Value>, String> {
    let api: Api<DynamicObject> = Api::namespaced_with(client.clone(), namespace, &resource);
    let failed = |why: String| format!("the agent can't list the proxies' {}: {why}", resource.plural);
    let listed = match tokio::time::timeout(LIST_TIMEOUT, api.list(params)).await {
        Ok(Ok(list)) => list.items,
        Ok(Err(error)) => return Err(failed(error_text(&error))),
        Err(_) => {
            let seconds = LIST_TIMEOUT.as_secs();
            return Err(failed(format!("the API server did not respond within {seconds} s")));
        }
    };

    let mut objects = Vec::new();
    for mut object in listed {
        object.metadata.managed_fields = None;
        objects.push(serde_json::to_value(object).map_err(|error| failed(error.to_string()))?);
    }
    Ok(objects)
}

/// The label selector for the objects of the fleets `keys`.
fn selector(keys: &[&Arc<str>]) -> String {
    let proxies = format!("{}={}", FLEET_COMPONENT.0, FLEET_COMPONENT.1);
    let [key] = keys else { return proxies };
    match key.split_once('/') {
        Some((namespace, name)) => format!(
            "{proxies},{OWNING_GATEWAY_NAMESPACE}={namespace},{OWNING_GATEWAY_NAME}={}",
            label_value(name)
        ),
        None => format!("{proxies},{OWNING_GATEWAY_CLASS}={}", label_value(key)),
    }
}

/// Objects by the IR key in their labels, in which a long name is shortened.
type ObjectsByOwner = BTreeMap<String, Vec<Value>>;

fn by_owner(objects: Vec<Value>) -> ObjectsByOwner {
    let mut grouped = ObjectsByOwner::new();
    for object in objects {
        let label = |name: &str| object.pointer("/metadata/labels")?.get(name)?.as_str();
        let owner = match (label(OWNING_GATEWAY_NAMESPACE), label(OWNING_GATEWAY_NAME)) {
            (Some(namespace), Some(name)) => Some(format!("{namespace}/{name}")),
            _ => label(OWNING_GATEWAY_CLASS).map(str::to_owned),
        };
        if let Some(owner) = owner {
            grouped.entry(owner).or_default().push(object);
        }
    }
    grouped
}

/// Takes the objects of the fleet `key` out of `listed`.
fn take_owned(listed: &mut Result<ObjectsByOwner, String>, key: &str) -> Result<Vec<Value>, String> {
    let owner = match key.split_once('/') {
        Some((namespace, name)) => format!("{namespace}/{}", label_value(name)),
        None => label_value(key),
    };
    match listed {
        Ok(grouped) => Ok(grouped.remove(&owner).unwrap_or_default()),
        Err(why) => Err(why.clone()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn objects_belong_to_their_gateway_or_class_even_with_a_long_name() {
        let long = "g".repeat(100);
        let object = |labels| json!({"metadata": {"labels": labels}});
        let of_gateway = |name: &str| object(json!({OWNING_GATEWAY_NAMESPACE: "infra", OWNING_GATEWAY_NAME: name}));
        let mut listed = Ok(by_owner(vec![
            of_gateway("edge"),
            of_gateway("edge"),
            of_gateway(&label_value(&long)),
            object(json!({OWNING_GATEWAY_CLASS: "eg"})),
        ]));
        for (key, count) in [
            ("infra/edge", 2),
            (&format!("infra/{long}"), 1),
            ("eg", 1),
            ("infra/other", 0),
        ] {
            assert_eq!(take_owned(&mut listed, key).unwrap().len(), count, "{key}");
        }
    }

    #[test]
    fn service_with_endpoints_is_unknown_if_the_pods_are() {
        let slice = json!({"metadata": {"labels": {"kubernetes.io/service-name": "edge"}}, "endpoints": [{}]});
        let service = MaybeKnown::Is(ServiceState::read(&ServiceObjects {
            services: &[json!({"metadata": {"name": "edge"}})],
            slices: &[slice],
            pods: &[],
            events: Ok(&[]),
            now: 0,
        }));
        assert_eq!(unknown_without_pods(service.clone(), &Ok(Vec::new())), service);
        assert_eq!(
            unknown_without_pods(service, &Err("forbidden".to_owned())),
            MaybeKnown::unknown("forbidden")
        );
    }
}
