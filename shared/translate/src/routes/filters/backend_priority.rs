//! `backendPriority` of an HTTPRouteFilter: failover between the backends of a rule, and when it has no effect.

use std::collections::BTreeMap;

use gateway_api::backend::Backend;
use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::http_route::RequestRouteRule;
use gateway_api::gateway_api::http_route_rule_filter::HttpRouteRuleFilter;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_ir::route::http::HttpRoute as IrRoute;

use crate::backends::BackendTarget;
use crate::decision::{RouteFault, RouteKind};
use crate::engine::view::TrackedResources;
use crate::reference_grants::{ReferenceTo, permitted};
use crate::routes::filters::{FilterLocation, Filters, is_http_route_filter};
use crate::routes::scope::RouteScope;

/// The highest value that Envoy accepts.
const LAST: u32 = 128;

/// Sets the priority.
///
/// # Errors
/// It isn't the only one of an HTTPRoute's backendRef, or is out of range. Paths begin at the HTTPRouteFilter's `spec`.
pub fn apply(
    scope: &RouteScope<'_, '_>,
    place: FilterLocation<'_>,
    priority: i32,
    filters: &mut Filters,
) -> Result<(), RouteFault> {
    match check(scope, place, priority, filters) {
        Ok(priority) => {
            filters.backend_priority = Some(priority);
            Ok(())
        }
        Err(message) => {
            let fault = RouteFault::unsupported(FieldPath::field("backendPriority"), message);
            Err(filters.fail_closed(fault))
        }
    }
}

/// The priority, or why it can't be used here.
fn check(
    scope: &RouteScope<'_, '_>,
    place: FilterLocation<'_>,
    priority: i32,
    filters: &Filters,
) -> Result<u32, String> {
    if scope.kind != RouteKind::Http || !place.is_of_backend() {
        let message = "a priority is supported only in the filters of an HTTPRoute's backendRef: move the filter there";
        return Err(message.to_owned());
    }
    if filters.backend_priority.is_some() {
        return Err("a backendRef can have only one priority: remove one of the filters".to_owned());
    }
    match u32::try_from(priority) {
        Ok(priority) if priority <= LAST => Ok(priority),
        _ => Err(format!("priority {priority} is not supported; use 0 to {LAST}")),
    }
}

/// The priority that the filters of a backendRef in `namespace` set.
pub fn of_filters(view: &TrackedResources<'_>, namespace: &str, filters: &[HttpRouteRuleFilter]) -> Option<u32> {
    for filter in filters {
        if let Some(reference) = &filter.extension_ref
            && is_http_route_filter(reference)
            && let Some(object) = view.http_route_filter(&ObjectKey::new(namespace, &reference.name))
            && let Some(priority) = object.spec.backend_priority
        {
            // `apply` reports a negative priority.
            return u32::try_from(priority).ok();
        }
    }
    None
}

/// The priority of a backendRef that is invalid or has no endpoints, and therefore has no setting to read it from.
pub fn without_endpoints(scope: &RouteScope<'_, '_>, target: &BackendTarget<'_>) -> Option<u32> {
    if let Some(priority) = of_filters(scope.view, &scope.route.namespace, target.filters) {
        return Some(priority);
    }
    if target.kind != Some(Backend::KIND) {
        return None;
    }

    let key = ObjectKey::new(target.namespace.unwrap_or(&scope.route.namespace), target.name);
    let to = ReferenceTo {
        group: Backend::GROUP,
        kind: Backend::KIND,
        namespace: &key.namespace,
        name: &key.name,
    };
    // A Backend that the route may not refer to has no effect on it.
    if !permitted(scope.view, scope.referrer().from, to) {
        return None;
    }
    let is_fallback = scope.view.backend(&key)?.spec.fallback == Some(true);
    is_fallback.then_some(1)
}

/// Whether the route's backends differ in priority, but have separate clusters. Envoy picks a cluster by weight only.
pub fn is_ineffective(route: &IrRoute) -> bool {
    let Some(destination) = &route.destination else {
        return false;
    };
    let mut priorities = destination
        .settings
        .iter()
        .filter(|setting| setting.is_usable())
        .map(|setting| setting.priority.unwrap_or(0));
    let Some(first) = priorities.next() else {
        return false;
    };
    let priorities_differ = priorities.any(|priority| priority != first);
    priorities_differ && route.direct_response.is_none() && route.needs_cluster_per_setting()
}

/// Why the route's backends need separate clusters, and how to avoid that.
pub fn why_separate(route: &IrRoute) -> (&'static str, &'static str) {
    match route.destination.as_deref() {
        Some(destination) if destination.has_custom_backend() => (
            "an extension server makes the cluster of one of them",
            "move the custom backend to a rule of its own",
        ),
        Some(destination) if destination.has_filters_in_settings() => (
            "a backendRef has filters",
            "move the filters from the backendRefs to the rule",
        ),
        Some(destination) if destination.backend_weights().unavailable() > 0 => (
            "one of them is invalid or has no endpoints",
            "correct or remove that backendRef",
        ),
        Some(destination) if destination.needs_cluster_per_setting() => (
            "they differ in address type (IP or DNS name), protocol, server name or zone preference",
            "use backends of one address type, with the same `appProtocol` and TLS settings",
        ),
        _ => (
            "the policy balances by zone",
            "remove `loadBalancer.zoneAware` from the BackendTrafficPolicy",
        ),
    }
}

/// The `rules` to report because their priorities have no effect, each with the cause. `routes` are their IR routes,
/// and `rule_of` finds the index of the rule in the name of one.
pub fn ineffective<'r, M>(
    view: &TrackedResources<'_>,
    namespace: &str,
    rules: &[RequestRouteRule<M>],
    routes: impl Iterator<Item = &'r IrRoute>,
    rule_of: fn(&str) -> Option<usize>,
) -> BTreeMap<usize, &'static str> {
    let mut causes = BTreeMap::new();
    for route in routes {
        if !is_ineffective(route) {
            continue;
        }
        let Some(index) = rule_of(&route.name) else {
            continue;
        };
        // Priorities that come only from the `fallback` of Backends are reported if the conventions say so.
        let has_filter = rules
            .get(index)
            .is_some_and(|rule| has_priority_filter(view, namespace, rule));
        if has_filter || view.conventions(None, None).reports_ineffective_fallbacks {
            let (cause, _fix) = why_separate(route);
            causes.insert(index, cause);
        }
    }
    causes
}

/// Whether a filter sets the priority of one of the rule's backendRefs.
fn has_priority_filter<M>(view: &TrackedResources<'_>, namespace: &str, rule: &RequestRouteRule<M>) -> bool {
    rule.backend_refs
        .iter()
        .any(|reference| of_filters(view, namespace, &reference.filters).is_some())
}
