//! The agent's metrics, under Envoy Gateway's names where it has them.

use std::fmt;
use std::sync::{Arc, LazyLock, Mutex, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};

use prometheus_client::encoding::{EncodeLabelSet, EncodeMetric, MetricEncoder};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use self::samples::{MetricsReader, MetricsReading, SampleEncoder, StreamedMetrics};

pub mod samples;
pub mod text;

/// When the first agent of this process started. A reload replaces the registry, but not the process.
pub static PROCESS_START: LazyLock<SystemTime> = LazyLock::new(SystemTime::now);

/// The stage of the pipeline a number is about, as Envoy Gateway labels it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StageLabels {
    runner: &'static str,
    message: &'static str,
}

/// The only stage there is: objects in, snapshots out.
const TRANSLATION: StageLabels = StageLabels {
    runner: "gateway-api",
    message: "provider-resources",
};

/// The result of a stage.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ResultLabels {
    runner: &'static str,
    message: &'static str,
    status: &'static str,
}

const SUCCESS: ResultLabels = ResultLabels {
    runner: TRANSLATION.runner,
    message: TRANSLATION.message,
    status: "success",
};
const FAILURE: ResultLabels = ResultLabels {
    status: "failure",
    ..SUCCESS
};

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct SeverityLabels {
    severity: &'static str,
}

/// All metrics. Clones share their values.
#[derive(Clone, Debug)]
pub struct Metrics {
    registry: Arc<Mutex<Registry>>,
    created: SystemTime,
    streamed: Arc<OnceLock<StreamedMetrics>>,
    published: Family<StageLabels, Counter>,
    translated: Family<ResultLabels, Counter>,
    translation_seconds: Family<StageLabels, Histogram>,
    panics: Family<StageLabels, Counter>,
    objects: Gauge,
    file_findings: Family<SeverityLabels, Gauge>,
    snapshot_problems: Gauge,
    snapshots_held: Gauge,
    quarantined: Gauge,
    envoys: Gauge,
    envoys_ready: Gauge,
}

impl Default for Metrics {
    fn default() -> Self {
        let buckets = || Histogram::new([0.001, 0.01, 0.1, 1.0, 5.0, 10.0]);
        let metrics = Self {
            registry: Arc::default(),
            created: SystemTime::now(),
            streamed: Arc::default(),
            published: Family::default(),
            translated: Family::default(),
            translation_seconds: Family::new_with_constructor(buckets),
            panics: Family::default(),
            objects: Gauge::default(),
            file_findings: Family::default(),
            snapshot_problems: Gauge::default(),
            snapshots_held: Gauge::default(),
            quarantined: Gauge::default(),
            envoys: Gauge::default(),
            envoys_ready: Gauge::default(),
        };
        metrics.register();
        // These series start at 0, so that `increase` sees their first event.
        drop(metrics.translated.get_or_create(&SUCCESS));
        drop(metrics.translated.get_or_create(&FAILURE));
        drop(metrics.panics.get_or_create(&TRANSLATION));
        metrics
    }
}

impl Metrics {
    fn register(&self) {
        self.with_registry(|registry| {
            // The encoder appends `_total` to the names of counters.
            registry.register(
                "watchable_publish",
                "Resource sets published by the provider",
                self.published.clone(),
            );
            registry.register(
                "watchable_subscribe",
                "Translations, by result",
                self.translated.clone(),
            );
            registry.register(
                "watchable_subscribe_duration_seconds",
                "Translation duration, in seconds",
                self.translation_seconds.clone(),
            );
            registry.register(
                "watchable_panics_recovered",
                "Translations that panicked; the previous snapshot is still served",
                self.panics.clone(),
            );
            registry.register(
                "gateway_objects",
                "Objects in the current translation",
                self.objects.clone(),
            );
            registry.register(
                "gateway_file_findings",
                "Errors and warnings from reading objects from files or the cluster",
                self.file_findings.clone(),
            );
            registry.register(
                "gateway_snapshot_problems",
                "Parts of the configuration omitted from xDS snapshots",
                self.snapshot_problems.clone(),
            );
            registry.register(
                "gateway_snapshots_held",
                "Fleets that are served an older snapshot because the newer one is invalid",
                self.snapshots_held.clone(),
            );
            registry.register(
                "gateway_quarantined_objects",
                "Objects that are quarantined because Envoy rejected them",
                self.quarantined.clone(),
            );
            registry.register(
                "gateway_host_envoys",
                "Envoy processes running in standalone mode",
                self.envoys.clone(),
            );
            registry.register(
                "gateway_host_envoys_ready",
                "Envoy processes ready for traffic in standalone mode",
                self.envoys_ready.clone(),
            );
        });
    }

