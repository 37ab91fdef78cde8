//! Layer 4 without an agent: whether the proxies have an object's listeners, routes and clusters. No ledger says what
//! they acknowledged, and their versions are another controller's, so only names are compared.

use std::collections::BTreeSet;
use std::rc::Rc;

use envoy_types::pb::envoy::config::listener::v3::Listener;
use gateway_evidence::live::{AdminFacts, MaybeKnown, ProxyFacts};
use gateway_evidence::requests::RuleId;
use gateway_findings::catalogue::{NO_PROXY, NOT_AT_PROXY};
use gateway_findings::problem::{LayerResult, Problem};
use gateway_findings::report::{LayerName, ReportedObject};
use gateway_findings::words::{self, list};
use gateway_ir::destination::BackendCluster;
use gateway_xds::table::{ResourceType, XdsResources};
use prost::Message as _;

use super::detached::{outdated_endpoints, why_unconfirmed};
use crate::facts::ExplainContext;
use crate::facts::provenance::GeneratedResources;
use crate::facts::socket_address::format_address;
use crate::indexes::generated::ResourceSet;
use crate::indexes::resource_sets::ResourceSets;
use crate::indexes::values::ProxyId;

/// `admin` under the names of `table`. Controllers differ in which listener of a port names Envoy's listener and its
/// route configuration. `addresses` is the text of Envoy's `/listeners`: a line `NAME::ADDRESS` for each active one.
pub fn with_our_resource_names(mut admin: AdminFacts, addresses: &str, table: &XdsResources) -> AdminFacts {
    let our_listeners = table.of(ResourceType::Listener);
    let mut ports_with_other_names = BTreeSet::new();
    for line in addresses.lines() {
        if let Some((name, address)) = line.split_once("::")
            && our_listeners.get(name).is_none()
        {
            ports_with_other_names.extend(port_of(address));
        }
    }

    for resource in our_listeners.iter() {
        if let Ok(listener) = Listener::decode(resource.body.as_ref())
            && let Some(address) = listener.address.as_ref().and_then(format_address)
            && port_of(&address).is_some_and(|port| ports_with_other_names.contains(port))
        {
            admin.active_listeners.push(resource.name.to_string());
        }
    }

    // Every route configuration is taken as present, because the routes in them are compared instead.
    let configurations = table.of(ResourceType::Route).iter();
    admin.routes = configurations.map(|resource| resource.name.to_string()).collect();
    admin
}

/// The port in `host:port`.
fn port_of(address: &str) -> Option<&str> {
    address.rsplit_once(':').map(|(_host, port)| port)
}

/// The delivery layer for the resources generated from `subject`.
pub(crate) fn layer(context: &ExplainContext<'_>, subject: &ReportedObject, provenance: &ResourceSets) -> LayerResult {
    let mut check = PresenceCheck {
        context,
        subject,
        problems: Vec::new(),
        why_unknown: None,
        responding_proxies: 0,
    };
    for (ir_key, generated) in provenance {
        let proxies = match context.fleet(ir_key).map(|fleet| &fleet.proxies) {
            Ok(MaybeKnown::Is(proxies)) => proxies,
            Ok(MaybeKnown::Unknown(why)) => return LayerResult::unknown(LayerName::Delivery, why),
            Err(why) => return context.undecided_layer(LayerName::Delivery, &why),
        };
        if proxies.is_empty() {
            let problem = NO_PROXY.problem(subject.clone(), format!("no proxy of {ir_key} is running"));
            check
                .problems
                .push(problem.fix("check the Deployment of the proxies, and the controller's log"));
        }
        for (position, proxy) in proxies.iter().enumerate() {
            check.add_proxy(ir_key, position, proxy, generated);
        }
    }
    check.into_layer()
}

/// What the proxies that were checked so far show about one object.
struct PresenceCheck<'c, 'f> {
    context: &'c ExplainContext<'f>,
    subject: &'c ReportedObject,
    problems: Vec<Problem>,
    why_unknown: Option<String>,
    responding_proxies: usize,
}

