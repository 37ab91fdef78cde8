//! The backup of the objects that a take-over replaces, stored in the cluster so that they can be restored.

use std::collections::BTreeMap;

use gateway_documents::pointer::optional_string_at;
use gateway_install::{InstallKind, InstallObject, InstallStep, MANAGED_BY, MANAGER};
use gateway_plugin_input::exit::{Exit, Failure};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::{Api, DeleteParams, PostParams};
use serde_json::Value;

use super::facts::ClusterState;
use super::objects::{is_ours, key};
use crate::cluster::Cluster;

/// The Secret that holds the backup.
pub const NAME: &str = gateway_api::names::TAKE_OVER_BACKUP;

const KEY: &str = "objects.json";

/// The kinds that a restore leaves alone.
const NOT_BACKED_UP: [InstallKind; 4] = [
    InstallKind::CustomResourceDefinition,
    InstallKind::Namespace,
    InstallKind::GatewayClass,
    InstallKind::Job,
];

/// The objects to back up: the current version of each one that will be replaced, or the earlier backup of one that a
/// previous attempt already replaced. CRDs, the namespace, GatewayClasses and Jobs are left out.
pub fn objects_to_back_up(facts: &ClusterState, objects: &[InstallObject], earlier: &[InstallObject]) -> Vec<Value> {
    let mut backup = Vec::new();
    for object in objects.iter().filter(|object| !NOT_BACKED_UP.contains(&object.kind)) {
        let object_key = key(object);
        let Some(existing) = facts.existing.get(&object_key) else {
            continue;
        };
        if !is_ours(existing) {
            backup.push(without_status(existing));
        } else if let Some(original) = earlier.iter().find(|original| key(original) == object_key) {
            backup.push(without_status(&original.content));
        }
    }
    backup
}

fn without_status(object: &Value) -> Value {
    let mut object = object.clone();
    if let Value::Object(fields) = &mut object {
        fields.remove("status");
    }
    object
}

/// Backs up the objects that will be replaced.
///
/// # Errors
/// When the API server doesn't answer or refuses, or an earlier backup can't be read.
pub async fn save(
    cluster: &Cluster,
    namespace: &str,
    facts: &ClusterState,
    objects: &[InstallObject],
) -> Result<(), Failure> {
    let earlier = load(cluster, namespace).await?;
    let replaced = objects_to_back_up(facts, objects, earlier.as_deref().unwrap_or_default());
    if replaced.is_empty() {
        return Ok(());
    }

    let secret = backup_secret(namespace, &replaced)?;
    let api = api(cluster, namespace);
    let params = PostParams::default();
    let what = "back up the existing objects in a Secret";
    if earlier.is_some() {
        cluster.request(what, api.replace(NAME, &params, &secret)).await?;
    } else {
        cluster.request(what, api.create(&params, &secret)).await?;
    }
    Ok(())
}

/// The Secret that holds `objects`.
fn backup_secret(namespace: &str, objects: &[Value]) -> Result<Secret, Failure> {
    let text = serde_json::to_vec(objects).map_err(|error| {
        Failure::new(
            Exit::Undetermined,
            format!("can't back up the existing objects: {error}"),
        )
    })?;
    Ok(Secret {
        metadata: ObjectMeta {
            name: Some(NAME.to_owned()),
            namespace: Some(namespace.to_owned()),
            labels: Some(BTreeMap::from([(MANAGED_BY.to_owned(), MANAGER.to_owned())])),
            ..ObjectMeta::default()
        },
        data: Some(BTreeMap::from([(KEY.to_owned(), ByteString(text))])),
        ..Secret::default()
    })
}

/// The objects in the backup, if there is one.
///
/// # Errors
/// When the API server doesn't answer or refuses, or the backup can't be read.
pub async fn load(cluster: &Cluster, namespace: &str) -> Result<Option<Vec<InstallObject>>, Failure> {
    let found = cluster
        .request(&format!("get Secret {NAME}"), api(cluster, namespace).get_opt(NAME))
        .await?;
    let Some(secret) = found else {
        return Ok(None);
    };

    let unreadable = |why: String| {
        Failure::new(
            Exit::Undetermined,
            format!("the backup in Secret {namespace}/{NAME} can't be read: {why}"),
        )
    };
    let Some(ByteString(text)) = secret.data.unwrap_or_default().remove(KEY) else {
        return Err(unreadable(format!("it has no key {KEY}")));
    };
    let contents: Vec<Value> = serde_json::from_slice(&text).map_err(|error| unreadable(error.to_string()))?;
    objects(contents).map(Some).map_err(unreadable)
}

