//! Load balancing over the endpoints of a cluster.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::duration::Duration;
#[cfg(feature = "crds")]
use crate::schema::constraints::{ModuleName, ObjectName};
#[cfg(feature = "crds")]
use crate::schema::rules::{exactly_for, rule};
use crate::schema::string_enum::string_enum;

/// How an endpoint is chosen for each request.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "crds", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
    exactly_for("ConsistentHash", "consistentHash"),
    exactly_for("BackendUtilization", "backendUtilization"),
    exactly_for("DynamicModule", "dynamicModule"),
    rule(
        "self.type in ['Random', 'ConsistentHash', 'DynamicModule'] ? !has(self.slowStart) : true",
        "slowStart works with RoundRobin, LeastRequest and BackendUtilization only",
    ),
    rule(
        "self.type == 'ConsistentHash' && has(self.zoneAware) ? !has(self.zoneAware.preferLocal) : true",
        "preferLocal doesn't work with ConsistentHash: use weightedZones",
    ),
    rule(
        "self.type == 'BackendUtilization' && has(self.zoneAware) ? !has(self.zoneAware.preferLocal) : true",
        "preferLocal doesn't work with BackendUtilization: use weightedZones",
    ),
    rule("self.type == 'DynamicModule' ? !has(self.zoneAware) : true", "zoneAware doesn't work with DynamicModule"),
    rule(
        "has(self.zoneAware) ? !(has(self.zoneAware.preferLocal) && has(self.zoneAware.weightedZones)) : true",
        "set preferLocal or weightedZones, not both",
    ),
    rule(
        "self.type == 'DynamicModule' ? !has(self.endpointOverride) : true",
        "endpointOverride doesn't work with DynamicModule",
    ),
])))]
pub struct LoadBalancer {
    /// The algorithm. `LeastRequest`: the less busy of two random endpoints. `RoundRobin`: each endpoint in turn.
    /// `Random`: a random endpoint. `ConsistentHash`: the same endpoint for requests with the same hash key.
    /// `BackendUtilization`: favors endpoints that report less load. `DynamicModule`: your own module chooses.
    pub r#type: LoadBalancerType,
    /// The part of the request to hash. Required for `type: ConsistentHash`.
    pub consistent_hash: Option<ConsistentHash>,
    /// Options for `type: BackendUtilization`, and required for it. `{}` is enough.
    pub backend_utilization: Option<BackendUtilization>,
    /// The module to use. Required for `type: DynamicModule`. Not implemented yet: endpoints are chosen as with
    /// `LeastRequest`.
    pub dynamic_module: Option<DynamicModuleLbPolicy>,
    /// Lets a request header select the endpoint. Clients can set that header too, unless it is removed first. If the
    /// endpoint isn't available, the load balancer chooses one.
    pub endpoint_override: Option<EndpointOverride>,
    /// Ramps up traffic to new endpoints gradually. Only with `LeastRequest`, `RoundRobin` and `BackendUtilization`.
    pub slow_start: Option<SlowStart>,
    /// How requests are distributed across zones: set `preferLocal` or `weightedZones`. Not with `DynamicModule`.
    pub zone_aware: Option<ZoneAware>,
}

string_enum! {
    /// The algorithm that chooses an endpoint.
    pub closed enum LoadBalancerType {
        ConsistentHash = "ConsistentHash",
        LeastRequest = "LeastRequest",
        Random = "Random",
        RoundRobin = "RoundRobin",
        BackendUtilization = "BackendUtilization",
        DynamicModule = "DynamicModule",
    }
}

