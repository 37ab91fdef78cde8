//! Tracing of every HTTP listener.

use std::sync::Arc;

use gateway_api::envoy_proxy::tracing::{TracingProvider, TracingSpanName};
use gateway_api::gateway_api::http_route_rule_filter::HttpHeader;

use crate::destination::RouteDestination;
use crate::metadata::{CustomTagMapEntry, MapEntry};
use crate::serialization::absence::is_default;
use crate::traffic::TrafficFeatures;

/// Tracing of every HTTP listener.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
pub struct Tracing {
    /// The service spans belong to.
    #[serde(default)]
    pub service_name: String,
    /// The authority header.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub authority: String,
    /// How many requests are traced, in percent.
    #[serde(default, skip_serializing_if = "is_default")]
    pub sampling_rate: f64,
    /// How many client-requested traces are sampled, in percent.
    pub client_sampling_rate: Option<f64>,
    /// The upper limit on traced requests, in percent.
    pub overall_sampling_rate: Option<f64>,
    /// Tags of spans.
    pub custom_tags: Vec<CustomTagMapEntry>,
    /// Tags of spans, as format strings.
    pub tags: Vec<MapEntry>,
    /// OpenTelemetry resource attributes of the proxy.
    pub resource_attributes: Vec<MapEntry>,
    /// The collector.
    #[serde(default, skip_serializing_if = "is_default")]
    pub destination: RouteDestination,
    /// Traffic settings for calls to the collector.
    pub traffic: Option<Arc<TrafficFeatures>>,
    /// The tracing provider.
    pub provider: TracingProvider,
    /// Headers sent to the collector.
    pub headers: Vec<HttpHeader>,
    /// Names of spans.
    pub span_name: Option<TracingSpanName>,
}
