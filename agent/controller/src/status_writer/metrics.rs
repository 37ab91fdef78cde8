//! Status update metrics, under Envoy Gateway's names.

use std::time::Duration;

use gateway_agent_support::metrics::{Metrics, count};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;

use super::queue::QueueStats;

/// The labels of the queue, as Kubernetes controllers name them.
const QUEUE: [(&str, &str); 2] = [("controller", "status"), ("name", "status")];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StatusUpdateLabels {
    kind: &'static str,
    status: &'static str,
    reason: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct KindLabels {
    kind: &'static str,
}

/// The result of one status update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UpdateResult {
    /// It was written.
    Written,
    /// It was already up to date.
    NoAction,
    /// The write conflicted; it is retried.
    Conflict,
    /// It could not be written.
    Error,
}

/// The status update metrics. Clones share the same metrics.
#[derive(Clone, Debug)]
pub(super) struct StatusMetrics {
    updates: Family<StatusUpdateLabels, Counter>,
    seconds: Family<KindLabels, Histogram>,
    added: Counter,
    depth: Gauge,
    stale: Gauge,
}

impl StatusMetrics {
    /// Registers with `metrics`.
    pub(super) fn new(metrics: &Metrics) -> Self {
        let buckets = || Histogram::new([0.001, 0.01, 0.1, 1.0, 5.0, 10.0]);
        let added = Family::<_, Counter>::default();
        let depth = Family::<_, Gauge>::default();
        let this = Self {
            updates: Family::default(),
            seconds: Family::new_with_constructor(buckets),
            added: added.get_or_create_owned(&QUEUE),
            depth: depth.get_or_create_owned(&QUEUE),
            stale: Gauge::default(),
        };
        metrics.with_registry(|registry| {
            // The encoder appends `_total` to the names of counters.
            let help = "Status updates, by object kind and result";
            registry.register("status_update", help, this.updates.clone());
            let help = "Time to update a status, in seconds";
            registry.register("status_update_duration_seconds", help, this.seconds.clone());
            registry.register(
                "workqueue_adds",
                "Objects added to the status queue, including retries",
                added,
            );
            registry.register("workqueue_depth", "Objects that wait in the status queue", depth);
            let help = "Objects whose latest status update failed";
            registry.register("gateway_stale_statuses", help, this.stale.clone());
        });
        this
    }

    /// Counts one status update of an object of `kind`.
    pub(super) fn count(&self, kind: &'static str, counted: UpdateResult) {
        let (status, reason) = match counted {
            UpdateResult::Written => ("success", ""),
            UpdateResult::NoAction => ("no_action", ""),
            UpdateResult::Conflict => ("failure", "conflict"),
            UpdateResult::Error => ("failure", "error"),
        };
        self.updates
            .get_or_create(&StatusUpdateLabels { kind, status, reason })
            .inc();
    }

    /// Records the state of the queue.
    pub(super) fn queue(&self, QueueStats { added, depth, failing }: QueueStats) {
        self.added.inc_by(added);
        self.depth.set(count(depth));
        self.stale.set(count(failing));
    }

    /// Records the duration of one status update of an object of `kind`.
    pub(super) fn took(&self, kind: &'static str, took: Duration) {
        self.seconds
            .get_or_create(&KindLabels { kind })
            .observe(took.as_secs_f64());
    }
}
