//! The Envoy resources that decide the last three layers of an object. Many objects have the same ones, such as all
//! policies on a port. They get one set, which keeps what the layers find out about it.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use gateway_api::gateway_api::gateway::listener_set::ListenerSet;
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{RawKind, RawObject};
use gateway_evidence::live::MaybeKnown;
use gateway_translate::decision::{ParentDecision, ParentOutcome};
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};
use gateway_translate::parent::{Parent, ParentKind};
use gateway_translate::status::places::PolicyAncestors;
use gateway_translate::status::policies::deciding_fleets;
use gateway_xds::table::{ResourceType, XdsResources};
use gateway_xds::{EMPTY_CLUSTER, LOG_CLUSTER, PlainName, rate_limit_service};

use super::generated::ResourceSet;
use crate::facts::ExplainContext;
use crate::facts::provenance::{self, GeneratedResources, Provenance, configures_global_rate_limit, with_any_hash};
use crate::indexes::values::AffectedListeners;

/// The resources of an object, by the fleet's IR key.
pub(crate) type ResourceSets = BTreeMap<Arc<str>, Rc<ResourceSet>>;

/// The resources of one Route or backend.
pub(crate) fn own(provenance: Provenance) -> ResourceSets {
    let mut sets = ResourceSets::new();
    for (ir_key, resources) in provenance {
        sets.insert(ir_key, Rc::new(ResourceSet::own(resources)));
    }
    sets
}

/// Everything in the snapshots of `fleets`.
pub(crate) fn of_fleets(context: &ExplainContext<'_>, fleets: &[Arc<str>]) -> ResourceSets {
    let mut sets = ResourceSets::new();
    for ir_key in fleets {
        let set = context
            .indexes
            .fleet_resources
            .get(ir_key, || ResourceSet::common(whole_snapshot(context, ir_key)));
        sets.insert(Arc::clone(ir_key), set);
    }
    sets
}

/// The resources of `parent`, which is `gateway` or one of its ListenerSets. The only Gateway of a fleet has all of them.
/// Any other parent has the Envoy listeners on its ports, and the resources of its own Routes.
pub(crate) fn of_parent(context: &ExplainContext<'_>, gateway: &GatewayContext, parent: &Parent) -> ResourceSets {
    let ir_key = &gateway.ir_key;
    let fleet = context.outcome.translation.fleets.get(ir_key);
    let is_merged = fleet.is_some_and(|fleet| fleet.gateways.len() > 1);
    let listeners = match parent.kind {
        ParentKind::Gateway if !is_merged => return of_fleets(context, &[Arc::clone(ir_key)]),
        ParentKind::Gateway => &gateway.listeners,
        ParentKind::ListenerSet => context.listeners_of(gateway, parent),
    };

    let by_parent = context.indexes.parent_resources.once(|| resources_by_parent(context));
    let mut generated = by_parent.get(parent).cloned().unwrap_or_default();
    for listener in listeners.iter().filter(|listener| listener.ready) {
        for on_port in of_listener(context, gateway, listener).values() {
            generated.listeners.extend(on_port.listeners.iter().cloned());
        }
    }
    drop_clusters_unknown_to_foreign_proxies(context, ir_key, &mut generated);
    own(Provenance::from([(Arc::clone(ir_key), generated)]))
}

/// The resources of the Routes of each parent. A Gateway also has those of its ListenerSets.
fn resources_by_parent(context: &ExplainContext<'_>) -> BTreeMap<Parent, GeneratedResources> {
    let mut decisions: BTreeMap<Parent, Vec<&ParentDecision>> = BTreeMap::new();
    for route in context.outcome.translation.routes.values() {
        for decision in &route.parents {
            for parent in parent_and_gateway(decision) {
                decisions.entry(parent).or_default().push(decision);
            }
        }
    }
    let mut by_parent = BTreeMap::new();
    for (parent, decisions) in decisions {
        // A parent is in one fleet.
        if let Some((_, generated)) = provenance::of_route(context, &decisions).pop_first() {
            by_parent.insert(parent, generated);
        }
    }
    by_parent
}

/// The parent of ours that `decision` is about, and its Gateway if the parent is a ListenerSet.
pub(crate) fn parent_and_gateway(decision: &ParentDecision) -> BTreeSet<Parent> {
    let ParentOutcome::Ours { parent, gateway, .. } = &decision.outcome else {
        return BTreeSet::new();
    };
    BTreeSet::from([parent.clone(), Parent::gateway(gateway.clone())])
}

