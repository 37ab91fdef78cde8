//! Metrics for proxies that don't start and rollouts that are stuck.

use std::collections::HashSet;

use gateway_api::status::live::LiveFleets;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct FailureLabels {
    fleet: String,
    reason: &'static str,
}

/// One series for each fleet that has a failure.
#[derive(Debug, Default)]
pub(in crate::kube) struct RolloutMetrics {
    stuck: Family<FailureLabels, Gauge>,
    failing: Family<FailureLabels, Gauge>,
    /// The series that exist, each with whether it is in `stuck`.
    series: HashSet<(bool, FailureLabels)>,
}

impl RolloutMetrics {
    /// Creates the metrics and registers them in `registry`.
    pub(in crate::kube) fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register(
            "gateway_proxy_rollout_stuck",
            "1 for a fleet whose earlier proxies keep serving because their replacements don't start",
            metrics.stuck.clone(),
        );
        registry.register(
            "gateway_proxy_start_failing",
            "1 for a fleet that lacks proxies because they don't start",
            metrics.failing.clone(),
        );
        metrics
    }

    /// Sets the series to the failures in `live`.
    pub(in crate::kube) fn record(&mut self, live: &LiveFleets) {
        let mut series = HashSet::new();
        for (key, fleet) in live {
            if let Some(failure) = &fleet.rollout {
                let labels = FailureLabels {
                    fleet: key.to_string(),
                    reason: failure.reason.label(),
                };
                series.insert((failure.stuck.is_some(), labels));
            }
        }

        for (is_stuck, labels) in &series {
            self.family(*is_stuck).get_or_create(labels).set(1);
        }
        for (is_stuck, labels) in self.series.difference(&series) {
            self.family(*is_stuck).remove(labels);
        }
        self.series = series;
    }

    const fn family(&self, is_stuck: bool) -> &Family<FailureLabels, Gauge> {
        if is_stuck { &self.stuck } else { &self.failing }
    }
}
