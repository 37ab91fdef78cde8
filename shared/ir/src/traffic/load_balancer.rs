//! Load balancing.

use gateway_api::backend::load_balancer::{Cookie, Header, QueryParam};
use gateway_api::duration::Duration;
use serde::{Deserialize, Serialize};

use crate::serialization::absence::null_as_default;

/// A load balancing policy. One algorithm is set.
#[apply(ir_struct!)]
pub struct LoadBalancer {
    /// Round robin.
    pub round_robin: Option<RoundRobin>,
    /// The one with the fewest active requests.
    pub least_request: Option<LeastRequest>,
    /// At random.
    pub random: Option<Random>,
    /// By a hash of the request.
    pub consistent_hash: Option<ConsistentHash>,
    /// By the load that endpoints report.
    pub backend_utilization: Option<BackendUtilization>,
    /// Prefer endpoints in the proxy's zone.
    pub prefer_local: Option<PreferLocalZone>,
    /// Weights of zones.
    pub weighted_zones: Vec<WeightedZoneConfig>,
    /// Let requests name their endpoint.
    pub endpoint_override: Option<EndpointOverride>,
}

/// Round robin load balancing.
#[apply(ir_struct!)]
pub struct RoundRobin {
    /// Slow start for new endpoints.
    pub slow_start: Option<SlowStart>,
}

/// The endpoint with the fewest active requests.
#[apply(ir_struct!)]
pub struct LeastRequest {
    /// Slow start for new endpoints.
    pub slow_start: Option<SlowStart>,
}

/// Endpoints weighted by the load they report.
#[apply(ir_struct!)]
pub struct BackendUtilization {
    /// How long an endpoint must report before it is weighted.
    pub blackout_period: Option<Duration>,
    /// How long a report stays valid.
    pub weight_expiration_period: Option<Duration>,
    /// How often weights are computed.
    pub weight_update_period: Option<Duration>,
    /// How much errors lower a weight, in percent.
    pub error_utilization_penalty_percent: Option<u32>,
    /// The reported metrics to use.
    pub metric_names_for_computing_utilization: Vec<String>,
    /// Slow start for new endpoints.
    pub slow_start: Option<SlowStart>,
    /// Whether load reports stay in responses to clients.
    pub keep_response_headers: Option<bool>,
    /// Out-of-band load reporting.
    pub out_of_band: Option<OutOfBandReporting>,
}

/// Load reports fetched separately from responses.
#[apply(ir_struct!)]
pub struct OutOfBandReporting {
    /// How often.
    pub reporting_period: Option<Duration>,
    /// On which port.
    pub port: Option<i32>,
    /// The `:authority` of the report request.
    pub authority: Option<String>,
}

/// What is hashed to choose an endpoint. One source is set.
#[apply(ir_struct!)]
pub struct ConsistentHash {
    /// The client's address.
    #[serde(rename = "sourceIP")]
    pub source_ip: Option<bool>,
    /// These headers.
    pub headers: Vec<Header>,
    /// This cookie.
    pub cookie: Option<Cookie>,
    /// These query parameters.
    pub query_params: Vec<QueryParam>,
    /// Size of the Maglev table, a prime.
    pub table_size: Option<u64>,
}

/// New endpoints get their share gradually.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SlowStart {
    /// Over this time.
    #[serde(default)]
    pub window: Option<Duration>,
}

/// Prefer endpoints in the proxy's zone.
#[apply(ir_struct!)]
pub struct PreferLocalZone {
    /// Stay in the zone even if that distributes load unevenly.
    pub force: Option<ForceLocalZone>,
    /// Only with at least this many endpoints in all.
    pub min_endpoints_threshold: Option<u64>,
    /// Whether requests fail in panic mode.
    pub fail_traffic_on_panic: Option<bool>,
    /// For this share of requests.
    pub percentage_enabled: Option<u32>,
}

/// Stay in the proxy's zone.
#[apply(ir_struct!)]
pub struct ForceLocalZone {
    /// Only with at least this many endpoints there.
    pub min_endpoints_in_zone_threshold: Option<u32>,
}

/// A zone's share of the traffic.
#[apply(ir_struct!)]
pub struct WeightedZoneConfig {
    /// The zone.
    pub zone: String,
    /// Its share.
    pub weight: u32,
}

/// Requests may name their endpoint.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EndpointOverride {
    /// Where the endpoint's address is looked for, in order.
    #[serde(default, deserialize_with = "null_as_default")]
    pub extract_from: Vec<EndpointOverrideExtractFrom>,
}

/// Where an endpoint's address is looked for.
#[apply(ir_struct!)]
pub struct EndpointOverrideExtractFrom {
    /// In this header.
    pub header: Option<String>,
}

/// An endpoint at random; this has no options.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Random {}
