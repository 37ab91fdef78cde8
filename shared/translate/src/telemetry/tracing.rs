//! Tracing: the span collector, sampling rates, and span tags and names.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::tracing::{ProxyTracing, TracingProviderType, TracingSpanName};
use gateway_api::gateway_api::fraction::Fraction;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::kubernetes::metadata::Object;
use gateway_ir::destination::AppProtocol;
use gateway_ir::metadata::CustomTagMapEntry;
use gateway_ir::telemetry::tracing::Tracing;

use super::collector::{Collector, Collectors, entries};
use super::{checked_format, checked_headers};
use crate::fleets::envoy_proxy::INVALID_PARAMETERS;

/// The default service name for spans, used if the provider sets none.
pub(super) fn service_name(gateway: &Gateway, merged: bool) -> String {
    if merged {
        return gateway.spec.gateway_class_name.clone();
    }
    let key = gateway.key();
    format!("{}.{}", key.name, key.namespace)
}

/// Reads the settings.
pub(super) fn translate(
    collectors: &Collectors<'_, '_>,
    tracing: &ProxyTracing,
    service_name: String,
) -> Result<Tracing, Diagnostic> {
    let collector = span_collector(collectors, tracing).map_err(|fault| fault.within("provider").within("tracing"))?;
    check_formats(tracing).map_err(|fault| fault.within("tracing"))?;

    let sampling_rate = match (tracing.sampling_rate, &tracing.sampling_fraction) {
        (Some(rate), _) => f64::from(rate),
        (None, Some(fraction)) => percent(fraction),
        (None, None) => 100.0,
    };
    let custom_tags = tracing.custom_tags.iter().map(|(key, value)| CustomTagMapEntry {
        key: key.clone(),
        value: value.clone(),
    });

    let provider = &tracing.provider;
    let otel = provider.open_telemetry.as_ref();
    Ok(Tracing {
        service_name: provider.service_name.clone().unwrap_or(service_name),
        authority: collector.authority,
        sampling_rate,
        client_sampling_rate: tracing.client_sampling_fraction.as_ref().map(percent),
        overall_sampling_rate: tracing.overall_sampling_fraction.as_ref().map(percent),
        custom_tags: custom_tags.collect(),
        tags: entries(&tracing.tags),
        resource_attributes: otel.map(|otel| entries(&otel.resource_attributes)).unwrap_or_default(),
        destination: collector.destination,
        traffic: collector.traffic,
        provider: provider.clone(),
        headers: otel.map(|otel| otel.headers.clone()).unwrap_or_default(),
        span_name: tracing.span_name.clone(),
    })
}

/// The collector that spans are sent to. The path of a fault is relative to `provider`.
fn span_collector(collectors: &Collectors<'_, '_>, tracing: &ProxyTracing) -> Result<Collector, Diagnostic> {
    let provider = &tracing.provider;
    if provider.backend_refs.is_empty() && provider.host.is_none() {
        let message = "names no collector; set backendRefs, or set mergeType to inherit the collector";
        return Err(Diagnostic::new(FieldPath::root(), INVALID_PARAMETERS, message));
    }

    let app_protocol = match provider.r#type {
        TracingProviderType::OpenTelemetry => AppProtocol::Grpc,
        TracingProviderType::Datadog | TracingProviderType::Zipkin => AppProtocol::Tcp,
    };
    let backend_settings = provider.backend_settings.as_ref();
    let collector = collectors.collector("tracing", &provider.backend_refs, backend_settings, app_protocol)?;
    Ok(collector.or_host(provider.host.as_deref(), provider.port))
}

/// Validates the format strings that Envoy expands for each span or request.
fn check_formats(tracing: &ProxyTracing) -> Result<(), Diagnostic> {
    if let Some(otel) = &tracing.provider.open_telemetry {
        checked_headers(&otel.headers).map_err(|fault| fault.within("openTelemetry").within("provider"))?;
    }
    for (key, value) in &tracing.tags {
        checked_format(value).map_err(|fault| fault.within(key.as_str()).within("tags"))?;
    }
    if let Some(TracingSpanName { client, server }) = &tracing.span_name {
        for (field, name) in [("client", client), ("server", server)] {
            checked_format(name).map_err(|fault| fault.within(field).within("spanName"))?;
        }
    }
    Ok(())
}

/// A fraction in percent, between 0 and 100.
fn percent(fraction: &Fraction) -> f64 {
    let denominator = f64::from(fraction.denominator.unwrap_or(100));
    (f64::from(fraction.numerator) * 100.0 / denominator).clamp(0.0, 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sampling_fraction_denominator_defaults_to_100_and_is_clamped() {
        let percent = |numerator, denominator| percent(&Fraction { numerator, denominator });
        assert_eq!(percent(5, None), 5.0);
        assert_eq!(percent(1, Some(1000)), 0.1);
        assert_eq!(percent(300, None), 100.0);
    }
}
