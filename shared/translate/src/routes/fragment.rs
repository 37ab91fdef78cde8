//! Translates one route of any kind into its fragment.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::{ObjectKey, ObjectMeta};

use crate::attachment::{AttachingRoute, parent_outcome};
use crate::decision::{
    FaultCondition, ListenerDecision, ListenerOutcome, ParentDecision, ParentOutcome, RouteFault, RouteFragment,
    RouteKind,
};
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::GatewayContext;
use crate::policies::attachment::attached::TargetObject;
use crate::policies::attachment::decision::{self, PolicyDecision};
use crate::policies::attachment::of_route::{PoliciesAtListener, RoutePolicies, routing_type_at, target_kind};
use crate::policies::attachment::{grpc_health_check, of_backend};
use crate::policies::extension_server::ExtensionServerPolicies;
use crate::policies::routing::Routing;
use crate::routes::cluster_variants;
use crate::routes::scope::RouteScope;

/// The parts of a route that are needed to attach it to its parents.
#[derive(Clone, Copy, Debug)]
pub struct RouteInput<'r> {
    /// Its kind.
    pub kind: RouteKind,
    /// Its namespace and name.
    pub key: &'r ObjectKey,
    /// Its metadata.
    pub metadata: &'r ObjectMeta,
    /// Its parents.
    pub parents: &'r [ParentReference],
    /// Its hostnames; if empty, the listener's hostname applies.
    pub hostnames: &'r [String],
    /// The name of each rule, if it has one.
    pub rules: &'r [Option<&'r str>],
}

/// The rules of one route, translated for one Gateway.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TranslatedRules<T> {
    /// The listener-independent result.
    pub pieces: T,
    /// The faults, with paths relative to the route.
    pub faults: Vec<RouteFault>,
    /// The rules that aren't accepted, by index, in order.
    pub dropped: Vec<usize>,
}

/// A route's rules as translated for one Gateway and one set of routing types.
type CachedRules<'v, T> = (Option<&'v Arc<GatewayContext>>, Routing, TranslatedRules<T>);

/// Translates a route into its decisions and IR, by attaching it to each of its parents. `rules` runs once for each
/// Gateway (rules depend on its EnvoyProxy) and set of routing types. `place` puts the result on that Gateway's
/// attached and ready listeners, or returns the fault that prevents this, which replaces all other faults.
pub fn fragment<'a, T>(
    view: &TrackedResources<'a>,
    route: &RouteInput<'_>,
    rules: impl Fn(&RouteScope<'_, 'a>) -> TranslatedRules<T>,
    place: impl Fn(&T, Option<&GatewayContext>, &mut [ListenerDecision]) -> Option<RouteFault>,
) -> RouteFragment {
    let &RouteInput {
        kind,
        key,
        metadata,
        parents,
        hostnames,
        rules: names,
    } = route;
    let number = names.len();
    let policies = RoutePolicies::find(view, kind, key, &metadata.labels);
    let extension_policies = ExtensionServerPolicies::find(
        view,
        TargetObject {
            kind: target_kind(kind),
            key,
            labels: &metadata.labels,
        },
    );
    let attaching_route = AttachingRoute {
        kind,
        namespace: &key.namespace,
        hostnames,
        rules: number,
    };
    let mut cache: Vec<CachedRules<'_, T>> = Vec::new();
    let mut decisions = Vec::with_capacity(parents.len());
    for (index, parent) in parents.iter().enumerate() {
        let mut outcome = parent_outcome(view, attaching_route, parent);
        let mut faults = Vec::new();
        let mut dropped_rules = Vec::new();
        if let ParentOutcome::Ours {
            parent: named,
            gateway,
            listeners,
            ..
        } = &mut outcome
            && attaching_route.has_valid_rule_count()
        {
            let allowed = listeners.iter().any(|decision| is_allowed(&decision.outcome));
            let context = if allowed { view.attachment(gateway) } else { None };
            record_effective_policies(listeners, context.map(|context| &**context), &policies, names);
            for group in by_routing_type(listeners, context.map(|context| &**context)) {
                let section = group.first().map(|decision| &*decision.listener);
                let routing = context
                    .map(|context| policies.routing(names, context, named, section))
                    .unwrap_or_default();
                let cache_index = cache.iter().position(|(other, of_other, _)| {
                    other.map(Arc::as_ptr) == context.map(Arc::as_ptr) && *of_other == routing
                });
                let cache_index = cache_index.unwrap_or_else(|| {
                    let extension_policies = &extension_policies;
                    let scope = RouteScope {
                        view,
                        kind,
                        route: key,
                        gateway: context,
                        routing: &routing,
                        extension_policies,
                        rule: None,
                    };
                    let rules = rules(&scope);
                    cache.push((context, routing, rules));
                    cache.len() - 1
                });
                let Some((.., rules)) = cache.get(cache_index) else {
                    continue;
                };
                let context = context.map(|context| &**context);
                let mut refusal = place(&rules.pieces, context, group);
                if kind.is_http() && grpc_health_check::close_rules(group, context) {
                    refusal = place(&rules.pieces, context, group);
                }
                match refusal {
                    Some(fault) => {
                        if fault.condition == FaultCondition::Accepted {
                            dropped_rules = (0..number).collect();
                        }
                        add_faults(&mut faults, &[fault]);
                    }
                    None => add_faults(&mut faults, &rules.faults),
                }
                if dropped_rules.is_empty() {
                    dropped_rules.clone_from(&rules.dropped);
                }
            }
            // Rules with unknown fields or unresolved filters keep their requests, which another route would serve
            // unprotected.
            let is_unusable = !dropped_rules.is_empty() && dropped_rules.len() == number;
            let is_unresolved = || faults.iter().any(is_of_extension_ref) && listeners.iter().any(has_routes);
            let keeps_requests = || metadata.unknown_fields.first().is_some() || is_unresolved();
            if kind == RouteKind::Grpc && is_unusable && !keeps_requests() {
                detach_unusable(listeners);
            }
        }
        decisions.push(ParentDecision {
            parent: parent.clone(),
            index,
            outcome,
            faults,
            dropped_rules,
            ineffective_priorities: BTreeMap::new(),
            rules: number,
        });
    }
    let context = |gateway: &ObjectKey, listener: &str| {
        view.attachment(gateway)?
            .listeners
            .iter()
            .find(|context| &*context.ir_name == listener)
    };
    cluster_variants::separate(&mut decisions, context);
    let mut policies = policies.decisions(names, &decisions, context);
    policies.extend(backend_policy_decisions(view.take_decisions(), kind, &decisions));
    policies.extend(of_backend::decisions(view, &decisions, kind.is_http()));
    policies.extend(extension_policies.decisions(kind, names, &decisions));
    decision::sort(&mut policies);
    RouteFragment {
        kind,
        key: key.clone(),
        generation: metadata.generation,
        created: metadata.creation_timestamp,
        ranked_hostnames: if view.config().route_hostname_precedence {
            hostnames.to_vec()
        } else {
            Vec::new()
        },
        parents: decisions,
        policies,
    }
}

