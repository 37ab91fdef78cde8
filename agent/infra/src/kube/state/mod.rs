//! The reconciler's state machine. No IO: it receives watch events and action results, and returns the next actions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_agent_support::program::waiting::Backoff;
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::status::live::{LiveFleet, LiveFleets};
use gateway_infra::object::InfraKind;
use gateway_translate::fleets::fleet::Fleet;
use gateway_translate::translate::Translation;

use super::desired::{DesiredState, RenderContext, desired_state};
use super::diff::{self, Action, ApplyReason, DiffInput, FleetActions, LastApplied};
use super::drift::{self, Mismatches};
use super::execute::{CompletedStep, ReconcileResult};
use super::fleet_status::{self, Nodes, NodesByService, Unfinished};
use super::kinds::InfraObjectId;
use super::live_objects::{LiveObject, LiveObjects};
use super::watches::{WatchChange, WatchEvent, WatchId};
use crate::webhook_scope::{has_default_name, pod_name_pattern};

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
    render_context: RenderContext,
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
    made_from: Option<RenderInputs>,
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
    /// Whether its latest actions were those that delete it.
    is_deleting: bool,
    backoff: Backoff,
    /// The earliest time for a retry.
    not_before: Option<Instant>,
    /// When to requeue it even if nothing changed.
    requeue_at: Option<Instant>,
    problem: Option<String>,
    failure: Option<String>,
}

/// The parts of a translation that a fleet is rendered from.
#[derive(Debug)]
struct RenderInputs {
    fleet: Arc<Fleet>,
    class: Option<Arc<GatewayClass>>,
}

impl RenderInputs {
    /// Whether both are the same allocations. A translation keeps those that haven't changed.
    fn is_same(&self, other: &Self) -> bool {
        let is_same_class = self.class.as_ref().map(Arc::as_ptr) == other.class.as_ref().map(Arc::as_ptr);
        Arc::ptr_eq(&self.fleet, &other.fleet) && is_same_class
    }
}

impl FleetState {
    const fn is_desired(&self) -> bool {
        self.made_from.is_some()
    }

    /// Whether it has to wait for its running actions, or for the backoff after a failure.
    fn must_wait(&self, now: Instant) -> bool {
        self.busy || self.not_before.is_some_and(|until| until > now)
    }

    const fn reset_backoff(&mut self) {
        self.backoff.reset();
        self.not_before = None;
    }

