//! The reconciler's state machine. No IO: it receives watch events and action results, and returns the next actions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_shared::api::gateway_api::gateway_class::GatewayClass;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::infra::object::InfraKind;
use gateway_shared::status::live::LiveFleets;
use gateway_shared::translate::fleets::fleet::Fleet;
use gateway_shared::translate::translate::Translation;

use super::desired::{DesiredState, RenderContext, desired_state};
use super::diff::{self, Action, ApplyReason, DiffInput, FleetActions, LastApplied};
use super::drift;
use super::execute::{CompletedStep, ReconcileResult};
use super::fleet_status::{self, Nodes, Unfinished};
use super::kinds::InfraObjectId;
use super::live_objects::LiveObjects;
use super::watches::{WatchChange, WatchEvent, WatchId};
use crate::program::waiting::Backoff;

#[cfg(test)]
pub(super) mod tests;

/// The initial and maximum backoff for retrying a fleet after a failure.
const RETRY: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(15));

/// How long to wait before rechecking a fleet that isn't ours.
const FOREIGN_RECHECK: Duration = Duration::from_mins(10);

/// How often to check that a borrowed object still exists. The watches only see our own.
const BORROWED_RECHECK: Duration = Duration::from_mins(1);

/// The reconciler's state.
#[derive(Debug)]
pub(super) struct ReconcilerState {
    surroundings: RenderContext,
    /// Watches that have not finished their initial list.
    unsynced: BTreeSet<WatchId>,
    /// The errors of watches whose initial list is failing.
    failing_watches: BTreeMap<WatchId, String>,
    store: LiveObjects,
    nodes: Nodes,
    translation: Option<Translation>,
    /// Whether deletes are allowed: only after all input was read once.
    complete: bool,
    fleets: BTreeMap<Arc<str>, FleetState>,
    claims: BTreeMap<InfraObjectId, Arc<str>>,
    /// Fleets that need reconciling.
    dirty: BTreeSet<Arc<str>>,
    /// Fleets whose live status may have changed.
    touched: BTreeSet<Arc<str>>,
    live: LiveFleets,
    /// Whether nodes were listed.
    nodes_synced: bool,
    /// Whether the live status was published at least once.
    has_published: bool,
}

/// The state of one fleet.
#[derive(Debug)]
struct FleetState {
    /// The inputs it was rendered from; `None` when it is no longer desired.
    made_from: Option<(Arc<Fleet>, Option<Arc<GatewayClass>>)>,
    wanted: DesiredState,
    /// Whether it was ever desired.
    was_desired: bool,
    /// Whether it turned out not to be ours.
    is_foreign: bool,
    applied: BTreeMap<InfraObjectId, LastApplied>,
    /// Someone else's object that it uses, and when to look for that again.
    borrowed: Option<(InfraObjectId, Instant)>,
    /// Whether its actions are being executed.
    busy: bool,
    backoff: Backoff,
    /// The earliest time for a retry.
    not_before: Option<Instant>,
    /// When to requeue it even if nothing changed.
    requeue_at: Option<Instant>,
    problem: Option<String>,
    failure: Option<String>,
}

impl Default for FleetState {
    fn default() -> Self {
        Self {
            made_from: None,
            wanted: DesiredState::Keep(None),
            was_desired: false,
            is_foreign: false,
            applied: BTreeMap::new(),
            borrowed: None,
            busy: false,
            backoff: Backoff::new(RETRY.0, RETRY.1),
            not_before: None,
            requeue_at: None,
            problem: None,
            failure: None,
        }
    }
}

impl ReconcilerState {
    /// An empty state that waits for the initial lists of `sources`.
    pub(super) fn new(surroundings: RenderContext, sources: impl IntoIterator<Item = WatchId>) -> Self {
        Self {
            surroundings,
            unsynced: sources.into_iter().collect(),
            failing_watches: BTreeMap::new(),
            store: LiveObjects::default(),
            nodes: Nodes::default(),
            translation: None,
            complete: false,
            fleets: BTreeMap::new(),
            claims: BTreeMap::new(),
            dirty: BTreeSet::new(),
            touched: BTreeSet::new(),
            live: LiveFleets::new(),
            nodes_synced: false,
            has_published: false,
        }
    }