/// Whether the fault is at the `extensionRef` of a rule's filter.
fn is_of_extension_ref(fault: &RouteFault) -> bool {
    fault.diagnostic.path.to_string().split('.').nth(3) == Some("extensionRef")
}

/// The listeners in groups whose policies set the same `routingType`. There is at least one group, so that the faults of
/// a route without listeners are found too.
fn by_routing_type<'d>(
    decisions: &'d mut [ListenerDecision],
    gateway: Option<&GatewayContext>,
) -> Vec<&'d mut [ListenerDecision]> {
    let Some(gateway) = gateway.filter(|_| decisions.len() > 1) else {
        return vec![decisions];
    };
    let routing_type = |decision: &ListenerDecision| {
        routing_type_at(
            gateway
                .listeners
                .iter()
                .find(|listener| listener.ir_name == decision.ir_name)?,
        )
    };
    let has_attached = |group: &[ListenerDecision]| group.iter().any(ListenerDecision::is_attached);
    let is_attached = has_attached(decisions);
    let mut groups: Vec<_> = decisions
        .chunk_by_mut(|one, next| routing_type(one) == routing_type(next))
        .collect();
    if is_attached {
        groups.retain(|group| has_attached(group));
    }
    groups
}

/// Adds the faults that an earlier group of listeners doesn't have.
fn add_faults(faults: &mut Vec<RouteFault>, found: &[RouteFault]) {
    let new: Vec<RouteFault> = found.iter().filter(|fault| !faults.contains(fault)).cloned().collect();
    faults.extend(new);
}

fn has_routes(decision: &ListenerDecision) -> bool {
    matches!(&decision.outcome, ListenerOutcome::Attached { routes, .. } if !routes.is_empty())
}

/// Detaches a route without a usable rule from every listener that allowed it.
fn detach_unusable(decisions: &mut [ListenerDecision]) {
    for decision in decisions.iter_mut().filter(|decision| is_allowed(&decision.outcome)) {
        decision.outcome = ListenerOutcome::NoUsableRule;
        decision.clusters.clear();
    }
}

/// The decisions about policies on backends. A decision whose ancestor is the route itself is repeated for each of the
/// route's parents.
fn backend_policy_decisions(
    found: Vec<PolicyDecision>,
    kind: RouteKind,
    parents: &[ParentDecision],
) -> Vec<PolicyDecision> {
    let mut decisions = Vec::with_capacity(found.len());
    for decision in found {
        if decision.ancestor.kind.as_deref() != Some(kind.kind()) {
            decisions.push(decision);
            continue;
        }
        for parent in parents {
            let ParentOutcome::Ours { gateway, .. } = &parent.outcome else {
                continue;
            };
            let namespace = Some(gateway.namespace.to_string());
            let ancestor = ParentReference {
                namespace,
                ..parent.parent.clone()
            };
            decisions.push(PolicyDecision {
                ancestor,
                ..decision.clone()
            });
        }
    }
    decisions
}

/// Records, for every listener the route is attached to, the effective policies of its rules and which rules are
/// closed.
fn record_effective_policies(
    decisions: &mut [ListenerDecision],
    gateway: Option<&GatewayContext>,
    policies: &RoutePolicies<'_, '_>,
    names: &[Option<&str>],
) {
    for decision in decisions {
        let listener = gateway
            .into_iter()
            .flat_map(|it| &it.listeners)
            .find(|it| it.ir_name == decision.ir_name);
        if let (Some(listener), ListenerOutcome::Attached { .. }) = (listener, &decision.outcome) {
            PoliciesAtListener {
                rules: decision.policies,
                closed: decision.closed,
            } = policies.at(names, gateway, listener);
        }
    }
}

/// Whether a listener allows the route, ignoring hostnames.
const fn is_allowed(outcome: &ListenerOutcome) -> bool {
    matches!(
        outcome,
        ListenerOutcome::Attached { .. } | ListenerOutcome::NoHostname { .. }
    )
}