/// The contents as objects, in restore order: RBAC before the objects that need it.
fn objects(contents: Vec<Value>) -> Result<Vec<InstallObject>, String> {
    let mut objects = Vec::new();
    for content in contents {
        let api_version = optional_string_at(&content, "/apiVersion").unwrap_or_default();
        let kind_name = optional_string_at(&content, "/kind").unwrap_or_default();
        let Some(kind) = InstallKind::from_version_and_kind(api_version, kind_name) else {
            return Err(format!("unexpected kind {kind_name}"));
        };
        let step = match kind {
            InstallKind::Deployment | InstallKind::Service | InstallKind::PodDisruptionBudget => InstallStep::Agent,
            InstallKind::ConfigMap => InstallStep::Configuration,
            InstallKind::MutatingWebhookConfiguration => InstallStep::Webhook,
            _ => InstallStep::Permissions,
        };
        objects.push(InstallObject::new(step, kind, content));
    }
    objects.sort_by_key(|object| object.step);
    Ok(objects)
}

/// Deletes the backup.
///
/// # Errors
/// When the API server doesn't answer or refuses.
pub async fn delete(cluster: &Cluster, namespace: &str) -> Result<(), Failure> {
    let api = api(cluster, namespace);
    let what = format!("delete Secret {NAME}");
    cluster
        .request(&what, api.delete(NAME, &DeleteParams::default()))
        .await?;
    Ok(())
}

fn api(cluster: &Cluster, namespace: &str) -> Api<Secret> {
    Api::namespaced(cluster.client.clone(), namespace)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn backup_holds_replaced_objects_without_status() {
        let deployment = InstallObject::new(
            InstallStep::Agent,
            InstallKind::Deployment,
            json!({ "metadata": { "name": "envoy-gateway", "namespace": "gw" } }),
        );
        let namespace = InstallObject::new(
            InstallStep::Namespace,
            InstallKind::Namespace,
            json!({ "metadata": { "name": "gw" } }),
        );
        let mut facts = ClusterState::default();
        let mut existing = deployment.content.clone();
        existing
            .as_object_mut()
            .unwrap()
            .insert("status".to_owned(), json!({ "replicas": 1 }));
        facts.existing.insert(key(&deployment), existing);
        facts.existing.insert(key(&namespace), namespace.content.clone());
        let kept = objects_to_back_up(&facts, &[namespace, deployment.clone()], &[]);
        assert_eq!(kept, std::slice::from_ref(&deployment.content));
        assert_eq!(objects(kept).unwrap(), [deployment]);
        assert!(objects(vec![json!({ "apiVersion": "v1", "kind": "Pod" })]).is_err());
    }

    #[test]
    fn repeated_backup_keeps_earlier_copy_of_already_replaced_objects() {
        let object = |kind, replicas: u32, managed_by: &str| {
            let content = json!({
                "metadata": { "name": "a", "namespace": "gw", "labels": { MANAGED_BY: managed_by } },
                "spec": { "replicas": replicas },
            });
            InstallObject::new(InstallStep::Agent, kind, content)
        };
        let deployment = InstallKind::Deployment;
        let service = InstallKind::Service;
        let earlier = [object(deployment, 1, "Helm"), object(service, 1, "Helm")];
        let mut facts = ClusterState::default();
        for existing in [object(deployment, 2, "Helm"), object(service, 2, MANAGER)] {
            facts.existing.insert(key(&existing), existing.content);
        }
        let wanted = [object(deployment, 3, MANAGER), object(service, 3, MANAGER)];
        let kept = objects_to_back_up(&facts, &wanted, &earlier);
        assert_eq!(
            kept,
            [
                object(deployment, 2, "Helm").content,
                object(service, 1, "Helm").content
            ]
        );
        assert!(
            objects_to_back_up(&facts, &wanted[1..], &[]).is_empty(),
            "what is ours is nothing to go back to"
        );
    }

    #[tokio::test]
    async fn backup_secret_without_its_key_is_unreadable_and_not_absent() {
        let content = json!({ "metadata": { "name": NAME, "namespace": "gw" } });
        let secret = InstallObject::new(InstallStep::Permissions, InstallKind::Secret, content);
        let (cluster, _) = crate::installation::fake_cluster::cluster(vec![secret]);
        let failure = load(&cluster, "gw").await.unwrap_err().to_string();
        assert!(failure.ends_with("it has no key objects.json"), "{failure}");
        assert_eq!(load(&cluster, "other").await.unwrap(), None);
    }
}
