//! Ways around the authentication or authorization of a rule that Envoy can't close: an open rule leads to the same
//! backend, and takes requests that the backend may treat as the protected ones. Or the protection itself is
//! displaced or unsafe, or a Route takes the requests of an HTTPS redirect.

pub(super) mod connection_rules;
pub(super) mod displaced_policy;
pub(super) mod forward_auth;
pub(super) mod https_redirect;
mod other_ports;
pub mod outranking;
mod path_spellings;
mod protections;
pub(super) mod recomputed_route;
pub(super) mod withheld_hostname;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_findings::problem::Problem;
use gateway_ir::destination::RouteDestination;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::metadata::ResourceMetadata;
use gateway_ir::protection::{CertificateRequirement, is_open_beside, lacks_restriction_of, may_be_open};
use gateway_ir::route::http::HttpRoute;
use gateway_translate::decision::{ParentDecision, RouteFragment};
use serde_json::json;

use super::paths::{has_conditions, literal_path};
use crate::facts::ExplainContext;
use crate::indexes::host_routes::{HostRoutes, first_of, prefixes_of, routes_by_host};
use crate::indexes::values::OpenPrefixes;
use crate::traffic::rule::ServedRule;

/// The problems for the protected rules of `route` under `parent`, in the fleet `ir_key`.
pub(super) fn problems(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
    ir_key: &str,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    for rule in ServedRule::at_parent(context, route, parent) {
        for problem in rule_problems(&rule, ir_key) {
            if !problems.contains(&problem) {
                problems.push(problem);
            }
        }
    }
    problems
}

/// The problems for one rule in the fleet `ir_key`.
fn rule_problems(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Problem> {
    let Some(listener) = rule.context.http_listener(ir_key, &rule.listener.ir_name) else {
        return Vec::new();
    };
    let requires_credentials = rule.ir.requires_credentials();
    if !requires_credentials && !listener.requires_client_certificate() {
        return Vec::new();
    }

    let mut problems = Vec::new();
    if requires_credentials {
        let open = open_routes(rule, ir_key, listener);
        problems.extend(outranking::problem(rule, listener));
        problems.extend(path_spellings::problem(rule, listener, &open));
    }

    let lets_requests_in = |other: &HttpListener, hostname: &str| {
        let by_host = rule
            .context
            .indexes
            .routes_by_conditions
            .get(other.core.name.as_str(), || {
                routes_by_host(other, |route| {
                    Some(format!("{}{}", pattern_of(route), conditions_of(route)))
                })
            });
        let Some(route) = first_route(rule, by_host.get(hostname)?) else {
            return Some(false);
        };
        // Another port is safe if it asks for a client certificate too. Only a verified one replaces credentials.
        let sufficient_certificate = if lacks_restriction_of(route, rule.ir) {
            CertificateRequirement::Verified
        } else {
            listener.certificate_requirement()
        };
        Some(is_open_way_to(route, rule, ir_key) && other.certificate_requirement() < sufficient_certificate)
    };
    problems.extend(other_ports::problem(rule, ir_key, listener, lets_requests_in));
    problems
}

/// The [`OpenPrefixes`] of `listener`, by hostname and backend.
fn open_prefixes(
    context: &ExplainContext<'_>,
    ir_key: &str,
    listener: &HttpListener,
) -> BTreeMap<(Arc<str>, [String; 4]), OpenPrefixes> {
    let mut open: BTreeMap<(Arc<str>, [String; 4]), OpenPrefixes> = BTreeMap::new();
    for (rank, route) in listener
        .routes
        .iter()
        .enumerate()
        .filter(|(_, route)| may_be_open(route))
    {
        let (Some(prefix), Some(destination)) = (path_spellings::prefix(route), &route.destination) else {
            continue;
        };
        for backend in backends(context, ir_key, destination) {
            let prefixes = open
                .entry((Arc::clone(&route.hostname), backend_id(backend)))
                .or_default();
            let is_new = *prefixes.by_prefix.entry(prefix.to_owned()).or_insert(rank) == rank;
            if is_new && prefixes.first.len() < 3 && !prefixes.first.contains(&rank) {
                prefixes.first.push(rank);
            }
        }
    }
    open
}

/// The routes of the hostname of `rule` that reach one of its backends without credentials, in order of precedence.
/// Only the routes are included that can be the first to take another spelling of its path.
fn open_routes<'l>(rule: &ServedRule<'_>, ir_key: &str, listener: &'l HttpListener) -> Vec<&'l HttpRoute> {
    let (Some(destination), None) = (&rule.ir.destination, &rule.ir.redirect) else {
        return Vec::new();
    };
    let context = rule.context;
    let open = context
        .indexes
        .open_prefixes
        .get(listener.core.name.as_str(), || open_prefixes(context, ir_key, listener));
    let path = literal_path(rule.ir).unwrap_or("/");
    let mut ranks: BTreeSet<usize> = BTreeSet::new();
    for backend in backends(context, ir_key, destination) {
        if let Some(prefixes) = open.get(&(Arc::clone(&rule.ir.hostname), backend_id(backend))) {
            ranks.extend(&prefixes.first);
            ranks.extend(prefixes_of(path).filter_map(|prefix| prefixes.by_prefix.get(prefix)));
        }
    }
    let routes = ranks.into_iter().filter_map(|rank| listener.routes.get(rank));
    let ways_around = routes.filter(|route| is_open_beside(route, rule.ir) && lacks_restriction_of(route, rule.ir));
    ways_around.map(Arc::as_ref).collect()
}

/// The one of the `routes` of a hostname that takes the requests of `rule`.
fn first_route<'r>(rule: &ServedRule<'_>, routes: &'r HostRoutes) -> Option<&'r HttpRoute> {
    // A route takes the rule's requests if it covers the path, and has the same conditions or none.
    let path = literal_path(rule.ir).unwrap_or("/");
    let pattern = pattern_of(rule.ir);
    let mut groups = Vec::new();
    for conditions in [String::new(), conditions_of(rule.ir)] {
        groups.extend(routes.groups_for(&conditions, path));
        groups.push(routes.patterns(&format!("{pattern}{conditions}")));
    }
    first_of(&groups).map(|first| &*first.route)
}

/// The path match of `route` as JSON, if it is a regular expression; else empty.
fn pattern_of(route: &HttpRoute) -> String {
    match literal_path(route) {
        Some(_) => String::new(),
        None => json!(route.path_match).to_string(),
    }
}

/// What `route` matches beside the path, as JSON; empty if there is nothing.
fn conditions_of(route: &HttpRoute) -> String {
    if !has_conditions(route) {
        return String::new();
    }
    json!([route.header_matches, route.query_param_matches, route.cookie_matches]).to_string()
}

/// Whether `route` sends requests without credentials to a backend of `protected`, in the fleet `ir_key`.
fn is_open_way_to(route: &HttpRoute, protected: &ServedRule<'_>, ir_key: &str) -> bool {
    if !is_open_beside(route, protected.ir) || protected.ir.redirect.is_some() {
        return false;
    }
    let (Some(first), Some(second)) = (&route.destination, &protected.ir.destination) else {
        return false;
    };
    let protected_backends = backends(protected.context, ir_key, second);
    backends(protected.context, ir_key, first).into_iter().any(|backend| {
        protected_backends
            .iter()
            .any(|other| backend_id(backend) == backend_id(other))
    })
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

/// What tells a backend from others: its kind, namespace, name and port.
fn backend_id(backend: &ResourceMetadata) -> [String; 4] {
    [
        backend.kind.clone(),
        backend.namespace.clone(),
        backend.name.clone(),
        backend.section_name.clone(),
    ]
}
