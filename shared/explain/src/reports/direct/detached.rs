//! What may be out of date at a proxy that no control plane updates. Statuses show that a controller has processed an
//! object's generation. Secrets and endpoints change without one.

use std::collections::BTreeSet;

use envoy_types::pb::envoy::config::endpoint::v3::ClusterLoadAssignment;
use envoy_types::pb::envoy::config::endpoint::v3::lb_endpoint::HostIdentifier;
use gateway_api::kinds::{Capability, ObjectKind};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_resources::references::referenced_by_object;
use gateway_translate::engine::assembly::RouteId;
use gateway_xds::table::{ResourceType, XdsResources};
use prost::Message as _;

use crate::reports::facts::ExplainContext;
use crate::reports::facts::evidence::DetachedProxy;
use crate::reports::facts::provenance::GeneratedResources;
use crate::reports::findings::STALE_PROXY;
use crate::reports::question::ExplainKind;
use crate::reports::report::{Finding, ReportedObject};
use crate::reports::words::list;
use crate::trace::backend::format_address;

/// The finding for the first cluster among `generated` whose endpoints at the proxy differ from those in `table`.
pub(super) fn outdated_endpoints(
    subject: &ReportedObject,
    table: &XdsResources,
    generated: &GeneratedResources,
    proxy: &DetachedProxy,
) -> Option<Finding> {
    generated.clusters.iter().find_map(|cluster| {
        let has = proxy.endpoints.get(cluster)?;
        let current = addresses(table, cluster)?;
        let in_words = |all: &BTreeSet<String>| {
            if all.is_empty() {
                "none".to_owned()
            } else {
                list(all, "and")
            }
        };
        (*has != current).then(|| {
            let cause = format!("Envoy's endpoints of cluster {cluster} are out of date: {}", proxy.why);
            let finding = STALE_PROXY.found(subject.clone(), cause);
            finding
                .fact("Envoy has", in_words(has))
                .fact("current", in_words(&current))
                .fix(STALE_PROXY.fix)
        })
    })
}

/// The addresses of a cluster's endpoints; `None` if they don't come from EDS.
fn addresses(table: &XdsResources, cluster: &str) -> Option<BTreeSet<String>> {
    let assignment =
        ClusterLoadAssignment::decode(table.of(ResourceType::Endpoints).get(cluster)?.body.as_ref()).ok()?;
    let endpoints = assignment
        .endpoints
        .into_iter()
        .flat_map(|locality| locality.lb_endpoints);
    let addresses = endpoints.filter_map(|endpoint| match endpoint.host_identifier? {
        HostIdentifier::Endpoint(endpoint) => format_address(&endpoint.address?),
        HostIdentifier::EndpointName(_) => None,
    });
    Some(addresses.collect())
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
        // Their endpoints are compared.
        ExplainKind::Used(kind) if kind.has(Capability::Backend) => None,
        ExplainKind::Used(_) => Some(subject.to_string()),
        ExplainKind::GatewayClass | ExplainKind::Gateway | ExplainKind::ListenerSet => {
            (!table.of(ResourceType::Secret).is_empty()).then(|| "its certificates".to_owned())
        }
        ExplainKind::Raw(_) => first_referenced(context, kind.row(), &key),
        ExplainKind::Route(kind) => {
            let route = context.outcome.translation.routes.get(&RouteId { kind, key })?;
            let mut policies = route.policies.iter().map(|it| &it.policy);
            let of_policies = policies.find_map(|policy| first_referenced(context, policy.kind.row(), &policy.key));
            of_policies.or_else(|| {
                route
                    .gateways()
                    .find_map(|gateway| first_referenced(context, ObjectKind::Gateway, gateway))
            })
        }
    };
    Some(format!(
        "{}, so Envoy may have an earlier version of {}",
        proxy.why, content?
    ))
}

/// The first Secret or ConfigMap that an object refers to.
fn first_referenced(context: &ExplainContext<'_>, kind: ObjectKind, key: &ObjectKey) -> Option<String> {
    let object = context.outcome.resources.get(kind.names().kind, key)?;
    let first =
        |wanted: ObjectKind| Some(context.subject(wanted.names().kind, referenced_by_object(&object, wanted).first()?));
    first(ObjectKind::Secret)
        .or_else(|| first(ObjectKind::ConfigMap))
        .map(|subject| subject.to_string())
}
