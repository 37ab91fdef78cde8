//! Exports the agent's own metrics and traces to OpenTelemetry collectors. Each collector has a task of its own, and no
//! other component waits for it.

mod collector;
mod metrics;
pub mod settings;
pub mod trace;
mod traces;

use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry_sdk::Resource;
use tokio_util::sync::CancellationToken;

use self::collector::{Collector, Signal};
use self::settings::TelemetrySettings;
use self::trace::SpanScope;
use crate::metrics::Metrics;
use crate::program::tasks::Tasks;

/// The `service.name`. It is the one in Envoy Gateway's traces, so existing queries match.
const SERVICE: &str = "envoy-gateway";

/// How long an agent that stops waits for its last exports.
const FLUSH: Duration = Duration::from_secs(1);

/// Starts the configured exports. Returns the handle that starts new traces.
///
/// # Errors
/// When the address of a collector can't be used.
pub fn start(
    settings: &TelemetrySettings,
    metrics: &Metrics,
    tasks: &Tasks,
    stop: &CancellationToken,
) -> anyhow::Result<SpanScope> {
    let TelemetrySettings {
        metric_sinks,
        traces,
        instance,
    } = settings;

    for sink in metric_sinks {
        let collector = Collector::new(sink, Signal::Metrics)?;
        let exporting = metrics::export(metrics.clone(), resource(instance), collector, stop.clone());
        tasks.spawn_essential("OpenTelemetry metrics exporter", flushed(exporting, stop.clone()));
    }

    let Some(traces) = traces else {
        return Ok(SpanScope::default());
    };
    let (trace, ended) = traces::tracer(traces.sampling_rate);
    let collector = Collector::new(&traces.sink, Signal::Traces)?;
    let exporting = traces::export(ended, resource(instance), collector, stop.clone());
    tasks.spawn_essential("OpenTelemetry traces exporter", flushed(exporting, stop.clone()));
    Ok(trace)
}

/// The attributes that identify the agent named `instance`.
fn resource(instance: &str) -> Resource {
    let version = KeyValue::new("service.version", env!("CARGO_PKG_VERSION"));
    let instance = KeyValue::new("service.instance.id", instance.to_owned());
    Resource::builder()
        .with_service_name(SERVICE)
        .with_attributes([version, instance])
        .build()
}

/// Runs `exporting`, which ends after `stop` and a last export, but for at most [`FLUSH`] after `stop`.
async fn flushed(exporting: impl Future<Output = ()>, stop: CancellationToken) {
    let limit = async {
        stop.cancelled().await;
        tokio::time::sleep(FLUSH).await;
    };
    tokio::select! {
        () = exporting => {}
        () = limit => tracing::debug!("the last OpenTelemetry export did not finish in time"),
    }
}
