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
mod ready_pods;
mod replicas;
mod rollout;
mod state;
#[cfg(test)]
mod tests;
mod watches;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Instant;

use gateway_agent_controller::translation::LatestTranslation;
use gateway_agent_support::metrics::Metrics;
use gateway_agent_support::program::clock::Clock;
use gateway_agent_support::program::tasks::Tasks;
use gateway_agent_support::program::waiting::{changed, sleep_until};
use gateway_agent_support::telemetry::trace::SpanScope;
use gateway_api::status::live::LiveFleets;
use gateway_infra::settings::InfraSettings;
use kube::Client;
use tokio::sync::{mpsc, watch};
use tokio::task::{self, JoinError, JoinSet};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::desired::RenderContext;
use self::execute::{ReconcileContext, ReconcileResult, execute_actions};
use self::metrics::InfraMetrics;
use self::owner::ManagedScope;
pub use self::ready_pods::ReadyPods;
use self::rollout::{LookupResult, RolloutMetrics, Rollouts};
use self::state::ReconcilerState;
use self::watches::{WatchEvent, WatchId, Watches};
use crate::webhook_scope::WebhookScope;

/// How many fleets are reconciled concurrently.
const MAX_CONCURRENT_FLEETS: usize = 8;

/// Watches the ready pods of all fleets.
pub fn watch_ready_pods(
    client: &Client,
    settings: &InfraSettings,
) -> impl futures::Stream<Item = ReadyPods> + Send + use<> {
    ready_pods::follow(client, &namespaces(settings))
}

/// Everything the reconciler reads.
#[derive(Clone)]
pub struct Reconciler {
    /// The API server.
    pub client: Client,
    /// The render settings.
    pub settings: InfraSettings,
    /// The names of the pull Secrets of the agent's image.
    pub pull_secrets: Vec<String>,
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
        let rate_limit = rate_limit::run(self.client.clone(), self.settings.clone(), self.is_leader.clone());
        tasks.spawn_endless("rate limit service reconciler", rate_limit);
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

    /// Starts the watches, and then alternates between starting the work that is due and waiting for an input.
    async fn run(
        self,
        watches: Watches,
        events: mpsc::Receiver<WatchEvent>,
        publish: watch::Sender<Option<Arc<LiveFleets>>>,
    ) {
        let gateway_namespace_mode = self.settings.file.gateway_namespace_mode();
        let sources = watches.fleets();
        if gateway_namespace_mode {
            watches.ca_secret(&self.settings.controller_namespace);
        }

        let mut event_loop = EventLoop::new(self, sources, events);
        let mut watches_nodes = false;
        loop {
            if !watches_nodes && event_loop.state.needs_nodes() {
                watches_nodes = true;
                watches.nodes();
            }
            event_loop.update_leadership();
            event_loop.update_webhook_scope().await;
            event_loop.start_actions();
            event_loop.start_rollout_lookups();
            event_loop.publish_status(&publish);
            event_loop.handle_next_input().await;
        }
    }
}

/// The running reconciler: its state machines, their inputs, and the tasks that do their IO.
struct EventLoop {
    state: ReconcilerState,
    context: ReconcileContext,
    events: mpsc::Receiver<WatchEvent>,
    latest: LatestTranslation,
    leadership: watch::Receiver<bool>,
    /// The value of `leadership` in this round of the loop.
    is_leader: bool,
    /// The trace of a new translation, for the actions that start because of it.
    trace: SpanScope,
    /// The tasks that execute actions, and the fleet of each.
    actions: JoinSet<ReconcileResult>,
    fleet_by_task: HashMap<task::Id, Arc<str>>,
    rollouts: Rollouts,
    rollout_lookups: JoinSet<LookupResult>,
    rollout_metrics: RolloutMetrics,
    /// `None` if the topology injector is disabled.
    webhook_scope: Option<WebhookScope>,
}

impl EventLoop {
    /// A loop that waits for the initial lists of `sources`.
    fn new(reconciler: Reconciler, sources: Vec<WatchId>, events: mpsc::Receiver<WatchEvent>) -> Self {
        let Reconciler {
            client,
            settings,
            pull_secrets,
            is_leader,
            mut latest,
            metrics,
        } = reconciler;
        latest.mark_changed();

        let has_webhook = !settings.topology_injector_disabled();
        let webhook_scope = has_webhook.then(|| WebhookScope::new(client.clone(), &settings.controller_namespace));
        let context = ReconcileContext {
            client,
            scope: Arc::new(ManagedScope {
                controller: settings.file.controller_name().to_owned(),
                labels: settings.file.watched_labels().cloned(),
            }),
            is_leader: is_leader.clone(),
            metrics: metrics.with_registry(InfraMetrics::new),
        };
        let render_context = RenderContext {
            gateway_namespace_mode: settings.file.gateway_namespace_mode(),
            settings,
            pull_secrets,
        };
        Self {
            state: ReconcilerState::new(render_context, sources),
            context,
            events,
            latest,
            leadership: is_leader,
            is_leader: false,
            trace: SpanScope::default(),
            actions: JoinSet::new(),
            fleet_by_task: HashMap::new(),
            rollouts: Rollouts::default(),
            rollout_lookups: JoinSet::new(),
            rollout_metrics: metrics.with_registry(RolloutMetrics::new),
            webhook_scope,
        }
    }

