//! Tracing of requests: providers, tags, sampling.

use std::collections::BTreeMap;

use crate::backend::cluster_settings::{ClusterSettings, EnvoyBackendRef};
use crate::gateway_api::fraction::Fraction;
use crate::gateway_api::http_route_rule_filter::HttpHeader;
use crate::gateway_api::references::BackendObjectReference;
#[cfg(feature = "crds")]
use crate::schema::rules::{ONLY_BACKEND_REFS, TELEMETRY_GROUPS, TELEMETRY_KINDS, rule};
use crate::schema::string_enum::string_enum;

/// Which requests are traced, and where their spans go.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "crds", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
    rule("!(has(self.samplingRate) && has(self.samplingFraction))", "set samplingFraction or samplingRate, not both"),
])))]
pub struct ProxyTracing {
    /// Fraction of requests to trace, among those without an earlier sampling decision. All when absent. Can't be
    /// combined with `samplingRate`.
    pub sampling_fraction: Option<Fraction>,
    /// Fraction of requests to trace, among those where the client asks for tracing with `x-client-trace-id`. None when
    /// absent.
    pub client_sampling_fraction: Option<Fraction>,
    /// Upper limit on tracing: the fraction that is traced of the requests selected by all other settings. All when
    /// absent.
    pub overall_sampling_fraction: Option<Fraction>,
    /// Deprecated: use `tags`, which takes precedence for the same name. Tags added to each span, by name.
    pub custom_tags: BTreeMap<String, CustomTag>,
    /// Tags added to each span, by name. Envoy expands command operators such as `%REQ(X-TENANT)%`; write `%%` for a
    /// percent sign.
    pub tags: BTreeMap<String, String>,
    /// Span names. The tracing system's defaults when absent.
    pub span_name: Option<TracingSpanName>,
    /// Percentage of requests to trace, among those without an earlier sampling decision. 100 when absent. Can't be
    /// combined with `samplingFraction`.
    #[cfg_attr(feature = "crds", schemars(range(max = 100)))]
    pub sampling_rate: Option<u32>,
    /// The tracing system that gets the spans.
    pub provider: TracingProvider,
}

/// The tracing system that gets the spans.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "crds", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
    ONLY_BACKEND_REFS,
    TELEMETRY_KINDS,
    TELEMETRY_GROUPS,
    rule("has(self.openTelemetry) ? self.type == 'OpenTelemetry' : true", "openTelemetry needs type OpenTelemetry"),
])))]
pub struct TracingProvider {
    /// Can't be set here: use `backendRefs`.
    pub backend_ref: Option<BackendObjectReference>,
    /// The Service or Backend that receives the spans.
    #[cfg_attr(feature = "crds", schemars(length(max = 16)))]
    pub backend_refs: Vec<EnvoyBackendRef>,
    /// Settings for the proxies' connections to the tracing system, such as timeouts and limits. Envoy's defaults when
    /// absent.
    pub backend_settings: Option<ClusterSettings>,
    /// The tracing system's protocol: `OpenTelemetry` (over gRPC), `Zipkin` (version 2, JSON) or `Datadog`.
    #[cfg_attr(feature = "crds", schemars(extend("default" = "OpenTelemetry")))]
    pub r#type: TracingProviderType,
    /// Deprecated: use `backendRefs`. Name or address of the tracing system, used if `backendRefs` is absent.
    pub host: Option<String>,
    /// Deprecated: use `backendRefs`. Port of `host`; 4317 when absent.
    #[cfg_attr(feature = "crds", schemars(range(min = 0), extend("default" = 4317)))]
    pub port: Option<i32>,
    /// Service name reported with the spans. When absent, the Gateway's `NAME.NAMESPACE`, or the GatewayClass's name if
    /// its Gateways are merged. Has no effect with `Zipkin`.
    #[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
        rule(r#"self != """#, "serviceName must not be empty: leave it out"),
    ])))]
    pub service_name: Option<String>,
    /// Settings for type `Zipkin`.
    pub zipkin: Option<ZipkinTracingProvider>,
    /// Settings for type `OpenTelemetry`.
    pub open_telemetry: Option<OpenTelemetryTracingProvider>,
}

string_enum! {
    /// A tracing system's protocol.
    pub closed enum TracingProviderType {
        OpenTelemetry = "OpenTelemetry",
        Zipkin = "Zipkin",
        Datadog = "Datadog",
    }
}

/// A span tag and the source of its value.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "crds", derive(schemars::JsonSchema))]
pub struct CustomTag {
    /// Source of the value: `Literal`, `Environment` (an environment variable of the proxy) or `RequestHeader`. The
    /// field of the same name must be set.
    #[cfg_attr(feature = "crds", schemars(extend("default" = "Literal")))]
    pub r#type: CustomTagType,
    /// The value of a tag of type `Literal`.
    pub literal: Option<LiteralCustomTag>,
    /// The environment variable of a tag of type `Environment`.
    pub environment: Option<EnvironmentCustomTag>,
    /// The header of a tag of type `RequestHeader`.
    pub request_header: Option<RequestHeaderCustomTag>,
}

