//! Tracing and statistics of routes.

use gateway_api::backend_traffic_policy::{BackendMetrics as MetricsSpec, BackendTelemetry as Spec};
use gateway_api::envoy_proxy::tracing::{Tracing as TracingSpec, TracingSpanName};
use gateway_ir::metadata::{CustomTagMapEntry, MapEntry, ResourceMetadata};
use gateway_ir::traffic::telemetry::{BackendMetrics, BackendTelemetry, BackendTracing};
use gateway_ir::values::substitution_format::check_log_format;

use crate::policies::cluster_settings::FaultCollector;

/// The placeholders allowed in a route's stat name.
const COMMANDS: [&str; 4] = ["%ROUTE_NAME%", "%ROUTE_NAMESPACE%", "%ROUTE_KIND%", "%ROUTE_RULE_NAME%"];

pub(super) fn telemetry(spec: &Spec, faults: &mut FaultCollector<'_>) -> BackendTelemetry {
    let Spec { tracing, metrics } = spec;
    BackendTelemetry {
        tracing: tracing.as_ref().map(|spec| self::tracing(spec, faults)),
        metrics: metrics.as_ref().map(|MetricsSpec { route_stat_name }| {
            if let Some(name) = route_stat_name {
                let rest = COMMANDS
                    .iter()
                    .fold(name.clone(), |name, command| name.replace(command, ""));
                if rest.contains('%') {
                    let message = format!(
                        "has a % that does not start a supported operator: {}",
                        COMMANDS.join(", ")
                    );
                    faults.reject(&["telemetry", "metrics", "routeStatName"], message);
                }
            }
            BackendMetrics {
                route_stat_name: route_stat_name.clone(),
            }
        }),
    }
}

fn tracing(spec: &TracingSpec, faults: &mut FaultCollector<'_>) -> BackendTracing {
    let TracingSpec {
        sampling_fraction,
        client_sampling_fraction,
        overall_sampling_fraction,
        custom_tags,
        tags,
        span_name,
    } = spec;
    let mut check = |path: [&str; 2], text: &str| {
        if let Err(message) = check_log_format(text) {
            faults.reject(
                &["telemetry", "tracing", path[0], path[1]],
                format!("{text:?} {message}"),
            );
        }
    };
    for (key, value) in tags {
        check(["tags", key], value);
    }
    if let Some(TracingSpanName { client, server }) = span_name {
        check(["spanName", "client"], client);
        check(["spanName", "server"], server);
    }
    BackendTracing {
        sampling_fraction: sampling_fraction.clone(),
        client_sampling_fraction: client_sampling_fraction.clone(),
        overall_sampling_fraction: overall_sampling_fraction.clone(),
        custom_tags: custom_tags
            .iter()
            .map(|(key, value)| CustomTagMapEntry {
                key: key.clone(),
                value: value.clone(),
            })
            .collect(),
        tags: tags
            .iter()
            .map(|(key, value)| MapEntry {
                key: key.clone(),
                value: value.clone(),
            })
            .collect(),
        span_name: span_name.clone(),
    }
}

/// The stat name for one rule.
pub(super) fn stat_name(telemetry: Option<&BackendTelemetry>, of: Option<&ResourceMetadata>) -> Option<String> {
    let pattern = telemetry?
        .metrics
        .as_ref()?
        .route_stat_name
        .as_deref()
        .filter(|name| !name.is_empty())?;
    let ResourceMetadata {
        kind,
        name,
        namespace,
        section_name,
        ..
    } = of?;
    let rule = if section_name.is_empty() { "-" } else { section_name };
    let values = [name, namespace, kind, rule];
    Some(
        COMMANDS
            .iter()
            .zip(values)
            .fold(pattern.to_owned(), |text, (command, value)| {
                text.replace(command, value)
            }),
    )
}
