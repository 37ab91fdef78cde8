//! Reports each route that stops requiring authentication: in the log, in a metric, and to the Event writer.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use gateway_agent_controller::translation::LatestTranslation;
use prometheus_client::metrics::counter::Counter;
use tracing::{error, warn};

use super::authentication::AuthenticationHistory;
pub use super::authentication::UnprotectedRoute;
use gateway_agent_support::metrics::Metrics;
use gateway_agent_support::program::tasks::Tasks;
use gateway_agent_support::program::waiting::changed;

/// The most routes that wait for their Event. Further ones are only logged and counted.
const QUEUE_LIMIT: usize = 20_000;

/// The routes that stopped requiring authentication and have no Event yet, oldest first. Clones share the queue.
#[derive(Clone, Debug, Default)]
pub struct UnprotectedRoutes(Arc<Mutex<VecDeque<(Instant, UnprotectedRoute)>>>);

impl UnprotectedRoutes {
    /// Starts comparing each translation with the earlier ones, as one of `tasks`.
    pub fn start(latest: LatestTranslation, metrics: &Metrics, tasks: &Tasks) -> Self {
        let routes = Self::default();
        let count = Counter::default();
        let help = "Times that a route stopped requiring authentication";
        metrics
            .with_registry(|registry| registry.register("gateway_route_authentication_removed", help, count.clone()));
        tasks.spawn_endless("route authentication monitor", routes.clone().follow(latest, count));
        routes
    }

    async fn follow(self, mut latest: LatestTranslation, count: Counter) {
        let mut history = AuthenticationHistory::default();
        loop {
            let translated = latest.borrow_and_update().clone();
            if let Some(translated) = translated {
                // The history moves to the blocking thread and back. After a panic there, it starts empty.
                let comparing = tokio::task::spawn_blocking(move || {
                    let found = history.update(&translated.outcome);
                    (found, history)
                });
                let (found, updated_history) = comparing.await.unwrap_or_else(|error| {
                    error!(%error, "can't check which routes stopped requiring authentication");
                    (Vec::new(), AuthenticationHistory::default())
                });
                history = updated_history;

                for route in found {
                    warn!(kind = route.id.kind.kind(), key = %route.id.key, "{}", route.message);
                    count.inc();
                    self.push(Instant::now(), route);
                }
            }
            changed(&mut latest).await;
        }
    }

    /// Queues a route that was found at `found`.
    pub(crate) fn push(&self, found: Instant, route: UnprotectedRoute) {
        let mut queue = self.queue();
        if queue.len() < QUEUE_LIMIT {
            queue.push_back((found, route));
        }
    }

    /// Removes the oldest route from the queue, and returns it with the time at which it was found.
    pub(crate) fn pop(&self) -> Option<(Instant, UnprotectedRoute)> {
        self.queue().pop_front()
    }

    /// Drops the routes that were found more than `age` ago.
    pub(crate) fn drop_older_than(&self, age: Duration) {
        self.queue().retain(|(found, _)| found.elapsed() <= age);
    }

    fn queue(&self) -> MutexGuard<'_, VecDeque<(Instant, UnprotectedRoute)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