    /// Whether any Service is a NodePort Service, which needs node addresses.
    pub(super) fn needs_nodes(&self) -> bool {
        fleet_status::needs_nodes(&self.store)
    }

    /// Applies a watch event.
    pub(super) fn on_watch_event(&mut self, event: WatchEvent) {
        match event {
            WatchEvent::Objects(source, change) => {
                let concerned = self.on_object_change(source, change);
                self.dirty.extend(concerned.iter().cloned());
                self.touched.extend(concerned);
            }
            WatchEvent::Ca(WatchChange::Listed(found)) => self.set_ca(found.into_iter().next().map(|((), pem)| pem)),
            WatchEvent::Ca(WatchChange::Set((), pem)) => self.set_ca(Some(pem)),
            WatchEvent::Ca(WatchChange::Deleted(())) => self.set_ca(None),
            WatchEvent::Nodes(change) => {
                self.nodes_synced = true;
                apply_change(&mut self.nodes.nodes, change, |_| true);
                self.touch_all();
            }
            WatchEvent::Endpoints(source, change) => {
                let watched =
                    |(namespace, _): &(String, String)| source.namespace.as_ref().is_none_or(|it| it == namespace);
                apply_change(&mut self.nodes.endpoints, change, watched);
                self.touch_all();
            }
            WatchEvent::Ca(WatchChange::Failed(words)) => tracing::warn!("{words}"),
        }
    }

    fn on_object_change(
        &mut self,
        source: WatchId,
        change: WatchChange<InfraObjectId, super::live_objects::LiveObject>,
    ) -> Vec<Arc<str>> {
        match change {
            WatchChange::Set(id, existing) => {
                self.wake_claimant(&id);
                self.store.set(id, existing)
            }
            WatchChange::Deleted(id) => {
                self.wake_claimant(&id);
                self.store.remove(&id, None)
            }
            WatchChange::Listed(found) => {
                let there: BTreeSet<&InfraObjectId> = found.iter().map(|(id, _)| id).collect();
                let watched = |id: &InfraObjectId| {
                    Some(id.kind) == source.kind && source.namespace.as_ref().is_none_or(|it| **it == *id.namespace)
                };
                let gone: Vec<InfraObjectId> = self
                    .store
                    .ids()
                    .filter(|id| watched(id) && !there.contains(id))
                    .cloned()
                    .collect();
                let mut concerned: Vec<_> = gone.iter().flat_map(|id| self.store.remove(id, None)).collect();
                concerned.extend(
                    found
                        .into_iter()
                        .flat_map(|(id, existing)| self.store.set(id, existing)),
                );
                self.unsynced.remove(&source);
                self.assign_names();
                if self.failing_watches.remove(&source).is_some() {
                    self.touch_all();
                }
                concerned
            }
            WatchChange::Failed(words) => {
                if self.unsynced.contains(&source) {
                    tracing::warn!("{words}");
                    self.failing_watches.insert(source, words);
                    self.touch_all();
                }
                Vec::new()
            }
        }
    }

    fn set_ca(&mut self, pem: Option<String>) {
        let pem = pem.map(Arc::from);
        if self.surroundings.settings.ca_certificate != pem {
            self.surroundings.settings.ca_certificate = pem;
            self.update_desired(true);
        }
    }

    /// Applies a new translation. `complete` is whether it was made from all input, with nothing missing.
    pub(super) fn on_translation(&mut self, translation: &Translation, complete: bool) {
        if complete && !self.complete {
            self.complete = true;
            self.dirty.extend(self.store.fleets().cloned());
        }
        self.translation = Some(translation.clone());
        self.update_desired(false);
    }

