//! Reads and writes the object of a fix through the API server.

use gateway_documents::pointer::string_at;
use gateway_findings::fix::{Action, Patch};
use gateway_plugin_input::exit::{Exit, Failure};
use kube::Api;
use kube::api::{DynamicObject, GroupVersionKind, Patch as KubePatch, PatchParams, PostParams};
use serde_json::{Value, json};

use crate::args::connection::ConnectionFlags;
use crate::cluster::{self, Cluster};

/// The object that `patch` changes, as it is now.
pub(super) fn read(connection: &ConnectionFlags, patch: &Patch) -> Result<Value, Failure> {
    let Patch {
        api_version,
        kind,
        namespace,
        name,
        operations: _,
    } = patch;
    cluster::block_on(async {
        let cluster = Cluster::connect(connection).await?;
        let api = api(&cluster, api_version, kind, namespace).await?;
        let object = cluster.request(&format!("get {kind} {name}"), api.get(name)).await?;
        serde_json::to_value(object).map_err(unreadable)
    })
}

/// Applies `action`. A patch fails unless its object still has `generation`, the one that was checked.
pub(super) fn write(connection: &ConnectionFlags, action: &Action, generation: Option<i64>) -> Result<(), Failure> {
    cluster::block_on(async {
        let cluster = Cluster::connect(connection).await?;
        match action {
            Action::Patch(patch) => patch_object(&cluster, patch, generation).await,
            Action::Create(manifest) => create_object(&cluster, manifest).await,
            Action::Command(_) => Ok(()),
        }
    })
}

async fn patch_object(cluster: &Cluster, patch: &Patch, generation: Option<i64>) -> Result<(), Failure> {
    let Patch {
        api_version,
        kind,
        namespace,
        name,
        operations,
    } = patch;
    let mut json_patch = Vec::new();
    if let Some(generation) = generation {
        json_patch.push(json!({"op": "test", "path": "/metadata/generation", "value": generation}));
    }
    json_patch.extend(operations.iter().map(|operation| json!(operation)));
    let json_patch = KubePatch::Json::<()>(serde_json::from_value(Value::Array(json_patch)).map_err(unreadable)?);

    let api = api(cluster, api_version, kind, namespace).await?;
    let what = format!("change {kind} {name}");
    cluster
        .request(&what, api.patch(name, &PatchParams::default(), &json_patch))
        .await?;
    Ok(())
}

async fn create_object(cluster: &Cluster, manifest: &Value) -> Result<(), Failure> {
    let object: DynamicObject = serde_json::from_value(manifest.clone()).map_err(unreadable)?;
    let api_version = string_at(manifest, "/apiVersion");
    let kind = string_at(manifest, "/kind");
    let namespace = string_at(manifest, "/metadata/namespace");

    let api = api(cluster, api_version, kind, namespace).await?;
    let what = format!("create {kind} {}", string_at(manifest, "/metadata/name"));
    cluster
        .request(&what, api.create(&PostParams::default(), &object))
        .await?;
    Ok(())
}

/// Discovers the API for the objects of `kind` in `namespace`.
async fn api(cluster: &Cluster, api_version: &str, kind: &str, namespace: &str) -> Result<Api<DynamicObject>, Failure> {
    let (group, version) = api_version.rsplit_once('/').unwrap_or(("", api_version));
    let kind_of_object = GroupVersionKind::gvk(group, version, kind);
    let discovery = kube::discovery::pinned_kind(&cluster.client, &kind_of_object);
    let (resource, _) = cluster
        .request(&format!("discover the API for {kind}"), discovery)
        .await?;
    Ok(cluster.objects(&resource, namespace))
}

fn unreadable(error: serde_json::Error) -> Failure {
    Failure::new(Exit::Undetermined, format!("the fix can't be read: {error}"))
}
