//! Fleets in a cluster: renders the fleets of a translation and reconciles the cluster's objects with them.
//!
//! Every replica watches fleet objects and publishes their status; only the leader writes. Watch events and action
//! results feed a state machine without IO ([`state`]), which returns the next actions.

mod api_errors;
mod desired;
mod diff;
mod drift;
mod execute;
mod fleet_status;
mod kinds;
mod live_objects;
mod metrics;
mod nodes;
mod owner;
mod rate_limit;
mod replicas;
mod rollout;
mod state;
#[cfg(test)]
mod tests;
mod watches;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Instant;

use gateway_shared::infra::settings::InfraSettings;
use gateway_shared::status::live::LiveFleets;
use kube::Client;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::desired::RenderContext;
use self::execute::{ReconcileContext, execute_actions};
use self::owner::ManagedScope;
use self::rollout::{RolloutMetrics, Rollouts};
use self::state::ReconcilerState;
use self::watches::Watches;
use crate::metrics::Metrics;
use crate::program::clock::Clock;
use crate::program::tasks::Tasks;
use crate::program::waiting::{changed, sleep_until};
use crate::telemetry::trace::Trace;
use crate::translation::LatestTranslation;

/// How many fleets are reconciled concurrently.
const MAX_CONCURRENT_FLEETS: usize = 8;

/// Everything the reconciler reads.
#[derive(Clone)]
pub struct Reconciler {
    /// The API server.
    pub client: Client,
    /// The render settings.
    pub settings: InfraSettings,
    /// Whether this replica is the leader: only the leader writes, every replica watches.
    pub is_leader: watch::Receiver<bool>,
    /// The latest translation.
    pub latest: LatestTranslation,
    /// The agent's metrics.
    pub metrics: Metrics,
}

impl Reconciler {
    /// Reconciles until `stop`. Returns the live status of fleets, from our own watches. It is `None` until every kind
    /// has been listed once, so that a fleet that hasn't been listed yet isn't reported as gone.
    pub fn start(mut self, tasks: &Tasks, stop: CancellationToken) -> watch::Receiver<Option<Arc<LiveFleets>>> {
        let remote = self.settings.file.infra_is_remote();
        if remote {
            // The provider owns the objects. We only watch its Services, for their addresses.
            self.is_leader = watch::channel(false).1;
        }
        let limits = rate_limit::run(self.client.clone(), self.settings.clone(), self.is_leader.clone());
        tasks.spawn_endless("rate limit service reconciler", limits);
        let (publish, receiver) = watch::channel(None);
        let (sender, events) = mpsc::channel(256);
        let watches = Watches {
            client: self.client.clone(),
            namespaces: namespaces(&self.settings),
            remote,
            sender,
            clock: Clock::System,
            tasks: TaskTracker::clone(tasks),
            stop,
        };
        tasks.spawn_endless("proxy infrastructure reconciler", self.run(watches, events, publish));
        receiver
    }

    async fn run(
        mut self,
        watches: Watches,
        mut events: mpsc::Receiver<watches::WatchEvent>,
        publish: watch::Sender<Option<Arc<LiveFleets>>>,
    ) {
        let gateway_namespace_mode = self.settings.file.gateway_namespace_mode();
        let sources = watches.fleets();
        if gateway_namespace_mode {
            watches.ca_secret(&self.settings.controller_namespace);
        }
        let surroundings = RenderContext {
            settings: self.settings.clone(),
            gateway_namespace_mode,
        };
        let mut state = ReconcilerState::new(surroundings, sources);
        let mut sees_nodes = false;
        let mut was_leader = false;
        let context = ReconcileContext {
            client: self.client.clone(),
            scope: Arc::new(ManagedScope {
                controller: self.settings.file.controller_name().to_owned(),
                labels: self.settings.file.watched_labels().cloned(),
            }),
            is_leader: self.is_leader.clone(),
            metrics: self.metrics.with_registry(metrics::InfraMetrics::new),
        };
        let mut rollouts = Rollouts::default();
        let mut lookups = JoinSet::new();
        let mut rollout_metrics = self.metrics.with_registry(RolloutMetrics::new);
        let mut work = JoinSet::new();
        let mut in_progress = HashMap::new();
        // The trace of a new translation, for the actions that start because of it.
        let mut trace = Trace::default();
        self.latest.mark_changed();
        loop {
            if !sees_nodes && state.needs_nodes() {
                sees_nodes = true;
                watches.nodes();
            }
            let is_leader = *self.is_leader.borrow_and_update();
            if is_leader && !was_leader {
                state.on_leadership();
            }
            was_leader = is_leader;
            let cause = std::mem::take(&mut trace);
            if is_leader {
                let free = MAX_CONCURRENT_FLEETS.saturating_sub(work.len());
                for (fleet, actions) in state.next(Instant::now(), free) {
                    let task = work.spawn(execute_actions(
                        context.clone(),
                        Arc::clone(&fleet),
                        actions,
                        cause.clone(),
                    ));
                    in_progress.insert(task.id(), fleet);
                }
            }
            // Only the leader retries, so the failures of a former leader are out of date.
            let unapplied = if is_leader { state.failures() } else { BTreeMap::new() };
            rollouts.observe(state.changed_status(), state.unfinished(), unapplied, Instant::now());
            for lookup in rollouts.next(Instant::now()) {
                lookups.spawn(lookup.run(self.client.clone()));
            }
            if let Some(news) = rollouts.changed_status() {
                rollout_metrics.record(&news);
                publish.send_replace(Some(Arc::new(news)));
            }
            let wake_at = state
                .wake_at()
                .filter(|_| is_leader && work.len() < MAX_CONCURRENT_FLEETS);
            tokio::select! {
                Some(event) = events.recv() => {
                    state.on_watch_event(event);
                    while let Ok(event) = events.try_recv() {
                        state.on_watch_event(event);
                    }
                }
                () = changed(&mut self.latest) => {
                    let translated = self.latest.borrow_and_update().clone();
                    if let Some(translated) = translated {
                        state.on_translation(&translated.outcome.translation, translated.loaded.complete);
                        trace = translated.trace.clone();
                    }
                }
                () = changed(&mut self.is_leader) => {}
                Some(ended) = work.join_next_with_id() => match ended {
                    Ok((task, report)) => {
                        in_progress.remove(&task);
                        state.done(report, Instant::now());
                    }
                    Err(broken) => {
                        if let Some(fleet) = in_progress.remove(&broken.id()) {
                            state.on_task_panic(fleet, &broken.to_string(), Instant::now());
                        }
                    }
                },
                Some(Ok(result)) = lookups.join_next() => rollouts.done(result, Instant::now()),
                () = sleep_until(wake_at.into_iter().chain(rollouts.wake_at()).min()) => {}
            }
        }
    }
}

/// The namespaces in which fleets run; empty means all.
fn namespaces(settings: &InfraSettings) -> BTreeSet<String> {
    if !settings.file.gateway_namespace_mode() {
        return [settings.controller_namespace.clone()].into();
    }
    settings.file.watched_namespaces().iter().cloned().collect()
}
