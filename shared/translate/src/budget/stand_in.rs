//! What is served in place of a refused Route, so that its traffic doesn't reach another, unprotected Route.

use std::sync::Arc;

use gateway_api::gateway_api::http_route::RequestRoute;
use gateway_api::kubernetes::metadata::Object;
use gateway_ir::destination::RouteDestination;
use gateway_ir::metadata::ResourceMetadata;

use crate::budget::copies::empty_routes;
use crate::budget::cost::Cost;
use crate::budget::limits::Limits;
use crate::budget::measure::measure;
use crate::budget::meter::Meter;
use crate::budget::sums::{Claim, Usage};
use crate::budget::wider_matches;
use crate::decision::{Layer4Route, ListenerDecision, ListenerOutcome, ParentDecision, ParentOutcome, RouteFragment};
use crate::engine::view::TrackedResources;
use crate::policies::extension_server::ExtensionServerPolicies;
use crate::policies::routing::Routing;
use crate::routes::fan_out::{FanOut, ListenerRulePolicies};
use crate::routes::matches::RequestMatch;
use crate::routes::rules::{RuleRoutes, closed_rules};
use crate::routes::scope::RouteScope;

/// What a stand-in may cost.
pub(super) struct StandInBudget<'c> {
    pub(super) limits: Limits,
    pub(super) room: Usage,
    pub(super) claim: &'c mut Claim,
}

impl StandInBudget<'_> {
    fn grants(&mut self, cost: Cost) -> bool {
        let usage = Usage {
            served: Cost::ZERO,
            stand_ins: cost.minus(self.limits.allowance()),
        };
        cost.fits(self.limits.for_stand_ins().route) && self.claim.request(usage, self.room).is_ok()
    }
}

/// Gives a refused HTTPRoute or GRPCRoute routes that return 500. Returns their cost.
pub(super) fn close_requests<M: RequestMatch>(
    view: &TrackedResources<'_>,
    route: &RequestRoute<M>,
    fragment: &mut RouteFragment,
    budget: StandInBudget<'_>,
) -> Cost
where
    RequestRoute<M>: Object,
{
    let scope = RouteScope {
        view,
        kind: fragment.kind,
        route: &fragment.key,
        gateway: None,
        routing: &Routing::default(),
        extension_policies: &ExtensionServerPolicies::default(),
        rule: None,
    };
    let rules = narrowest_rules(&scope, route, fragment, budget);

    let mut fan_out = FanOut::new(&rules);
    for listener in listeners(fragment) {
        let ListenerOutcome::Attached {
            hostnames,
            listener_ready,
            routes,
            layer4: _,
        } = &mut listener.outcome
        else {
            continue;
        };
        if *listener_ready {
            *routes = fan_out.on(hostnames, listener.port, ListenerRulePolicies::default());
        } else {
            listener.has_unserved_protection = true;
        }
    }
    cost_of(&rules, fragment)
}

/// The first that the budget grants: the Route's own matches, those without costly expressions, or a single match.
fn narrowest_rules<M: RequestMatch>(
    scope: &RouteScope<'_, '_>,
    route: &RequestRoute<M>,
    fragment: &RouteFragment,
    mut budget: StandInBudget<'_>,
) -> Vec<RuleRoutes>
where
    RequestRoute<M>: Object,
{
    // The cookie matches of filters multiply the matches, so even one copy needs a limit.
    let mut limits = budget.limits.for_stand_ins();
    limits.route.regex = u64::MAX;
    *scope.view.meter() = Meter::new(limits, None);
    let mut rules = closed_rules(scope, route);
    let meter = std::mem::replace(&mut *scope.view.meter(), Meter::unlimited());

    if meter.is_exhausted() {
        let mut without_filters = route.clone();
        for rule in &mut without_filters.spec.rules {
            rule.filters.clear();
        }
        return wider_matches::single_match(&closed_rules(scope, &without_filters));
    }
    if budget.grants(cost_of(&rules, fragment)) {
        return rules;
    }
    wider_matches::replace_costly_expressions(&mut rules);
    let cost = cost_of(&rules, fragment);
    if budget.grants(cost) {
        return rules;
    }
    let single = wider_matches::single_match(&rules);
    if cost_of(&single, fragment).weight() < cost.weight() {
        single
    } else {
        rules
    }
}

/// The cost of `rules` for all hostnames and listeners of the Route.
fn cost_of(rules: &[RuleRoutes], fragment: &RouteFragment) -> Cost {
    let mut one_copy = Cost::ZERO;
    let mut routes = 0;
    for rule in rules {
        one_copy = one_copy.plus(measure(&rule.routes).per_route);
        routes += rule.routes.len();
    }
    let mut cost = Cost::ZERO;
    for (_, hostnames, _) in fragment.parents.iter().flat_map(ParentDecision::attachments) {
        cost = cost
            .plus(one_copy.times(hostnames.len()))
            .plus(empty_routes(hostnames).times(routes));
    }
    cost
}

/// Takes the backends and annotations from a refused TLSRoute, TCPRoute or UDPRoute. Returns the cost of the rest.
pub(super) fn close_connections(fragment: &mut RouteFragment) -> Cost {
    let mut cost = Cost::ZERO;
    for listener in listeners(fragment) {
        listener.clusters = Vec::new();
        let ListenerOutcome::Attached {
            hostnames,
            layer4: Some(route),
            ..
        } = &mut listener.outcome
        else {
            continue;
        };
        cost = cost.plus(empty_routes(hostnames));
        let destination = match route {
            Layer4Route::Tcp(route) => {
                let route = Arc::make_mut(route);
                route.metadata = route.metadata.as_deref().map(without_annotations);
                &mut route.destination
            }
            Layer4Route::Udp(route) => &mut Arc::make_mut(route).destination,
        };
        if let Some(destination) = destination {
            *destination = Arc::new(RouteDestination {
                name: Arc::clone(&destination.name),
                metadata: destination.metadata.as_deref().map(without_annotations),
                ..RouteDestination::default()
            });
        }
    }
    cost
}

fn without_annotations(metadata: &ResourceMetadata) -> Arc<ResourceMetadata> {
    Arc::new(ResourceMetadata {
        annotations: Vec::new(),
        ..metadata.clone()
    })
}

fn listeners(fragment: &mut RouteFragment) -> impl Iterator<Item = &mut ListenerDecision> {
    fragment
        .parents
        .iter_mut()
        .flat_map(|parent| match &mut parent.outcome {
            ParentOutcome::Ours { listeners, .. } => listeners.as_mut_slice(),
            _ => &mut [],
        })
}
