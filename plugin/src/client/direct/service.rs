//! Reads the Service in front of a fleet's pods, with the user's permissions.

use gateway_evidence::live::MaybeKnown;
use gateway_evidence::service::{ServiceObjects, ServiceState, slice_selector};
use k8s_openapi::api::core::v1::{Event, Pod, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Api;
use kube::api::{ApiResource, DynamicObject, ListParams};
use serde_json::Value;

use crate::cluster::Cluster;

/// The Service beside `pods` that one of the label `selectors` matches; `None` without pods.
pub(super) async fn read_service(
    cluster: &Cluster,
    pods: &[Pod],
    selectors: &[String],
    now: i64,
) -> Option<MaybeKnown<ServiceState>> {
    let namespace = pods.first()?.metadata.namespace.as_deref()?;
    Some(match read_in(cluster, namespace, selectors, now).await {
        Ok(state) => MaybeKnown::Is(state),
        Err(why) => MaybeKnown::Unknown(why),
    })
}

async fn read_in(cluster: &Cluster, namespace: &str, selectors: &[String], now: i64) -> Result<ServiceState, String> {
    for selector in selectors {
        let of_fleet = ListParams::default().labels(selector);
        let services = list(cluster, namespace, ApiResource::erase::<Service>(&()), &of_fleet).await?;
        let Some(slice_labels) = slice_selector(&services) else {
            continue;
        };
        let by_service = ListParams::default().labels(&slice_labels);
        let of_services = ListParams::default().fields("involvedObject.kind=Service");
        let (slices, events) = tokio::join!(
            list(
                cluster,
                namespace,
                ApiResource::erase::<EndpointSlice>(&()),
                &by_service
            ),
            list(cluster, namespace, ApiResource::erase::<Event>(&()), &of_services),
        );
        let slices = slices?;
        // The pods are listed again, so that they include that of each endpoint.
        let pods = list(cluster, namespace, ApiResource::erase::<Pod>(&()), &of_fleet).await?;
        return Ok(ServiceState::read(&ServiceObjects {
            services: &services,
            slices: &slices,
            pods: &pods,
            events: events.as_deref().map_err(String::as_str),
            now,
        }));
    }
    Ok(ServiceState::Absent)
}

async fn list(
    cluster: &Cluster,
    namespace: &str,
    resource: ApiResource,
    params: &ListParams,
) -> Result<Vec<Value>, String> {
    let api: Api<DynamicObject> = Api::namespaced_with(cluster.client.clone(), namespace, &resource);
    let action = format!("list {} in namespace {namespace}", resource.plural);
    let listed = cluster.request(&action, api.list(params)).await;
    as_json(&listed.map_err(|failure| failure.short_reason())?.items)
}

fn as_json<T: serde::Serialize>(objects: &[T]) -> Result<Vec<Value>, String> {
    let values = objects.iter().map(serde_json::to_value);
    values.collect::<Result<_, _>>().map_err(|error| error.to_string())
}
