//! Executes the actions decided for one fleet, in order, while this replica is the leader.

use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_shared::infra::object::InfraKind;
use kube::Client;
use kube::api::{Api, DeleteParams, Patch, PatchParams, Preconditions};
use kube::core::DynamicObject;
use serde_json::{Value, json};
use tokio::sync::watch;
use tracing::info;

use super::diff::{self, Action, Apply, ApplyReason};
use super::kinds::{InfraObjectId, resource};
use super::live_objects::{FIELD_MANAGER, LiveObject, is_adoptable, is_owned_by_fleet};
use super::metrics::InfraMetrics;
use super::owner::{self, DeletionVerdict};
use super::{api_errors, replicas};
use crate::telemetry::trace::Trace;

/// The field manager that holds `spec.replicas` while ownership passes from us to an external scaler.
const HAND_OVER_MANAGER: &str = "envoy-gateway-replicas";
/// The timeout for one action's API requests.
const ACTION_TIMEOUT: Duration = Duration::from_secs(30);

/// The result of executing a fleet's actions.
#[derive(Debug)]
pub(super) struct ReconcileResult {
    /// Its IR key.
    pub(super) fleet: Arc<str>,
    /// The steps that succeeded.
    pub(super) done: Vec<CompletedStep>,
    /// The error that stopped the remaining steps.
    pub(super) failure: Option<String>,
}

/// One successful step.
#[derive(Debug)]
pub(super) enum CompletedStep {
    /// An object was applied.
    Applied {
        /// Its name.
        id: InfraObjectId,
        /// The hash of what was rendered.
        hash: u64,
        /// Why it was applied.
        why: ApplyReason,
        /// The object as the API server returned it.
        existing: Box<LiveObject>,
    },
    /// Someone else's object has this name, and is used as it is.
    Borrowed(InfraObjectId),
    /// The fleet turned out not to be ours.
    NotOurs,
    /// An object was deleted, or its deletion has begun.
    Deleted {
        /// Its name.
        id: InfraObjectId,
        /// Its uid.
        uid: Box<str>,
    },
}

/// The dependencies for executing actions.
#[derive(Clone)]
pub(super) struct ReconcileContext {
    /// The API server.
    pub(super) client: Client,
    /// Which GatewayClasses and namespaces we manage.
    pub(super) scope: Arc<owner::ManagedScope>,
    /// Whether this replica is the leader.
    pub(super) is_leader: watch::Receiver<bool>,
    /// The apply and delete metrics.
    pub(super) metrics: InfraMetrics,
}

/// Executes `actions` in order, until one fails.
pub(super) async fn execute_actions(
    mut context: ReconcileContext,
    fleet: Arc<str>,
    actions: Vec<Action>,
    trace: Trace,
) -> ReconcileResult {
    let mut span = trace.span("infrastructure.apply", Instant::now());
    span.text("gateway.fleet", &fleet);
    let work = context.clone();
    let mut done = Vec::new();
    let mut failure = None;
    for action in actions {
        let step = async {
            tokio::time::timeout(ACTION_TIMEOUT, execute_action(&work, &fleet, action))
                .await
                .unwrap_or_else(|_| Err("no response from the API server within 30 s; retrying".to_owned()))
        };
        let step = tokio::select! {
            biased;
            // Cancel the request in flight: another leader may already be at work.
            () = leadership_lost(&mut context.is_leader) => Err("this replica lost leadership".to_owned()),
            step = step => step,
        };
        match step {
            Ok(Some(step)) => {
                let ends = matches!(step, CompletedStep::NotOurs);
                done.push(step);
                if ends {
                    break;
                }
            }
            Ok(None) => {}
            Err(words) => {
                failure = Some(words);
                break;
            }
        }
    }
    let written = done
        .iter()
        .filter(|step| matches!(step, CompletedStep::Applied { .. } | CompletedStep::Deleted { .. }));
    span.count("gateway.objects", written.count());
    if let Some(failure) = &failure {
        span.fail(failure);
    }
    ReconcileResult { fleet, done, failure }
}

/// Resolves when leadership is lost.
async fn leadership_lost(is_leader: &mut watch::Receiver<bool>) {
    if is_leader.wait_for(|is_leader| !is_leader).await.is_err() {
        std::future::pending().await
    }
}

async fn execute_action(
    context: &ReconcileContext,
    fleet: &str,
    action: Action,
) -> Result<Option<CompletedStep>, String> {
    let ReconcileContext {
        client,
        scope,
        is_leader: _,
        metrics,
    } = context;
    match action {
        Action::Confirm { known } => match owner::confirm_deletion(client, fleet, known, scope).await? {
            DeletionVerdict::Delete => Ok(None),
            DeletionVerdict::NotOurs => {
                info!(
                    ir_key = fleet,
                    "ignoring proxy infrastructure that belongs or belonged to another controller"
                );
                Ok(Some(CompletedStep::NotOurs))
            }
        },
        Action::Apply(apply) => {
            let id = apply.id.clone();
            let started = Instant::now();
            let applied = apply_object(client, fleet, apply).await;
            metrics.applied(&id, started.elapsed(), applied.is_ok());
            applied.map(Some)
        }
        Action::Delete { id, uid } => {
            let started = Instant::now();
            let deleted = delete(&api(client, &id), &id, &uid).await;
            metrics.deleted(&id, started.elapsed(), deleted.is_ok());
            deleted?;
            info!(ir_key = fleet, object = %id, "deleted an object that the proxies no longer need");
            Ok(Some(CompletedStep::Deleted { id, uid }))
        }
    }
}

