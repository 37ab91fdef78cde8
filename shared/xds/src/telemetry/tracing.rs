//! Tracing, of a whole listener and of single routes.

use std::collections::BTreeMap;

use gateway_api::envoy_proxy::tracing::{CustomTag, CustomTagType, OtelSampler, OtelSamplerType, TracingProviderType};
use gateway_api::gateway_api::fraction::Fraction;
use gateway_ir::metadata::{CustomTagMapEntry, MapEntry};
use gateway_ir::telemetry::metrics::Metrics;
use gateway_ir::telemetry::tracing::Tracing;
use gateway_ir::traffic::health_check::ProxyHealthCheckLog;
use gateway_ir::traffic::telemetry::BackendTracing;

use super::access_log::envoy_grpc;
use crate::cluster::source::{ClusterSource, ClusterTraffic};
use crate::message::encode::pack;
use crate::message::pb::core::TypedExtensionConfig;
use crate::message::pb::extensions::tracers::opentelemetry::resource_detectors::v3::StaticConfigResourceDetectorConfig;
use crate::message::pb::extensions::tracers::opentelemetry::samplers::v3::{
    AlwaysOnSamplerConfig, ParentBasedSamplerConfig, TraceIdRatioBasedSamplerConfig,
};
use crate::message::pb::hcm::http_connection_manager::Tracing as ListenerTracing;
use crate::message::pb::route::Tracing as RouteTracing;
use crate::message::pb::trace::zipkin_config::CollectorEndpointVersion;
use crate::message::pb::trace::{DatadogConfig, OpenTelemetryConfig, ZipkinConfig, tracing};
use crate::message::pb::tracing::{CustomTag as EnvoyTag, custom_tag};
use crate::message::values::{boolean, extension, fraction, hundredths, percent};
use crate::problem::BuildError;

/// Tracing of a listener. Clients can't force it unless they are allowed to.
pub(crate) fn listener_tracing(source: &Tracing) -> Result<ListenerTracing, BuildError> {
    // With a sampler, sample 100% here, or Envoy would drop traces before the sampler sees them.
    let sampling_rate = if configured_sampler(source).is_some() {
        100.0
    } else {
        source.sampling_rate
    };
    let span_name = source.span_name.as_ref();
    Ok(ListenerTracing {
        client_sampling: Some(percent(source.client_sampling_rate.unwrap_or(0.0))),
        overall_sampling: Some(percent(source.overall_sampling_rate.unwrap_or(100.0))),
        random_sampling: Some(percent(sampling_rate)),
        provider: Some(provider(source)),
        custom_tags: tags(&source.custom_tags, &source.tags)?,
        spawn_upstream_span: Some(boolean(true)),
        operation: span_name.map(|name| name.client.clone()).unwrap_or_default(),
        upstream_operation: span_name.map(|name| name.server.clone()).unwrap_or_default(),
        ..ListenerTracing::default()
    })
}

fn configured_sampler(source: &Tracing) -> Option<&OtelSampler> {
    source.provider.open_telemetry.as_ref()?.sampler.as_ref()
}

/// Tracing of a route, instead of its listener's.
pub(crate) fn route_tracing(source: &BackendTracing) -> Result<RouteTracing, BuildError> {
    let BackendTracing {
        sampling_fraction,
        client_sampling_fraction,
        overall_sampling_fraction,
        custom_tags,
        tags: plain_tags,
        span_name,
    } = source;
    let client_sampling = match client_sampling_fraction {
        Some(share) => fraction(share),
        None => hundredths(0),
    };
    Ok(RouteTracing {
        client_sampling: Some(client_sampling),
        random_sampling: sampling_fraction.as_ref().map(fraction),
        overall_sampling: overall_sampling_fraction.as_ref().map(fraction),
        custom_tags: tags(custom_tags, plain_tags)?,
        operation: span_name.as_ref().map(|name| name.client.clone()).unwrap_or_default(),
        upstream_operation: span_name.as_ref().map(|name| name.server.clone()).unwrap_or_default(),
    })
}

/// The cluster of the collector.
pub(crate) fn collector_cluster<'a>(
    source: &'a Tracing,
    metrics: Option<&'a Metrics>,
    health_check_log: Option<&'a ProxyHealthCheckLog>,
) -> ClusterSource<'a> {
    ClusterSource {
        traffic: ClusterTraffic::from_policy(source.traffic.as_ref().map(|traffic| &traffic.cluster)),
        metrics,
        health_check_log,
        ..ClusterSource::for_destination(&source.destination)
    }
}

/// The tracer, with its options.
fn provider(source: &Tracing) -> tracing::Http {
    let (name, config) = match source.provider.r#type {
        TracingProviderType::Datadog => ("envoy.tracers.datadog", pack(&datadog(source))),
        TracingProviderType::OpenTelemetry => ("envoy.tracers.opentelemetry", pack(&open_telemetry(source))),
        TracingProviderType::Zipkin => ("envoy.traces.zipkin", pack(&zipkin(source))),
    };
    tracing::Http {
        name: name.to_owned(),
        config_type: Some(tracing::http::ConfigType::TypedConfig(config)),
    }
}

fn datadog(source: &Tracing) -> DatadogConfig {
    DatadogConfig {
        service_name: source.service_name.clone(),
        collector_cluster: source.destination.name.to_string(),
        ..DatadogConfig::default()
    }
}

