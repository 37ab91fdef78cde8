//! Diffs one fleet's desired objects against the live ones and returns the actions to take. Pure: no IO.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_shared::infra::object::InfraKind;
use serde_json::Value;

use super::desired::{self, DesiredState, RenderedObject};
use super::drift::{self, Mismatches};
use super::kinds::InfraObjectId;
use super::live_objects::{LiveObject, LiveObjects, StatusFields};
use super::replicas;

/// How long a replaced workload is kept while its replacement has no available pod.
pub(super) const REPLACEMENT_TIMEOUT: Duration = Duration::from_mins(1);
/// The base delay before repairing an object that has drifted again; it doubles with each repair.
const INITIAL_DRIFT_BACKOFF: Duration = Duration::from_millis(200);
/// The maximum delay between repairs.
const MAX_DRIFT_BACKOFF: Duration = Duration::from_mins(1);
/// After this many consecutive repairs, a conflict with another writer is reported.
const CONFLICT_THRESHOLD: u32 = 5;

/// One action on a fleet.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Action {
    /// Confirm with the API server that the fleet is no longer needed; otherwise skip the remaining actions.
    Confirm {
        /// Whether we served it before.
        known: bool,
    },
    /// Apply an object.
    Apply(Apply),
    /// Delete an object, if it is still the one with this uid.
    Delete {
        /// Its name.
        id: InfraObjectId,
        /// Its uid.
        uid: Box<str>,
    },
}

/// How an object is applied.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Apply {
    /// Its name.
    pub(super) id: InfraObjectId,
    /// The object to apply.
    pub(super) content: Arc<Value>,
    /// A hash of what was rendered.
    pub(super) hash: u64,
    /// Why it is applied.
    pub(super) why: ApplyReason,
    /// The uid of an existing object that has to be deleted first, because an immutable field differs.
    pub(super) delete_first: Option<Box<str>>,
    /// Whether it is a Deployment without `spec.replicas`, which leaves scaling to another controller.
    pub(super) leaves_replicas_open: bool,
}

/// Why an object is applied.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum ApplyReason {
    /// The watch doesn't show it. It may still exist, created by someone else.
    Missing,
    /// The same for an object that is used as it is if someone else has created it, unless its labels say that Envoy
    /// Gateway manages it.
    MissingOrForeign,
    /// We haven't applied it since becoming leader, or its rendered content has changed.
    Changed,
    /// These fields were changed externally.
    Drifted(Mismatches),
}

/// The record of an object's last apply.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct LastApplied {
    /// The uid it has.
    pub(super) uid: Box<str>,
    /// A hash of what was rendered.
    pub(super) hash: u64,
    /// Fields the API server normalized to a different value than rendered; they don't count as drift.
    pub(super) rewritten: Mismatches,
    /// The number of consecutive drift repairs.
    pub(super) repairs: u32,
    /// When it was applied.
    pub(super) at: Instant,
}

/// The inputs for the decision about one fleet.
pub(super) struct DiffInput<'a> {
    /// Its IR key.
    pub(super) fleet: &'a str,
    /// Its desired state.
    pub(super) wanted: &'a DesiredState,
    /// The live objects.
    pub(super) store: &'a LiveObjects,
    /// The last apply of each of its objects.
    pub(super) applied: &'a BTreeMap<InfraObjectId, LastApplied>,
    /// The fleet that claims each object name, across all fleets.
    pub(super) claims: &'a BTreeMap<InfraObjectId, Arc<str>>,
    /// Whether deletes are allowed: only after all input was read once.
    pub(super) complete: bool,
    /// The time.
    pub(super) now: Instant,
}

/// What has to be done to a fleet.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct FleetActions {
    /// The actions, in order.
    pub(super) actions: Vec<Action>,
    /// The problem that blocks further actions.
    pub(super) problem: Option<String>,
    /// When to requeue the fleet even if nothing changes.
    pub(super) requeue_at: Option<Instant>,
}

/// Decides about one fleet.
pub(super) fn decide(input: &DiffInput<'_>) -> FleetActions {
    let mut decision = FleetActions::default();
    match input.wanted {
        DesiredState::Keep(problem) => decision.problem.clone_from(problem),
        DesiredState::Objects(rendered) => {
            for object in rendered.iter() {
                apply(input, object, &mut decision);
            }
            // Delete old objects only once their replacements can be applied.
            if decision.problem.is_none() && input.complete {
                delete_obsolete(input, rendered, &mut decision);
            }
        }
    }
    decision
}