    /// The fields that the API server changed when it stored the object that was rendered with this `hash`. Empty if
    /// the object has been rendered again since.
    fn rewritten_fields(&self, id: &InfraObjectId, hash: u64, stored: &LiveObject) -> Mismatches {
        let DesiredState::Objects(objects) = &self.wanted else {
            return Mismatches::new();
        };
        match objects.iter().find(|object| object.id == *id && object.hash == hash) {
            Some(rendered) => drift::mismatches(&rendered.content, &stored.document()),
            None => Mismatches::new(),
        }
    }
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
            is_deleting: false,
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
    pub(super) fn new(render_context: RenderContext, sources: impl IntoIterator<Item = WatchId>) -> Self {
        Self {
            render_context,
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
                apply_change(&mut self.nodes.endpoints, change, |(namespace, _)| {
                    source.covers(namespace)
                });
                self.touch_all();
            }
            WatchEvent::Ca(WatchChange::Failed(message)) => tracing::warn!("{message}"),
        }
    }

    /// Applies a change of fleet objects. Returns the affected fleets.
    fn on_object_change(&mut self, source: WatchId, change: WatchChange<InfraObjectId, LiveObject>) -> Vec<Arc<str>> {
        match change {
            WatchChange::Set(id, existing) => {
                self.wake_claimant(&id);
                self.store.set(id, existing)
            }
            WatchChange::Deleted(id) => {
                self.wake_claimant(&id);
                self.store.remove(&id, None)
            }
            WatchChange::Listed(found) => self.on_list(&source, found),
            WatchChange::Failed(message) => {
                if self.unsynced.contains(&source) {
                    tracing::warn!("{message}");
                    self.failing_watches.insert(source, message);
                    self.touch_all();
                }
                Vec::new()
            }
        }
    }

    /// Replaces the objects of one watch with its complete list. Returns the affected fleets.
    fn on_list(&mut self, source: &WatchId, found: Vec<(InfraObjectId, LiveObject)>) -> Vec<Arc<str>> {
        let listed: BTreeSet<&InfraObjectId> = found.iter().map(|(id, _)| id).collect();
        let gone: Vec<InfraObjectId> = self
            .store
            .ids()
            .filter(|id| Some(id.kind) == source.kind && source.covers(&id.namespace) && !listed.contains(id))
            .cloned()
            .collect();

        let mut affected = Vec::new();
        for id in &gone {
            affected.extend(self.store.remove(id, None));
        }
        for (id, existing) in found {
            affected.extend(self.store.set(id, existing));
        }

        self.unsynced.remove(source);
        self.assign_names();
        if self.failing_watches.remove(source).is_some() {
            self.touch_all();
        }
        affected
    }

    fn set_ca(&mut self, pem: Option<String>) {
        let pem = pem.map(Arc::from);
        if self.render_context.settings.ca_certificate != pem {
            self.render_context.settings.ca_certificate = pem;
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

    /// Computes the desired state of every fleet whose inputs changed, or of every fleet if `render_all`.
    fn update_desired(&mut self, render_all: bool) {
        let any_changed = self.render_fleets(render_all);
        let any_removed = self.mark_removed_fleets();
        if any_changed || any_removed {
            self.assign_names();
        }
    }

    /// Renders the fleets of the translation. Returns whether the desired state of any has changed.
    fn render_fleets(&mut self, render_all: bool) -> bool {
        let Some(translation) = &self.translation else {
            return false;
        };
        let mut any_changed = false;
        for (key, fleet) in &translation.fleets {
            let class = translation.classes.get(&fleet.class);
            let inputs = RenderInputs {
                fleet: Arc::clone(fleet),
                class: class.map(|decision| Arc::clone(&decision.class)),
            };
            let state = self.fleets.entry(Arc::clone(key)).or_default();
            let is_unchanged = state.made_from.as_ref().is_some_and(|before| before.is_same(&inputs));
            if is_unchanged && !render_all {
                continue;
            }

            let is_new = !state.is_desired();
            if is_new {
                // Why it couldn't be deleted no longer matters.
                state.failure = None;
            }
            state.made_from = Some(inputs);
            state.was_desired = true;
            state.is_foreign = false;
            self.touched.insert(Arc::clone(key));

            let wanted = desired_state(fleet, class, &self.render_context);
            if is_new || state.wanted != wanted {
                state.wanted = wanted;
                // Retry at once after a change, which may be a fix.
                state.reset_backoff();
                self.dirty.insert(Arc::clone(key));
                any_changed = true;
            }
        }
        any_changed
    }

    /// Marks the fleets that the translation lacks as not desired. Returns whether any of them was desired before.
    fn mark_removed_fleets(&mut self) -> bool {
        let Some(translation) = &self.translation else {
            return false;
        };
        let mut any_removed = false;
        for (key, state) in &mut self.fleets {
            if translation.fleets.contains_key(key) {
                continue;
            }
            if state.is_desired() {
                state.made_from = None;
                state.wanted = DesiredState::Keep(None);
                state.not_before = None;
                self.dirty.insert(Arc::clone(key));
                self.touched.insert(Arc::clone(key));
                any_removed = true;
            } else if state.problem.is_some() {
                // It was kept because of an error, which may be fixed in this translation.
                self.dirty.insert(Arc::clone(key));
            }
        }
        any_removed
    }

    /// Assigns each object name to a fleet: the one that owns the live object, else the first that wants it.
    fn assign_names(&mut self) {
        let mut claims: BTreeMap<InfraObjectId, Arc<str>> = BTreeMap::new();
        for (key, state) in &self.fleets {
            let DesiredState::Objects(objects) = &state.wanted else {
                continue;
            };
            for object in objects.iter() {
                if !claims.contains_key(&object.id) || self.store.owner(&object.id) == Some(key) {
                    claims.insert(object.id.clone(), Arc::clone(key));
                }
            }
        }

        // A shared object may have outlived the fleet that made it.
        for id in self.claims.keys() {
            if !claims.contains_key(id)
                && let Some(owner) = self.store.owner(id)
            {
                self.dirty.insert(Arc::clone(owner));
            }
        }
        self.claims = claims;

        // The names that blocked these fleets may be free now.
        for (key, state) in &self.fleets {
            if state.problem.is_some() {
                self.dirty.insert(Arc::clone(key));
            }
        }
    }

    /// Requeues the fleet that claims the name `id`, after that object changed.
    fn wake_claimant(&mut self, id: &InfraObjectId) {
        if let Some(claimant) = self.claims.get(id) {
            self.dirty.insert(Arc::clone(claimant));
        }
    }

    /// The next actions, for up to `at_most` fleets. The caller must report each fleet's result to
    /// [`ReconcilerState::done`].
    pub(super) fn next(&mut self, now: Instant, at_most: usize) -> Vec<(Arc<str>, Vec<Action>)> {
        if self.translation.is_none() {
            return Vec::new();
        }
        self.requeue_due_fleets(now);

        let mut tasks = Vec::new();
        for key in self.dirty.clone() {
            if tasks.len() >= at_most {
                break;
            }
            let must_wait = self.fleets.get(&key).is_some_and(|state| state.must_wait(now));
            if must_wait || !self.is_synced(&key) {
                continue;
            }

            self.dirty.remove(&key);
            let decision = self.decide(&key, now);
            let actions = self.record_decision(&key, decision);
            if !actions.is_empty() {
                tasks.push((key, actions));
            }
        }
        tasks
    }

    fn requeue_due_fleets(&mut self, now: Instant) {
        for (key, state) in &mut self.fleets {
            if state.requeue_at.is_some_and(|at| at <= now) {
                state.requeue_at = None;
                state.is_foreign = false;
                self.dirty.insert(Arc::clone(key));
            }
        }
    }

    /// Updates a fleet's state with `decision`, and returns its actions.
    fn record_decision(&mut self, key: &Arc<str>, decision: FleetActions) -> Vec<Action> {
        let FleetActions {
            actions,
            problem,
            requeue_at,
        } = decision;
        let state = self.fleets.entry(Arc::clone(key)).or_default();
        state.requeue_at = requeue_at;
        if state.problem != problem {
            if let Some(problem) = &problem {
                tracing::warn!(ir_key = %key, "{problem}");
            }
            state.problem = problem;
            self.touched.insert(Arc::clone(key));
        }

        if !actions.is_empty() {
            state.busy = true;
            state.is_deleting = !state.is_desired();
            return actions;
        }

        // Nothing is left to retry, for example because the change that failed was reverted.
        if state.failure.take().is_some() {
            self.touched.insert(Arc::clone(key));
        }
        if !state.is_desired() && !state.is_foreign && state.problem.is_none() {
            self.fleets.remove(key);
        }
        actions
    }

    /// Whether all watches that cover the fleet have finished their initial list.
    fn is_synced(&self, key: &str) -> bool {
        !self.unsynced.iter().any(|source| self.concerns(source, key))
    }

    /// Whether a watch covers the fleet's objects, which are in its Gateway's namespace or in the one all fleets share.
    fn concerns(&self, source: &WatchId, key: &str) -> bool {
        match key.split_once('/') {
            Some((namespace, _)) if self.render_context.gateway_namespace_mode => source.covers(namespace),
            _ => true,
        }
    }

    /// What has to be done to the fleet `key`.
    fn decide(&self, key: &str, now: Instant) -> FleetActions {
        match self.fleets.get(key) {
            Some(state) if state.is_desired() => self.decide_update(key, state, now),
            Some(state) if state.is_foreign => FleetActions {
                requeue_at: state.requeue_at.or_else(|| now.checked_add(FOREIGN_RECHECK)),
                ..FleetActions::default()
            },
            Some(state) => self.decide_deletion(key, state.was_desired),
            None => self.decide_deletion(key, false),
        }
    }

    /// The actions that bring a desired fleet up to date.
    fn decide_update(&self, key: &str, state: &FleetState, now: Instant) -> FleetActions {
        let mut decision = diff::decide(&DiffInput {
            fleet: key,
            wanted: &state.wanted,
            store: &self.store,
            applied: &state.applied,
            claims: &self.claims,
            complete: self.complete,
            now,
        });
        decision.actions.retain(|action| !self.deletes_shared(action));

        if let Some((borrowed, recheck_at)) = &state.borrowed
            && *recheck_at > now
        {
            decision.actions.retain(|action| !looks_for(action, borrowed));
            decision.requeue_by(*recheck_at);
        }
        decision
    }

    /// The actions that delete a fleet that isn't desired. `known` is whether we served it before.
    fn decide_deletion(&self, key: &str, known: bool) -> FleetActions {
        let mut decision = FleetActions::default();
        if !self.complete {
            return decision;
        }
        // In the controller namespace every fleet is ours. In a Gateway's namespace, a fleet we never served may be
        // another controller's, and is garbage-collected with its Gateway.
        if !known && self.render_context.gateway_namespace_mode {
            return decision;
        }

        let mut deletions = diff::tear_down(key, &self.store);
        deletions.retain(|action| !self.deletes_shared(action));
        if deletions.is_empty() {
            return decision;
        }

        if let Some(translation) = &self.translation
            && translation.keeps_current_config(key)
        {
            let problem = "its GatewayClass or Gateway is invalid (see its status), so the proxies are left unchanged \
                           until that is fixed";
            decision.problem = Some(problem.to_owned());
            return decision;
        }

        if !self.is_served_otherwise(key) {
            decision.actions.push(Action::Confirm { known });
        }
        decision.actions.append(&mut deletions);
        decision
    }

    /// Whether `action` deletes a ServiceAccount that the pods of another fleet run as.
    fn deletes_shared(&self, action: &Action) -> bool {
        let Action::Delete { id, uid: _ } = action else {
            return false;
        };
        id.kind == InfraKind::ServiceAccount
            && !self.render_context.gateway_namespace_mode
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
                failure: Some(failure.into()),
            },
            now,
        );
    }

    /// Records the result of a fleet's actions.
    pub(super) fn done(&mut self, report: ReconcileResult, now: Instant) {
        let ReconcileResult { fleet, done, failure } = report;
        for step in done {
            self.record_step(&fleet, step, now);
        }

        let state = self.fleets.entry(Arc::clone(&fleet)).or_default();
        state.busy = false;
        let rendered = state
            .made_from
            .as_ref()
            .and_then(|inputs| inputs.fleet.infra.proxy.as_ref());
        let is_obsolete = state.is_deleting && state.is_desired();
        let failure = match failure {
            Some(failure) if !is_obsolete => Some(failure.describe(rendered)),
            _ => None,
        };
        match &failure {
            None => state.reset_backoff(),
            Some(message) => {
                if state.failure != failure {
                    tracing::warn!(ir_key = %fleet, "{message}");
                }
                state.not_before = now.checked_add(state.backoff.next_delay());
            }
        }
        state.failure = failure;
        self.touched.insert(Arc::clone(&fleet));
        self.dirty.insert(fleet);
    }

    /// Records one successful step, so that the next decision doesn't depend on the watch having reported it.
    fn record_step(&mut self, fleet: &Arc<str>, step: CompletedStep, now: Instant) {
        let state = self.fleets.entry(Arc::clone(fleet)).or_default();
        match step {
            CompletedStep::Applied {
                id,
                hash,
                why,
                existing,
            } => {
                let applied = LastApplied {
                    uid: existing.uid.clone(),
                    hash,
                    rewritten: state.rewritten_fields(&id, hash, &existing),
                    repairs: diff::repairs(state.applied.get(&id), &why, now),
                    at: now,
                };
                state.applied.insert(id.clone(), applied);
                self.touched.extend(self.store.set(id, *existing));
            }
            CompletedStep::Borrowed(id) => {
                state.borrowed = now.checked_add(BORROWED_RECHECK).map(|until| (id, until));
            }
            CompletedStep::NotOurs => state.is_foreign = true,
            CompletedStep::Deleted { id, uid } => {
                state.applied.remove(&id);
                self.wake_claimant(&id);
                self.touched.extend(self.store.remove(&id, Some(&uid)));
            }
        }
    }

    /// Requeues every fleet on becoming leader: another replica may have applied something else meanwhile.
    pub(super) fn on_leadership(&mut self) {
        for (key, state) in &mut self.fleets {
            state.applied.clear();
            state.reset_backoff();
            self.dirty.insert(Arc::clone(key));
        }
        self.dirty.extend(self.store.fleets().cloned());
    }

    /// When the next retry or requeue is due.
    pub(super) fn wake_at(&self) -> Option<Instant> {
        let retries = self.dirty.iter().filter_map(|key| self.retry_at(key));
        let requeues = self.fleets.values().filter_map(|state| state.requeue_at);
        retries.chain(requeues).min()
    }

    /// When the backoff of the fleet `key` ends, if it waits for nothing else.
    fn retry_at(&self, key: &str) -> Option<Instant> {
        let state = self.fleets.get(key)?;
        if state.busy || !self.is_synced(key) {
            return None;
        }
        state.not_before
    }

    /// The live status of fleets, if it changed since the last call. `None` until every watch has finished its initial
    /// list or failed: a partial view would report running fleets as not running.
    pub(super) fn changed_status(&mut self) -> Option<LiveFleets> {
        let waits_for_list = self
            .unsynced
            .iter()
            .any(|source| !self.failing_watches.contains_key(source));
        let waits_for_nodes = self.needs_nodes() && !self.nodes_synced;
        if waits_for_list || waits_for_nodes {
            return None;
        }

        let mut has_changed = !self.has_published;
        self.has_published = true;
        if !has_changed && self.touched.is_empty() {
            return None;
        }
        let nodes = self.nodes.by_service();
        for key in std::mem::take(&mut self.touched) {
            if self.is_gone(&key) {
                self.fleets.remove(&key);
                self.dirty.remove(&key);
                has_changed |= self.live.remove(&key).is_some();
            } else {
                let status = self.live_status(&key, &nodes);
                has_changed |= self.live.get(&key) != Some(&status);
                self.live.insert(key, status);
            }
        }
        has_changed.then(|| self.live.clone())
    }

    /// Whether the fleet `key` has no objects, isn't desired, and has no running actions.
    fn is_gone(&self, key: &str) -> bool {
        let has_objects = self.store.of_fleet(key).next().is_some();
        let is_in_use = self
            .fleets
            .get(key)
            .is_some_and(|state| state.is_desired() || state.busy);
        !has_objects && !is_in_use
    }

    fn live_status(&self, key: &Arc<str>, nodes: &NodesByService<'_>) -> LiveFleet {
        let is_desired = |id: &InfraObjectId| self.claims.get(id) == Some(key);
        let mut status = fleet_status::fleet(key, is_desired, &self.store, nodes);
        status.problem = self.problem(key).cloned();
        status
    }

    /// Why the fleet `key` isn't up to date: a failed action, else what blocks its actions, else a failing watch.
    fn problem(&self, key: &str) -> Option<&String> {
        if let Some(state) = self.fleets.get(key)
            && let Some(problem) = state.failure.as_ref().or(state.problem.as_ref())
        {
            return Some(problem);
        }
        let mut failing = self.failing_watches.iter();
        let (_, error) = failing.find(|(source, _)| self.concerns(source, key))?;
        Some(error)
    }

    /// The unfinished workloads of our fleets.
    pub(super) fn unfinished(&self) -> BTreeMap<Arc<str>, Unfinished> {
        let mut workloads = fleet_status::unfinished(&self.store, &self.claims);
        workloads.retain(|key, _| self.fleets.get(key).is_some_and(FleetState::is_desired));
        workloads
    }

    /// The patterns for the pods of the desired and the running workloads, except those that the installed webhook
    /// already matches. `None` before the first translation.
    pub(super) fn custom_pod_names(&self) -> Option<BTreeSet<String>> {
        self.translation.as_ref()?;
        let running = self.store.iter().map(|(id, _)| id);
        let mut patterns = BTreeSet::new();
        for id in self.claims.keys().chain(running) {
            if self.render_context.gateway_namespace_mode || !has_default_name(id.kind, &id.name) {
                patterns.extend(pod_name_pattern(id.kind, &id.namespace, &id.name));
            }
        }
        Some(patterns)
    }

    /// The errors of the desired fleets whose last actions failed.
    pub(super) fn failures(&self) -> BTreeMap<Arc<str>, String> {
        let mut failures = BTreeMap::new();
        for (key, state) in &self.fleets {
            if state.is_desired()
                && let Some(failure) = &state.failure
            {
                failures.insert(Arc::clone(key), failure.clone());
            }
        }
        failures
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

/// Whether `action` looks for the `borrowed` object, to create it if it is gone.
fn looks_for(action: &Action, borrowed: &InfraObjectId) -> bool {
    matches!(action, Action::Apply(apply) if apply.id == *borrowed && apply.why == ApplyReason::MissingOrForeign)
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
        WatchChange::Failed(message) => tracing::warn!("{message}"),
    }
}
