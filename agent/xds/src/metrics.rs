//! The xDS server's metrics, under the names Envoy Gateway gives them.

use std::time::{Duration, SystemTime};

use gateway_agent_support::metrics::{GaugeSample, Metrics, count};
use gateway_agent_support::tls::metrics::CertificateMetrics;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use super::ledger::Ledger;

/// The success or failure label, as in Envoy Gateway.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StatusLabels {
    status: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
#[expect(non_snake_case, reason = "label names of Envoy Gateway, on which dashboards depend")]
struct UpdateLabels {
    nodeID: String,
    status: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
#[expect(non_snake_case, reason = "label names of Envoy Gateway, on which dashboards depend")]
struct NackLabels {
    nodeID: String,
    typeURL: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
#[expect(non_snake_case, reason = "label names of Envoy Gateway, on which dashboards depend")]
struct StreamLabels {
    nodeID: String,
    isDeltaStream: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
#[expect(non_snake_case, reason = "in the style of the other label names")]
struct VariantLabels {
    isDeltaStream: &'static str,
}

/// The xDS metrics. Clones share the same metrics.
#[derive(Clone, Debug)]
pub struct XdsMetrics {
    snapshots_created: Family<StatusLabels, Counter>,
    snapshots_delivered: Family<UpdateLabels, Counter>,
    nacks: Family<NackLabels, Counter>,
    stream_seconds: Family<StreamLabels, Histogram>,
    streams_open: Family<VariantLabels, Gauge>,
    snapshots: Gauge,
    failed_handshakes: Counter,
    refused_streams: Counter,
    last_nack: Gauge,
    /// The certificates that the server uses.
    pub(crate) certificates: CertificateMetrics,
}

impl XdsMetrics {
    /// Registers the metrics in `registry`.
    pub fn new(registry: &mut Registry) -> Self {
        let metrics = Self {
            snapshots_created: Family::default(),
            snapshots_delivered: Family::default(),
            nacks: Family::default(),
            stream_seconds: Family::new_with_constructor(|| Histogram::new([0.1, 10.0, 50.0, 100.0, 1000.0, 10000.0])),
            streams_open: Family::default(),
            snapshots: Gauge::default(),
            failed_handshakes: Counter::default(),
            refused_streams: Counter::default(),
            last_nack: Gauge::default(),
            certificates: CertificateMetrics::new(registry),
        };
        // The encoder appends `_total` to the names of counters.
        registry.register(
            "xds_snapshot_create",
            "Snapshots added to the xDS cache, excluding unchanged ones",
            metrics.snapshots_created.clone(),
        );
        registry.register(
            "xds_snapshot_update",
            "Snapshots delivered to the streams of connected proxies, by node",
            metrics.snapshots_delivered.clone(),
        );
        registry.register(
            "xds_nack",
            "Responses that Envoy rejected (NACK), by node and resource type",
            metrics.nacks.clone(),
        );
        registry.register(
            "xds_last_nack_timestamp_seconds",
            "Unix time of the latest NACK, or 0 if there was none",
            metrics.last_nack.clone(),
        );
        registry.register(
            "xds_stream_duration_seconds",
            "Duration of xDS streams in seconds, by node",
            metrics.stream_seconds.clone(),
        );
        registry.register("xds_streams_open", "Open xDS streams", metrics.streams_open.clone());
        registry.register(
            "xds_snapshots",
            "IR keys that have a snapshot",
            metrics.snapshots.clone(),
        );
        registry.register(
            "xds_tls_handshake_failed",
            "Connections to the xDS server whose TLS handshake failed",
            metrics.failed_handshakes.clone(),
        );
        registry.register(
            "xds_stream_refused",
            "xDS streams that failed token authentication",
            metrics.refused_streams.clone(),
        );
        // These series start at 0, so that `increase` sees their first event.
        for status in ["success", "failure"] {
            drop(metrics.snapshots_created.get_or_create(&StatusLabels { status }));
        }
        metrics
    }

    /// A snapshot was put into the cache, or could not be made.
    pub fn snapshot_created(&self, success: bool) {
        let status = if success { "success" } else { "failure" };
        self.snapshots_created.get_or_create(&StatusLabels { status }).inc();
    }

    /// How many IR keys have a snapshot now.
    pub fn snapshots(&self, keys: usize) {
        self.snapshots.set(count(keys));
    }

    /// The TLS handshake of a connection failed.
    pub fn handshake_failed(&self) {
        self.failed_handshakes.inc();
    }

    /// A stream was refused because it failed authentication.
    pub(crate) fn stream_refused(&self) {
        self.refused_streams.inc();
    }

    /// A stream of `node` received a new snapshot.
    pub(crate) fn snapshot_delivered(&self, node: &str) {
        let labels = UpdateLabels {
            nodeID: node.to_owned(),
            status: "success",
        };
        self.snapshots_delivered.get_or_create(&labels).inc();
    }

    /// `node` rejected a response.
    pub(crate) fn nack(&self, node: &str, type_url: &'static str) {
        self.nacks
            .get_or_create(&NackLabels {
                nodeID: node.to_owned(),
                typeURL: type_url,
            })
            .inc();
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        self.last_nack.set(i64::try_from(now).unwrap_or(i64::MAX));
    }

    pub(crate) fn stream_opened(&self, delta: bool) {
        self.streams_open
            .get_or_create(&VariantLabels {
                isDeltaStream: bool_label(delta),
            })
            .inc();
    }

    pub(crate) fn stream_closed(&self, node: &str, delta: bool, open_for: Duration) {
        self.streams_open
            .get_or_create(&VariantLabels {
                isDeltaStream: bool_label(delta),
            })
            .dec();
        let labels = StreamLabels {
            nodeID: node.to_owned(),
            isDeltaStream: bool_label(delta),
        };
        self.stream_seconds
            .get_or_create(&labels)
            .observe(open_for.as_secs_f64());
    }
}

/// Registers the metrics that are read from `ledger` at each scrape.
pub fn register(metrics: &Metrics, ledger: Ledger) {
    let help = "Open xDS streams with a NACK that no accepted update has resolved";
    metrics.sample("xds_streams_rejecting", help, move || {
        vec![GaugeSample::new(ledger.rejecting() as f64)]
    });
}

const fn bool_label(value: bool) -> &'static str {
    if value { "true" } else { "false" }
}
