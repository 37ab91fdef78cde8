//! Ways around the authentication or authorization of a rule that Envoy can't close: an open rule leads to the same
//! backend, and takes requests that the backend may treat as the protected ones.

mod other_ports;
mod path_spellings;

use gateway_ir::listener::http::HttpListener;
use gateway_ir::metadata::ResourceMetadata;
use gateway_ir::protection::CertificateRequirement;
use gateway_ir::route::http::HttpRoute;
use gateway_translate::decision::{ParentDecision, RouteFragment};

use crate::reports::facts::ExplainContext;
use crate::reports::report::Finding;
use crate::reports::traffic::rule::ServedRule;

/// The findings for the protected rules of `route` under `parent`, in the fleet `ir_key`.
pub(super) fn findings(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
    ir_key: &str,
) -> Vec<Finding> {
    let Some(xds) = context.outcome.translation.xds.get(ir_key) else {
        return Vec::new();
    };
    let mut findings = Vec::new();
    for rule in ServedRule::under(context, route, parent) {
        let Some(listener) = xds
            .http
            .iter()
            .find(|listener| listener.core.name == *rule.listener.ir_name)
        else {
            continue;
        };
        let mut found = Vec::new();
        if rule.ir.requires_credentials() {
            let open = open_routes(&rule, ir_key, listener, &rule.ir.hostname);
            found.extend(path_spellings::finding(&rule, listener, &open));
        }
        if rule.ir.requires_credentials() || listener.requires_client_certificate() {
            // Only a verified certificate replaces credentials.
            let needed = if rule.ir.requires_credentials() {
                CertificateRequirement::Verified
            } else {
                listener.certificate_requirement()
            };
            let first_route = |other: &HttpListener, hostname: &str| {
                let is_open = open_first_route(&rule, ir_key, other, hostname)?;
                Some(is_open && other.certificate_requirement() < needed)
            };
            found.extend(other_ports::finding(&rule, listener, &xds.http, first_route));
        }
        for finding in found {
            if !findings.contains(&finding) {
                findings.push(finding);
            }
        }
    }
    findings
}

/// The routes with `hostname` at `listener` that reach a backend of `rule` without credentials.
fn open_routes<'f>(rule: &ServedRule<'f>, ir_key: &str, listener: &HttpListener, hostname: &str) -> Vec<&'f HttpRoute> {
    let mut routes = super::paths::routes_of_host(rule.context, ir_key, &listener.core.name, hostname);
    routes.retain(|route| is_open_way_to(route, rule.ir));
    routes
}

/// Whether the route that takes the path of `rule` at another listener is open; `None` if no route has `hostname`.
fn open_first_route(rule: &ServedRule<'_>, ir_key: &str, listener: &HttpListener, hostname: &str) -> Option<bool> {
    let routes = super::paths::routes_of_host(rule.context, ir_key, &listener.core.name, hostname);
    if routes.is_empty() {
        return None;
    }
    let wanted = rule.ir.path_match.as_ref();
    let path = wanted
        .and_then(|wanted| wanted.exact.as_deref().or(wanted.prefix.as_deref()))
        .unwrap_or("/");
    let takes_the_requests = |route: &&HttpRoute| {
        let has_same_conditions = route.header_matches == rule.ir.header_matches
            && route.query_param_matches == rule.ir.query_param_matches
            && route.cookie_matches == rule.ir.cookie_matches;
        let matches_path = route.path_match.as_ref() == wanted || super::paths::matches_path(route, path) == Some(true);
        matches_path && (has_same_conditions || !super::paths::has_conditions(route))
    };
    let first = routes.into_iter().find(takes_the_requests);
    Some(first.is_some_and(|route| is_open_way_to(route, rule.ir)))
}

/// Whether `route` sends requests without credentials to a backend of `protected`.
fn is_open_way_to(route: &HttpRoute, protected: &HttpRoute) -> bool {
    // An extension may authenticate requests.
    if route.requires_credentials() || route.envoy_extensions.is_some() || !route.extension_refs.is_empty() {
        return false;
    }
    if route.direct_response.is_some() || route.redirect.is_some() || protected.redirect.is_some() {
        return false;
    }
    let (Some(own), Some(other)) = (&route.destination, &protected.destination) else {
        return false;
    };
    for cluster in &own.backend_cluster_refs {
        if other
            .backend_cluster_refs
            .iter()
            .any(|shared| shared.name == cluster.name)
        {
            return true;
        }
    }
    for backend in own.settings.iter().filter_map(|setting| setting.metadata.as_deref()) {
        let mut others = other.settings.iter().filter_map(|setting| setting.metadata.as_deref());
        if others.any(|other| is_same_backend(backend, other)) {
            return true;
        }
    }
    false
}

fn is_same_backend(one: &ResourceMetadata, other: &ResourceMetadata) -> bool {
    one.kind == other.kind
        && one.namespace == other.namespace
        && one.name == other.name
        && one.section_name == other.section_name
}
