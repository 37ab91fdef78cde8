//! What may be out of date at a proxy that no control plane updates. Statuses show that a controller has processed an
//! object's generation. Secrets and endpoints change without one.

use std::collections::BTreeSet;

use envoy_types::pb::envoy::config::endpoint::v3::ClusterLoadAssignment;
use envoy_types::pb::envoy::config::endpoint::v3::lb_endpoint::HostIdentifier;
use gateway_api::kinds::{Capability, ObjectKind};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::live::DetachedProxy;
use gateway_findings::catalogue::STALE_PROXY;
use gateway_findings::problem::Problem;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::ReportedObject;
use gateway_findings::words::list;
use gateway_resources::references::referenced_by_object;
use gateway_translate::engine::assembly::RouteId;
use gateway_xds::table::{ResourceType, XdsResources};
use prost::Message as _;

use crate::facts::ExplainContext;
use crate::facts::provenance::GeneratedResources;
use crate::facts::socket_address::format_address;

/// The problem for the first cluster among `generated` whose endpoints at the proxy differ from those in `table`.
pub(super) fn outdated_endpoints(
    subject: &ReportedObject,
    table: &XdsResources,
    generated: &GeneratedResources,
    proxy: &DetachedProxy,
) -> Option<Problem> {
    for cluster in &generated.clusters {
        if let Some(at_proxy) = proxy.endpoints.get(cluster)
            && let Some(current) = addresses(table, cluster)
            && *at_proxy != current
        {
            let cause = format!("Envoy's endpoints of cluster {cluster} are out of date: {}", proxy.why);
            let problem = STALE_PROXY
                .problem(subject.clone(), cause)
                .fact("Envoy has", list_or_none(at_proxy))
                .fact("current", list_or_none(&current))
                .fix(STALE_PROXY.fix);
            return Some(problem);
        }
    }
    None
}

fn list_or_none(addresses: &BTreeSet<String>) -> String {
    if addresses.is_empty() {
        "none".to_owned()
    } else {
        list(addresses, "and")
    }
}

/// The addresses of a cluster's endpoints; `None` if they don't come from EDS.
fn addresses(table: &XdsResources, cluster: &str) -> Option<BTreeSet<String>> {
    let resource = table.of(ResourceType::Endpoints).get(cluster)?;
    let assignment = ClusterLoadAssignment::decode(resource.body.as_ref()).ok()?;

    let mut addresses = BTreeSet::new();
    for member in assignment.endpoints.iter().flat_map(|locality| &locality.lb_endpoints) {
        if let Some(HostIdentifier::Endpoint(endpoint)) = &member.host_identifier
            && let Some(address) = &endpoint.address
        {
            addresses.extend(format_address(address));
        }
    }
    Some(addresses)
}

/// Why it is unknown whether the proxy has the current content of `subject`, or of something that it uses.
pub(super) fn why_unconfirmed(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    table: &XdsResources,
    proxy: &DetachedProxy,
) -> Option<String> {
    let kind = ExplainKind::parse(&subject.kind)?;
    let key = subject.object_key();
    let content = match kind {
        // The endpoints of a backend are compared instead.
        ExplainKind::Used(kind) if kind.has(Capability::Backend) => return None,
        ExplainKind::Used(_) => subject.to_string(),
        ExplainKind::GatewayClass | ExplainKind::Gateway | ExplainKind::ListenerSet => {
            if table.of(ResourceType::Secret).is_empty() {
                return None;
            }
            "its certificates".to_owned()
        }
        ExplainKind::Raw(_) => first_referenced(context, kind.row(), &key)?,
        ExplainKind::Route(kind) => first_used_by_route(context, &RouteId { kind, key })?,
    };
    Some(format!(
        "{}, so Envoy may have an earlier version of {content}",
        proxy.why
    ))
}

/// The first Secret or ConfigMap that a policy or a Gateway of the Route `id` refers to.
fn first_used_by_route(context: &ExplainContext<'_>, id: &RouteId) -> Option<String> {
    let route = context.outcome.translation.routes.get(id)?;
    for decision in &route.policies {
        let policy = &decision.policy;
        if let Some(object) = first_referenced(context, policy.kind.row(), &policy.key) {
            return Some(object);
        }
    }
    route
        .gateways()
        .find_map(|gateway| first_referenced(context, ObjectKind::Gateway, gateway))
}

/// The first Secret or ConfigMap that an object refers to.
fn first_referenced(context: &ExplainContext<'_>, kind: ObjectKind, key: &ObjectKey) -> Option<String> {
    let object = context.outcome.resources.get(kind.names().kind, key)?;
    for wanted in [ObjectKind::Secret, ObjectKind::ConfigMap] {
        if let Some(referenced) = referenced_by_object(&object, wanted).first() {
            return Some(context.subject(wanted.names().kind, referenced).to_string());
        }
    }
    None
}