/// The part of a request to hash. Requests with the same hash go to the same endpoint.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "crds", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
    exactly_for("Header", "header"),
    exactly_for("Headers", "headers"),
    exactly_for("Cookie", "cookie"),
    exactly_for("QueryParams", "queryParams"),
])))]
pub struct ConsistentHash {
    /// What to hash: `SourceIP` (the client's address), or `Headers`, `Cookie` or `QueryParams`, each configured in the
    /// field of the same name. `Header` is deprecated.
    pub r#type: ConsistentHashType,
    /// The header to hash. Deprecated: use `headers` with `type: Headers`.
    pub header: Option<Header>,
    /// Headers to hash, for `type: Headers`.
    pub headers: Vec<Option<Header>>,
    /// Cookie to hash, for `type: Cookie`.
    pub cookie: Option<Cookie>,
    /// Query parameters to hash, for `type: QueryParams`.
    pub query_params: Vec<Option<QueryParam>>,
    /// Size of the table that maps hashes to endpoints: a prime number up to 5000011. 65537 when absent. It should be
    /// far larger than the number of endpoints.
    #[cfg_attr(feature = "crds", schemars(range(min = 2, max = 5000011), extend("default" = 65537)))]
    pub table_size: Option<u64>,
}

string_enum! {
    /// The part of a request to hash.
    pub closed enum ConsistentHashType {
        SourceIp = "SourceIP",
        Header = "Header",
        Headers = "Headers",
        Cookie = "Cookie",
        QueryParams = "QueryParams",
    }
}

/// A header to hash.
#[apply(crd_struct!)]
pub struct Header {
    /// Name of the header.
    pub name: String,
}

/// A query parameter to hash.
#[apply(crd_struct!)]
pub struct QueryParam {
    /// Name of the query parameter.
    pub name: String,
}

/// How endpoint weights are computed from the load that endpoints report with ORCA.
#[apply(crd_struct!)]
pub struct BackendUtilization {
    /// How long an endpoint must have been reporting before its reports are used. 10s when absent.
    pub blackout_period: Option<Duration>,
    /// Ignores load reports older than this. 3m when absent.
    pub weight_expiration_period: Option<Duration>,
    /// How often weights are recomputed. 1s when absent, at least 100ms.
    pub weight_update_period: Option<Duration>,
    /// How much errors add to an endpoint's load: the error rate is multiplied by this percentage, so failing a tenth
    /// of the requests adds a tenth of it. 100 when absent; 0 ignores errors.
    pub error_utilization_penalty_percent: Option<u32>,
    /// Reported metrics to use as the load, such as `named_metrics.queue`. The highest value is used. When absent, the
    /// application utilization is used, or else the CPU utilization.
    pub metric_names_for_computing_utilization: Vec<String>,
    /// Keeps the load reports, in the header `endpoint-load-metrics`, in responses to clients. When absent or false,
    /// they are removed.
    #[cfg_attr(feature = "crds", schemars(extend("default" = false)))]
    pub keep_response_headers: Option<bool>,
    /// Requests load reports from endpoints separately, instead of reading them from responses. Endpoints must serve
    /// `xds.service.orca.v3.OpenRcaService`.
    pub out_of_band: Option<OutOfBandReporting>,
}

/// A load balancer implemented by a dynamic module.
#[apply(crd_struct!)]
pub struct DynamicModuleLbPolicy {
    /// Name of the module, as in `dynamicModules` of the EnvoyProxy.
    #[cfg_attr(feature = "crds", schemars(with = "ModuleName"))]
    pub name: String,
    /// Name of the load balancer within the module.
    #[cfg_attr(feature = "crds", schemars(with = "ObjectName"))]
    pub lb_policy_name: String,
    /// Configuration passed to the module.
    pub config: Option<Value>,
}

/// Lets a request select its endpoint.
#[apply(crd_struct!)]
pub struct EndpointOverride {
    /// Where to read the endpoint from, tried in order.
    #[cfg_attr(feature = "crds", schemars(length(min = 1, max = 10), !default, !skip_serializing_if))]
    pub extract_from: Vec<EndpointOverrideExtractFrom>,
}

/// A place in the request to read the endpoint from.
#[apply(crd_struct!)]
pub struct EndpointOverrideExtractFrom {
    /// Name of a header that holds an address and port, such as `10.0.0.5:8080` or `[2001:db8::5]:8080`. Further
    /// comma-separated addresses are used for retries.
    pub header: Option<String>,
}

