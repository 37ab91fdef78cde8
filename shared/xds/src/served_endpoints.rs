//! Gives a finished load assignment other endpoints, without the IR that it was made from.
//!
//! The localities of a backend show how they were built. They are built again in that way, and replaced only if the
//! backend's earlier endpoints give exactly the localities that are there.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::destination::{DestinationEndpoint, DestinationSetting};
use gateway_ir::traffic::load_balancer::WeightedZoneConfig;
use prost::Message as _;

use crate::cluster::endpoints::{ENDPOINTS, backend_locality, lb_endpoint, zone_localities};
use crate::message::decode::{contents, without_fields};
use crate::message::encode::{encode, insert_field, put_field};
use crate::message::metadata::{MetadataOwner, object_in};
use crate::message::pb::endpoint::LocalityLbEndpoints;
use crate::message::pb::endpoint::lb_endpoint::HostIdentifier;
use crate::message::rules;
use crate::problem::BuildError;
use crate::table::{Resource, ResourceType};

/// The field number of `LocalityLbEndpoints.metadata`.
const METADATA: u32 = MetadataOwner::Locality as u32;

/// The backend that the metadata of a locality names.
#[derive(Debug)]
pub struct LocalityBackend<'a> {
    /// Its kind, as in a manifest.
    pub kind: &'a str,
    /// Its namespace and name.
    pub key: ObjectKey,
    /// The port of a Service or ServiceImport, or empty.
    pub section: &'a str,
}

/// The endpoints behind one port.
#[derive(Debug)]
pub struct EndpointChange {
    /// Those that were translated.
    pub before: Vec<DestinationEndpoint>,
    /// Those to serve.
    pub after: Vec<DestinationEndpoint>,
}

/// A load assignment in both of its forms.
#[derive(Debug)]
pub struct Assignment {
    /// With its usual name and its metadata.
    pub in_table: Arc<Resource>,
    /// As proxies get it.
    pub on_wire: Arc<Resource>,
}

/// The localities of one backend, and the encoded metadata that each of them has.
struct BackendLocalities<'a> {
    metadata: Option<&'a [u8]>,
    localities: Vec<LocalityLbEndpoints>,
}

/// Which addresses the backends of a load assignment have in common.
#[derive(PartialEq, Eq)]
enum Overlap {
    None,
    Partial,
    /// All have the same endpoints.
    Equal,
}

/// The backend of each locality of a table's load assignment.
pub fn backends(assignment: &Resource) -> impl Iterator<Item = LocalityBackend<'_>> {
    contents(&assignment.body, ENDPOINTS).filter_map(|locality| backend(contents(locality, METADATA).next()?))
}

/// `assignment` with other endpoints, or `None` if Envoy would reject or misplace those. `changes_of` returns a change for
/// each port that a backend may mean. A backend stays as it is unless it has the earlier endpoints of such a port.
pub fn with_endpoints(
    assignment: &Assignment,
    changes_of: impl Fn(&LocalityBackend<'_>) -> Vec<EndpointChange>,
) -> Option<Assignment> {
    let Assignment { in_table, on_wire } = assignment;
    let mut groups = localities_by_backend(&in_table.body)?;
    let were_interchangeable = overlap(&groups) == Overlap::Equal;
    for group in &mut groups {
        if let Some(backend) = group.metadata.and_then(backend)
            && let Some(localities) = changed_localities(&group.localities, &changes_of(&backend))
        {
            group.localities = localities;
        }
    }

    // From EDS, Envoy keeps only the first endpoint with each address. Only a translation knows whether that is harmless.
    match overlap(&groups) {
        Overlap::None => {}
        Overlap::Equal if were_interchangeable => {}
        Overlap::Equal | Overlap::Partial => return None,
    }

    let in_table = with_localities(in_table, &groups);
    if rules::violation(ResourceType::Endpoints.message(), &in_table.body).is_some() {
        return None;
    }
    Some(Assignment {
        in_table: Arc::new(in_table),
        on_wire: Arc::new(with_localities(on_wire, &groups)),
    })
}

fn backend(metadata: &[u8]) -> Option<LocalityBackend<'_>> {
    let [kind, namespace, name, section] = object_in(metadata, ["kind", "namespace", "name", "sectionName"])?;
    Some(LocalityBackend {
        kind,
        key: ObjectKey::new(namespace, name),
        section,
    })
}

fn localities_by_backend(assignment: &[u8]) -> Option<Vec<BackendLocalities<'_>>> {
    let mut groups: Vec<BackendLocalities<'_>> = Vec::new();
    for encoded in contents(assignment, ENDPOINTS) {
        let metadata = contents(encoded, METADATA).next();
        let locality = LocalityLbEndpoints::decode(without_fields(encoded, &[METADATA]).as_slice()).ok()?;
        match groups.last_mut() {
            Some(group) if group.metadata == metadata && is_zone(&locality) => group.localities.push(locality),
            _ => groups.push(BackendLocalities {
                metadata,
                localities: vec![locality],
            }),
        }
    }
    Some(groups)
}

