//! Path matches: which route takes a path, and values that look like patterns and aren't.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::raw_object::RawKind;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::string_match::has_path_prefix;

use crate::reports::facts::ExplainContext;
use crate::reports::findings::{LITERAL_STAR, OIDC_PATH_NOT_MATCHED};
use crate::reports::fix::Fix;
use crate::reports::report::Finding;
use crate::reports::traffic::rule::ServedRule;

/// The route that takes a request without special headers.
pub(super) enum PathLookup<'f> {
    Route(&'f HttpRoute),
    None,
    /// It depends on more than the path.
    Unknown,
}

/// The paths of an OIDC policy that Envoy doesn't match as they are written.
pub(super) fn unmatched_oidc_paths(rule: &ServedRule<'_>, _: &str) -> Vec<Finding> {
    let Some(oidc) = rule.ir.security.as_ref().and_then(|security| security.oidc.as_deref()) else {
        return Vec::new();
    };
    let mut causes = Vec::new();
    if oidc.redirect_path.contains("%REQ(") {
        causes.push((
            "spec.oidc.redirectURL",
            format!("logins fail: no request has the path {}", oidc.redirect_path),
        ));
    }
    let field = "spec.oidc.logoutPath";
    let path = &oidc.logout_path;
    if !path.starts_with('/') || path.contains(['?', '#']) {
        causes.push((field, format!("users can't log out: no request has the path {path}")));
    } else if rule
        .setting(RawKind::SecurityPolicy, field)
        .is_some_and(|written| written.value.as_str() != Some(path.as_str()))
    {
        causes.push((
            field,
            format!("every request for {path} ends the session, with any query"),
        ));
    }
    let mut findings = Vec::new();
    for (field, cause) in causes {
        if let Some(setting) = rule.setting(RawKind::SecurityPolicy, field) {
            findings.push(
                OIDC_PATH_NOT_MATCHED
                    .found(setting.object, cause)
                    .at(setting.path)
                    .fix(OIDC_PATH_NOT_MATCHED.fix),
            );
        }
    }
    findings
}

/// The routes with `hostname` at the listener `ir_name`, in order of precedence.
pub(super) fn routes_of_host<'f>(
    context: &ExplainContext<'f>,
    ir_key: &str,
    ir_name: &str,
    hostname: &str,
) -> Vec<&'f HttpRoute> {
    let mut listeners = context
        .outcome
        .translation
        .xds
        .get(ir_key)
        .into_iter()
        .flat_map(|xds| &xds.http);
    let Some(listener) = listeners.find(|it| *it.core.name == *ir_name) else {
        return Vec::new();
    };
    let mut known = context.routes_by_host.borrow_mut();
    let hosts = known.entry(ir_name.to_owned()).or_insert_with(|| {
        let mut hosts = BTreeMap::<_, Vec<usize>>::new();
        for (index, route) in listener.routes.iter().enumerate() {
            hosts.entry(Arc::clone(&route.hostname)).or_default().push(index);
        }
        hosts
    });
    hosts
        .get(hostname)
        .into_iter()
        .flatten()
        .filter_map(|index| Some(&**listener.routes.get(*index)?))
        .collect()
}

/// The route for `path` among those with `hostname` at the listener `ir_name`.
pub(super) fn route_for_path<'f>(
    context: &ExplainContext<'f>,
    ir_key: &str,
    ir_name: &str,
    hostname: &str,
    path: &str,
) -> PathLookup<'f> {
    for route in routes_of_host(context, ir_key, ir_name, hostname) {
        let Some(fits) = matches_path(route, path) else {
            return PathLookup::Unknown;
        };
        if fits {
            return if has_conditions(route) {
                PathLookup::Unknown
            } else {
                PathLookup::Route(route)
            };
        }
    }
    PathLookup::None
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

/// The finding for a `*` in a prefix or exact path.
pub(super) fn literal_star(rule: &ServedRule<'_>) -> Option<Finding> {
    let wanted = rule.ir.path_match.as_ref()?;
    let value = wanted
        .prefix
        .as_deref()
        .or(wanted.exact.as_deref())
        .filter(|value| value.contains('*'))?;
    let matches = rule.field("matches")?;
    let is_it = |it: &serde_json::Value| {
        it.pointer("/path/value")
            .and_then(|it| it.as_str())
            .is_some_and(|it| it.trim_end_matches('/') == value.trim_end_matches('/'))
    };
    let path = format!(
        "{}[{}].path.value",
        matches.path,
        matches.value.as_array()?.iter().position(is_it)?
    );
    let finding = LITERAL_STAR.found(
        rule.subject(),
        format!("the `*` in {value} isn't a wildcard: it only matches a literal `*` in the URL"),
    );
    let prefix = value.trim_end_matches(['*', '.', '/']);
    let fix = match prefix {
        _ if wanted.prefix.is_none() || prefix.contains('*') => LITERAL_STAR.fix.into(),
        "" => Fix::set(&rule.subject(), &path, "/"),
        prefix => Fix::set(&rule.subject(), &path, prefix),
    };
    Some(finding.fix(fix).at(path))
}
