//! `backendPriority` of an HTTPRouteFilter: failover between the backends of a rule, and when it has no effect.

use std::collections::BTreeMap;

use gateway_api::backend::Backend;
use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::http_route::RequestRouteRule;
use gateway_api::gateway_api::http_route_rule_filter::HttpRouteRuleFilter;
use gateway_api::http_route_filter::HttpRouteFilterResource;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_ir::route::http::HttpRoute as IrRoute;

use crate::backends::BackendTarget;
use crate::decision::{RouteFault, RouteKind};
use crate::engine::view::TrackedResources;
use crate::reference_grants::{ReferenceTo, permitted};
use crate::routes::filters::{FilterLocation, Filters};
use crate::routes::reason;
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
    let message = if scope.kind != RouteKind::Http || !place.is_of_backend() {
        "a priority is supported only in the filters of an HTTPRoute's backendRef: move the filter there".to_owned()
    } else if filters.backend_priority.is_some() {
        "a backendRef can have only one priority: remove one of the filters".to_owned()
    } else if let Some(priority) = u32::try_from(priority).ok().filter(|priority| *priority <= LAST) {
        filters.backend_priority = Some(priority);
        return Ok(());
    } else {
        format!("priority {priority} is not supported; use 0 to {LAST}")
    };
    Err(filters.fail_closed(RouteFault::accepted(
        FieldPath::field("backendPriority"),
        reason::UNSUPPORTED_VALUE,
        message,
    )))
}

/// The priority that the filters of a backendRef in `namespace` set.
pub fn of_filters(view: &TrackedResources<'_>, namespace: &str, filters: &[HttpRouteRuleFilter]) -> Option<u32> {
    let references = filters.iter().filter_map(|filter| filter.extension_ref.as_ref());
    references
        .filter(|it| it.group == HttpRouteFilterResource::GROUP && it.kind == HttpRouteFilterResource::KIND)
        .find_map(|it| {
            view.http_route_filter(&ObjectKey::new(namespace, &it.name))?
                .spec
                .backend_priority
        })
        .and_then(|priority| u32::try_from(priority).ok())
}

/// The priority of a backendRef that is invalid or has no endpoints, and therefore has no setting to read it from.
pub fn without_endpoints(scope: &RouteScope<'_, '_>, target: &BackendTarget<'_>) -> Option<u32> {
    of_filters(scope.view, &scope.route.namespace, target.filters).or_else(|| {
        target.kind.filter(|kind| *kind == Backend::KIND)?;
        let key = ObjectKey::new(target.namespace.unwrap_or(&scope.route.namespace), target.name);
        let to = ReferenceTo {
            group: Backend::GROUP,
            kind: Backend::KIND,
            namespace: &key.namespace,
            name: &key.name,
        };
        // A Backend that the route may not refer to has no effect on it.
        (permitted(scope.view, scope.referrer().from, to) && scope.view.backend(&key)?.spec.fallback == Some(true))
            .then_some(1)
    })
}

/// Whether the route's backends differ in priority, but have separate clusters. Envoy picks a cluster by weight only.
pub fn is_ineffective(route: &IrRoute) -> bool {
    let settings = route.destination.iter().flat_map(|destination| &destination.settings);
    let mut priorities = settings
        .filter(|it| !it.endpoints.is_empty())
        .map(|it| it.priority.unwrap_or(0));
    let differ = priorities
        .next()
        .is_some_and(|first| priorities.any(|other| other != first));
    differ && route.direct_response.is_none() && route.needs_cluster_per_setting()
}

/// Why the route's backends need separate clusters, and how to avoid that.
pub fn why_separate(route: &IrRoute) -> (&'static str, &'static str) {
    match route.destination.as_deref() {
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
    let is_reported = |index: &usize| {
        let mut references = rules.get(*index).into_iter().flat_map(|rule| &rule.backend_refs);
        references.any(|reference| of_filters(view, namespace, &reference.filters).is_some())
            || view.conventions(None, None).reports_ineffective_fallbacks
    };
    let split = routes.filter(|route| is_ineffective(route));
    split
        .filter_map(|route| Some((rule_of(&route.name).filter(is_reported)?, why_separate(route).0)))
        .collect()
}
