//! Tracing and statistics of routes.

use gateway_api::backend_traffic_policy::{BackendMetrics as MetricsSpec, BackendTelemetry as Spec};
use gateway_api::envoy_proxy::tracing::{Tracing as TracingSpec, TracingSpanName};
use gateway_ir::metadata::{CustomTagMapEntry, MapEntry, ResourceMetadata};
use gateway_ir::stat_name::without_dots;
use gateway_ir::traffic::telemetry::{BackendMetrics, BackendTelemetry, BackendTracing};
use gateway_ir::values::substitution_format::check_log_format;

use crate::policies::setting_fault::FaultEffect::LeaveOut;
use crate::policies::setting_fault::{FaultCollector, SettingFault, field_path};

/// The placeholders allowed in a route's stat name.
const COMMANDS: [&str; 4] = ["%ROUTE_NAME%", "%ROUTE_NAMESPACE%", "%ROUTE_KIND%", "%ROUTE_RULE_NAME%"];

pub(super) fn telemetry(spec: &Spec, faults: &mut FaultCollector) -> BackendTelemetry {
    let Spec { tracing, metrics } = spec;
    BackendTelemetry {
        tracing: tracing.as_ref().map(|spec| self::tracing(spec, faults)),
        metrics: metrics.as_ref().map(|spec| self::metrics(spec, faults)),
    }
}

fn metrics(spec: &MetricsSpec, faults: &mut FaultCollector) -> BackendMetrics {
    let MetricsSpec { route_stat_name } = spec;
    if let Some(pattern) = route_stat_name {
        let without_commands = replace_commands(pattern, [""; 4]);
        if without_commands.contains('%') {
            let message = format!(
                "has a % that does not start a supported operator: {}",
                COMMANDS.join(", ")
            );
            faults.leave_out(&["telemetry", "metrics", "routeStatName"], message);
        }
    }
    BackendMetrics {
        route_stat_name: route_stat_name.clone(),
    }
}

/// `pattern` with each of the [`COMMANDS`] replaced by the value at its index.
fn replace_commands(pattern: &str, values: [&str; 4]) -> String {
    let mut replaced = pattern.to_owned();
    for (command, value) in COMMANDS.into_iter().zip(values) {
        replaced = replaced.replace(command, &without_dots(value));
    }
    replaced
}

/// The fault of the format string under `key` of the tracing setting `field`, if it has one.
fn format_fault(field: &str, key: &str, format: &str) -> Option<SettingFault> {
    let message = check_log_format(format).err()?;
    let path = field_path(&["telemetry", "tracing", field, key]);
    Some(SettingFault::new(LeaveOut, path, format!("{format:?} {message}")))
}

fn tracing(spec: &TracingSpec, faults: &mut FaultCollector) -> BackendTracing {
    let TracingSpec {
        sampling_fraction,
        client_sampling_fraction,
        overall_sampling_fraction,
        custom_tags,
        tags,
        span_name,
    } = spec;
    for (key, value) in tags {
        if let Some(fault) = format_fault("tags", key, value) {
            faults.push(fault);
        }
    }
    if let Some(TracingSpanName { client, server }) = span_name {
        for (key, name) in [("client", client), ("server", server)] {
            if let Some(fault) = format_fault("spanName", key, name) {
                // With an empty name, Envoy uses its own.
                faults.push(fault.with_default(""));
            }
        }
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

/// The stat name for the rule that has the metadata `route`.
pub(super) fn stat_name(telemetry: Option<&BackendTelemetry>, route: Option<&ResourceMetadata>) -> Option<String> {
    let metrics = telemetry?.metrics.as_ref()?;
    let pattern = metrics.route_stat_name.as_deref()?;
    if pattern.is_empty() {
        return None;
    }

    let ResourceMetadata {
        kind,
        name,
        namespace,
        section_name,
        ..
    } = route?;
    let rule = if section_name.is_empty() { "-" } else { section_name };
    Some(replace_commands(pattern, [name, namespace, kind, rule]))
}