    fn update_leadership(&mut self) {
        let is_leader = *self.leadership.borrow_and_update();
        if is_leader && !self.is_leader {
            self.state.on_leadership();
        }
        self.is_leader = is_leader;
    }

    /// On the leader, lists the workloads in the webhook. That must be done before their pods are scheduled.
    async fn update_webhook_scope(&mut self) {
        let Some(scope) = &mut self.webhook_scope else { return };
        if self.is_leader
            && let Some(patterns) = self.state.custom_pod_names()
        {
            scope.update(patterns).await;
        } else {
            scope.forget();
        }
    }

    /// On the leader, starts a task for each fleet that needs actions, up to [`MAX_CONCURRENT_FLEETS`].
    fn start_actions(&mut self) {
        let trace = std::mem::take(&mut self.trace);
        if !self.is_leader {
            return;
        }
        let free = MAX_CONCURRENT_FLEETS.saturating_sub(self.actions.len());
        for (fleet, actions) in self.state.next(Instant::now(), free) {
            let execution = execute_actions(self.context.clone(), Arc::clone(&fleet), actions, trace.clone());
            let task = self.actions.spawn(execution);
            self.fleet_by_task.insert(task.id(), fleet);
        }
    }

    /// Passes the state of the fleets to `rollouts`, and starts the lookups that are due.
    fn start_rollout_lookups(&mut self) {
        // Only the leader retries, so the failures of a former leader are out of date.
        let unapplied = if self.is_leader {
            self.state.failures()
        } else {
            BTreeMap::new()
        };
        let status = self.state.changed_status();
        self.rollouts
            .observe(status, self.state.unfinished(), unapplied, Instant::now());

        for lookup in self.rollouts.next(Instant::now()) {
            self.rollout_lookups.spawn(lookup.run(self.context.client.clone()));
        }
    }

    fn publish_status(&mut self, publish: &watch::Sender<Option<Arc<LiveFleets>>>) {
        if let Some(status) = self.rollouts.changed_status() {
            self.rollout_metrics.record(&status);
            publish.send_replace(Some(Arc::new(status)));
        }
    }

    /// Waits for an input or a timer, and passes the input to its state machine.
    async fn handle_next_input(&mut self) {
        let wake_at = self.wake_at();
        tokio::select! {
            Some(event) = self.events.recv() => {
                self.state.on_watch_event(event);
                while let Ok(event) = self.events.try_recv() {
                    self.state.on_watch_event(event);
                }
            }
            () = changed(&mut self.latest) => self.on_translation(),
            () = changed(&mut self.leadership) => {}
            Some(ended) = self.actions.join_next_with_id() => self.on_actions_ended(ended),
            Some(ended) = self.rollout_lookups.join_next() => match ended {
                Ok(result) => self.rollouts.done(result, Instant::now()),
                Err(error) => tracing::error!(%error, "internal error while looking up why proxies don't start"),
            },
            () = sleep_until(wake_at) => {}
        }
    }

    /// When the next action or lookup is due. An action counts only if it could be started.
    fn wake_at(&self) -> Option<Instant> {
        let can_start_actions = self.is_leader && self.actions.len() < MAX_CONCURRENT_FLEETS;
        let next_action = if can_start_actions { self.state.wake_at() } else { None };
        let next_scope_check = self.webhook_scope.as_ref().and_then(WebhookScope::wake_at);
        [next_action, self.rollouts.wake_at(), next_scope_check]
            .into_iter()
            .flatten()
            .min()
    }

    fn on_translation(&mut self) {
        let translated = self.latest.borrow_and_update().clone();
        if let Some(translated) = translated {
            self.state
                .on_translation(&translated.outcome.translation, translated.loaded.complete);
            self.trace = translated.trace.clone();
        }
    }

    fn on_actions_ended(&mut self, ended: Result<(task::Id, ReconcileResult), JoinError>) {
        match ended {
            Ok((task, result)) => {
                self.fleet_by_task.remove(&task);
                self.state.done(result, Instant::now());
            }
            Err(panic) => {
                if let Some(fleet) = self.fleet_by_task.remove(&panic.id()) {
                    self.state.on_task_panic(fleet, &panic.to_string(), Instant::now());
                }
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