fn overlap(groups: &[BackendLocalities<'_>]) -> Overlap {
    if groups.len() < 2 {
        return Overlap::None;
    }
    let of_groups: Vec<BTreeMap<Vec<u8>, i32>> = groups.iter().map(health_by_address).collect();
    let addresses = of_groups.iter().flat_map(BTreeMap::keys);
    let distinct: BTreeSet<&Vec<u8>> = addresses.clone().collect();
    if distinct.len() == addresses.count() {
        Overlap::None
    } else if of_groups.iter().all(|endpoints| of_groups.first() == Some(endpoints)) {
        Overlap::Equal
    } else {
        Overlap::Partial
    }
}

/// The health status of each endpoint of a backend, by its encoded address.
fn health_by_address(group: &BackendLocalities<'_>) -> BTreeMap<Vec<u8>, i32> {
    let mut statuses = BTreeMap::new();
    for endpoint in group.localities.iter().flat_map(|locality| &locality.lb_endpoints) {
        if let Some(HostIdentifier::Endpoint(host)) = &endpoint.host_identifier
            && let Some(address) = &host.address
        {
            statuses.insert(encode(address), endpoint.health_status);
        }
    }
    statuses
}

/// Whether `locality` has one zone of a backend. One that has a whole backend is named after it.
fn is_zone(locality: &LocalityLbEndpoints) -> bool {
    locality.locality.as_ref().is_some_and(|name| name.region.is_empty())
}

/// What the `served` localities become. `None` if they have the endpoints of no port, or of ports that now differ.
fn changed_localities(served: &[LocalityLbEndpoints], changes: &[EndpointChange]) -> Option<Vec<LocalityLbEndpoints>> {
    let is_served = |change: &&EndpointChange| localities_like(served, &change.before).as_deref() == Some(served);
    let mut matching = changes.iter().filter(is_served);
    let change = matching.next()?;
    if matching.any(|other| other.after != change.after) {
        return None;
    }
    localities_like(served, &change.after)
}

/// The localities of `endpoints`, with the weights, priority, TLS and health check port of the `served` ones.
fn localities_like(
    served: &[LocalityLbEndpoints],
    endpoints: &[DestinationEndpoint],
) -> Option<Vec<LocalityLbEndpoints>> {
    let first = served.first()?;
    let model = first.lb_endpoints.first()?;
    let build_endpoint = |source: &DestinationEndpoint| {
        let mut built = lb_endpoint(source, model.metadata.clone(), None)?;
        if let Some(HostIdentifier::Endpoint(new)) = &mut built.host_identifier
            && let Some(HostIdentifier::Endpoint(old)) = &model.host_identifier
        {
            new.health_check_config.clone_from(&old.health_check_config);
        }
        Ok::<_, BuildError>(built)
    };
    let setting = DestinationSetting {
        name: first.locality.as_ref()?.region.as_str().into(),
        weight: first.load_balancing_weight.map(|weight| weight.value),
        priority: Some(first.priority),
        endpoints: endpoints.to_vec(),
        ..DestinationSetting::default()
    };

    // The translation reports an endpoint that can't be built.
    if is_zone(first) {
        zone_localities(&setting, &zone_weights(served, endpoints), build_endpoint).ok()
    } else {
        Some(vec![backend_locality(&setting, build_endpoint).ok()?])
    }
}

/// The weight that each zone of `endpoints` has in `served`. Any other zone gets none, since its policy may give it 0.
fn zone_weights(served: &[LocalityLbEndpoints], endpoints: &[DestinationEndpoint]) -> Vec<WeightedZoneConfig> {
    let mut weights = BTreeMap::new();
    for endpoint in endpoints {
        weights.insert(endpoint.zone.as_deref().unwrap_or_default(), 0);
    }
    for locality in served {
        if let Some(name) = &locality.locality
            && let Some(weight) = locality.load_balancing_weight
        {
            weights.insert(name.zone.as_str(), weight.value);
        }
    }
    let config = |(zone, weight): (&str, u32)| WeightedZoneConfig {
        zone: zone.to_owned(),
        weight,
    };
    weights.into_iter().map(config).collect()
}

/// `assignment` with these localities. They get their metadata if its own have any.
fn with_localities(assignment: &Resource, groups: &[BackendLocalities<'_>]) -> Resource {
    let has_metadata =
        contents(&assignment.body, ENDPOINTS).any(|locality| contents(locality, METADATA).next().is_some());
    let mut body = without_fields(&assignment.body, &[ENDPOINTS]);
    for group in groups {
        for locality in &group.localities {
            let mut encoded = encode(locality);
            if has_metadata && let Some(metadata) = group.metadata {
                insert_field(&mut encoded, METADATA, metadata, |number| number < METADATA);
            }
            put_field(&mut body, ENDPOINTS, &encoded);
        }
    }
    Resource::new(Arc::clone(&assignment.name), body.into_boxed_slice())
}
