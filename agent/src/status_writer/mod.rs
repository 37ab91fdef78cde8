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

use gateway_shared::config::Config;
use gateway_shared::status::live::LiveFleets;
use gateway_shared::translate::status::subjects::{StatusSubject, StatusSubjectKind};
use kube::Client;
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tracing::{error, info};

use crate::metrics::Metrics;
use crate::program::waiting::{changed, sleep_until};
use crate::provider::kube::StatusCache;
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
        let mut queue = StatusQueue::default();
        let mut work: JoinSet<WriteResult> = JoinSet::new();
        let mut in_progress = HashMap::new();
        let mut inputs: Option<Arc<StatusInputs>> = None;
        // The trace of the change that queued an object.
        let mut causes = HashMap::new();
        let mut edited = self.status_cache.changes();
        loop {
            if !*self.is_leader.borrow_and_update() {
                return;
            }
            if let Some(latest) = self.inputs(inputs.as_deref()) {
                let subjects = latest.changed_subjects(inputs.as_deref());
                if let Some(trace) = latest.trace_since(inputs.as_deref()) {
                    causes.extend(subjects.iter().map(|subject| (subject.clone(), trace.clone())));
                }
                subjects.into_iter().for_each(|subject| queue.push_changed(subject));
                inputs = Some(Arc::new(latest));
            }
            while let Some(inputs) = &inputs
                && work.len() < MAX_CONCURRENT_WRITES
                && let Some(subject) = queue.next(Instant::now())
            {
                let updater = updater.clone();
                let inputs = Arc::clone(inputs);
                let object = subject.clone();
                let trace = causes.remove(&subject).unwrap_or_default();
                let task = work.spawn(async move { updater.update(&object, &inputs, &trace).await });
                in_progress.insert(task.id(), subject);
            }
            updater.metrics.queue(queue.report());
            // While all workers are busy, wait for one to finish instead of for a timer.
            let wake_at = queue.wake_at().filter(|_| work.len() < MAX_CONCURRENT_WRITES);
            tokio::select! {
                () = changed(&mut self.is_leader) => {}
                () = changed(&mut self.latest) => {}
                () = changed(&mut self.live) => {}
                // Recheck every changed status, whoever changed it: a wrong one is repaired, a correct one costs only a
                // comparison.
                objects = edited.next() => objects
                    .into_iter()
                    .filter_map(|(kind, key)| Some(StatusSubject::new(StatusSubjectKind::named(kind)?, key)))
                    .filter(|subject| inputs.as_ref().is_some_and(|inputs| inputs.can_compute(subject)))
                    .filter(|subject| !updater.is_own_write(subject))
                    .for_each(|subject| queue.push(subject)),
                Some(done) = work.join_next_with_id() => {
                    let (task, result) = done.unwrap_or_else(|broken| {
                        error!(%broken, "internal error while writing a status; retrying");
                        (broken.id(), WriteResult::Failed)
                    });
                    if let Some(subject) = in_progress.remove(&task) {
                        queue.done(subject, result, Instant::now());
                    }
                }
                () = sleep_until(wake_at) => {}
            }
        }
    }

    /// The current inputs, if they differ from `before`; `None` until the first translation.
    fn inputs(&mut self, before: Option<&StatusInputs>) -> Option<StatusInputs> {
        let translated = self.latest.borrow_and_update().clone()?;
        let live = self.live.borrow_and_update().clone();
        let config = Arc::clone(&self.config);
        let same = before.is_some_and(|before| before.is_made_from(&config, &translated, live.as_ref()));
        (!same).then(|| StatusInputs::new(config, translated, live))
    }
}
