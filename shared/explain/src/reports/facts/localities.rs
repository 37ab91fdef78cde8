//! A cluster's endpoints, grouped by locality: each locality holds the endpoints of one object. Also when Envoy uses
//! the unhealthy ones.

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::core::v3::Metadata;
use envoy_types::pb::envoy::config::endpoint::v3::ClusterLoadAssignment;
use envoy_types::pb::envoy::extensions::load_balancing_policies::common::v3::locality_lb_config::LocalityConfigSpecifier;
use envoy_types::pb::envoy::extensions::load_balancing_policies::least_request::v3::LeastRequest;
use envoy_types::pb::envoy::extensions::load_balancing_policies::random::v3::Random;
use envoy_types::pb::envoy::extensions::load_balancing_policies::round_robin::v3::RoundRobin;
use envoy_types::pb::google::protobuf::value::Kind as Value;
use gateway_xds::table::{ResourceType, XdsResources};
use prost::Message as _;

use crate::reports::report::ReportedObject;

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
    let sent = table.of(ResourceType::Endpoints).get(cluster);
    let sent = sent.and_then(|resource| ClusterLoadAssignment::decode(resource.body.as_ref()).ok());
    let own = || {
        let cluster = table.of(ResourceType::Cluster).get(cluster)?;
        Cluster::decode(cluster.body.as_ref()).ok()?.load_assignment
    };
    let groups = sent
        .or_else(own)
        .into_iter()
        .flat_map(|assignment| assignment.endpoints);
    let known = groups.filter_map(|group| {
        let (object, port) = group.metadata.as_ref().and_then(object_in_metadata)?;
        let region = group.locality.map(|locality| locality.region).unwrap_or_default();
        Some(Locality {
            region,
            object,
            port,
            endpoints: group.lb_endpoints.len(),
        })
    });
    known.collect()
}

/// The share of healthy endpoints, in percent, below which Envoy sends to all endpoints; 0 if it never does.
pub(crate) fn panic_threshold(cluster: &Cluster) -> f64 {
    const DEFAULT: f64 = 50.0;
    let policies = cluster.load_balancing_policy.iter().flat_map(|it| &it.policies);
    let mut configs = policies.filter_map(|it| it.typed_extension_config.as_ref()?.typed_config.as_ref());
    let fails = configs.any(|config| {
        let localities = match config.type_url.rsplit('.').next() {
            Some("LeastRequest") => LeastRequest::decode(&*config.value)
                .ok()
                .and_then(|it| it.locality_lb_config),
            Some("RoundRobin") => RoundRobin::decode(&*config.value)
                .ok()
                .and_then(|it| it.locality_lb_config),
            Some("Random") => Random::decode(&*config.value).ok().and_then(|it| it.locality_lb_config),
            _ => None,
        };
        let specifier = localities.and_then(|it| it.locality_config_specifier);
        matches!(specifier, Some(LocalityConfigSpecifier::ZoneAwareLbConfig(zones)) if zones.fail_traffic_on_panic)
    });
    let given = cluster
        .common_lb_config
        .as_ref()
        .and_then(|it| it.healthy_panic_threshold);
    if fails {
        0.0
    } else {
        given.map_or(DEFAULT, |it| it.value)
    }
}

/// The panic threshold of the cluster `name`, if `table` has that cluster.
pub(crate) fn panic_threshold_in(table: &XdsResources, name: &str) -> Option<f64> {
    let cluster = Cluster::decode(table.of(ResourceType::Cluster).get(name)?.body.as_ref()).ok()?;
    Some(panic_threshold(&cluster))
}

/// The object and port named in our `envoy-gateway` filter metadata.
pub(crate) fn object_in_metadata(metadata: &Metadata) -> Option<(ReportedObject, Option<String>)> {
    let resources = metadata
        .filter_metadata
        .get("envoy-gateway")?
        .fields
        .get("resources")?
        .kind
        .as_ref()?;
    let Value::ListValue(resources) = resources else {
        return None;
    };
    let Some(Value::StructValue(object)) = resources.values.first()?.kind.as_ref() else {
        return None;
    };
    let text = |field: &str| match object.fields.get(field)?.kind.as_ref()? {
        Value::StringValue(text) => Some(text.clone()),
        _ => None,
    };
    let object = ReportedObject {
        kind: text("kind")?,
        namespace: text("namespace")?,
        name: text("name")?,
        generation: None,
        origin: None,
    };
    Some((object, text("sectionName")))
}
