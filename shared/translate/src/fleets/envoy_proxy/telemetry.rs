//! Validates `telemetry` of an EnvoyProxy.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::ProxyTelemetry;
use gateway_api::envoy_proxy::access_log::{ProxyAccessLog, ProxyAccessLogFormatType, ProxyAccessLogSinkType};
use gateway_api::envoy_proxy::metrics::ProxyMetrics;
use gateway_api::envoy_proxy::tracing::TracingProviderType;
use gateway_api::string_match::{StringMatch, StringMatchType};
use gateway_documents::field_pattern::set_fields;
use gateway_ir::values::RegularExpression;

use super::fault::invalid;

/// The operators allowed in `clusterStatName`.
const CLUSTER_STAT_OPERATORS: [&str; 6] = [
    "%ROUTE_NAME%",
    "%ROUTE_NAMESPACE%",
    "%ROUTE_KIND%",
    "%ROUTE_RULE_NAME%",
    "%ROUTE_RULE_NUMBER%",
    "%BACKEND_REFS%",
];

/// The faults in `telemetry.accessLog`. The CRD rejects each of them too.
pub(super) fn access_log_faults(spec: &EnvoyProxySpec) -> Vec<Diagnostic> {
    let Some(telemetry) = &spec.telemetry else {
        return Vec::new();
    };
    let faults = telemetry.access_log.iter().flat_map(faults_in_access_log);
    faults
        .map(|fault| fault.within("accessLog").within("telemetry"))
        .collect()
}

/// The faults in `telemetry.metrics`.
pub(super) fn metrics_faults(spec: &EnvoyProxySpec) -> Vec<Diagnostic> {
    let Some(telemetry) = &spec.telemetry else {
        return Vec::new();
    };
    let faults = telemetry.metrics.iter().flat_map(faults_in_metrics);
    faults
        .map(|fault| fault.within("metrics").within("telemetry"))
        .collect()
}

/// The settings of access log and tracing collectors that have no effect.
const IGNORED_COLLECTOR_FIELDS: [&str; 6] = [
    "telemetry.accessLog.settings.sinks.als.backendSettings.connection.socketBufferLimit",
    "telemetry.accessLog.settings.sinks.als.backendSettings.loadBalancer.dynamicModule",
    "telemetry.accessLog.settings.sinks.openTelemetry.backendSettings.connection.socketBufferLimit",
    "telemetry.accessLog.settings.sinks.openTelemetry.backendSettings.loadBalancer.dynamicModule",
    "telemetry.tracing.provider.backendSettings.connection.socketBufferLimit",
    "telemetry.tracing.provider.backendSettings.loadBalancer.dynamicModule",
];

/// The paths below `spec` of the collector settings that are set but have no effect.
pub(super) fn ignored_collector_fields(telemetry: &ProxyTelemetry) -> Vec<&'static str> {
    let spec = serde_json::json!({"telemetry": telemetry});
    let set = IGNORED_COLLECTOR_FIELDS
        .into_iter()
        .filter(|field| !set_fields(&spec, field).is_empty());
    // Envoy's Zipkin tracer has no setting for the service name.
    let zipkin = telemetry
        .tracing
        .iter()
        .map(|it| &it.provider)
        .find(|it| it.r#type == TracingProviderType::Zipkin);
    set.chain(
        zipkin
            .and_then(|it| it.service_name.as_ref())
            .map(|_| "telemetry.tracing.provider.serviceName"),
    )
    .collect()
}

fn faults_in_access_log(log: &ProxyAccessLog) -> Vec<Diagnostic> {
    let mut faults = Vec::new();
    if log.disable == Some(true) {
        return faults;
    }
    for (index, setting) in log.settings.iter().enumerate() {
        let text = Some(ProxyAccessLogFormatType::Text);
        if setting
            .format
            .as_ref()
            .is_some_and(|format| format.r#type == text && format.text.is_none())
        {
            let fault = invalid(FieldPath::field("text"), "must be set when the format's type is Text");
            faults.push(fault.within("format").within_item("settings", index));
        }
        for (position, sink) in setting.sinks.iter().enumerate() {
            let missing = match sink.r#type {
                Some(ProxyAccessLogSinkType::File) if sink.file.is_none() => "file",
                Some(ProxyAccessLogSinkType::OpenTelemetry) if sink.open_telemetry.is_none() => "openTelemetry",
                _ => continue,
            };
            let fault = invalid(FieldPath::field(missing), "must be set for a sink of this type");
            faults.push(fault.within_item("sinks", position).within_item("settings", index));
        }
    }
    faults
}

fn faults_in_metrics(metrics: &ProxyMetrics) -> Vec<Diagnostic> {
    let mut faults = Vec::new();
    for (index, sink) in metrics.sinks.iter().enumerate() {
        if sink.open_telemetry.is_none() {
            let fault = invalid(FieldPath::field("openTelemetry"), "must be set for a sink of this type");
            faults.push(fault.within_item("sinks", index));
        }
    }
    let compression = metrics.prometheus.iter().flat_map(|prometheus| &prometheus.compression);
    for ([block, name], value, range) in compression.flat_map(|compression| compression.numeric_settings()) {
        if let Some(value) = value.filter(|value| !range.contains(value)) {
            let message = format!("{value} isn't between {} and {}", range.start(), range.end());
            faults.push(
                invalid(FieldPath::field(name), message)
                    .within(block)
                    .within("compression")
                    .within("prometheus"),
            );
        }
    }
    for (index, StringMatch { r#type, value }) in metrics.matches.iter().enumerate() {
        if *r#type == Some(StringMatchType::RegularExpression)
            && let Err(fault) = RegularExpression::new(value.as_str())
        {
            let message = format!("{value:?} is not a valid RE2 regular expression: {fault}");
            faults.push(invalid(FieldPath::field("value"), message).within_item("matches", index));
        }
    }
    if let Some(fault) = metrics
        .cluster_stat_name
        .as_deref()
        .and_then(|name| stat_name_fault(name, &CLUSTER_STAT_OPERATORS))
    {
        faults.push(invalid(FieldPath::field("clusterStatName"), fault));
    }
    faults
}

/// Why a stat name is invalid: only the `%...%` operators in `known` are allowed.
fn stat_name_fault(name: &str, known: &[&str]) -> Option<String> {
    let mut parts = name.split('%');
    parts.next()?;
    let mut unknown = Vec::new();
    let mut found = false;
    while let (Some(operator), Some(_)) = (parts.next(), parts.next()) {
        found = true;
        let operator = format!("%{operator}%");
        if !known.contains(&operator.as_str()) {
            unknown.push(operator);
        }
    }
    if !found && name.contains('%') {
        return Some(format!("has an unmatched percent sign; use {}", known.join(", ")));
    }
    (!unknown.is_empty()).then(|| format!("{} can't be used here; use {}", unknown.join(", "), known.join(", ")))
}