impl PresenceCheck<'_, '_> {
    /// Checks whether a proxy of the fleet `ir_key` has the `generated` resources.
    fn add_proxy(&mut self, ir_key: &str, position: usize, proxy: &ProxyFacts, generated: &ResourceSet) {
        let admin = match &proxy.admin {
            Some(MaybeKnown::Is(admin)) => admin,
            Some(MaybeKnown::Unknown(why)) => {
                self.why_unknown = Some(why.clone());
                return;
            }
            None => return,
        };
        self.responding_proxies += 1;

        let context = self.context;
        let id = &ProxyId::new(ir_key, position);
        let missing = generated
            .indexes
            .missing_at_proxy
            .get(id, || list(missing_at_proxy(context, id, admin, generated), "and"));
        if !missing.is_empty() {
            let cause = format!("Envoy doesn't have {missing}");
            let problem = NOT_AT_PROXY.problem(self.subject.clone(), cause);
            self.problems
                .push(problem.fact("proxy", &proxy.node).fix(NOT_AT_PROXY.fix));
        }
        let is_replaced =
            |name: &&String| !admin.has_cluster(name) && has_cluster_of_same_rule(context, id, admin, name);
        let replaced = generated
            .indexes
            .replaced_at_proxy
            .get(id, || generated.clusters.iter().find(is_replaced).cloned());
        if let Some(name) = &*replaced {
            self.why_unknown = Some(format!(
                "the controller generates other clusters for the rule than {name}"
            ));
        }

        if let Some(detached) = &proxy.detached
            && let Ok(table) = self.context.table(ir_key)
        {
            if let Some(problem) = outdated_endpoints(self.subject, table, generated, detached) {
                self.problems.push(problem.fact("proxy", &proxy.node));
            }
            if self.why_unknown.is_none() {
                self.why_unknown = why_unconfirmed(self.context, self.subject, table, detached);
            }
        }
    }

    fn into_layer(self) -> LayerResult {
        if let Some(worst) = self.problems.first() {
            return LayerResult::no(LayerName::Delivery, worst.cause.clone(), self.problems);
        }
        if let Some(why) = &self.why_unknown {
            return LayerResult::unknown(LayerName::Delivery, why);
        }
        if self.responding_proxies == 0 {
            return LayerResult::unknown(LayerName::Delivery, "there is no configuration to deliver");
        }
        let proxies = words::proxies(self.responding_proxies);
        LayerResult::yes(
            LayerName::Delivery,
            format!("its resources are at {proxies}; only names are compared"),
        )
    }
}

/// What a proxy lacks of `generated`. A cluster isn't listed if the proxy has another one of the same rule.
fn missing_at_proxy(
    context: &ExplainContext<'_>,
    id: &ProxyId,
    admin: &AdminFacts,
    generated: &GeneratedResources,
) -> Vec<String> {
    let GeneratedResources {
        listeners,
        routes,
        clusters,
        route_configurations: _,
        virtual_hosts: _,
        counted: _,
        rule: _,
    } = generated;

    let mut missing = Vec::new();
    for name in listeners {
        if !admin.active_listeners.contains(name) && !admin.warming_listeners.contains(name) {
            missing.push(format!("listener {name}"));
        }
    }
    let rules: BTreeSet<&str> = routes.iter().map(|name| RuleId::prefix(name)).collect();
    for rule in rules {
        if !admin.rules.contains(rule) {
            missing.push(format!("a route for {rule}"));
        }
    }
    for name in clusters {
        if !admin.has_cluster(name) && !has_cluster_of_same_rule(context, id, admin, name) {
            missing.push(format!("cluster {name}"));
        }
    }
    missing
}

/// Whether the proxy may serve the rule of `cluster` with another cluster: one of that rule, or a shared one.
fn has_cluster_of_same_rule(context: &ExplainContext<'_>, id: &ProxyId, admin: &AdminFacts, cluster: &str) -> bool {
    let rules: Rc<BTreeSet<String>> = context.indexes.rules_at_proxy.get(id, || {
        admin
            .endpoints
            .keys()
            .map(|other| RuleId::prefix(other).to_owned())
            .collect()
    });
    let has_shared_cluster = context.indexes.proxy_has_shared_cluster.get(id, || {
        admin.endpoints.keys().any(|other| BackendCluster::is_name(other))
    });
    let may_share = RuleId::route(cluster).is_some_and(|route| route.kind.is_http());
    rules.contains(RuleId::prefix(cluster)) || (may_share && *has_shared_cluster)
}
