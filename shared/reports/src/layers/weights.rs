//! Rules that send no request anywhere: without backends, or all of them with weight 0.

use gateway_api::gateway_api::http_route::HttpRouteRule;
use gateway_api::gateway_api::http_route_rule_filter::HttpRouteRuleFilter;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue;
use gateway_findings::fix::Fix;
use gateway_findings::problem::Problem;
use gateway_translate::decision::{RouteFragment, RouteKind};

use crate::facts::ExplainContext;
use crate::facts::sources::{remark_problem, unknown_field};

/// A problem for each HTTPRoute rule whose backends get no traffic, unless a filter responds instead.
pub(super) fn rules_without_traffic(context: &ExplainContext<'_>, route: &RouteFragment) -> Vec<Problem> {
    if route.kind != RouteKind::Http {
        return Vec::new();
    }
    let Some(object) = context.outcome.resources.http_routes().get(&route.key) else {
        return Vec::new();
    };

    let mut problems = Vec::new();
    for (index, rule) in object.spec.rules.iter().enumerate() {
        let has_responding_filter = || rule.filters.iter().any(|filter| responds(context, &route.key, filter));
        if !is_idle(rule) || has_responding_filter() {
            continue;
        }
        if rule.backend_refs.is_empty() {
            problems.push(no_backend_problem(context, route, index));
        } else {
            problems.push(zero_weights_problem(context, route, index));
        }
    }
    problems
}

/// The problem for the rule at `index`, which has no backend.
fn no_backend_problem(context: &ExplainContext<'_>, route: &RouteFragment, index: usize) -> Problem {
    let subject = context.subject(route.kind.kind(), &route.key);
    let cause = "the rule has no backend and no filter that responds, so its requests get status 500";
    let path = format!("spec.rules[{index}]");

    // An unknown field may be a misspelling of the one that names the backends.
    if let Some(unknown) = unknown_field(context, &subject, &path) {
        return Problem {
            cause: cause.to_owned(),
            ..remark_problem(catalogue::RULE_NOT_USED, unknown, &subject)
        };
    }
    catalogue::RULE_NOT_USED
        .problem(subject, cause)
        .at(path)
        .fix("add a backend to its `backendRefs`, or a filter that responds, such as RequestRedirect")
}

/// The problem for the rule at `index`, all of whose backends have weight 0.
fn zero_weights_problem(context: &ExplainContext<'_>, route: &RouteFragment, index: usize) -> Problem {
    let subject = context.subject(route.kind.kind(), &route.key);
    let path = format!("spec.rules[{index}].backendRefs[0].weight");
    // Weight 0 is also how a backend is taken out of service.
    let fix = Fix::set(&subject, &path, 1).by_hand();
    catalogue::RULE_NOT_USED
        .problem(
            subject,
            "every backend of the rule has weight 0, so its requests get status 500",
        )
        .at(path)
        .fix(fix)
}

/// Whether no backend of the rule gets a request.
fn is_idle(rule: &HttpRouteRule) -> bool {
    rule.backend_refs.iter().all(|backend| backend.weight == Some(0))
}

/// Whether a filter of `route` responds without a backend.
fn responds(context: &ExplainContext<'_>, route: &ObjectKey, filter: &HttpRouteRuleFilter) -> bool {
    if filter.request_redirect.is_some() {
        return true;
    }
    let Some(reference) = &filter.extension_ref else {
        return false;
    };
    let key = ObjectKey::new(&route.namespace, &reference.name);
    match context.outcome.resources.http_route_filters().get(&key) {
        Some(extension) => extension.spec.direct_response.is_some(),
        // An unknown filter may respond, and a missing one is reported elsewhere.
        None => true,
    }
}