/// The actions for a fleet that is no longer desired: delete all its objects, client-facing ones first. Objects whose
/// names another fleet is waiting for are deleted too, since that fleet creates its own.
pub(super) fn tear_down(fleet: &str, store: &LiveObjects) -> Vec<Action> {
    store
        .of_fleet(fleet)
        .rev()
        .filter(|(_, existing)| !existing.deleting)
        .map(|(id, existing)| Action::Delete {
            id: id.clone(),
            uid: existing.uid.clone(),
        })
        .collect()
}

fn apply(input: &DiffInput<'_>, object: &RenderedObject, decision: &mut FleetActions) {
    let RenderedObject {
        id,
        content,
        hash,
        may_exist,
    } = object;
    let owner = match input.store.get(id) {
        Some(existing) => existing.fleet.as_ref(),
        None => input.claims.get(id),
    };
    if *may_exist && owner.is_none_or(|owner| **owner != *input.fleet) {
        return;
    }
    if let Some(other) = input.claims.get(id).filter(|claimed| ***claimed != *input.fleet) {
        return set_problem(
            decision,
            format!("{id} already belongs to the proxies of {other}: rename one of the two"),
        );
    }
    let Some(existing) = input.store.get(id) else {
        let content = Arc::clone(content);
        let hash = *hash;
        let leaves_replicas_open = leaves_replicas_open(object);
        return decision.actions.push(Action::Apply(Apply {
            id: id.clone(),
            content,
            hash,
            why: if *may_exist {
                ApplyReason::MissingOrForeign
            } else {
                ApplyReason::Missing
            },
            delete_first: None,
            leaves_replicas_open,
        }));
    };
    if existing.fleet.as_deref() != Some(input.fleet) {
        return set_problem(decision, name_conflict_message(id, existing.fleet.as_deref()));
    }
    // The watch reports when the deletion is complete.
    if existing.deleting {
        return;
    }
    let Some(why) = apply_reason(input, object, existing, decision) else {
        return;
    };
    let live = existing.document();
    let content = desired::with_running_bootstrap(content, &live).unwrap_or_else(|| Arc::clone(content));
    let (content, delete_first) = with_selector(id, &content, existing, &live);
    decision.actions.push(Action::Apply(Apply {
        id: id.clone(),
        leaves_replicas_open: leaves_replicas_open(object),
        content,
        hash: *hash,
        why,
        delete_first,
    }));
}

fn leaves_replicas_open(object: &RenderedObject) -> bool {
    object.id.kind == InfraKind::Deployment && object.content.pointer("/spec/replicas").is_none()
}

/// Why an existing object has to be applied; `None` if it doesn't.
fn apply_reason(
    input: &DiffInput<'_>,
    object: &RenderedObject,
    existing: &LiveObject,
    decision: &mut FleetActions,
) -> Option<ApplyReason> {
    let Some(applied) = input
        .applied
        .get(&object.id)
        .filter(|applied| applied.uid == existing.uid)
    else {
        return Some(ApplyReason::Changed);
    };
    if applied.hash != object.hash {
        return Some(ApplyReason::Changed);
    }
    let mut drift = drift::mismatches(&object.content, &existing.document());
    let scaled = |path: &str| object.id.kind == InfraKind::Deployment && path == replicas::FIELD;
    drift.retain(|path, live| applied.rewritten.get(path) != Some(live) && !scaled(path));
    if drift.is_empty() {
        return None;
    }
    if applied.repairs >= CONFLICT_THRESHOLD {
        let fields: Vec<&str> = drift.keys().map(String::as_str).collect();
        set_problem(
            decision,
            format!(
                "another client keeps changing {} of {}, and the agent reverts it each time: find the field manager \
                 (kubectl get -o yaml --show-managed-fields), or make the change in the EnvoyProxy",
                fields.join(", "),
                object.id
            ),
        );
    }
    let pause = match applied.repairs {
        0 => Duration::ZERO,
        repairs => INITIAL_DRIFT_BACKOFF
            .saturating_mul(1_u32.checked_shl(repairs).unwrap_or(u32::MAX))
            .min(MAX_DRIFT_BACKOFF),
    };
    let due = applied.at.checked_add(pause).unwrap_or(input.now);
    if due > input.now {
        requeue_at(decision, due);
        return None;
    }
    Some(ApplyReason::Drifted(drift))
}

