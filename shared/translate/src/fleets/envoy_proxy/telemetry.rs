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

use super::fault::{deprecated_field, invalid};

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
    let mut fields = Vec::new();
    for field in IGNORED_COLLECTOR_FIELDS {
        if !set_fields(&spec, field).is_empty() {
            fields.push(field);
        }
    }
    // Envoy's Zipkin tracer has no setting for the service name.
    if let Some(tracing) = &telemetry.tracing
        && tracing.provider.r#type == TracingProviderType::Zipkin
        && tracing.provider.service_name.is_some()
    {
        fields.push("telemetry.tracing.provider.serviceName");
    }
    fields
}

/// The paths below `spec` of the metrics settings that are set but have no effect.
pub(super) fn ignored_metrics_fields(metrics: &ProxyMetrics) -> Vec<&'static str> {
    let mut fields = Vec::new();
    // Envoy streams its metrics, and compresses every response of unknown length.
    if let Some(prometheus) = &metrics.prometheus
        && let Some(compression) = &prometheus.compression
        && compression.min_content_length.is_some()
    {
        fields.push("telemetry.metrics.prometheus.compression.minContentLength");
    }
    let mut collectors = metrics.sinks.iter().filter_map(|sink| sink.open_telemetry.as_ref());
    if collectors.any(|collector| collector.backend_settings.is_some()) {
        fields.push("telemetry.metrics.sinks.openTelemetry.backendSettings");
    }
    fields
}

/// A warning for each collector that is named by the deprecated field `host`. Paths are relative to `telemetry`.
pub(super) fn deprecated_collector_hosts(telemetry: &ProxyTelemetry) -> Vec<Diagnostic> {
    let host_warning = || deprecated_field("host", "backendRefs");
    let sink_warning = |index: usize| host_warning().within("openTelemetry").within_item("sinks", index);
    let mut warnings = Vec::new();

    if let Some(access_log) = &telemetry.access_log {
        for (setting_index, setting) in access_log.settings.iter().enumerate() {
            for (sink_index, sink) in setting.sinks.iter().enumerate() {
                if let Some(collector) = &sink.open_telemetry
                    && collector.host.is_some()
                {
                    let warning = sink_warning(sink_index).within_item("settings", setting_index);
                    warnings.push(warning.within("accessLog"));
                }
            }
        }
    }

    if let Some(tracing) = &telemetry.tracing
        && tracing.provider.host.is_some()
    {
        warnings.push(host_warning().within("provider").within("tracing"));
    }

    if let Some(metrics) = &telemetry.metrics {
        for (sink_index, sink) in metrics.sinks.iter().enumerate() {
            if let Some(collector) = &sink.open_telemetry
                && collector.host.is_some()
            {
                warnings.push(sink_warning(sink_index).within("metrics"));
            }
        }
    }
    warnings
}

fn faults_in_access_log(log: &ProxyAccessLog) -> Vec<Diagnostic> {
    let mut faults = Vec::new();
    if log.disable == Some(true) {
        return faults;
    }
    for (index, setting) in log.settings.iter().enumerate() {
        if let Some(format) = &setting.format
            && format.r#type == Some(ProxyAccessLogFormatType::Text)
            && format.text.is_none()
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

    if let Some(prometheus) = &metrics.prometheus
        && let Some(compression) = &prometheus.compression
    {
        for ([compressor, field], value, range) in compression.numeric_settings() {
            if let Some(value) = value
                && !range.contains(&value)
            {
                let message = format!("{value} isn't between {} and {}", range.start(), range.end());
                let fault = invalid(FieldPath::field(field), message).within(compressor);
                faults.push(fault.within("compression").within("prometheus"));
            }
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

    if let Some(name) = &metrics.cluster_stat_name
        && let Some(fault) = stat_name_fault(name, &CLUSTER_STAT_OPERATORS)
    {
        faults.push(invalid(FieldPath::field("clusterStatName"), fault));
    }
    faults
}

/// Why a stat name is invalid: only the `%...%` operators in `known` are allowed.
fn stat_name_fault(name: &str, known: &[&str]) -> Option<String> {
    if name.matches('%').count() == 1 {
        return Some(format!("has an unmatched percent sign; use {}", known.join(", ")));
    }

    // After the leading text, the parts alternate between an operator and the text that follows it.
    let mut parts = name.split('%').skip(1);
    let mut unknown = Vec::new();
    while let (Some(operator), Some(_text)) = (parts.next(), parts.next()) {
        let operator = format!("%{operator}%");
        if !known.contains(&operator.as_str()) {
            unknown.push(operator);
        }
    }
    if unknown.is_empty() {
        return None;
    }
    Some(format!(
        "{} can't be used here; use {}",
        unknown.join(", "),
        known.join(", ")
    ))
}
