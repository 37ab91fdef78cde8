//! Finds objects in a namespace that we didn't create, which prevent deleting the namespace.

use std::collections::BTreeSet;

use gateway_plugin_input::exit::Failure;
use kube::api::{Api, ApiResource, DynamicObject, ListParams};
use kube::core::ObjectMeta;
use kube::discovery::{ApiGroup, Discovery, Scope, verbs};

use crate::cluster::Cluster;
use crate::installation::live::none_if_not_found;
use crate::installation::objects::LEASE;

/// API group and kind.
type Kind = (String, String);

/// The foreign objects in a namespace, of every kind that the API server can list, including custom resources.
///
/// # Errors
/// When a kind can't be listed, which leaves the result unknown.
pub async fn find(cluster: &Cluster, namespace: &str) -> Result<Vec<String>, Failure> {
    let request = Discovery::new(cluster.client.clone()).run();
    let discovery = cluster.request("list all kinds", request).await?;

    let mut namespaced_kinds = BTreeSet::new();
    let mut listable = Vec::new();
    for (resource, capabilities) in discovery.groups().flat_map(ApiGroup::resources_by_stability) {
        if capabilities.scope != Scope::Namespaced {
            continue;
        }
        namespaced_kinds.insert((resource.group.clone(), resource.kind.clone()));
        if capabilities.supports_operation(verbs::LIST) {
            listable.push(resource);
        }
    }

    let mut foreign = Vec::new();
    for resource in &listable {
        for metadata in list_metadata(cluster, namespace, resource).await? {
            if is_foreign(resource, &metadata, &namespaced_kinds)
                && let Some(name) = &metadata.name
            {
                foreign.push(format!("{} {name}", resource.kind));
            }
        }
    }
    Ok(foreign)
}

/// The metadata of the objects of `resource` in `namespace`; none if its CRD has been deleted meanwhile.
async fn list_metadata(cluster: &Cluster, namespace: &str, resource: &ApiResource) -> Result<Vec<ObjectMeta>, Failure> {
    let api: Api<DynamicObject> = Api::namespaced_with(cluster.client.clone(), namespace, resource);
    let what = format!("list {} in namespace {namespace}", resource.plural);
    let params = ListParams::default();
    match cluster
        .request(&what, none_if_not_found(api.list_metadata(&params)))
        .await?
    {
        Some(list) => Ok(list.items.into_iter().map(|item| item.metadata).collect()),
        None => Ok(Vec::new()),
    }
}

/// Whether an object is foreign: not created by Kubernetes itself, not owned by another object in the namespace (whose
/// kind is among `namespaced`), and not being deleted.
fn is_foreign(resource: &ApiResource, metadata: &ObjectMeta, namespaced: &BTreeSet<Kind>) -> bool {
    let name = metadata.name.as_deref().unwrap_or_default();
    let is_automatic = match (resource.group.as_str(), resource.kind.as_str()) {
        ("", "ConfigMap") => name == "kube-root-ca.crt",
        ("", "ServiceAccount") => name == "default",
        // Our leader election Lease, which the last leader may have written again.
        ("coordination.k8s.io", "Lease") => name == LEASE,
        // Endpoints follow their Service.
        ("", "Endpoints" | "Event") | ("events.k8s.io", "Event") => true,
        _ => false,
    };
    let is_owned_in_namespace = metadata.owner_references.iter().flatten().any(|owner| {
        let group = owner.api_version.split_once('/').map_or("", |(group, _)| group);
        namespaced.contains(&(group.to_owned(), owner.kind.clone()))
    });
    // Objects without a UID, such as pod metrics, aren't stored.
    metadata.uid.is_some() && metadata.deletion_timestamp.is_none() && !is_automatic && !is_owned_in_namespace
}

/// A short phrase for why the contents of a namespace are unknown.
pub fn describe_unknown_contents(failure: &Failure) -> String {
    format!("whose contents are unknown ({failure})")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn foreign(group: &str, kind: &str, metadata: &Value) -> bool {
        let resource = ApiResource::from_gvk(&kube::core::GroupVersionKind::gvk(group, "v1", kind));
        let namespaced = [("apps", "Deployment"), ("apps", "ReplicaSet"), ("", "Service")];
        let namespaced = namespaced
            .map(|(group, kind)| (group.to_owned(), kind.to_owned()))
            .into();
        is_foreign(
            &resource,
            &serde_json::from_value(metadata.clone()).unwrap(),
            &namespaced,
        )
    }

    #[test]
    fn object_of_any_kind_is_foreign_unless_owned_within_namespace() {
        let of_the_user = json!({ "name": "mine", "uid": "u" });
        for (group, kind) in [
            ("gateway.envoyproxy.io", "EnvoyProxy"),
            ("gateway.networking.k8s.io", "Gateway"),
            ("apps", "StatefulSet"),
            ("", "PersistentVolumeClaim"),
            ("", "ConfigMap"),
            ("apps", "Deployment"),
        ] {
            assert!(foreign(group, kind, &of_the_user), "{kind}");
        }
        assert!(
            foreign("apps", "Deployment", &json!({ "name": "envoy-gateway", "uid": "u" })),
            "ours would be gone"
        );
        let owner = |api_version: &str, kind: &str| json!({ "name": "n", "uid": "u", "ownerReferences": [{ "apiVersion": api_version, "kind": kind, "name": "o", "uid": "o" }] });
        assert!(!foreign("apps", "ReplicaSet", &owner("apps/v1", "Deployment")));
        assert!(!foreign("discovery.k8s.io", "EndpointSlice", &owner("v1", "Service")));
        assert!(foreign(
            "apps",
            "Deployment",
            &owner("gateway.networking.k8s.io/v1", "GatewayClass")
        ));
    }

    #[tokio::test]
    async fn failed_discovery_leaves_namespace_contents_unknown() {
        let (cluster, _) = crate::installation::fake_cluster::cluster(Vec::new());
        let failure = find(&cluster, "gw").await.unwrap_err();
        assert!(
            describe_unknown_contents(&failure).contains("can't list all kinds"),
            "{}",
            describe_unknown_contents(&failure)
        );
    }

    #[test]
    fn built_in_and_terminating_objects_are_not_foreign() {
        let named = |name: &str| json!({ "name": name, "uid": "u" });
        assert!(!foreign("", "ConfigMap", &named("kube-root-ca.crt")));
        assert!(!foreign("", "ServiceAccount", &named("default")) && foreign("", "ServiceAccount", &named("mine")));
        assert!(!foreign("events.k8s.io", "Event", &named("e")) && !foreign("", "Endpoints", &named("envoy-gateway")));
        assert!(!foreign("coordination.k8s.io", "Lease", &named(LEASE)));
        assert!(!foreign("metrics.k8s.io", "PodMetrics", &json!({ "name": "p" })));
        assert!(!foreign(
            "",
            "Pod",
            &json!({ "name": "p", "uid": "u", "deletionTimestamp": "2026-01-01T00:00:00Z" })
        ));
    }
}