/// Ramps up traffic to new endpoints gradually.
#[apply(crd_struct!)]
pub struct SlowStart {
    /// How long it takes until a new endpoint gets its full share.
    #[cfg_attr(feature = "crds", schemars(!default, !skip_serializing_if))]
    pub window: Option<Duration>,
}

/// How requests are distributed across zones.
#[apply(crd_struct!)]
pub struct ZoneAware {
    /// Prefers endpoints in the proxy's own zone, as long as that doesn't overload them. Not with `ConsistentHash` and
    /// `BackendUtilization`.
    pub prefer_local: Option<PreferLocalZone>,
    /// Distributes requests across zones by weight.
    #[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-list-map-keys" = ["zone"], "x-kubernetes-list-type" = "map")))]
    pub weighted_zones: Vec<WeightedZoneConfig>,
}

/// A zone's share of the requests.
#[apply(crd_struct!)]
pub struct WeightedZoneConfig {
    /// Name of the zone, as in the label `topology.kubernetes.io/zone` of its nodes.
    pub zone: String,
    /// Share of the requests, in proportion to the weights of other zones. A zone with weight 0 gets none; unlisted
    /// zones have weight 1.
    #[cfg_attr(feature = "crds", schemars(extend("minimum" = null)))]
    pub weight: u32,
}

/// A cookie to hash.
#[apply(crd_struct!)]
pub struct Cookie {
    /// Name of the cookie.
    pub name: String,
    /// Lifetime of the cookie that the proxy sets for clients that don't have it. `0s` lasts until the browser is
    /// closed. When absent, no cookie is set, and requests without it go to any endpoint.
    pub ttl: Option<Duration>,
    /// Additional attributes of the cookie that the proxy sets, such as `SameSite: Strict`.
    pub attributes: BTreeMap<String, String>,
}

/// How load reports are requested from endpoints.
#[apply(crd_struct!)]
pub struct OutOfBandReporting {
    /// How often endpoints should report. 10s when absent.
    #[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
        rule("duration(self) > duration('0s')", "reportingPeriod must be above 0s"),
    ])))]
    pub reporting_period: Option<Duration>,
    /// Port to request reports from. When absent, the port that serves traffic.
    #[cfg_attr(feature = "crds", schemars(range(min = 1, max = 65535)))]
    pub port: Option<i32>,
    /// `:authority` of the report request. When absent, the endpoint's hostname, or else its address.
    #[cfg_attr(
        feature = "crds",
        schemars(length(min = 1, max = 259), regex(pattern = r"^[^\x00\n\r]*$"))
    )]
    pub authority: Option<String>,
}

/// When requests stay in the proxy's own zone.
#[apply(crd_struct!)]
pub struct PreferLocalZone {
    /// Keeps all requests in the local zone, even if its endpoints then get more than their share. When absent, some
    /// requests go to other zones if the local one has too few endpoints.
    pub force: Option<ForceLocalZone>,
    /// Minimum number of endpoints across all zones. With fewer, zones are ignored. 6 when absent.
    #[cfg_attr(feature = "crds", schemars(extend("minimum" = null)))]
    pub min_endpoints_threshold: Option<u64>,
    /// Fails requests while the share of healthy endpoints is below `healthCheck.panicThreshold`. When absent or false,
    /// they go to all endpoints, healthy or not.
    pub fail_traffic_on_panic: Option<bool>,
    /// Percentage of requests that are routed by zone. 100 when absent.
    #[cfg_attr(feature = "crds", schemars(range(max = 100)))]
    pub percentage_enabled: Option<u32>,
}

/// When all requests stay in the proxy's own zone.
#[apply(crd_struct!)]
pub struct ForceLocalZone {
    /// Minimum number of endpoints in the local zone for this to apply. 1 when absent.
    #[cfg_attr(feature = "crds", schemars(extend("minimum" = null)))]
    pub min_endpoints_in_zone_threshold: Option<u32>,
}
