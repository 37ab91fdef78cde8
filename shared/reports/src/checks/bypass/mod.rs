//! Ways around the authentication or authorization of a rule that Envoy can't close: an open rule leads to the same
//! backend, and takes requests that the backend may treat as the protected ones. Or the protection itself is
//! displaced or unsafe, or a Route takes the requests of an HTTPS redirect.

pub(super) mod displaced_policy;
pub(super) mod forward_auth;
pub(super) mod https_redirect;
mod other_ports;
mod path_spellings;
mod protections;
pub(super) mod recomputed_route;

use gateway_findings::problem::Problem;
use gateway_ir::destination::RouteDestination;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::metadata::ResourceMetadata;
use gateway_ir::protection::CertificateRequirement;
use gateway_ir::route::http::HttpRoute;
use gateway_translate::decision::{ParentDecision, RouteFragment};

use super::paths::{forwards, has_conditions, literal_path, matches_path, routes_of_host};
use crate::facts::ExplainContext;
use crate::traffic::rule::ServedRule;

/// The problems for the protected rules of `route` under `parent`, in the fleet `ir_key`.
pub(super) fn problems(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
    ir_key: &str,
) -> Vec<Problem> {
    let Some(xds) = context.outcome.translation.xds.get(ir_key) else {
        return Vec::new();
    };
    let mut problems = Vec::new();
    for rule in ServedRule::at_parent(context, route, parent) {
        for problem in rule_problems(&rule, ir_key, &xds.http) {
            if !problems.contains(&problem) {
                problems.push(problem);
            }
        }
    }
    problems
}

/// The problems for one rule, given all HTTP `listeners` of its fleet.
fn rule_problems(rule: &ServedRule<'_>, ir_key: &str, listeners: &[HttpListener]) -> Vec<Problem> {
    let Some(listener) = listeners
        .iter()
        .find(|listener| listener.core.name == *rule.listener.ir_name)
    else {
        return Vec::new();
    };
    let requires_credentials = rule.ir.requires_credentials();
    if !requires_credentials && !listener.requires_client_certificate() {
        return Vec::new();
    }

    let mut problems = Vec::new();
    if requires_credentials {
        let open = open_routes(rule, ir_key, listener, &rule.ir.hostname);
        problems.extend(path_spellings::problem(rule, listener, &open));
    }

    // Another port is safe if it asks for a client certificate too. Only a verified one replaces credentials.
    let sufficient_certificate = if requires_credentials {
        CertificateRequirement::Verified
    } else {
        listener.certificate_requirement()
    };
    let is_open = |other: &HttpListener, hostname: &str| {
        let has_open_route = is_first_route_open(rule, ir_key, other, hostname)?;
        Some(has_open_route && other.certificate_requirement() < sufficient_certificate)
    };
    problems.extend(other_ports::problem(rule, listener, listeners, is_open));
    problems
}

/// The routes with `hostname` at `listener` that reach a backend of `rule` without credentials.
fn open_routes<'f>(rule: &ServedRule<'f>, ir_key: &str, listener: &HttpListener, hostname: &str) -> Vec<&'f HttpRoute> {
    let mut routes = routes_of_host(rule.context, ir_key, &listener.core.name, hostname);
    routes.retain(|route| is_open_way_to(route, rule, ir_key));
    routes
}

/// Whether the route that takes the path of `rule` at another listener is open; `None` if no route has `hostname`.
fn is_first_route_open(rule: &ServedRule<'_>, ir_key: &str, listener: &HttpListener, hostname: &str) -> Option<bool> {
    let routes = routes_of_host(rule.context, ir_key, &listener.core.name, hostname);
    if routes.is_empty() {
        return None;
    }
    let first = routes.into_iter().find(|route| takes_requests_of(route, rule.ir));
    Some(first.is_some_and(|route| is_open_way_to(route, rule, ir_key)))
}

/// Whether `route` matches the requests that `protected` matches.
fn takes_requests_of(route: &HttpRoute, protected: &HttpRoute) -> bool {
    let path = literal_path(protected).unwrap_or("/");
    let covers_path = route.path_match == protected.path_match || matches_path(route, path) == Some(true);
    let has_same_conditions = route.header_matches == protected.header_matches
        && route.query_param_matches == protected.query_param_matches
        && route.cookie_matches == protected.cookie_matches;
    covers_path && (has_same_conditions || !has_conditions(route))
}

/// Whether `route` sends requests without credentials to a backend of `protected`, in the fleet `ir_key`.
fn is_open_way_to(route: &HttpRoute, protected: &ServedRule<'_>, ir_key: &str) -> bool {
    // An extension may authenticate requests.
    if route.requires_credentials() || route.envoy_extensions.is_some() || !route.extension_refs.is_empty() {
        return false;
    }
    if !forwards(route) || protected.ir.redirect.is_some() {
        return false;
    }
    let (Some(first), Some(second)) = (&route.destination, &protected.ir.destination) else {
        return false;
    };
    let protected_backends = backends(protected.context, ir_key, second);
    backends(protected.context, ir_key, first)
        .into_iter()
        .any(|backend| protected_backends.iter().any(|other| is_same_backend(backend, other)))
}

/// The objects behind the backends of `destination`, in its own clusters and in shared ones.
fn backends<'d>(
    context: &'d ExplainContext<'_>,
    ir_key: &str,
    destination: &'d RouteDestination,
) -> Vec<&'d ResourceMetadata> {
    let mut backends = Vec::new();
    for setting in &destination.settings {
        backends.extend(setting.metadata.as_deref());
    }
    for reference in &destination.backend_cluster_refs {
        if let Some(shared) = context.shared_cluster(ir_key, &reference.name) {
            backends.extend(shared.backend.as_deref());
        }
    }
    backends
}

fn is_same_backend(first: &ResourceMetadata, second: &ResourceMetadata) -> bool {
    first.kind == second.kind
        && first.namespace == second.namespace
        && first.name == second.name
        && first.section_name == second.section_name
}