fn whole_snapshot(context: &ExplainContext<'_>, ir_key: &str) -> GeneratedResources {
    let mut generated = listeners_and_routes(context, ir_key);
    if let Ok(table) = context.table(ir_key) {
        generated.clusters = names(table, ResourceType::Cluster);
    }
    // This cluster is meant to have no endpoints.
    generated.clusters.remove(EMPTY_CLUSTER);
    // No client's request depends on this one.
    generated.clusters.remove(LOG_CLUSTER);
    // The rate limit service's cluster is checked separately.
    generated.counted = generated.clusters.remove(rate_limit_service::CLUSTER);
    drop_clusters_unknown_to_foreign_proxies(context, ir_key, &mut generated);
    generated
}

/// Another controller has other clusters of its own. Those of Routes are judged with their Routes.
fn drop_clusters_unknown_to_foreign_proxies(
    context: &ExplainContext<'_>,
    ir_key: &str,
    generated: &mut GeneratedResources,
) {
    if context.cluster_read().is_some() {
        for proxy in context.known_proxies(ir_key).unwrap_or_default() {
            if let Some(MaybeKnown::Is(admin)) = &proxy.admin {
                generated.clusters.retain(|name| admin.has_cluster(name));
            }
        }
    }
}

/// The listeners and route configurations in the snapshots of `fleets`, without clusters.
pub(crate) fn listeners_and_routes_of<'k>(
    context: &ExplainContext<'_>,
    fleets: impl IntoIterator<Item = &'k Arc<str>>,
) -> ResourceSets {
    let mut sets = ResourceSets::new();
    for ir_key in fleets {
        sets.insert(Arc::clone(ir_key), on_all_ports(context, ir_key, false));
    }
    sets
}

fn on_all_ports(context: &ExplainContext<'_>, ir_key: &Arc<str>, counted: bool) -> Rc<ResourceSet> {
    context
        .indexes
        .listener_resources
        .get(&(Arc::clone(ir_key), counted), || {
            ResourceSet::common(GeneratedResources {
                counted,
                ..listeners_and_routes(context, ir_key)
            })
        })
}

fn listeners_and_routes(context: &ExplainContext<'_>, ir_key: &str) -> GeneratedResources {
    let mut generated = GeneratedResources::default();
    if let Ok(table) = context.table(ir_key) {
        generated.listeners = names(table, ResourceType::Listener);
        generated.route_configurations = names(table, ResourceType::Route);
    }
    generated
}

fn names(table: &XdsResources, kind: ResourceType) -> BTreeSet<String> {
    table
        .of(kind)
        .iter()
        .map(|resource| resource.name.to_string())
        .collect()
}

/// The fleets that a policy affects.
pub(crate) fn fleets_of(context: &ExplainContext<'_>, policy: &RawObject) -> BTreeSet<Arc<str>> {
    listeners_on_target_ports(context, policy).into_keys().collect()
}

/// The listeners and route configurations that a policy affects, without clusters.
pub(crate) fn of_policy(context: &ExplainContext<'_>, policy: &RawObject) -> ResourceSets {
    let counted = configures_global_rate_limit(policy);
    let mut sets = ResourceSets::new();
    for (ir_key, affected) in listeners_on_target_ports(context, policy) {
        let set = on_ports_of(context, &ir_key, affected, counted);
        sets.insert(ir_key, set);
    }
    sets
}

/// The listeners and route configurations on the port of `listener`, without clusters.
pub(crate) fn of_listener(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    listener: &ListenerContext,
) -> ResourceSets {
    let affected = AffectedListeners {
        ports: BTreeSet::from([(gateway.gateway.key(), listener.listener.port)]),
        ..AffectedListeners::default()
    };
    let set = on_ports_of(context, &gateway.ir_key, affected, false);
    ResourceSets::from([(Arc::clone(&gateway.ir_key), set)])
}