    /// Computes the desired state of every fleet whose inputs changed, or of every fleet if `all`.
    fn update_desired(&mut self, all: bool) {
        let Some(translation) = &self.translation else { return };
        let mut changed = false;
        for (key, fleet) in &translation.fleets {
            let class = translation.classes.get(&fleet.class);
            let state = self.fleets.entry(Arc::clone(key)).or_default();
            let same = state.made_from.as_ref().is_some_and(|(old, old_class)| {
                Arc::ptr_eq(old, fleet)
                    && match (old_class, class) {
                        (Some(old), Some(class)) => Arc::ptr_eq(old, &class.class),
                        (old, class) => old.is_none() && class.is_none(),
                    }
            });
            if same && !all {
                continue;
            }
            let now = desired_state(fleet, class, &self.surroundings);
            let came = state.made_from.is_none();
            (state.was_desired, state.is_foreign) = (true, false);
            state.made_from = Some((Arc::clone(fleet), class.map(|class| Arc::clone(&class.class))));
            self.touched.insert(Arc::clone(key));
            if came || state.wanted != now {
                state.wanted = now;
                // Retry at once after a change, which may be a fix.
                state.backoff.reset();
                state.not_before = None;
                changed = true;
                self.dirty.insert(Arc::clone(key));
            }
        }
        for (key, state) in &mut self.fleets {
            if translation.fleets.contains_key(key) {
                continue;
            }
            if state.made_from.take().is_some() {
                state.wanted = DesiredState::Keep(None);
                state.not_before = None;
                changed = true;
                self.dirty.insert(Arc::clone(key));
                self.touched.insert(Arc::clone(key));
            } else if state.problem.is_some() {
                // It was kept because of a fault, which may now be fixed.
                self.dirty.insert(Arc::clone(key));
            }
        }
        if changed {
            self.assign_names();
        }
    }

    /// Assigns each object name to a fleet: the one that owns the live object, else the first that wants it.
    fn assign_names(&mut self) {
        let mut claims: BTreeMap<InfraObjectId, Arc<str>> = BTreeMap::new();
        for (key, state) in &self.fleets {
            let DesiredState::Objects(objects) = &state.wanted else {
                continue;
            };
            for object in objects.iter() {
                let has_it = || {
                    self.store
                        .get(&object.id)
                        .is_some_and(|it| it.fleet.as_ref() == Some(key))
                };
                if !claims.contains_key(&object.id) || has_it() {
                    claims.insert(object.id.clone(), Arc::clone(key));
                }
            }
        }
        // A shared object may have outlived the fleet that made it.
        let released = self.claims.keys().filter(|id| !claims.contains_key(*id));
        self.dirty
            .extend(released.filter_map(|id| self.store.get(id)?.fleet.clone()));
        self.claims = claims;
        // The names that blocked these fleets may be free now.
        let waiting = self
            .fleets
            .iter()
            .filter(|(_, state)| state.problem.is_some())
            .map(|(key, _)| key);
        self.dirty.extend(waiting.cloned());
    }

    /// Requeues the fleet that claims the name `id`, after that object changed.
    fn wake_claimant(&mut self, id: &InfraObjectId) {
        self.dirty.extend(self.claims.get(id).cloned());
    }

