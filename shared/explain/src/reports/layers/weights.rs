//! Rules that send no request anywhere: without backends, or all of them with weight 0.

use gateway_api::gateway_api::http_route::HttpRouteRule;
use gateway_api::gateway_api::http_route_rule_filter::HttpRouteRuleFilter;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_translate::decision::{RouteFragment, RouteKind};

use crate::reports::facts::ExplainContext;
use crate::reports::facts::sources::remark_finding;
use crate::reports::findings as catalogue;
use crate::reports::fix::Fix;
use crate::reports::report::Finding;

/// A finding for each HTTPRoute rule whose backends get no traffic, unless a filter responds instead.
pub(super) fn rules_without_traffic(context: &ExplainContext<'_>, route: &RouteFragment) -> Vec<Finding> {
    let object = context
        .outcome
        .resources
        .http_routes()
        .get(&route.key)
        .filter(|_| route.kind == RouteKind::Http);
    let rules = object.map_or(&[][..], |object| &object.spec.rules);
    let idle = rules
        .iter()
        .enumerate()
        .filter(|(_, rule)| is_idle(rule) && !has_responding_filter(context, &route.key, rule));
    let finding = |(index, rule): (usize, &HttpRouteRule)| {
        let subject = context.subject(route.kind.kind(), &route.key);
        if rule.backend_refs.is_empty() {
            let cause = "the rule has no backend and no filter that responds, so its requests get status 500";
            let within = format!("spec.rules[{index}]");
            // An unknown field may be a misspelling of the one that names the backends.
            if let Some(unknown) = context.sources.unknown_field(route.kind.kind(), &route.key, &within) {
                return Finding {
                    cause: cause.to_owned(),
                    ..remark_finding(catalogue::RULE_NOT_USED, unknown, &subject)
                };
            }
            return catalogue::RULE_NOT_USED
                .found(subject, cause)
                .at(within)
                .fix("add a backend to its `backendRefs`, or a filter that responds, such as RequestRedirect");
        }
        let path = format!("spec.rules[{index}].backendRefs[0].weight");
        // Weight 0 is also how a backend is taken out of service.
        let fix = Fix::set(&subject, &path, 1).by_hand();
        catalogue::RULE_NOT_USED
            .found(
                subject,
                "every backend of the rule has weight 0, so its requests get status 500",
            )
            .at(path)
            .fix(fix)
    };
    idle.map(finding).collect()
}

/// Whether no backend of the rule gets a request.
fn is_idle(rule: &HttpRouteRule) -> bool {
    rule.backend_refs.iter().all(|backend| backend.weight == Some(0))
}

/// Whether a filter of the rule responds without a backend. Filter faults are reported elsewhere.
fn has_responding_filter(context: &ExplainContext<'_>, route: &ObjectKey, rule: &HttpRouteRule) -> bool {
    rule.filters.iter().any(
        |HttpRouteRuleFilter {
             request_redirect,
             extension_ref,
             ..
         }| {
            let extension = extension_ref
                .as_ref()
                .map(|it| ObjectKey::new(&route.namespace, &it.name));
            let of_extension = extension.map(|key| context.outcome.resources.http_route_filters().get(&key));
            request_redirect.is_some()
                || of_extension.is_some_and(|filter| filter.is_none_or(|filter| filter.spec.direct_response.is_some()))
        },
    )
}
