//! A cluster's endpoints, grouped by locality: each locality holds the endpoints of one object. Also when Envoy uses
//! the unhealthy ones.

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::cluster::v3::cluster::{ClusterDiscoveryType, DiscoveryType};
use envoy_types::pb::envoy::config::core::v3::Metadata;
use envoy_types::pb::envoy::config::endpoint::v3::ClusterLoadAssignment;
use envoy_types::pb::envoy::extensions::load_balancing_policies::common::v3::locality_lb_config::LocalityConfigSpecifier;
use envoy_types::pb::envoy::extensions::load_balancing_policies::least_request::v3::LeastRequest;
use envoy_types::pb::envoy::extensions::load_balancing_policies::random::v3::Random;
use envoy_types::pb::envoy::extensions::load_balancing_policies::round_robin::v3::RoundRobin;
use envoy_types::pb::google::protobuf::Any;
use envoy_types::pb::google::protobuf::value::Kind as Value;
use gateway_findings::report::ReportedObject;
use gateway_xds::table::{ResourceType, XdsResources};
use prost::Message as _;

/// The endpoints of one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Locality {
    /// The region that identifies the locality in Envoy.
    pub region: String,
    /// The object.
    pub object: ReportedObject,
    /// Its port, by number or name, where it has several.
    pub port: Option<String>,
    /// How many endpoints there are.
    pub endpoints: usize,
}

/// The localities of a cluster in `table` whose source object is known.
pub fn localities(table: &XdsResources, cluster: &str) -> Vec<Locality> {
    let Some(assignment) = load_assignment(table, cluster) else {
        return Vec::new();
    };
    let mut localities = Vec::new();
    for group in assignment.endpoints {
        if let Some((object, port)) = group.metadata.as_ref().and_then(object_in_metadata) {
            localities.push(Locality {
                region: group.locality.map(|locality| locality.region).unwrap_or_default(),
                object,
                port,
                endpoints: group.lb_endpoints.len(),
            });
        }
    }
    localities
}

/// The endpoints of a cluster: those sent over EDS, or else those in the cluster itself.
fn load_assignment(table: &XdsResources, cluster: &str) -> Option<ClusterLoadAssignment> {
    if let Some(resource) = table.of(ResourceType::Endpoints).get(cluster)
        && let Ok(assignment) = ClusterLoadAssignment::decode(resource.body.as_ref())
    {
        return Some(assignment);
    }
    let resource = table.of(ResourceType::Cluster).get(cluster)?;
    Cluster::decode(resource.body.as_ref()).ok()?.load_assignment
}

/// The share of healthy endpoints, in percent, below which Envoy sends to all endpoints; 0 if it never does.
pub fn panic_threshold(cluster: &Cluster) -> f64 {
    const DEFAULT: f64 = 50.0;
    let policies = cluster
        .load_balancing_policy
        .iter()
        .flat_map(|balancing| &balancing.policies);
    for policy in policies {
        if let Some(extension) = &policy.typed_extension_config
            && extension.typed_config.as_ref().is_some_and(fails_traffic_on_panic)
        {
            return 0.0;
        }
    }

    let common = cluster.common_lb_config.as_ref();
    let threshold = common.and_then(|common| common.healthy_panic_threshold);
    threshold.map_or(DEFAULT, |percent| percent.value)
}

/// Whether a load balancing policy fails requests in panic mode, instead of sending them to all endpoints.
fn fails_traffic_on_panic(policy: &Any) -> bool {
    let encoded = policy.value.as_slice();
    let decoded = match policy.type_url.rsplit('.').next() {
        Some("LeastRequest") => LeastRequest::decode(encoded).map(|policy| policy.locality_lb_config),
        Some("RoundRobin") => RoundRobin::decode(encoded).map(|policy| policy.locality_lb_config),
        Some("Random") => Random::decode(encoded).map(|policy| policy.locality_lb_config),
        _ => return false,
    };
    let Ok(Some(locality_config)) = decoded else {
        return false;
    };
    match locality_config.locality_config_specifier {
        Some(LocalityConfigSpecifier::ZoneAwareLbConfig(zones)) => zones.fail_traffic_on_panic,
        _ => false,
    }
}

/// The panic threshold of the cluster `name`, if `table` has that cluster.
pub(crate) fn panic_threshold_in(table: &XdsResources, name: &str) -> Option<f64> {
    let cluster = Cluster::decode(table.of(ResourceType::Cluster).get(name)?.body.as_ref()).ok()?;
    Some(panic_threshold(&cluster))
}

/// Whether the cluster `name` finds an endpoint for each request, so that it works although Envoy lists none.
pub(super) fn finds_endpoint_per_request(table: &XdsResources, name: &str) -> bool {
    const CLUSTER_TYPES: [&str; 3] = [".dynamic_forward_proxy.", ".aggregate.", ".composite."];
    let resource = table.of(ResourceType::Cluster).get(name);
    let cluster = resource.and_then(|found| Cluster::decode(found.body.as_ref()).ok());
    match cluster.and_then(|decoded| decoded.cluster_discovery_type) {
        Some(ClusterDiscoveryType::Type(kind)) => kind == i32::from(DiscoveryType::OriginalDst),
        Some(ClusterDiscoveryType::ClusterType(custom)) => custom
            .typed_config
            .is_some_and(|config| CLUSTER_TYPES.iter().any(|package| config.type_url.contains(package))),
        None => false,
    }
}

/// The object and port named in our `envoy-gateway` filter metadata.
pub fn object_in_metadata(metadata: &Metadata) -> Option<(ReportedObject, Option<String>)> {
    let fields = &metadata.filter_metadata.get("envoy-gateway")?.fields;
    let Some(Value::ListValue(resources)) = &fields.get("resources")?.kind else {
        return None;
    };
    let Some(Value::StructValue(resource)) = &resources.values.first()?.kind else {
        return None;
    };

    let string_field = |name: &str| match &resource.fields.get(name)?.kind {
        Some(Value::StringValue(text)) => Some(text.clone()),
        _ => None,
    };
    let object = ReportedObject {
        kind: string_field("kind")?,
        namespace: string_field("namespace")?,
        name: string_field("name")?,
        generation: None,
        origin: None,
    };
    Some((object, string_field("sectionName")))
}
