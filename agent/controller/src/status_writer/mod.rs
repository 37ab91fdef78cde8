//! Writes statuses to the cluster: only on the leader, only when they differ, and never over other controllers'
//! entries.
//!
//! The queue holds objects, not statuses. An object's status is computed from the latest translation when it is
//! dequeued, so the latest wins and nothing is written twice.

mod client;
mod inputs;
mod metrics;
mod queue;
mod updater;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use gateway_agent_provider::kube::StatusCache;
use gateway_agent_support::metrics::Metrics;
use gateway_agent_support::program::waiting::{changed, sleep_until};
use gateway_agent_support::telemetry::trace::SpanScope;
use gateway_api::config::Config;
use gateway_api::status::live::LiveFleets;
use gateway_translate::status::subjects::{StatusSubject, StatusSubjectKind};
use kube::Client;
use tokio::sync::watch::Receiver;
use tokio::task::{self, JoinError, JoinSet};
use tokio_util::sync::CancellationToken;
use tracing::{error, info};

use crate::translation::LatestTranslation;
use client::StatusClient;
use inputs::StatusInputs;
use metrics::StatusMetrics;
use queue::{QueueStats, StatusQueue, WriteResult};
use updater::StatusUpdater;

/// How many objects are worked on at once.
const MAX_CONCURRENT_WRITES: usize = 16;

/// Everything a writer reads.
#[derive(Clone)]
pub struct StatusWriter {
    /// The API server.
    pub client: Client,
    /// Whether this replica is the leader.
    pub is_leader: Receiver<bool>,
    /// The configuration that translation uses.
    pub config: Arc<Config>,
    /// The latest translation.
    pub latest: LatestTranslation,
    /// The live status of fleets.
    pub live: Receiver<Option<Arc<LiveFleets>>>,
    /// The statuses objects have in the cluster, as our watches know them.
    pub status_cache: StatusCache,
    /// The agent's metrics.
    pub metrics: Metrics,
}

impl StatusWriter {
    /// Writes until `stop`, as long as we lead.
    pub async fn run(mut self, stop: CancellationToken) {
        let updater = StatusUpdater {
            store: StatusClient {
                client: self.client.clone(),
                status_cache: self.status_cache.clone(),
            },
            status_cache: self.status_cache.clone(),
            metrics: StatusMetrics::new(&self.metrics),
            own_writes: Arc::default(),
        };
        let writing = async {
            while self.is_leader.wait_for(|is_leader| *is_leader).await.is_ok() {
                info!("this replica started writing statuses");
                self.write_while_leader(&updater).await;
                updater.metrics.queue(QueueStats::default());
                info!("this replica stopped writing statuses");
            }
        };
        stop.run_until_cancelled(writing).await;
    }

    /// Writes until leadership is lost, then aborts the writes in flight.
    async fn write_while_leader(&mut self, updater: &StatusUpdater) {
        let mut work = StatusWork::default();
        let mut edited = self.status_cache.changes();
        while *self.is_leader.borrow_and_update() {
            if let Some(inputs) = self.changed_inputs(work.inputs.as_deref()) {
                work.set_inputs(inputs);
            }
            work.start_updates(updater);
            updater.metrics.queue(work.queue.report());

            let wake_at = work.wake_at();
            tokio::select! {
                () = changed(&mut self.is_leader) => {}
                () = changed(&mut self.latest) => {}
                () = changed(&mut self.live) => {}
                objects = edited.next() => {
                    for (kind, key) in objects {
                        if let Some(kind) = StatusSubjectKind::named(kind) {
                            work.recheck(StatusSubject::new(kind, key), updater);
                        }
                    }
                }
                Some(joined) = work.updates.join_next_with_id() => work.finish_update(joined),
                () = sleep_until(wake_at) => {}
            }
        }
    }

    /// The current inputs, if they differ from `before`; `None` until the first translation.
    fn changed_inputs(&mut self, before: Option<&StatusInputs>) -> Option<StatusInputs> {
        let translated = self.latest.borrow_and_update().clone()?;
        let live = self.live.borrow_and_update().clone();
        let config = Arc::clone(&self.config);
        if before.is_some_and(|before| before.is_made_from(&config, &translated, live.as_ref())) {
            return None;
        }
        Some(StatusInputs::new(config, translated, live))
    }
}

/// The queued and running updates of one term as the leader. Dropping it aborts the running ones.
#[derive(Default)]
struct StatusWork {
    /// `None` until the first translation.
    inputs: Option<Arc<StatusInputs>>,
    queue: StatusQueue,
    /// The trace of the change that queued an object.
    traces: HashMap<StatusSubject, SpanScope>,
    updates: JoinSet<WriteResult>,
    /// The object that each task of `updates` works on.
    subjects: HashMap<task::Id, StatusSubject>,
}

impl StatusWork {
    /// Replaces the inputs, and queues the objects whose status that may change.
    fn set_inputs(&mut self, inputs: StatusInputs) {
        let before = self.inputs.as_deref();
        let trace = inputs.trace_since(before);
        for subject in inputs.changed_subjects(before) {
            if let Some(trace) = trace {
                self.traces.insert(subject.clone(), trace.clone());
            }
            self.queue.push_changed(subject);
        }
        self.inputs = Some(Arc::new(inputs));
    }

    /// Queues an object whose status changed in the cluster. A wrong status is repaired, and a correct one costs only a
    /// comparison.
    fn recheck(&mut self, subject: StatusSubject, updater: &StatusUpdater) {
        let can_compute = self.inputs.as_ref().is_some_and(|inputs| inputs.can_compute(&subject));
        if can_compute && !updater.is_own_write(&subject) {
            self.queue.push(subject);
        }
    }

    fn has_free_worker(&self) -> bool {
        self.updates.len() < MAX_CONCURRENT_WRITES
    }

    /// Starts a task for each object that is due, up to the limit.
    fn start_updates(&mut self, updater: &StatusUpdater) {
        let Some(inputs) = &self.inputs else {
            return;
        };
        while self.has_free_worker()
            && let Some(subject) = self.queue.next(Instant::now())
        {
            let updater = updater.clone();
            let inputs = Arc::clone(inputs);
            let object = subject.clone();
            let trace = self.traces.remove(&subject).unwrap_or_default();
            let task = self
                .updates
                .spawn(async move { updater.update(&object, &inputs, &trace).await });
            self.subjects.insert(task.id(), subject);
        }
    }

    /// Passes the result of a task to the queue.
    fn finish_update(&mut self, joined: Result<(task::Id, WriteResult), JoinError>) {
        let (task, result) = joined.unwrap_or_else(|broken| {
            error!(%broken, "internal error while writing a status; retrying");
            (broken.id(), WriteResult::Failed)
        });
        if let Some(subject) = self.subjects.remove(&task) {
            self.queue.done(subject, result, Instant::now());
        }
    }

    /// When the next object is due. While all workers are busy, the writer waits for one to finish instead.
    fn wake_at(&self) -> Option<Instant> {
        if self.has_free_worker() {
            self.queue.wake_at()
        } else {
            None
        }
    }
}
