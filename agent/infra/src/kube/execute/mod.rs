//! Executes the actions decided for one fleet, in order, while this replica is the leader.

mod failure;
mod transition;

use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_infra::object::InfraKind;
use kube::Client;
use kube::api::{Api, DeleteParams, Patch, PatchParams, Preconditions};
use kube::core::DynamicObject;
use serde_json::{Value, json};
use tokio::sync::watch;
use tracing::info;

pub(super) use self::failure::ActionFailure;
use self::transition::Transition;
use super::diff::{self, Action, Apply, ApplyReason};
use super::kinds::{InfraObjectId, resource};
use super::live_objects::{FIELD_MANAGER, LiveObject, is_adoptable, is_owned_by_fleet};
use super::metrics::InfraMetrics;
use super::owner::{self, DeletionVerdict};
use super::{api_errors, replicas};
use gateway_agent_support::telemetry::trace::SpanScope;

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
    pub(super) failure: Option<ActionFailure>,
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
    context: ReconcileContext,
    fleet: Arc<str>,
    actions: Vec<Action>,
    trace: SpanScope,
) -> ReconcileResult {
    let mut span = trace.span("infrastructure.apply", Instant::now());
    span.set_string("gateway.fleet", &fleet);
    let mut done = Vec::new();
    let mut failure = None;
    for action in actions {
        match execute_while_leader(&context, &fleet, action).await {
            Ok(Some(CompletedStep::NotOurs)) => {
                done.push(CompletedStep::NotOurs);
                break;
            }
            Ok(Some(step)) => done.push(step),
            Ok(None) => {}
            Err(error) => {
                failure = Some(error);
                break;
            }
        }
    }

    let written = done
        .iter()
        .filter(|step| matches!(step, CompletedStep::Applied { .. } | CompletedStep::Deleted { .. }));
    span.set_count("gateway.objects", written.count());
    if let Some(failure) = &failure {
        span.fail(failure.describe(None));
    }
    ReconcileResult { fleet, done, failure }
}

/// Executes one action. Fails if it times out, or if this replica loses leadership first.
async fn execute_while_leader(
    context: &ReconcileContext,
    fleet: &str,
    action: Action,
) -> Result<Option<CompletedStep>, ActionFailure> {
    let mut is_leader = context.is_leader.clone();
    let execution = tokio::time::timeout(ACTION_TIMEOUT, execute_action(context, fleet, action));
    tokio::select! {
        biased;
        // Cancel the request in flight: another leader may already be at work.
        () = leadership_lost(&mut is_leader) => Err("this replica lost leadership".to_owned().into()),
        finished = execution => match finished {
            Ok(result) => result,
            Err(_) => Err("no response from the API server within 30 s; retrying".to_owned().into()),
        },
    }
}

/// Resolves when leadership is lost.
async fn leadership_lost(is_leader: &mut watch::Receiver<bool>) {
    if is_leader.wait_for(|is_leader| !is_leader).await.is_err() {
        std::future::pending().await
    }
}