/// The number of consecutive drift repairs, counting an apply at `now`.
pub(super) fn repairs(before: Option<&LastApplied>, why: &ApplyReason, now: Instant) -> u32 {
    match (before, why) {
        (Some(applied), ApplyReason::Drifted(_))
            if now.duration_since(applied.at) < MAX_DRIFT_BACKOFF.saturating_mul(2) =>
        {
            applied.repairs.saturating_add(1)
        }
        _ => 0,
    }
}

/// A workload's selector is immutable: keeps the live selector if it also matches the new pods, else has the workload
/// recreated.
fn with_selector(
    id: &InfraObjectId,
    content: &Arc<Value>,
    existing: &LiveObject,
    live: &Value,
) -> (Arc<Value>, Option<Box<str>>) {
    let same = || (Arc::clone(content), None);
    if !is_workload(id.kind) {
        return same();
    }
    let (Some(wanted), Some(live_selector)) = (content.pointer("/spec/selector"), live.pointer("/spec/selector"))
    else {
        return same();
    };
    if wanted == live_selector {
        return same();
    }
    let labels = content
        .pointer("/spec/template/metadata/labels")
        .unwrap_or(&Value::Null);
    if !drift::selector_matches(live_selector, labels) {
        return (Arc::clone(content), Some(existing.uid.clone()));
    }
    let mut content = Value::clone(content);
    if let Some(selector) = content.pointer_mut("/spec/selector") {
        *selector = live_selector.clone();
    }
    (Arc::new(content), None)
}

/// Deletes objects that are no longer rendered. A replaced workload stays until its replacement is available, as do the
/// ServiceAccounts, ConfigMaps and Services its pods need.
fn delete_obsolete(input: &DiffInput<'_>, rendered: &[RenderedObject], decision: &mut FleetActions) {
    let retired = || {
        let of_fleet = input.store.of_fleet(input.fleet);
        of_fleet.filter(|(id, existing)| !existing.deleting && rendered.iter().all(|object| object.id != **id))
    };
    let replaced = retired().any(|(id, _)| is_workload(id.kind));
    let stays_until = replaced.then(|| replaced_until(input, rendered)).flatten();
    for (id, existing) in retired() {
        if let Some(until) = stays_until.filter(|_| is_workload(id.kind) || pods_need(id.kind)) {
            requeue_at(decision, until);
            continue;
        }
        decision.actions.push(Action::Delete {
            id: id.clone(),
            uid: existing.uid.clone(),
        });
    }
}

/// The deadline for keeping a replaced workload while its replacement is not yet available.
fn replaced_until(input: &DiffInput<'_>, rendered: &[RenderedObject]) -> Option<Instant> {
    let newer = rendered.iter().find(|object| is_workload(object.id.kind))?;
    let serves = input.store.get(&newer.id).is_some_and(|existing| match existing.facts {
        StatusFields::Workload(workload) => {
            workload.available > 0 || (newer.id.kind == InfraKind::Deployment && workload.desired == 0)
        }
        StatusFields::Nothing | StatusFields::Service(_) => true,
    });
    if serves {
        return None;
    }
    // If it isn't applied yet, it is about to be.
    let since = input.applied.get(&newer.id).map_or(input.now, |applied| applied.at);
    since
        .checked_add(REPLACEMENT_TIMEOUT)
        .filter(|until| *until > input.now)
}

/// Whether a workload's pods need objects of this kind to start or to be reached.
const fn pods_need(kind: InfraKind) -> bool {
    matches!(
        kind,
        InfraKind::ServiceAccount | InfraKind::ConfigMap | InfraKind::Service
    )
}

const fn is_workload(kind: InfraKind) -> bool {
    matches!(kind, InfraKind::Deployment | InfraKind::DaemonSet)
}

/// The message for an existing object that has the desired name but doesn't belong to the fleet.
pub(super) fn name_conflict_message(id: &InfraObjectId, fleet: Option<&str>) -> String {
    let whose = fleet.map_or_else(
        || "was not created by this controller".to_owned(),
        |fleet| format!("belongs to {fleet}"),
    );
    format!(
        "{id} exists and {whose}, so the agent does not modify it: rename or delete it, or set another name in an \
         EnvoyProxy (spec.provider.kubernetes)"
    )
}

fn set_problem(decision: &mut FleetActions, words: String) {
    decision.problem.get_or_insert(words);
}

fn requeue_at(decision: &mut FleetActions, at: Instant) {
    decision.requeue_at = Some(decision.requeue_at.map_or(at, |earlier| earlier.min(at)));
}
