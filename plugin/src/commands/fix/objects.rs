//! Reads and writes the object of a fix through the API server.

use gateway_shared::reports::fix::{Action, Patch};
use kube::Api;
use kube::api::{DynamicObject, GroupVersionKind, Patch as KubePatch, PatchParams, PostParams};
use serde_json::{Value, json};

use crate::args::connection::ConnectionFlags;
use crate::cluster::{self, Cluster};
use crate::exit::{Exit, Failure};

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
            Action::Patch(Patch {
                api_version,
                kind,
                namespace,
                name,
                operations,
            }) => {
                let unchanged = generation.map(|it| json!({"op": "test", "path": "/metadata/generation", "value": it}));
                let operations: Value = unchanged
                    .into_iter()
                    .chain(operations.iter().map(|it| json!(it)))
                    .collect();
                let patch = KubePatch::Json::<()>(serde_json::from_value(operations).map_err(unreadable)?);
                let api = api(&cluster, api_version, kind, namespace).await?;
                let what = format!("change {kind} {name}");
                cluster
                    .request(&what, api.patch(name, &PatchParams::default(), &patch))
                    .await?;
            }
            Action::Create(manifest) => {
                let text = |pointer: &str| manifest.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
                let object: DynamicObject = serde_json::from_value(manifest.clone()).map_err(unreadable)?;
                let api = api(
                    &cluster,
                    text("/apiVersion"),
                    text("/kind"),
                    text("/metadata/namespace"),
                )
                .await?;
                let what = format!("create {} {}", text("/kind"), text("/metadata/name"));
                cluster
                    .request(&what, api.create(&PostParams::default(), &object))
                    .await?;
            }
            Action::Command(_) => {}
        }
        Ok(())
    })
}

async fn api(cluster: &Cluster, api_version: &str, kind: &str, namespace: &str) -> Result<Api<DynamicObject>, Failure> {
    let (group, version) = api_version.rsplit_once('/').unwrap_or(("", api_version));
    let kind_of_object = GroupVersionKind::gvk(group, version, kind);
    let known = kube::discovery::pinned_kind(&cluster.client, &kind_of_object);
    let (resource, _) = cluster.request(&format!("discover the API for {kind}"), known).await?;
    Ok(cluster.objects(&resource, namespace))
}

fn unreadable(error: serde_json::Error) -> Failure {
    Failure::new(Exit::Undetermined, format!("the fix can't be read: {error}"))
}