/// Executes one action. `None` for a confirmed deletion, which leaves nothing to record.
async fn execute_action(
    context: &ReconcileContext,
    fleet: &str,
    action: Action,
) -> Result<Option<CompletedStep>, ActionFailure> {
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

/// Applies an object, unless its name is taken by an object that isn't the fleet's.
async fn apply_object(client: &Client, fleet: &str, apply: Apply) -> Result<CompletedStep, ActionFailure> {
    let Apply {
        id,
        mut content,
        hash,
        why,
        delete_first,
        leaves_replicas_open,
    } = apply;
    let api = api(client, &id);

    // The watch shows neither objects without our labels nor field managers.
    let is_missing = matches!(why, ApplyReason::Missing | ApplyReason::MissingOrForeign);
    let is_deployment = id.kind == InfraKind::Deployment;
    let live = if is_missing || is_deployment || id.kind == InfraKind::Service {
        look_up(&api, &id).await?
    } else {
        None
    };
    let was_found = live.is_some();

    let mut replicas_to_hand_over = None;
    if let Some(live) = &live {
        if !is_owned_by_fleet(live, fleet) {
            if why != ApplyReason::MissingOrForeign {
                return Err(name_conflict(&id, live.clone(), fleet).into());
            }
            if !is_adoptable(live) {
                return Ok(CompletedStep::Borrowed(id));
            }
        }
        if is_deployment {
            content = replicas::preserve_external_scale(&content, live);
        }
        if leaves_replicas_open {
            replicas_to_hand_over = replicas::to_hand_over(live);
        }
    }

    let applied = if let Some(uid) = &delete_first {
        info!(ir_key = fleet, object = %id, "recreating the object because its selector is immutable");
        delete(&api, &id, uid).await?;
        write(&api, &id, content, None).await?
    } else {
        if let Some(replicas) = replicas_to_hand_over {
            server_side_apply(&api, &id, HAND_OVER_MANAGER, &replicas_patch(&id, replicas)).await?;
        }
        write(&api, &id, content, live.as_ref()).await?
    };
    log_apply(fleet, &id, &why, was_found);

    let Some((_, existing)) = LiveObject::read(id.kind, applied) else {
        return Err(format!("the API server returned {id} without a name").into());
    };
    Ok(CompletedStep::Applied {
        id,
        hash,
        why,
        existing: Box::new(existing),
    })
}

/// The message for a `live` object that has the desired name and doesn't belong to `fleet`.
fn name_conflict(id: &InfraObjectId, live: DynamicObject, fleet: &str) -> String {
    let owner = LiveObject::read(id.kind, live).and_then(|(_, existing)| existing.fleet);
    let other_fleet = owner.as_deref().filter(|owner| *owner != fleet);
    diff::name_conflict_message(id, other_fleet)
}

/// Logs a successful apply. `was_found` is whether a look-up before it found the object.
fn log_apply(fleet: &str, id: &InfraObjectId, why: &ApplyReason, was_found: bool) {
    match why {
        ApplyReason::Missing | ApplyReason::MissingOrForeign if was_found => {
            info!(ir_key = fleet, object = %id, "added the object's missing labels")
        }
        ApplyReason::Missing | ApplyReason::MissingOrForeign => info!(ir_key = fleet, object = %id, "created"),
        ApplyReason::Changed => info!(ir_key = fleet, object = %id, "applied"),
        ApplyReason::Drifted(fields) => {
            let fields: Vec<&str> = fields.keys().map(String::as_str).collect();
            info!(ir_key = fleet, object = %id, fields = fields.join(", "), "reverted an external change to the object");
        }
    }
}

/// Gets an object from the API server; `None` if it doesn't exist.
pub(super) async fn look_up(api: &Api<DynamicObject>, id: &InfraObjectId) -> Result<Option<DynamicObject>, String> {
    let found = api.get_opt(&id.name).await;
    found.map_err(|error| api_errors::request_failed(id, "looked up", &error))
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

/// Gives the object `id` this `content`. `live` is the object as it is, if it was looked up and exists.
pub(super) async fn write(
    api: &Api<DynamicObject>,
    id: &InfraObjectId,
    content: Arc<Value>,
    live: Option<&DynamicObject>,
) -> Result<DynamicObject, ActionFailure> {
    let Some(live) = live else {
        return server_side_apply(api, id, FIELD_MANAGER, &content).await;
    };
    let planned = transition::plan(id.kind, content, live);
    let Transition { merge_patch, content } = planned.map_err(|change| ActionFailure::of_immutable(id, &change))?;
    if let Some(patch) = merge_patch {
        let parameters = PatchParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            ..PatchParams::default()
        };
        let patched = api.patch(&id.name, &parameters, &Patch::Merge(&patch)).await;
        patched.map_err(|error| ActionFailure::of_write(id, &error))?;
    }
    server_side_apply(api, id, FIELD_MANAGER, &content).await
}

async fn server_side_apply(
    api: &Api<DynamicObject>,
    id: &InfraObjectId,
    manager: &str,
    content: &Value,
) -> Result<DynamicObject, ActionFailure> {
    let parameters = PatchParams::apply(manager).force();
    let applied = api.patch(&id.name, &parameters, &Patch::Apply(content)).await;
    applied.map_err(|error| ActionFailure::of_write(id, &error))
}

pub(super) async fn delete(api: &Api<DynamicObject>, id: &InfraObjectId, uid: &str) -> Result<(), String> {
    let preconditions = Preconditions {
        uid: Some(uid.to_owned()),
        resource_version: None,
    };
    let parameters = DeleteParams::background().preconditions(preconditions);
    match api.delete(&id.name, &parameters).await {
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