string_enum! {
    /// Where the value of a tag comes from.
    pub closed enum CustomTagType {
        Literal = "Literal",
        Environment = "Environment",
        RequestHeader = "RequestHeader",
    }
}

/// Span names. Envoy expands command operators such as `%REQ(:METHOD)%`; write `%%` for a percent sign.
#[apply(crd_struct!)]
pub struct TracingSpanName {
    /// Name of the span that begins when a request comes in.
    pub client: String,
    /// Name of the span for the request that goes to the backend.
    pub server: String,
}

/// Settings for Zipkin.
#[apply(crd_struct!)]
pub struct ZipkinTracingProvider {
    /// Uses 128-bit instead of 64-bit IDs for new traces. `false` when absent.
    pub enable128_bit_trace_id: Option<bool>,
    /// Gives the proxy's span its own ID instead of sharing the ID of the client's span. `false` when absent.
    pub disable_shared_span_context: Option<bool>,
}

/// Settings for OpenTelemetry.
#[apply(crd_struct!)]
pub struct OpenTelemetryTracingProvider {
    /// Headers added to each request to the collector, such as a token. Write `%%` for a percent sign.
    #[cfg_attr(feature = "crds", schemars(length(min = 1, max = 32)))]
    pub headers: Vec<HttpHeader>,
    /// Attributes that identify the source of the spans, such as `deployment.environment`.
    pub resource_attributes: BTreeMap<String, String>,
    /// Decides which requests are traced. Overrides `samplingRate` and `samplingFraction`.
    pub sampler: Option<OtelSampler>,
}

/// A constant value.
#[apply(crd_struct!)]
pub struct LiteralCustomTag {
    /// The value.
    pub value: String,
}

/// A value from the proxy's environment.
#[apply(crd_struct!)]
pub struct EnvironmentCustomTag {
    /// Name of the variable.
    pub name: String,
    /// Value to use if the variable is not set. When absent, the tag is omitted in that case.
    pub default_value: Option<String>,
}

/// A value from a header of the request.
#[apply(crd_struct!)]
pub struct RequestHeaderCustomTag {
    /// Name of the header.
    pub name: String,
    /// Value to use if the request lacks the header. When absent, the tag is omitted in that case.
    pub default_value: Option<String>,
}

/// Decides which requests are traced.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "crds", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
    rule(
        "has(self.samplingPercentage) ? (self.type == 'TraceIdRatio' || self.type == 'ParentBasedTraceIdRatio') : \
         true",
        "samplingPercentage needs type TraceIdRatio or ParentBasedTraceIdRatio",
    ),
])))]
pub struct OtelSampler {
    /// `AlwaysOn` traces all requests, `AlwaysOff` none, and `TraceIdRatio` the fraction in `samplingPercentage`. With
    /// the `ParentBased` prefix, requests that are already part of a trace follow the caller's sampling decision.
    #[cfg_attr(feature = "crds", schemars(extend("default" = "AlwaysOn")))]
    pub r#type: OtelSamplerType,
    /// Fraction of requests to trace, for the `TraceIdRatio` types. All when absent.
    pub sampling_percentage: Option<Fraction>,
}

string_enum! {
    /// Which requests are traced.
    pub closed enum OtelSamplerType {
        AlwaysOn = "AlwaysOn",
        AlwaysOff = "AlwaysOff",
        TraceIdRatio = "TraceIdRatio",
        ParentBasedAlwaysOn = "ParentBasedAlwaysOn",
        ParentBasedAlwaysOff = "ParentBasedAlwaysOff",
        ParentBasedTraceIdRatio = "ParentBasedTraceIdRatio",
    }
}

/// Which requests of a route are traced. Applies only if the EnvoyProxy sets `telemetry.tracing`.
#[apply(crd_struct!)]
pub struct Tracing {
    /// Fraction of requests to trace, among those without an earlier sampling decision. All when absent, regardless of
    /// the EnvoyProxy's setting.
    pub sampling_fraction: Option<Fraction>,
    /// Fraction of requests to trace, among those where the client asks for tracing with `x-client-trace-id`. None when
    /// absent.
    pub client_sampling_fraction: Option<Fraction>,
    /// Upper limit on tracing: the fraction that is traced of the requests selected by all other settings. All when
    /// absent.
    pub overall_sampling_fraction: Option<Fraction>,
    /// Deprecated: use `tags`, which takes precedence for the same name. Tags added to each span, by name.
    pub custom_tags: BTreeMap<String, CustomTag>,
    /// Tags added to each span, by name, on top of the EnvoyProxy's tags. Envoy expands command operators such as
    /// `%REQ(X-TENANT)%`; write `%%` for a percent sign.
    pub tags: BTreeMap<String, String>,
    /// Span names. They override the EnvoyProxy's.
    pub span_name: Option<TracingSpanName>,
}