fn open_telemetry(source: &Tracing) -> OpenTelemetryConfig {
    OpenTelemetryConfig {
        grpc_service: Some(envoy_grpc(&source.destination.name, &source.authority, &source.headers)),
        service_name: source.service_name.clone(),
        resource_detectors: resource_detectors(&source.resource_attributes),
        sampler: configured_sampler(source).map(sampler_of),
        ..OpenTelemetryConfig::default()
    }
}

fn zipkin(source: &Tracing) -> ZipkinConfig {
    let options = source.provider.zipkin.as_ref();
    let has_long_ids = options.is_some_and(|options| options.enable128_bit_trace_id == Some(true));
    let disables_sharing = options.is_some_and(|options| options.disable_shared_span_context == Some(true));
    ZipkinConfig {
        collector_cluster: source.destination.name.to_string(),
        collector_endpoint: "/api/v2/spans".to_owned(),
        trace_id_128bit: has_long_ids,
        shared_span_context: Some(boolean(!disables_sharing)),
        collector_endpoint_version: CollectorEndpointVersion::HttpJson.into(),
        ..ZipkinConfig::default()
    }
}

fn resource_detectors(attributes: &[MapEntry]) -> Vec<TypedExtensionConfig> {
    if attributes.is_empty() {
        return Vec::new();
    }
    vec![extension(
        "envoy.tracers.opentelemetry.resource_detectors.static_config",
        &StaticConfigResourceDetectorConfig {
            attributes: attributes
                .iter()
                .map(|entry| (entry.key.clone(), entry.value.clone()))
                .collect(),
        },
    )]
}

fn sampler_of(source: &OtelSampler) -> TypedExtensionConfig {
    let never = Fraction {
        numerator: 0,
        denominator: None,
    };
    let ratio = source.sampling_percentage.as_ref();
    match source.r#type {
        OtelSamplerType::AlwaysOn => always_on(),
        OtelSamplerType::AlwaysOff => by_ratio(Some(&never)),
        OtelSamplerType::TraceIdRatio => by_ratio(ratio),
        OtelSamplerType::ParentBasedAlwaysOn => by_parent(always_on()),
        OtelSamplerType::ParentBasedAlwaysOff => by_parent(by_ratio(Some(&never))),
        OtelSamplerType::ParentBasedTraceIdRatio => by_parent(by_ratio(ratio)),
    }
}

fn always_on() -> TypedExtensionConfig {
    extension(
        "envoy.tracers.opentelemetry.samplers.always_on",
        &AlwaysOnSamplerConfig {},
    )
}

fn by_ratio(ratio: Option<&Fraction>) -> TypedExtensionConfig {
    extension(
        "envoy.tracers.opentelemetry.samplers.trace_id_ratio_based",
        &TraceIdRatioBasedSamplerConfig {
            sampling_percentage: Some(ratio.map_or_else(|| hundredths(100), fraction)),
        },
    )
}

fn by_parent(wrapped: TypedExtensionConfig) -> TypedExtensionConfig {
    extension(
        "envoy.tracers.opentelemetry.samplers.parent_based",
        &ParentBasedSamplerConfig {
            wrapped_sampler: Some(wrapped),
        },
    )
}

/// Tags by name; a format string replaces a custom tag of the same name.
fn tags(custom: &[CustomTagMapEntry], plain: &[MapEntry]) -> Result<Vec<EnvoyTag>, BuildError> {
    let mut found = BTreeMap::new();
    for entry in custom {
        found.insert(entry.key.as_str(), custom_tag_of(&entry.key, &entry.value)?);
    }
    for entry in plain {
        found.insert(entry.key.as_str(), custom_tag::Type::Value(entry.value.clone()));
    }
    found.retain(|name, tag| !name.is_empty() && can_have_value(tag));
    Ok(found
        .into_iter()
        .map(|(tag, kind)| EnvoyTag {
            tag: tag.to_owned(),
            r#type: Some(kind),
        })
        .collect())
}

/// Envoy refuses a tag that can never have a value.
fn can_have_value(tag: &custom_tag::Type) -> bool {
    match tag {
        custom_tag::Type::Literal(literal) => !literal.value.is_empty(),
        custom_tag::Type::Environment(environment) => !environment.name.is_empty(),
        custom_tag::Type::RequestHeader(header) => !header.name.is_empty(),
        custom_tag::Type::Metadata(_) | custom_tag::Type::Value(_) => true,
    }
}

fn custom_tag_of(name: &str, source: &CustomTag) -> Result<custom_tag::Type, BuildError> {
    let CustomTag {
        r#type,
        literal,
        environment,
        request_header,
    } = source;
    let missing = || {
        BuildError::new(
            "tracing",
            format!(
                "the tag {name} is of type {} but has no settings for that type",
                r#type.as_str()
            ),
        )
    };
    Ok(match r#type {
        CustomTagType::Literal => custom_tag::Type::Literal(custom_tag::Literal {
            value: literal.as_ref().ok_or_else(missing)?.value.clone(),
        }),
        CustomTagType::Environment => {
            let environment = environment.as_ref().ok_or_else(missing)?;
            custom_tag::Type::Environment(custom_tag::Environment {
                name: environment.name.clone(),
                default_value: environment.default_value.clone().unwrap_or_default(),
            })
        }
        CustomTagType::RequestHeader => {
            let header = request_header.as_ref().ok_or_else(missing)?;
            custom_tag::Type::RequestHeader(custom_tag::Header {
                name: header.name.clone(),
                default_value: header.default_value.clone().unwrap_or_default(),
            })
        }
    })
}