/// The Envoy listeners and route configurations on the ports of the `affected` listeners.
fn on_ports_of(
    context: &ExplainContext<'_>,
    ir_key: &Arc<str>,
    affected: AffectedListeners,
    counted: bool,
) -> Rc<ResourceSet> {
    let all = on_all_ports(context, ir_key, counted);
    if affected.is_all {
        return all;
    }
    let set = context
        .indexes
        .affected_resources
        .get(&(Arc::clone(ir_key), affected.clone(), counted), || {
            let mut ir_names = affected.names;
            for (key, port) in &affected.ports {
                if let Some(gateway) = context.gateway(key) {
                    let on_port = context.listeners_on_port(gateway, *port);
                    ir_names.extend(on_port.map(|listener| Arc::clone(&listener.ir_name)));
                }
            }

            // Names in the V2 naming scheme don't identify the listener, so all of those are kept.
            let listeners = named_after(&all.listeners, &ir_names);
            let route_configurations = named_after(&all.route_configurations, &ir_names);
            if listeners.is_none() && route_configurations.is_none() {
                return all;
            }
            Rc::new(ResourceSet::common(GeneratedResources {
                listeners: listeners.unwrap_or_else(|| all.listeners.clone()),
                route_configurations: route_configurations.unwrap_or_else(|| all.route_configurations.clone()),
                counted,
                ..GeneratedResources::default()
            }))
        });
    Rc::clone(&*set)
}

/// The `resources` that are named after one of the listeners `ir_names`, as a port's are; `None` if there is none.
fn named_after(resources: &BTreeSet<String>, ir_names: &BTreeSet<Arc<str>>) -> Option<BTreeSet<String>> {
    let mut found = BTreeSet::new();
    for name in ir_names {
        let for_http3 = format!("{name}-quic");
        found.extend(with_any_hash(resources, PlainName::of(name)).cloned());
        found.extend(with_any_hash(resources, PlainName::of(&for_http3)).cloned());
    }
    if found.is_empty() { None } else { Some(found) }
}

/// The listeners that share a port with a policy's targets, by the fleet's IR key.
fn listeners_on_target_ports(
    context: &ExplainContext<'_>,
    policy: &RawObject,
) -> BTreeMap<Arc<str>, AffectedListeners> {
    let resources = &context.outcome.resources;
    let translation = &context.outcome.translation;
    let mut affected: BTreeMap<Arc<str>, AffectedListeners> = BTreeMap::new();
    let ancestors = PolicyAncestors { resources, translation }.of(policy);
    for ancestor in &ancestors {
        if ancestor.kind.as_deref() == Some(GatewayClass::KIND) {
            for ir_key in context.fleets_of_class(&ancestor.name) {
                affected.entry(ir_key).or_default().is_all = true;
            }
        } else if let Some((gateway, ports)) = ports_of_ancestor(context, ancestor) {
            let key = gateway.gateway.key();
            let listeners = affected.entry(Arc::clone(&gateway.ir_key)).or_default();
            listeners
                .ports
                .extend(ports.into_iter().map(|port| (key.clone(), port)));
        }
    }

    // The ancestor may be the policy or EnvoyProxy that calls the backend.
    if policy.id.kind == RawKind::BackendTlsPolicy {
        for ir_key in deciding_fleets(translation, policy) {
            affected.entry(ir_key).or_insert_with(|| AffectedListeners {
                is_all: true,
                ..AffectedListeners::default()
            });
        }
    }
    if policy.id.kind == RawKind::Extension {
        let uses = context.extension_uses(policy);
        for reference in uses.references {
            affected
                .entry(reference.ir_key)
                .or_default()
                .names
                .insert(reference.listener);
        }
        for reference in uses.listeners {
            affected
                .entry(reference.ir_key)
                .or_default()
                .names
                .insert(reference.listener);
        }
    }
    affected
}

/// The Gateway behind `ancestor`, which is a Gateway or a ListenerSet, and the ports of the listeners that it selects.
fn ports_of_ancestor<'c>(
    context: &ExplainContext<'c>,
    ancestor: &ParentReference,
) -> Option<(&'c GatewayContext, Vec<i32>)> {
    let key = ObjectKey::new(ancestor.namespace.as_deref().unwrap_or_default(), &ancestor.name);
    let section = ancestor.section_name.as_deref();
    let listener_set = if ancestor.kind.as_deref() == Some(ListenerSet::KIND) {
        context.outcome.resources.listener_sets().get(&key)
    } else {
        None
    };
    let Some(set) = listener_set else {
        let gateway: &GatewayContext = context.gateway(&key)?;
        return Some((gateway, context.ports_of(gateway, section)));
    };

    let gateway: &GatewayContext = context.gateway(&set.gateway()?)?;
    let mut ports = Vec::new();
    for listener in context.listeners_of(gateway, &Parent::listener_set(key)) {
        if section.is_none_or(|section| listener.listener.name == section) {
            ports.push(listener.listener.port);
        }
    }
    Some((gateway, ports))
}
