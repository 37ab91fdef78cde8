//! Metrics for external fetches, under Envoy Gateway's names where it has them.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct HitLabels {
    hit: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct DownloadLabels {
    status: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct KindLabels {
    kind: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ResultLabels {
    kind: &'static str,
    status: &'static str,
}

/// The metrics. Clones share their values.
#[derive(Clone, Debug, Default)]
pub struct ExternalsMetrics {
    requests: Family<ResultLabels, Counter>,
    failing: Family<KindLabels, Gauge>,
    look_ups: Family<HitLabels, Counter>,
    fetches: Family<DownloadLabels, Counter>,
    modules: Gauge,
}

impl ExternalsMetrics {
    /// Registers the metrics in `registry`.
    pub fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register(
            "gateway_external_questions",
            "OIDC discovery requests and Wasm module fetches, by result",
            metrics.requests.clone(),
        );
        registry.register(
            "gateway_external_questions_failing",
            "OIDC issuers and Wasm sources whose last request failed",
            metrics.failing.clone(),
        );
        registry.register(
            "wasm_cache_lookup",
            "Wasm module cache lookups, by hit or miss",
            metrics.look_ups.clone(),
        );
        registry.register("wasm_remote_fetch", "Wasm module downloads", metrics.fetches.clone());
        registry.register("wasm_cache_entries", "Wasm modules on disk", metrics.modules.clone());
        // These series start at 0, so that `increase` sees their first event.
        for (hit, status) in [("true", status(true)), ("false", status(false))] {
            drop(metrics.look_ups.get_or_create(&HitLabels { hit }));
            drop(metrics.fetches.get_or_create(&DownloadLabels { status }));
        }
        metrics
    }

    pub(super) fn requests(&self, kind: &'static str, succeeded: bool) {
        self.requests
            .get_or_create(&ResultLabels {
                kind,
                status: status(succeeded),
            })
            .inc();
    }

    pub(super) fn failing(&self, kind: &'static str, count: usize) {
        self.failing
            .get_or_create(&KindLabels { kind })
            .set(gateway_agent_support::metrics::count(count));
    }

    pub(super) fn looked_up(&self, is_there: bool) {
        self.look_ups
            .get_or_create(&HitLabels {
                hit: if is_there { "true" } else { "false" },
            })
            .inc();
    }

    pub(super) fn fetched(&self, succeeded: bool) {
        self.fetches
            .get_or_create(&DownloadLabels {
                status: status(succeeded),
            })
            .inc();
    }

    pub(super) fn modules(&self, count: usize) {
        self.modules.set(gateway_agent_support::metrics::count(count));
    }
}

const fn status(succeeded: bool) -> &'static str {
    if succeeded { "success" } else { "failure" }
}