    /// The next actions, for up to `at_most` fleets. The caller must report each fleet's result to
    /// [`ReconcilerState::done`].
    pub(super) fn next(&mut self, now: Instant, at_most: usize) -> Vec<(Arc<str>, Vec<Action>)> {
        if self.translation.is_none() {
            return Vec::new();
        }
        let due = |at: Option<Instant>| at.is_some_and(|at| at <= now);
        for (key, state) in &mut self.fleets {
            if due(state.requeue_at) {
                state.requeue_at = None;
                state.is_foreign = false;
                self.dirty.insert(Arc::clone(key));
            }
        }
        let mut tasks = Vec::new();
        for key in self.dirty.clone() {
            if tasks.len() >= at_most {
                break;
            }
            let waits = |state: &FleetState| state.busy || state.not_before.is_some_and(|until| until > now);
            if !self.is_synced(&key) || self.fleets.get(&key).is_some_and(waits) {
                continue;
            }
            self.dirty.remove(&key);
            let FleetActions {
                actions,
                problem,
                requeue_at,
            } = self.decide(&key, now);
            let state = self.fleets.entry(Arc::clone(&key)).or_default();
            if state.problem != problem {
                if let Some(problem) = &problem {
                    tracing::warn!(ir_key = %key, "{problem}");
                }
                state.problem = problem;
                self.touched.insert(Arc::clone(&key));
            }
            state.requeue_at = requeue_at;
            // Nothing is left to retry, for example because the change that failed was reverted.
            if actions.is_empty() && state.failure.take().is_some() {
                self.touched.insert(Arc::clone(&key));
            }
            if !actions.is_empty() {
                state.busy = true;
                tasks.push((key, actions));
            } else if state.made_from.is_none() && !state.is_foreign && state.problem.is_none() {
                self.fleets.remove(&key);
            }
        }
        tasks
    }

    /// Whether all watches that cover the fleet have finished their initial list.
    fn is_synced(&self, key: &str) -> bool {
        !self.unsynced.iter().any(|source| self.concerns(source, key))
    }

    /// Whether a watch covers the fleet's objects, which are in its Gateway's namespace or in the one all fleets share.
    fn concerns(&self, source: &WatchId, key: &str) -> bool {
        let own = key.split_once('/').filter(|_| self.surroundings.gateway_namespace_mode);
        !matches!((&source.namespace, own), (Some(seen), Some((own, _))) if seen != own)
    }

    fn decide(&self, key: &Arc<str>, now: Instant) -> FleetActions {
        match self.fleets.get(key) {
            Some(FleetState {
                made_from: Some(_),
                wanted,
                applied,
                borrowed,
                ..
            }) => {
                let Self {
                    store,
                    claims,
                    complete,
                    ..
                } = self;
                let mut decision = diff::decide(&DiffInput {
                    fleet: key,
                    wanted,
                    store,
                    applied,
                    claims,
                    complete: *complete,
                    now,
                });
                decision.actions.retain(|action| !self.deletes_shared(action));
                if let Some((id, until)) = borrowed.as_ref().filter(|(_, until)| *until > now) {
                    let is_lookup = |apply: &diff::Apply| apply.id == *id && apply.why == ApplyReason::MissingOrForeign;
                    decision
                        .actions
                        .retain(|action| !matches!(action, Action::Apply(apply) if is_lookup(apply)));
                    decision.requeue_at = decision.requeue_at.into_iter().chain([*until]).min();
                }
                decision
            }
            Some(FleetState {
                is_foreign: true,
                requeue_at,
                ..
            }) => {
                let requeue_at = requeue_at.or_else(|| now.checked_add(FOREIGN_RECHECK));
                FleetActions {
                    requeue_at,
                    ..FleetActions::default()
                }
            }
            // In the controller namespace every fleet is ours. In a Gateway's namespace, a fleet we never served may be
            // another controller's, and is garbage-collected with its Gateway.
            state if self.complete => {
                let known = state.is_some_and(|state| state.was_desired);
                if !known && self.surroundings.gateway_namespace_mode {
                    return FleetActions::default();
                }
                let mut actions = diff::tear_down(key, &self.store);
                actions.retain(|action| !self.deletes_shared(action));
                if !actions.is_empty() && self.translation.as_ref().is_some_and(|it| it.keeps_current_config(key)) {
                    let problem = "its GatewayClass or Gateway is invalid (see its status), so the proxies are left unchanged \
                         until that is fixed";
                    return FleetActions {
                        problem: Some(problem.to_owned()),
                        ..FleetActions::default()
                    };
                }
                if !actions.is_empty() && !self.is_served_otherwise(key) {
                    actions.insert(0, Action::Confirm { known });
                }
                FleetActions {
                    actions,
                    ..FleetActions::default()
                }
            }
            _ => FleetActions::default(),
        }
    }

