//! Which statistics the proxies keep, and the collectors they are sent to.

use std::collections::BTreeSet;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::metrics::{ProxyMetrics, ProxyOpenTelemetrySink};
use gateway_ir::destination::AppProtocol;
use gateway_ir::infra::ResolvedMetricSink;
use gateway_ir::telemetry::metrics::Metrics;

use super::checked_headers;
use super::collector::Collectors;

/// Which statistics are kept.
pub(super) fn translate(metrics: &ProxyMetrics) -> Metrics {
    Metrics {
        enable_virtual_host_stats: metrics.enable_virtual_host_stats == Some(true),
        enable_per_endpoint_stats: metrics.enable_per_endpoint_stats == Some(true),
        enable_circuit_breaker_remaining_stats: metrics.enable_circuit_breaker_remaining_stats == Some(true),
        enable_request_response_sizes_stats: metrics.enable_request_response_sizes_stats == Some(true),
    }
}

/// The metric sinks; if several have the same address, only the first is kept.
pub(super) fn sinks(
    collectors: &Collectors<'_, '_>,
    metrics: &ProxyMetrics,
) -> Result<Vec<ResolvedMetricSink>, Diagnostic> {
    let mut sinks = Vec::new();
    let mut addresses = BTreeSet::new();
    for (index, sink) in metrics.sinks.iter().enumerate() {
        let Some(spec) = &sink.open_telemetry else { continue };
        let sink = open_telemetry_sink(collectors, index, spec).map_err(|fault| {
            fault
                .within("openTelemetry")
                .within_item("sinks", index)
                .within("metrics")
        })?;

        if let Some(setting) = sink.destination.settings.first()
            && let Some(endpoint) = setting.endpoints.first()
            && addresses.insert((endpoint.host.clone(), endpoint.port))
        {
            sinks.push(sink);
        }
    }
    Ok(sinks)
}

/// Translates the sink at `index`.
fn open_telemetry_sink(
    collectors: &Collectors<'_, '_>,
    index: usize,
    spec: &ProxyOpenTelemetrySink,
) -> Result<ResolvedMetricSink, Diagnostic> {
    checked_headers(&spec.headers)?;
    let mut collector = collectors.collector(
        &format!("metrics_otel_{index}"),
        &spec.backend_refs,
        spec.backend_settings.as_ref(),
        AppProtocol::Grpc,
    )?;
    if let Some(host) = &spec.host {
        collector = collector.or_host(Some(host), spec.port);
    }

    Ok(ResolvedMetricSink {
        authority: collector.authority,
        destination: collector.destination,
        headers: spec.headers.clone(),
        resource_attributes: spec.resource_attributes.clone(),
        prefix: spec.prefix.clone(),
        report_counters_as_deltas: spec.report_counters_as_deltas == Some(true),
        report_histograms_as_deltas: spec.report_histograms_as_deltas == Some(true),
    })
}
