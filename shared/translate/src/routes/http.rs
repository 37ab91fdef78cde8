//! Translates one HTTPRoute or GRPCRoute into its fragment.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::gateway_api::http_route::RequestRoute;
use gateway_api::kubernetes::metadata::Object;
use gateway_ir::destination::BackendCluster;

use crate::decision::{ListenerDecision, ListenerOutcome, ParentDecision, ParentOutcome, RouteFragment, RouteKind};
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::GatewayContext;
use crate::routes::fan_out::{FanOut, ListenerRulePolicies};
use crate::routes::filters::backend_priority;
use crate::routes::fragment::{RouteInput, fragment};
use crate::routes::matches::RequestMatch;
use crate::routes::rules::{RuleRoutes, rule_of, rules, shared_clusters, timeout};

/// Translates a route into its decisions and IR.
pub fn request_route<M: RequestMatch>(
    view: &TrackedResources<'_>,
    kind: RouteKind,
    route: &Arc<RequestRoute<M>>,
) -> RouteFragment
where
    RequestRoute<M>: Object,
{
    let names: Vec<Option<&str>> = route.spec.rules.iter().map(|rule| rule.name.as_deref()).collect();
    let input = RouteInput {
        kind,
        key: &route.key(),
        metadata: &route.metadata,
        parents: &route.spec.parent_refs,
        hostnames: &route.spec.hostnames,
        rules: &names,
    };
    let mut translated = fragment(
        view,
        &input,
        |scope| rules(scope, route),
        |rules, gateway, listeners| {
            place_on_listeners(rules, gateway, listeners);
            limit_tries_of_policies(route, listeners);
            None
        },
    );

    clear_protection_served_elsewhere(&mut translated.parents);
    let namespace = &translated.key.namespace;
    for parent in &mut translated.parents {
        let routes = parent.attachments().flat_map(|(_, _, routes)| routes).map(Arc::as_ref);
        let ineffective = backend_priority::ineffective(view, namespace, &route.spec.rules, routes, rule_of);
        parent.ineffective_priorities = ineffective;
    }
    translated
}

/// A route needs no guard at a listener that isn't ready, if a ready one on that port serves the same hostnames with the
/// route's own protection.
fn clear_protection_served_elsewhere(parents: &mut [ParentDecision]) {
    let mut listeners = parents.iter().flat_map(ParentDecision::listeners);
    if !listeners.any(|listener| listener.has_unserved_protection) {
        return;
    }
    let mut served = BTreeSet::new();
    for parent in &*parents {
        for (listener, _, routes) in parent.attachments() {
            for route in routes {
                served.insert((parent.ir_key().cloned(), listener.port, route.hostname.to_string()));
            }
        }
    }
    for parent in parents {
        let ParentOutcome::Ours { ir_key, listeners, .. } = &mut parent.outcome else {
            continue;
        };
        for listener in listeners {
            if let ListenerOutcome::Attached { hostnames, .. } = &listener.outcome {
                let is_served =
                    |name: &String| served.contains(&(Some(Arc::clone(ir_key)), listener.port, name.clone()));
                listener.has_unserved_protection &= !hostnames.iter().all(is_served);
            }
        }
    }
}

/// Builds the IR routes of `rules` for each listener that the route is attached to.
fn place_on_listeners(rules: &[RuleRoutes], gateway: Option<&GatewayContext>, listeners: &mut [ListenerDecision]) {
    let mut fan_out = FanOut::new(rules);
    for decision in listeners {
        let ClusterSharing { apart, clusters } = cluster_sharing(rules, gateway, decision);
        let ListenerOutcome::Attached {
            hostnames,
            listener_ready,
            routes,
            layer4: _,
        } = &mut decision.outcome
        else {
            continue;
        };

        let policies = ListenerRulePolicies {
            closed: decision.closed.iter().map(|closed| closed.rule).collect(),
            counting: &decision.policies,
            apart,
        };
        let built = fan_out.on(hostnames, decision.port, policies);
        if *listener_ready {
            *routes = built;
            decision.clusters = clusters;
        } else {
            decision.has_unserved_protection = built.iter().any(|route| route.is_protected() || route.may_be_closed());
        }
    }
}

/// Applies the timeouts that depend on the policies at each listener.
fn limit_tries_of_policies<M>(route: &RequestRoute<M>, listeners: &mut [ListenerDecision]) {
    for decision in listeners {
        let ListenerOutcome::Attached { routes, .. } = &mut decision.outcome else {
            continue;
        };
        for placed in routes.iter_mut().filter(|placed| placed.timeout.is_some()) {
            if let Some(rule) = rule_of(&placed.name).and_then(|index| route.spec.rules.get(index)) {
                timeout::limit_tries_of_policy(placed, rule);
            }
        }
    }
}

/// How the rules that could share clusters do so at one listener.
#[derive(Default)]
struct ClusterSharing {
    /// The rules whose policies require clusters of their own.
    apart: Vec<usize>,
    /// The clusters that the other rules share.
    clusters: Vec<Arc<BackendCluster>>,
}

fn cluster_sharing(
    rules: &[RuleRoutes],
    gateway: Option<&GatewayContext>,
    decision: &ListenerDecision,
) -> ClusterSharing {
    let listener = gateway.and_then(|gateway| gateway.listener(&decision.ir_name));
    let mut sharing = ClusterSharing::default();
    for (index, rule) in rules.iter().enumerate() {
        let Some(shared) = &rule.shared else {
            continue;
        };
        let policies = decision.policies_of_rule(index);
        let is_apart = match (gateway, listener) {
            (Some(gateway), Some(listener)) if gateway.lean_sharing.is_some() => {
                shared_clusters::differs_from_lean_cluster(gateway, listener, &rule.routes, policies)
            }
            (_, Some(listener)) => {
                shared_clusters::needs_own_clusters(listener, policies)
                    || shared_clusters::is_authorized_by_own_cluster(policies)
            }
            (_, None) => false,
        };
        if is_apart {
            sharing.apart.push(index);
        } else {
            sharing.clusters.extend_from_slice(&shared.clusters);
        }
    }
    sharing
}
