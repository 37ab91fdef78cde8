//! Diffs one fleet's desired objects against the live ones and returns the actions to take. Pure: no IO.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_infra::object::InfraKind;
use serde_json::Value;

use super::desired::{DesiredState, RenderedObject};
use super::drift::{self, Mismatches};
use super::kinds::{InfraObjectId, settings_path};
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

impl FleetActions {
    /// Records a problem, unless there is one already.
    fn set_problem(&mut self, problem: String) {
        self.problem.get_or_insert(problem);
    }

    /// Requeues the fleet at `at`, unless it is requeued earlier.
    pub(super) fn requeue_by(&mut self, at: Instant) {
        if self.requeue_at.is_none_or(|planned| at < planned) {
            self.requeue_at = Some(at);
        }
    }
}

/// Decides about one fleet.
pub(super) fn decide(input: &DiffInput<'_>) -> FleetActions {
    let mut decision = FleetActions::default();
    match input.wanted {
        DesiredState::Keep(problem) => decision.problem.clone_from(problem),
        DesiredState::Objects(rendered) => {
            for object in rendered.iter() {
                decide_object(input, object, &mut decision);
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

/// Adds what one desired object needs to `decision`: an apply, a problem, a requeue, or nothing.
fn decide_object(input: &DiffInput<'_>, object: &RenderedObject, decision: &mut FleetActions) {
    let id = &object.id;
    let existing = input.store.get(id);
    let claimant = input.claims.get(id).map(|fleet| &**fleet);
    let owner = match existing {
        Some(existing) => existing.fleet.as_deref(),
        None => claimant,
    };
    if object.may_exist && owner != Some(input.fleet) {
        // The object is shared, and used as it is.
        return;
    }
    if let Some(other) = claimant
        && other != input.fleet
    {
        decision.set_problem(format!(
            "{id} already belongs to the proxies of {other}: rename one of the two{}",
            where_to_rename(id.kind)
        ));
        return;
    }

    let Some(existing) = existing else {
        decision.actions.push(Action::Apply(creation(object)));
        return;
    };
    if owner != Some(input.fleet) {
        decision.set_problem(name_conflict_message(id, owner));
        return;
    }
    // The watch reports when the deletion is complete.
    if existing.deleting {
        return;
    }
    if let Some(why) = apply_reason(input, object, existing, decision) {
        decision.actions.push(Action::Apply(update(object, existing, why)));
    }
}

/// The apply for an object that the watch doesn't show.
fn creation(object: &RenderedObject) -> Apply {
    let RenderedObject {
        id,
        content,
        hash,
        may_exist,
    } = object;
    let why = if *may_exist {
        ApplyReason::MissingOrForeign
    } else {
        ApplyReason::Missing
    };
    Apply {
        id: id.clone(),
        content: Arc::clone(content),
        hash: *hash,
        why,
        delete_first: None,
        leaves_replicas_open: leaves_replicas_open(object),
    }
}

/// The apply that updates `existing` to `object`.
fn update(object: &RenderedObject, existing: &LiveObject, why: ApplyReason) -> Apply {
    let mut apply = Apply {
        id: object.id.clone(),
        content: Arc::clone(&object.content),
        hash: object.hash,
        why,
        delete_first: None,
        leaves_replicas_open: leaves_replicas_open(object),
    };
    if is_workload(object.id.kind) {
        handle_selector_change(&mut apply, existing, &existing.document());
    }
    apply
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
    let Some(applied) = input.applied.get(&object.id) else {
        return Some(ApplyReason::Changed);
    };
    if applied.uid != existing.uid || applied.hash != object.hash {
        return Some(ApplyReason::Changed);
    }

    let drift = drifted_fields(object, existing, applied);
    if drift.is_empty() {
        return None;
    }
    if applied.repairs >= CONFLICT_THRESHOLD {
        decision.set_problem(write_conflict_message(&object.id, &drift));
    }

    let delay = repair_delay(applied.repairs);
    let due = applied.at.checked_add(delay).unwrap_or(input.now);
    if due > input.now {
        decision.requeue_by(due);
        return None;
    }
    Some(ApplyReason::Drifted(drift))
}

/// The fields that another client has changed. Values that the API server normalized and a Deployment's replica count
/// are left out.
fn drifted_fields(object: &RenderedObject, existing: &LiveObject, applied: &LastApplied) -> Mismatches {
    let mut drift = drift::mismatches(&object.content, &existing.document());
    drift.retain(|path, live| applied.rewritten.get(path) != Some(live));
    if object.id.kind == InfraKind::Deployment {
        drift.remove(replicas::FIELD);
    }
    drift
}

/// How long after its last apply an object is repaired, after this many consecutive `repairs`.
fn repair_delay(repairs: u32) -> Duration {
    if repairs == 0 {
        return Duration::ZERO;
    }
    let factor = 2_u32.saturating_pow(repairs);
    INITIAL_DRIFT_BACKOFF.saturating_mul(factor).min(MAX_DRIFT_BACKOFF)
}

/// The message for fields that drift again after each repair.
fn write_conflict_message(id: &InfraObjectId, drift: &Mismatches) -> String {
    let fields: Vec<&str> = drift.keys().map(String::as_str).collect();
    format!(
        "another client keeps changing {} of {id}, and the agent reverts it each time: find the field manager \
         (kubectl get -o yaml --show-managed-fields), or make the change in the EnvoyProxy",
        fields.join(", ")
    )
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
fn handle_selector_change(apply: &mut Apply, existing: &LiveObject, live: &Value) {
    let wanted_selector = apply.content.pointer("/spec/selector");
    let Some(live_selector) = live.pointer("/spec/selector") else {
        return;
    };
    if wanted_selector.is_none_or(|wanted| wanted == live_selector) {
        return;
    }

    let pod_labels = apply.content.pointer("/spec/template/metadata/labels");
    if !drift::selector_matches(live_selector, pod_labels.unwrap_or(&Value::Null)) {
        apply.delete_first = Some(existing.uid.clone());
        return;
    }
    if let Some(selector) = Arc::make_mut(&mut apply.content).pointer_mut("/spec/selector") {
        selector.clone_from(live_selector);
    }
}

/// Deletes objects that are no longer rendered. A replaced workload that serves stays until its replacement is
/// available, as do the ServiceAccounts, ConfigMaps and Services its pods need.
fn delete_obsolete(input: &DiffInput<'_>, rendered: &[RenderedObject], decision: &mut FleetActions) {
    let is_rendered = |id: &InfraObjectId| rendered.iter().any(|object| object.id == *id);
    let obsolete: Vec<(&InfraObjectId, &LiveObject)> = input
        .store
        .of_fleet(input.fleet)
        .filter(|(id, existing)| !existing.deleting && !is_rendered(id))
        .collect();

    let replaces_workload = obsolete.iter().any(|(_, existing)| has_available_pod(existing));
    let stays_until = if replaces_workload {
        replaced_until(input, rendered)
    } else {
        None
    };

    for (id, existing) in obsolete {
        if let Some(until) = stays_until
            && (is_workload(id.kind) || pods_need(id.kind))
        {
            decision.requeue_by(until);
            continue;
        }
        decision.actions.push(Action::Delete {
            id: id.clone(),
            uid: existing.uid.clone(),
        });
    }
}

const fn has_available_pod(object: &LiveObject) -> bool {
    matches!(&object.facts, StatusFields::Workload(workload) if workload.available > 0)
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
    let whose = match fleet {
        Some(fleet) => format!("belongs to {fleet}"),
        None => "was not created by this controller".to_owned(),
    };
    format!(
        "{id} exists and {whose}, so the agent does not modify it: rename or delete it, or set another name{}",
        where_to_rename(id.kind)
    )
}

/// The end of a sentence that advises to rename an object of this kind.
fn where_to_rename(kind: InfraKind) -> String {
    match settings_path(kind) {
        Some(settings) => format!(" in an EnvoyProxy ({settings}.name)"),
        None => " for the Gateway".to_owned(),
    }
}
