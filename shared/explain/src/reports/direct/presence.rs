//! Layer 4 without an agent: whether the proxies have an object's listeners, routes and clusters. No ledger says what
//! they acknowledged, and their versions are another controller's, so only names are compared.

use std::collections::BTreeSet;

use envoy_types::pb::envoy::config::listener::v3::Listener;
use gateway_xds::table::{ResourceType, XdsResources};
use prost::Message as _;

use super::detached::{outdated_endpoints, why_unconfirmed};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::evidence::{AdminFacts, MaybeKnown};
use crate::reports::facts::provenance::{GeneratedResources, Provenance};
use crate::reports::facts::requests::RuleId;
use crate::reports::findings::{NO_PROXY, NOT_AT_PROXY};
use crate::reports::report::{Layer, LayerName, ReportedObject};
use crate::reports::words::{self, list};
use crate::trace::backend::format_address;

/// `admin` under the names of `table`. Controllers differ in which listener of a port names Envoy's listener and its
/// route configuration. `addresses` is the text of Envoy's `/listeners`: a line `NAME::ADDRESS` for each active one.
pub fn with_our_resource_names(mut admin: AdminFacts, addresses: &str, table: &XdsResources) -> AdminFacts {
    let ours = table.of(ResourceType::Listener);
    let port = |address: &str| address.rsplit_once(':').map(|(_, port)| port.to_owned());
    let others = addresses
        .lines()
        .filter_map(|line| line.split_once("::"))
        .filter(|(name, _)| ours.get(name).is_none());
    let ports: BTreeSet<String> = others.filter_map(|(_, address)| port(address)).collect();
    for resource in ours.iter() {
        let address = Listener::decode(resource.body.as_ref())
            .ok()
            .and_then(|it| format_address(&it.address?));
        if address
            .as_deref()
            .and_then(port)
            .is_some_and(|port| ports.contains(&port))
        {
            admin.active_listeners.push(resource.name.to_string());
        }
    }
    // The routes in them are compared instead.
    admin.routes = table
        .of(ResourceType::Route)
        .iter()
        .map(|resource| resource.name.to_string())
        .collect();
    admin
}

/// The delivery layer for the resources generated from `subject`.
pub(in crate::reports) fn layer(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Layer {
    let mut findings = Vec::new();
    let mut unknown = None;
    let mut answered = 0;
    for (ir_key, generated) in provenance {
        let proxies = match context.fleet(ir_key).map(|fleet| &fleet.proxies) {
            Ok(MaybeKnown::Is(proxies)) => proxies,
            Ok(MaybeKnown::Unknown(why)) => return Layer::unknown(LayerName::Delivery, why),
            Err(why) => return context.undecided_layer(LayerName::Delivery, &why),
        };
        if proxies.is_empty() {
            let finding = NO_PROXY.found(subject.clone(), format!("no proxy of {ir_key} is running"));
            findings.push(finding.fix("check the Deployment of the proxies, and the controller's log"));
        }
        for proxy in proxies {
            let admin = match &proxy.admin {
                Some(MaybeKnown::Is(admin)) => admin,
                Some(MaybeKnown::Unknown(why)) => {
                    unknown = Some(why.clone());
                    continue;
                }
                None => continue,
            };
            answered += 1;
            let (lacking, named_otherwise) = missing_at_proxy(admin, generated);
            if !lacking.is_empty() {
                let cause = format!("Envoy doesn't have {}", list(lacking, "and"));
                findings.push(
                    NOT_AT_PROXY
                        .found(subject.clone(), cause)
                        .fact("proxy", &proxy.node)
                        .fix(NOT_AT_PROXY.fix),
                );
            }
            let otherwise = |name| format!("the controller generates other clusters for the rule than {name}");
            unknown = named_otherwise.map(otherwise).or(unknown);
            if let (Some(detached), Ok(table)) = (&proxy.detached, context.table(ir_key)) {
                let outdated = outdated_endpoints(subject, table, generated, detached);
                findings.extend(outdated.map(|finding| finding.fact("proxy", &proxy.node)));
                unknown = unknown.or_else(|| why_unconfirmed(context, subject, table, detached));
            }
        }
    }
    match (findings.first(), unknown) {
        (Some(worst), _) => Layer::no(LayerName::Delivery, worst.cause.clone(), findings),
        (None, Some(why)) => Layer::unknown(LayerName::Delivery, &why),
        (None, None) if answered == 0 => Layer::unknown(LayerName::Delivery, "there is no configuration to deliver"),
        (None, None) => {
            let summary = format!(
                "its resources are at {}; only names are compared",
                words::proxies(answered)
            );
            Layer::yes(LayerName::Delivery, summary)
        }
    }
}

/// What a proxy lacks of `generated`, and a cluster in whose place it has another one of the same rule.
fn missing_at_proxy<'p>(admin: &AdminFacts, generated: &'p GeneratedResources) -> (Vec<String>, Option<&'p String>) {
    let GeneratedResources {
        listeners,
        routes,
        clusters,
        route_configurations: _,
        virtual_hosts: _,
        counted: _,
    } = generated;
    let has_listener =
        |name: &&String| admin.active_listeners.contains(name) || admin.warming_listeners.contains(*name);
    let listeners = listeners
        .iter()
        .filter(|name| !has_listener(name))
        .map(|name| format!("listener {name}"));
    let rules: BTreeSet<&str> = routes.iter().map(|name| RuleId::prefix(name)).collect();
    let rules = rules
        .into_iter()
        .filter(|rule| !admin.rules.contains(*rule))
        .map(|rule| format!("a route for {rule}"));
    let is_replaced = |name: &&String| {
        admin
            .endpoints
            .keys()
            .any(|other| RuleId::prefix(other) == RuleId::prefix(name))
    };
    let (replaced, clusters): (Vec<&String>, Vec<&String>) = clusters
        .iter()
        .filter(|name| !admin.has_cluster(name))
        .partition(is_replaced);
    let clusters = clusters.into_iter().map(|name| format!("cluster {name}"));
    (
        listeners.chain(rules).chain(clusters).collect(),
        replaced.first().copied(),
    )
}
