//! Inherited authorization rules with conditions on HTTP requests, which refuse the clients of a TCP, TLS or UDP route.

use gateway_api::raw_object::RawKind;
use gateway_api::security_policy::authorization::AuthorizationAction;
use gateway_findings::catalogue::RULE_NEEDS_HTTP;
use gateway_findings::problem::Problem;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::Severity;
use gateway_ir::security::authorization::{Authorization, address_only_rules, has_http_conditions};
use gateway_translate::decision::{Layer4Route, ParentDecision, RouteFragment};

use crate::facts::ExplainContext;

/// The problem for `route` under `parent`. It is an error if no client is left.
pub(crate) fn problem(context: &ExplainContext<'_>, route: &RouteFragment, parent: &ParentDecision) -> Option<Problem> {
    let mut served = parent
        .layer4_routes()
        .filter(|(listener, _)| listener.closed.is_empty());
    let (listener, authorization, index) = served.find_map(|(listener, layer4_route)| {
        let authorization = match layer4_route {
            Layer4Route::Tcp(tcp) => tcp.authorization.as_ref()?,
            Layer4Route::Udp(udp) => udp.authorization.as_ref()?,
        };
        Some((
            listener,
            authorization,
            authorization.rules.iter().position(has_http_conditions)?,
        ))
    })?;

    // The rules of the route's own policy would be invalid, so they are those of the least specific one.
    let applied = listener.policies.iter().flatten();
    let policy = &applied
        .rev()
        .find(|applied| applied.policy.kind == RawKind::SecurityPolicy)?
        .policy;
    let policy = context.subject_of(ExplainKind::Raw(policy.kind), &policy.key);
    let (severity, refused) = if allows_some(&address_only_rules(authorization)) {
        (Severity::Warning, "the clients that it can't check")
    } else {
        (Severity::Error, "all clients")
    };
    let cause = format!(
        "Envoy refuses {refused}: spec.authorization.rules[{index}] of {policy} needs HTTP requests, and listener {} has none",
        listener.listener
    );
    let problem = RULE_NEEDS_HTTP.problem(context.subject(route.kind.kind(), &route.key), cause);
    Some(Problem {
        severity,
        ..problem
            .at(format!("spec.parentRefs[{}]", parent.index))
            .fix(RULE_NEEDS_HTTP.fix)
    })
}

/// Whether a client with some address passes `authorization`, if only addresses are compared.
fn allows_some(authorization: &Authorization) -> bool {
    for rule in &authorization.rules {
        if rule.action == AuthorizationAction::Allow {
            return true;
        }
        if rule.principal.client_cidrs.is_empty() {
            return false;
        }
    }
    authorization.default_action == AuthorizationAction::Allow
}
