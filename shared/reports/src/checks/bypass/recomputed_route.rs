//! Protections that can't run for the requests that `recomputeRoute` moves to their rule. Envoy refuses those requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::raw_object::RawKind::{EnvoyExtensionPolicy, SecurityPolicy};
use gateway_findings::catalogue::RECOMPUTED_ROUTE_REFUSED;
use gateway_findings::problem::Problem;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::overlap::MatchOverlap;
use gateway_xds::skipped_protections;

use crate::traffic::rule::{ServedRule, Setting};

/// A problem for each such protection of `rule`, in the fleet `ir_key`.
pub(crate) fn problems(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Problem> {
    if rule.ir.header_matches.is_empty() || !rule.ir.is_protected() {
        return Vec::new();
    }
    let Some(xds) = rule.context.outcome.translation.xds.get(ir_key) else {
        return Vec::new();
    };

    let Some(listener) = rule.context.http_listener(ir_key, &rule.listener.ir_name) else {
        return Vec::new();
    };
    let recomputing = rule
        .context
        .indexes
        .recomputing_routes
        .get(listener.core.name.as_str(), || {
            let mut by_host: BTreeMap<Arc<str>, Vec<Arc<HttpRoute>>> = BTreeMap::new();
            for route in listener.routes.iter().filter(|route| recomputes(route)) {
                by_host
                    .entry(Arc::clone(&route.hostname))
                    .or_default()
                    .push(Arc::clone(route));
            }
            by_host
        });
    let mut problems = Vec::new();
    let mut reported = Vec::new();
    for first in recomputing.get(&rule.ir.hostname).into_iter().flatten() {
        let mut headers = rule.ir.header_matches.iter().map(|header| header.name.as_str());
        let Some(header) = headers.find(|header| recomputes_with(first, header)) else {
            continue;
        };
        if MatchOverlap::of_paths(first, rule.ir) != MatchOverlap::Certain {
            continue;
        }
        for field in skipped_protections(first, rule.ir, &xds.filter_order) {
            if !reported.contains(&field) {
                reported.push(field);
                problems.extend(problem(rule, header, field));
            }
        }
    }
    problems
}

/// Whether a filter of `route` recomputes the route.
fn recomputes(route: &HttpRoute) -> bool {
    let Some(security) = &route.security else { return false };
    let mut providers = security.jwt.iter().flat_map(|jwt| &jwt.providers);
    providers.any(|provider| provider.recompute_route == Some(true))
        || security
            .ext_auth
            .as_ref()
            .is_some_and(|auth| auth.recompute_route == Some(true))
}

/// Whether a filter of `route` can set `header`, and then recomputes the route.
fn recomputes_with(route: &HttpRoute, header: &str) -> bool {
    let Some(security) = &route.security else { return false };
    let mut written = Vec::new();
    if let Some(auth) = &security.ext_auth
        && auth.recompute_route == Some(true)
    {
        match &auth.http {
            Some(http) => written.extend(&http.headers_to_backend),
            // A gRPC service can set any header.
            None if !header.starts_with(':') => return true,
            None => {}
        }
    }
    for provider in security.jwt.iter().flat_map(|jwt| &jwt.providers) {
        if provider.recompute_route == Some(true) {
            written.extend(provider.claim_to_headers.iter().map(|mapping| &mapping.header));
        }
    }
    written.iter().any(|name| name.eq_ignore_ascii_case(header))
}

fn problem(rule: &ServedRule<'_>, header: &str, field: &str) -> Option<Problem> {
    let setting = setting(rule, field)?;
    let cause = format!(
        "requests that `recomputeRoute` moves to {} by the header {header} get 403, because the rule that they match \
         first lacks this `{field}`",
        rule.context.route_name(&rule.subject())
    );
    let problem = RECOMPUTED_ROUTE_REFUSED.problem(setting.object, cause);
    Some(problem.at(setting.path).fix(RECOMPUTED_ROUTE_REFUSED.fix))
}

/// Where the protection `field` is set: in a policy, or else in a filter of the rule or of a backendRef.
fn setting(rule: &ServedRule<'_>, field: &str) -> Option<Setting> {
    let path = format!("spec.{field}");
    let of_policy = [SecurityPolicy, EnvoyExtensionPolicy]
        .into_iter()
        .find_map(|kind| rule.setting(kind, &path));
    if of_policy.is_some() {
        return of_policy;
    }
    if rule.ir.external_auth.is_empty() {
        rule.field("backendRefs")
    } else {
        rule.field("filters")
    }
}
