//! Path matches: which route takes a path, and values that look like patterns and aren't.

use std::rc::Rc;
use std::sync::Arc;

use gateway_api::raw_object::RawKind;
use gateway_findings::catalogue::{LITERAL_STAR, OIDC_PATH_NOT_MATCHED};
use gateway_findings::fix::proposal::ProposedFix;
use gateway_findings::problem::Problem;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
pub(super) use gateway_ir::route::overlap::literal_path;
use gateway_ir::route::string_match::has_path_prefix;
use serde_json::Value;

use crate::facts::{ExplainContext, list_items};
use crate::indexes::host_routes::{RoutesByHost, first_of, routes_by_host};
use crate::traffic::rule::{ServedRule, Setting};

/// The route that takes a request without special headers.
pub(super) enum PathLookup {
    Route(Arc<HttpRoute>),
    None,
    /// It depends on more than the path.
    Unknown,
}

/// The paths of an OIDC policy that Envoy doesn't match as they are written.
pub(super) fn unmatched_oidc_paths(rule: &ServedRule<'_>) -> Vec<Problem> {
    let Some(oidc) = rule.ir.security.as_ref().and_then(|security| security.oidc.as_deref()) else {
        return Vec::new();
    };
    let mut problems = Vec::new();
    if oidc.redirect_path.contains("%REQ(")
        && let Some(setting) = rule.setting(RawKind::SecurityPolicy, "spec.oidc.redirectURL")
    {
        let cause = format!("logins fail: no request has the path {}", oidc.redirect_path);
        problems.push(oidc_path_problem(setting, cause));
    }
    problems.extend(unmatched_logout_path(rule, &oidc.logout_path));
    problems
}

/// The problem for a logout `path` that no request can have, or that differs from the one in the policy.
fn unmatched_logout_path(rule: &ServedRule<'_>, path: &str) -> Option<Problem> {
    let setting = rule.setting(RawKind::SecurityPolicy, "spec.oidc.logoutPath")?;
    let cause = if !path.starts_with('/') || path.contains(['?', '#']) {
        format!("users can't log out: no request has the path {path}")
    } else if setting.value.as_str() != Some(path) {
        format!("every request for {path} ends the session, with any query")
    } else {
        return None;
    };
    Some(oidc_path_problem(setting, cause))
}

fn oidc_path_problem(setting: Setting, cause: String) -> Problem {
    OIDC_PATH_NOT_MATCHED
        .problem(setting.object, cause)
        .at(setting.path)
        .fix(OIDC_PATH_NOT_MATCHED.fix)
}

/// All routes of `listener`, by hostname. Their label is empty.
pub(super) fn all_routes(context: &ExplainContext<'_>, listener: &HttpListener) -> Rc<RoutesByHost> {
    let index = || routes_by_host(listener, |_| Some(String::new()));
    context.indexes.all_routes.get(listener.core.name.as_str(), index)
}

/// The route for `path` among those with `hostname` at the listener `ir_name`.
pub(super) fn route_for_path(
    context: &ExplainContext<'_>,
    ir_key: &str,
    ir_name: &str,
    hostname: &str,
    path: &str,
) -> PathLookup {
    let Some(listener) = context.http_listener(ir_key, ir_name) else {
        return PathLookup::None;
    };
    let by_host = all_routes(context, listener);
    let Some(routes) = by_host.get(hostname) else {
        return PathLookup::None;
    };
    let mut groups = routes.groups_for("", path);
    groups.push(routes.patterns(""));
    match first_of(&groups).map(|first| &first.route) {
        Some(route) if literal_path(route).is_some() && !has_conditions(route) => PathLookup::Route(Arc::clone(route)),
        Some(_) => PathLookup::Unknown,
        None => PathLookup::None,
    }
}

/// The domains of virtual hosts that match `hostname`, in Envoy's order of precedence.
pub(super) fn matching_domains(hostname: &str) -> Vec<String> {
    let mut domains = vec![hostname.to_owned()];
    let mut rest = hostname;
    while let Some((_, suffix)) = rest.split_once('.') {
        domains.push(format!("*.{suffix}"));
        rest = suffix;
    }
    domains.push("*".to_owned());
    domains
}

/// Whether `route` sends requests to backends, instead of responding itself.
pub(super) fn forwards(route: &HttpRoute) -> bool {
    route.direct_response.is_none() && route.redirect.is_none()
}

/// Whether the path match of `route` takes `path`; `None` for a regular expression.
pub(super) fn matches_path(route: &HttpRoute, path: &str) -> Option<bool> {
    let Some(wanted) = &route.path_match else {
        return Some(true);
    };
    if let Some(exact) = &wanted.exact {
        return Some(exact == path);
    }
    Some(has_path_prefix(path, wanted.prefix.as_deref()?))
}

/// Whether `route` matches on more than the path.
pub(super) fn has_conditions(route: &HttpRoute) -> bool {
    !(route.header_matches.is_empty() && route.query_param_matches.is_empty() && route.cookie_matches.is_empty())
}

/// The problem for a `*` in a prefix or exact path.
pub(super) fn literal_star(rule: &ServedRule<'_>) -> Option<Problem> {
    let path_match = rule.ir.path_match.as_ref()?;
    let value = path_match.prefix.as_deref().or(path_match.exact.as_deref())?;
    if !value.contains('*') {
        return None;
    }
    let field = field_of_path_value(rule, value)?;

    // Only a prefix that ends with the `*` has an obvious correction.
    let without_star = value.trim_end_matches(['*', '.', '/']);
    let fix = if path_match.prefix.is_none() || without_star.contains('*') {
        LITERAL_STAR.fix.into()
    } else {
        let prefix = if without_star.is_empty() { "/" } else { without_star };
        ProposedFix::set(&rule.subject(), &field, prefix)
    };

    let cause = format!("the `*` in {value} isn't a wildcard: it only matches a literal `*` in the URL");
    Some(LITERAL_STAR.problem(rule.subject(), cause).at(field).fix(fix))
}

/// The field among the rule's matches that has the path `value`, ignoring trailing slashes.
fn field_of_path_value(rule: &ServedRule<'_>, value: &str) -> Option<String> {
    let matches = rule.field("matches")?;
    for (index, entry) in list_items(&matches.value).iter().enumerate() {
        let written = entry.pointer("/path/value").and_then(Value::as_str);
        if written.is_some_and(|written| written.trim_end_matches('/') == value.trim_end_matches('/')) {
            return Some(format!("{}[{index}].path.value", matches.path));
        }
    }
    None
}
