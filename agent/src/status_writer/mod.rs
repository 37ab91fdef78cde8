//! Writes statuses to the cluster: only on the leader, only when they differ, and never over other controllers'
//! entries.
//!
//! The queue holds objects, not statuses. An object's status is computed from the latest translation when it is
//! dequeued, so the latest wins and nothing is written twice.

mod inputs;
mod metrics;
mod queue;
mod settle;
mod store;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use gateway_shared::config::Config;
use gateway_shared::status::live::LiveFleets;
use gateway_shared::translate::status::subjects::{Subject, SubjectKind};
use kube::Client;
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tracing::{error, info};

use crate::metrics::Metrics;
use crate::program::waiting::{changed, sleep_until};
use crate::provider::kube::StatusCache;
use crate::translation::Latest;
use inputs::Inputs;
use metrics::StatusMetrics;
use queue::{End, Queue, Report};
use settle::Settler;
use store::Store;

/// How many objects are worked on at once.
const AT_ONCE: usize = 16;

/// Everything a writer reads.
#[derive(Clone)]
pub struct StatusWriter {
    /// The API server.
    pub client: Client,
    /// Whether this replica is the leader.
    pub leads: Receiver<bool>,
    /// The configuration that translation uses.
    pub config: Arc<Config>,
    /// The latest translation.
    pub latest: Latest,
    /// The live status of fleets.
    pub live: Receiver<Option<Arc<LiveFleets>>>,
    /// The statuses objects have in the cluster, as our watches know them.
    pub seen: StatusCache,
    /// The agent's metrics.
    pub metrics: Metrics,
}

impl StatusWriter {
    /// Writes until `stop`, as long as we lead.
    pub async fn run(mut self, stop: CancellationToken) {
        let settler = Settler {
            store: Store { client: self.client.clone(), seen: self.seen.clone() },
            seen: self.seen.clone(),
            metrics: StatusMetrics::new(&self.metrics),
            echoes: Arc::default(),
        };
        let writing = async {
            while self.leads.wait_for(|leads| *leads).await.is_ok() {
                info!("this replica started writing statuses");
                self.lead(&settler).await;
                settler.metrics.queue(Report::default());
                info!("this replica stopped writing statuses");
            }
        };
        stop.run_until_cancelled(writing).await;
    }

    /// Writes until leadership is lost, then aborts the writes in flight.
    async fn lead(&mut self, settler: &Settler) {
        let mut queue = Queue::default();
        let mut work: JoinSet<End> = JoinSet::new();
        let mut at_work = HashMap::new();
        let mut inputs: Option<Arc<Inputs>> = None;
        // The trace of the change that queued an object.
        let mut causes = HashMap::new();
        let mut edited = self.seen.changes();
        loop {
            if !*self.leads.borrow_and_update() {
                return;
            }
            if let Some(latest) = self.inputs(inputs.as_deref()) {
                let subjects = latest.to_look_at(inputs.as_deref());
                if let Some(trace) = latest.trace_since(inputs.as_deref()) {
                    causes.extend(subjects.iter().map(|subject| (subject.clone(), trace.clone())));
                }
                subjects.into_iter().for_each(|subject| queue.push_anew(subject));
                inputs = Some(Arc::new(latest));
            }
            while let Some(inputs) = &inputs
                && work.len() < AT_ONCE
                && let Some(subject) = queue.next(Instant::now())
            {
                let (settler, inputs, object) = (settler.clone(), Arc::clone(inputs), subject.clone());
                let trace = causes.remove(&subject).unwrap_or_default();
                let task = work.spawn(async move { settler.settle(&object, &inputs, &trace).await });
                at_work.insert(task.id(), subject);
            }
            settler.metrics.queue(queue.report());
            // While all workers are busy, wait for one to finish instead of for a timer.
            let wake_at = queue.wake_at().filter(|_| work.len() < AT_ONCE);
            tokio::select! {
                () = changed(&mut self.leads) => {}
                () = changed(&mut self.latest) => {}
                () = changed(&mut self.live) => {}
                // Recheck every changed status, whoever changed it: a wrong one is repaired, a correct one costs only a
                // comparison.
                objects = edited.next() => objects
                    .into_iter()
                    .filter_map(|(kind, key)| Some(Subject::new(SubjectKind::named(kind)?, key)))
                    .filter(|subject| inputs.as_ref().is_some_and(|inputs| inputs.can_speak_of(subject)))
                    .filter(|subject| !settler.is_echo(subject))
                    .for_each(|subject| queue.push(subject)),
                Some(done) = work.join_next_with_id() => {
                    let (task, end) = done.unwrap_or_else(|broken| {
                        error!(%broken, "internal error while writing a status; retrying");
                        (broken.id(), End::Failed)
                    });
                    if let Some(subject) = at_work.remove(&task) {
                        queue.done(subject, end, Instant::now());
                    }
                }
                () = sleep_until(wake_at) => {}
            }
        }
    }

    /// The current inputs, if they differ from `before`; `None` until the first translation.
    fn inputs(&mut self, before: Option<&Inputs>) -> Option<Inputs> {
        let translated = self.latest.borrow_and_update().clone()?;
        let live = self.live.borrow_and_update().clone();
        let config = Arc::clone(&self.config);
        let same = before.is_some_and(|before| before.are(&config, &translated, live.as_ref()));
        (!same).then(|| Inputs::new(config, translated, live))
    }
}
