//! Reconciles the rate limit service's objects with the configuration, while this replica is the leader.

use std::sync::Arc;
use std::time::Duration;

use gateway_agent_support::program::waiting::Backoff;
use gateway_errors::error_text;
use gateway_infra::object::{InfraKind, InfraObject};
use gateway_infra::rate_limit::{LABELS, render};
use gateway_infra::settings::InfraSettings;
use kube::Client;
use kube::api::{Api, ListParams};
use kube::core::DynamicObject;
use serde_json::{Value, json};
use tokio::sync::watch;
use tracing::{info, warn};

use super::execute::{api, delete, look_up, write};
use super::kinds::{InfraObjectId, KINDS, resource};
use super::replicas;

/// How often the objects are reapplied, whether or not they changed.
const PERIOD: Duration = Duration::from_mins(1);
/// The control plane's Deployment, which owns the rate limit service's objects.
const OWNER: &str = "envoy-gateway";

/// Reconciles the objects until the future is dropped.
pub(super) async fn run(client: Client, settings: InfraSettings, mut is_leader: watch::Receiver<bool>) {
    let objects = match render(&settings) {
        Ok(objects) => objects,
        Err(faults) => {
            let faults: Vec<String> = faults.iter().map(ToString::to_string).collect();
            warn!(
                "the rate limit service is not updated because its settings are invalid: {}",
                faults.join("; ")
            );
            return std::future::pending().await;
        }
    };
    let mut backoff = Backoff::new(Duration::from_secs(1), PERIOD);
    loop {
        if is_leader.wait_for(|is_leader| *is_leader).await.is_err() {
            // Without an election, this replica never leads.
            return std::future::pending().await;
        }
        let outcome = tokio::select! {
            // Cancel the request in flight: another leader may already be at work.
            _ = is_leader.wait_for(|is_leader| !is_leader) => continue,
            outcome = reconcile(&client, &settings.controller_namespace, &objects) => outcome,
        };
        let wait = match outcome {
            // Nothing recreates deleted objects, so no resync is needed.
            Ok(()) if objects.is_empty() => {
                drop(is_leader.wait_for(|is_leader| !is_leader).await);
                continue;
            }
            Ok(()) => {
                backoff.reset();
                PERIOD
            }
            Err(why) => {
                warn!("can't reconcile the objects of the rate limit service: {why}");
                backoff.next_delay()
            }
        };
        tokio::time::sleep(wait).await;
    }
}

/// Applies `objects`, and deletes all other objects of the rate limit service.
async fn reconcile(client: &Client, namespace: &str, objects: &[InfraObject]) -> Result<(), String> {
    let owner = if objects.is_empty() {
        None
    } else {
        owner(client, namespace).await?
    };
    for object in objects {
        apply(client, object, owner.as_ref()).await?;
    }
    for kind in KINDS {
        delete_obsolete(client, namespace, kind, objects).await?;
    }
    Ok(())
}

/// Deletes the rate limit service's objects of one kind that are not `wanted`.
async fn delete_obsolete(
    client: &Client,
    namespace: &str,
    kind: InfraKind,
    wanted: &[InfraObject],
) -> Result<(), String> {
    let api = Api::<DynamicObject>::namespaced_with(client.clone(), namespace, &resource(kind));
    let labels = LABELS.map(|(name, value)| format!("{name}={value}")).join(",");
    let live = api.list(&ListParams::default().labels(&labels)).await;
    let live = live.map_err(|error| format!("can't list them: {}", error_text(&error)))?;

    for DynamicObject { metadata, .. } in live {
        let (Some(name), Some(uid)) = (metadata.name, metadata.uid) else {
            continue;
        };
        if wanted.iter().any(|object| object.kind == kind && object.name == name) {
            continue;
        }
        let id = InfraObjectId {
            kind,
            namespace: namespace.into(),
            name: name.into(),
        };
        delete(&api, &id, &uid).await?;
        info!(object = %id, "deleted an object that the rate limit service no longer needs");
    }
    Ok(())
}

/// Applies one object with this owner reference. A Deployment keeps an external replica count.
async fn apply(client: &Client, object: &InfraObject, owner: Option<&Value>) -> Result<(), String> {
    let id = InfraObjectId::from_rendered(object);
    let api = api(client, &id);
    let mut content = object.content.clone();
    if let (Some(Value::Object(metadata)), Some(owner)) = (content.get_mut("metadata"), owner) {
        metadata.insert("ownerReferences".to_owned(), json!([owner]));
    }
    if id.kind == InfraKind::Deployment {
        replicas::annotate(&mut content);
    }
    let mut content = Arc::new(content);
    let live = if id.kind == InfraKind::Deployment {
        look_up(&api, &id).await?
    } else {
        None
    };
    if let Some(live) = &live {
        content = replicas::preserve_external_scale(&content, live);
    }
    let written = write(&api, &id, content, live.as_ref()).await;
    written.map_err(|failure| failure.describe(None))?;
    Ok(())
}

/// An owner reference to the control plane; `None` if it isn't a Deployment with the usual name.
async fn owner(client: &Client, namespace: &str) -> Result<Option<Value>, String> {
    let deployments =
        Api::<DynamicObject>::namespaced_with(client.clone(), namespace, &resource(InfraKind::Deployment));
    let found = deployments
        .get_opt(OWNER)
        .await
        .map_err(|error| format!("can't get the agent's Deployment: {}", error_text(&error)))?;
    let uid = found.and_then(|found| found.metadata.uid);
    Ok(uid.map(|uid| json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": OWNER, "uid": uid})))
}