    /// Whether `action` deletes a ServiceAccount that the pods of another fleet run as.
    fn deletes_shared(&self, action: &Action) -> bool {
        let Action::Delete { id, uid: _ } = action else {
            return false;
        };
        id.kind == InfraKind::ServiceAccount
            && !self.surroundings.gateway_namespace_mode
            && self.claims.contains_key(id)
    }

    /// Whether the translation itself explains why a fleet is gone: its Gateway is in another fleet, or its class is
    /// still ours but no longer has a fleet of its own.
    fn is_served_otherwise(&self, key: &str) -> bool {
        let Some(translation) = &self.translation else {
            return false;
        };
        match key.split_once('/') {
            Some((namespace, name)) => translation.gateway(&ObjectKey::new(namespace, name)).is_some(),
            None => translation.classes.contains_key(key),
        }
    }

    /// Records that a fleet's task failed with an internal error; the fleet is retried later.
    pub(super) fn on_task_panic(&mut self, fleet: Arc<str>, why: &str, now: Instant) {
        let failure = format!("internal error in the agent while reconciling the proxies: {why}; retrying");
        self.done(
            ReconcileResult {
                fleet,
                done: Vec::new(),
                failure: Some(failure),
            },
            now,
        );
    }

    /// Records the result of a fleet's actions.
    pub(super) fn done(&mut self, report: ReconcileResult, now: Instant) {
        let ReconcileResult { fleet, done, failure } = report;
        let state = self.fleets.entry(Arc::clone(&fleet)).or_default();
        state.busy = false;
        for step in done {
            match step {
                CompletedStep::Applied {
                    id,
                    hash,
                    why,
                    existing,
                } => {
                    let rewritten = match &state.wanted {
                        DesiredState::Objects(objects) => {
                            let rendered = objects.iter().find(|object| object.id == id && object.hash == hash);
                            rendered.map(|object| drift::mismatches(&object.content, &existing.document()))
                        }
                        DesiredState::Keep(_) => None,
                    };
                    let repairs = diff::repairs(state.applied.get(&id), &why, now);
                    let uid = existing.uid.clone();
                    let rewritten = rewritten.unwrap_or_default();
                    state.applied.insert(
                        id.clone(),
                        LastApplied {
                            uid,
                            hash,
                            rewritten,
                            repairs,
                            at: now,
                        },
                    );
                    self.touched.extend(self.store.set(id, *existing));
                }
                CompletedStep::Borrowed(id) => {
                    state.borrowed = now.checked_add(BORROWED_RECHECK).map(|until| (id, until))
                }
                CompletedStep::NotOurs => state.is_foreign = true,
                CompletedStep::Deleted { id, uid } => {
                    state.applied.remove(&id);
                    self.dirty.extend(self.claims.get(&id).cloned());
                    self.touched.extend(self.store.remove(&id, Some(&uid)));
                }
            }
        }
        match &failure {
            None => {
                state.backoff.reset();
                state.not_before = None;
            }
            Some(words) => {
                if state.failure != failure {
                    tracing::warn!(ir_key = %fleet, "{words}");
                }
                state.not_before = now.checked_add(state.backoff.next_delay());
            }
        }
        state.failure = failure;
        self.touched.insert(Arc::clone(&fleet));
        self.dirty.insert(fleet);
    }

    /// Requeues every fleet on becoming leader: another replica may have applied something else meanwhile.
    pub(super) fn on_leadership(&mut self) {
        for (key, state) in &mut self.fleets {
            state.applied.clear();
            state.backoff.reset();
            state.not_before = None;
            self.dirty.insert(Arc::clone(key));
        }
        self.dirty.extend(self.store.fleets().cloned());
    }