    /// Does something with the registry, such as registering more.
    pub fn with_registry<T>(&self, work: impl FnOnce(&mut Registry) -> T) -> T {
        work(&mut self.registry.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Registers a gauge whose series `read` returns at each scrape.
    pub fn sample(&self, name: &str, help: &str, read: impl Fn() -> Vec<GaugeSample> + Send + Sync + 'static) {
        self.with_registry(|registry| registry.register(name, help, ScrapedMetric::Gauge(Box::new(read))));
    }

    /// Registers a counter whose value `read` returns at each scrape.
    pub fn sample_counter(&self, name: &str, help: &str, read: fn() -> f64) {
        self.with_registry(|registry| registry.register(name, help, ScrapedMetric::Counter(read)));
    }

    /// Registers the depth of the translation's input, which holds only the latest set of objects.
    pub fn sample_depth(&self, is_behind: impl Fn() -> bool + Send + Sync + 'static) {
        self.sample(
            "watchable_depth",
            "1 while the latest resource set is not translated, else 0",
            move || {
                let StageLabels { runner, message } = TRANSLATION;
                vec![
                    GaugeSample::new(u8::from(is_behind()).into())
                        .with("runner", runner)
                        .with("message", message),
                ]
            },
        );
    }

    /// Sets the source of the metrics that have too many series for the registry. Only the first call has an effect.
    pub fn set_streamed(&self, read: impl Fn(MetricsReader) -> Box<dyn MetricsReading> + Send + Sync + 'static) {
        self.streamed.get_or_init(|| StreamedMetrics(Box::new(read)));
    }

    /// One reading of those metrics, if there are any.
    pub fn read_streamed(&self, reader: MetricsReader) -> Option<Box<dyn MetricsReading>> {
        self.streamed.get().map(|StreamedMetrics(read)| read(reader))
    }

    /// Gives `encoder` the metrics of the registry.
    pub fn read_registry(&self, encoder: &mut dyn SampleEncoder) {
        let start_of = |name: &str| {
            if name.starts_with("process_") {
                *PROCESS_START
            } else {
                self.created
            }
        };
        text::parse(&self.encode(), start_of, encoder);
    }

    /// The metrics of the registry, in the text format that Prometheus scrapes. The text ends with `# EOF`.
    pub fn encode(&self) -> String {
        let mut text = String::new();
        // Writing to a string does not fail.
        let _ = self.with_registry(|registry| prometheus_client::encoding::text::encode(&mut text, registry));
        text
    }

    /// A set of objects came from the provider.
    pub fn loaded(&self, objects: usize, errors: usize, warnings: usize) {
        self.published.get_or_create(&TRANSLATION).inc();
        self.objects.set(count(objects));
        self.file_findings
            .get_or_create(&SeverityLabels { severity: "error" })
            .set(count(errors));
        self.file_findings
            .get_or_create(&SeverityLabels { severity: "warning" })
            .set(count(warnings));
    }

    /// Records a translation: its duration, how many parts its snapshots omit, and how many snapshots weren't published.
    pub fn translated(&self, took: Duration, problems: usize, held: usize) {
        self.translated.get_or_create(&SUCCESS).inc();
        self.translation_seconds
            .get_or_create(&TRANSLATION)
            .observe(took.as_secs_f64());
        self.snapshot_problems.set(count(problems));
        self.snapshots_held.set(count(held));
    }

    /// A translation panicked.
    pub fn panicked(&self) {
        self.translated.get_or_create(&FAILURE).inc();
        self.panics.get_or_create(&TRANSLATION).inc();
    }

    /// Records how many objects are quarantined.
    pub fn quarantined(&self, objects: usize) {
        self.quarantined.set(count(objects));
    }

    /// Records how many Envoys run on this host, and how many of them are ready.
    pub fn envoys(&self, running: usize, ready: usize) {
        self.envoys.set(count(running));
        self.envoys_ready.set(count(ready));
    }
}

/// One series of a gauge that is read at each scrape.
pub struct GaugeSample {
    labels: Vec<(&'static str, String)>,
    value: f64,
}

impl GaugeSample {
    /// A series without labels.
    pub const fn new(value: f64) -> Self {
        Self {
            labels: Vec::new(),
            value,
        }
    }

    /// The series with one more label.
    pub fn with(mut self, label: &'static str, value: &str) -> Self {
        self.labels.push((label, value.to_owned()));
        self
    }
}

/// A metric that is read at each scrape, and costs nothing in between.
enum ScrapedMetric {
    Gauge(Box<dyn Fn() -> Vec<GaugeSample> + Send + Sync>),
    Counter(fn() -> f64),
}

impl fmt::Debug for ScrapedMetric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ScrapedMetric")
    }
}

impl EncodeMetric for ScrapedMetric {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        match self {
            Self::Counter(read) => ConstCounter::new(read()).encode(encoder),
            Self::Gauge(read) => {
                for GaugeSample { labels, value } in &read() {
                    if labels.is_empty() {
                        encoder.encode_gauge(value)?;
                    } else {
                        encoder.encode_family(labels)?.encode_gauge(value)?;
                    }
                }
                Ok(())
            }
        }
    }

    fn metric_type(&self) -> MetricType {
        match self {
            Self::Gauge(_) => MetricType::Gauge,
            Self::Counter(_) => MetricType::Counter,
        }
    }
}

/// A count as the value of a gauge.
pub fn count(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn translation_metrics_use_envoy_gateway_names_and_labels() {
        let metrics = Metrics::default();
        metrics.loaded(3, 1, 0);
        metrics.translated(Duration::from_millis(5), 0, 1);
        let text = metrics.encode();
        for line in [
            r#"watchable_publish_total{runner="gateway-api",message="provider-resources"} 1"#,
            r#"watchable_subscribe_duration_seconds_count{runner="gateway-api",message="provider-resources"} 1"#,
            "gateway_snapshots_held 1",
            "gateway_objects 3",
            r#"watchable_subscribe_total{runner="gateway-api",message="provider-resources",status="success"} 1"#,
            r#"watchable_subscribe_total{runner="gateway-api",message="provider-resources",status="failure"} 0"#,
            r#"watchable_panics_recovered_total{runner="gateway-api",message="provider-resources"} 0"#,
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
    }

    #[test]
    fn sampled_labels_are_escaped() {
        let metrics = Metrics::default();
        metrics.sample("odd", "Odd names", || {
            vec![GaugeSample::new(2.0).with("name", "a\"b\\c\n")]
        });
        let text = metrics.encode();
        assert!(text.contains(r#"odd{name="a\"b\\c\n"} 2"#), "{text}");
    }
}