async fn apply_object(client: &Client, fleet: &str, apply: Apply) -> Result<CompletedStep, String> {
    let api = api(client, &apply.id);
    let mut live = None;
    if matches!(apply.why, ApplyReason::Missing | ApplyReason::MissingOrForeign)
        || apply.id.kind == InfraKind::Deployment
    {
        live = api
            .get_opt(&apply.id.name)
            .await
            .map_err(|error| api_errors::request_failed(&apply.id, "looked up", &error))?;
    }
    let found = live.is_some();
    let replicas = live
        .as_ref()
        .filter(|_| apply.leaves_replicas_open)
        .and_then(replicas::to_hand_over);
    let content = match &live {
        Some(live) if apply.id.kind == InfraKind::Deployment => replicas::preserve_external_scale(&apply.content, live),
        _ => Arc::clone(&apply.content),
    };
    let is_adopted = |live: &DynamicObject| apply.why == ApplyReason::MissingOrForeign && is_adoptable(live);
    if let Some(live) = live.filter(|live| !is_owned_by_fleet(live, fleet) && !is_adopted(live)) {
        if apply.why == ApplyReason::MissingOrForeign {
            return Ok(CompletedStep::Borrowed(apply.id));
        }
        let whose = LiveObject::read(apply.id.kind, live).and_then(|(_, existing)| existing.fleet);
        return Err(diff::name_conflict_message(
            &apply.id,
            whose.as_deref().filter(|owner| *owner != fleet),
        ));
    }
    if let Some(uid) = &apply.delete_first {
        info!(ir_key = fleet, object = %apply.id, "recreating the object because its selector is immutable");
        delete(&api, &apply.id, uid).await?;
    } else if let Some(replicas) = replicas {
        server_side_apply(&api, &apply.id, HAND_OVER_MANAGER, &replicas_patch(&apply.id, replicas)).await?;
    }
    let object = server_side_apply(&api, &apply.id, FIELD_MANAGER, &content).await?;
    let Apply {
        id,
        hash,
        why,
        content: _,
        delete_first: _,
        leaves_replicas_open: _,
    } = apply;
    match &why {
        ApplyReason::Missing | ApplyReason::MissingOrForeign if found => {
            info!(ir_key = fleet, object = %id, "added the object's missing labels")
        }
        ApplyReason::Missing | ApplyReason::MissingOrForeign => info!(ir_key = fleet, object = %id, "created"),
        ApplyReason::Changed => info!(ir_key = fleet, object = %id, "applied"),
        ApplyReason::Drifted(fields) => {
            let fields: Vec<&str> = fields.keys().map(String::as_str).collect();
            info!(ir_key = fleet, object = %id, fields = fields.join(", "), "reverted an external change to the object");
        }
    }
    let (_, existing) =
        LiveObject::read(id.kind, object).ok_or_else(|| format!("the API server returned {id} without a name"))?;
    Ok(CompletedStep::Applied {
        id,
        hash,
        why,
        existing: Box::new(existing),
    })
}

/// A patch with only `spec.replicas`, applied under another field manager to hand that field over.
fn replicas_patch(id: &InfraObjectId, replicas: i64) -> Value {
    json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"namespace": &*id.namespace, "name": &*id.name},
        "spec": {"replicas": replicas},
    })
}

pub(super) async fn server_side_apply(
    api: &Api<DynamicObject>,
    id: &InfraObjectId,
    manager: &str,
    content: &Value,
) -> Result<DynamicObject, String> {
    let parameters = PatchParams::apply(manager).force();
    let applied = api.patch(&id.name, &parameters, &Patch::Apply(content)).await;
    applied.map_err(|error| api_errors::request_failed(id, "applied", &error))
}

pub(super) async fn delete(api: &Api<DynamicObject>, id: &InfraObjectId, uid: &str) -> Result<(), String> {
    let preconditions = Preconditions {
        uid: Some(uid.to_owned()),
        resource_version: None,
    };
    match api
        .delete(&id.name, &DeleteParams::background().preconditions(preconditions))
        .await
    {
        Ok(_) => Ok(()),
        // Already deleted, or replaced by an object with another uid.
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => Ok(()),
        Err(error) => Err(api_errors::request_failed(id, "deleted", &error)),
    }
}

pub(super) fn api(client: &Client, id: &InfraObjectId) -> Api<DynamicObject> {
    Api::namespaced_with(client.clone(), &id.namespace, &resource(id.kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn handover_patch_has_only_spec_replicas() {
        let id = InfraObjectId {
            kind: InfraKind::Deployment,
            namespace: "n".into(),
            name: "a".into(),
        };
        assert_eq!(replicas_patch(&id, 5).pointer("/spec"), Some(&json!({"replicas": 5})));
    }
}