    /// When the next retry or requeue is due.
    pub(super) fn wake_at(&self) -> Option<Instant> {
        let seen = self.dirty.iter().filter(|key| self.is_synced(key));
        let waiting = seen.filter_map(|key| self.fleets.get(key)).filter(|state| !state.busy);
        let again = self.fleets.values().filter_map(|state| state.requeue_at);
        waiting.filter_map(|state| state.not_before).chain(again).min()
    }

    /// The live status of fleets, if it changed since the last call. `None` until every watch has finished its initial
    /// list or failed: a partial view would report running fleets as not running.
    pub(super) fn changed_status(&mut self) -> Option<LiveFleets> {
        let shown = self
            .unsynced
            .iter()
            .all(|source| self.failing_watches.contains_key(source));
        if !shown || (self.needs_nodes() && !self.nodes_synced) {
            return None;
        }
        let mut has_changed = !std::mem::replace(&mut self.has_published, true);
        for key in std::mem::take(&mut self.touched) {
            let there = self.store.of_fleet(&key).next().is_some();
            if !there
                && self
                    .fleets
                    .get(&key)
                    .is_none_or(|state| state.made_from.is_none() && !state.busy)
            {
                self.fleets.remove(&key);
                self.dirty.remove(&key);
                has_changed |= self.live.remove(&key).is_some();
                continue;
            }
            let state = self.fleets.get(&key);
            let names = |id: &InfraObjectId| self.claims.get(id).is_some_and(|claimed| *claimed == key);
            let mut live = fleet_status::fleet(&key, names, &self.store, &self.nodes);
            let own = state.and_then(|state| state.failure.clone().or_else(|| state.problem.clone()));
            let blind = || {
                self.failing_watches
                    .iter()
                    .find(|(source, _)| self.concerns(source, &key))
            };
            live.problem = own.or_else(|| blind().map(|(_, words)| words.clone()));
            has_changed |= self.live.get(&key) != Some(&live);
            self.live.insert(key, live);
        }
        has_changed.then(|| self.live.clone())
    }

    /// The unfinished workloads of our fleets.
    pub(super) fn unfinished(&self) -> BTreeMap<Arc<str>, Unfinished> {
        let mut all = fleet_status::unfinished(&self.store, &self.claims);
        all.retain(|key, _| self.fleets.get(key).is_some_and(|state| state.made_from.is_some()));
        all
    }

    /// The errors of the desired fleets whose last actions failed.
    pub(super) fn failures(&self) -> BTreeMap<Arc<str>, String> {
        let desired = self.fleets.iter().filter(|(_, state)| state.made_from.is_some());
        desired
            .filter_map(|(key, state)| state.failure.clone().map(|why| (Arc::clone(key), why)))
            .collect()
    }

    /// How many fleets are remembered.
    #[cfg(test)]
    pub(super) fn tracked_fleets(&self) -> usize {
        self.fleets.len().max(self.dirty.len())
    }

    fn touch_all(&mut self) {
        self.touched.extend(self.fleets.keys().cloned());
        self.touched.extend(self.store.fleets().cloned());
    }
}

/// Applies a watch event to `known`. A relist replaces only the keys for which `watched` is true.
fn apply_change<K: Ord + Clone, V>(
    known: &mut BTreeMap<K, V>,
    change: WatchChange<K, V>,
    watched: impl Fn(&K) -> bool,
) {
    match change {
        WatchChange::Listed(found) => {
            known.retain(|key, _| !watched(key));
            known.extend(found);
        }
        WatchChange::Set(key, value) => drop(known.insert(key, value)),
        WatchChange::Deleted(key) => drop(known.remove(&key)),
        WatchChange::Failed(words) => tracing::warn!("{words}"),
    }
}
