//! Says whose connections a change will close.

use std::collections::BTreeSet;

use gateway_evidence::requests::RuleId;
use gateway_findings::catalogue::DRAINS_CONNECTIONS;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::Finding;
use gateway_findings::words::{count, list};
use gateway_pipeline::drains::{GatewayDrain, predicted};
use gateway_reports::facts::ExplainContext;

/// The most Routes that a finding names.
const NAMED_ROUTES: usize = 5;

/// A finding for each Gateway that has connections drained.
pub(crate) fn findings(current: &ExplainContext<'_>, proposed: &ExplainContext<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for ir_key in current.outcome.snapshots.keys() {
        for drain in predicted(current.outcome, proposed.outcome, ir_key) {
            findings.push(finding(proposed, drain));
        }
    }
    findings
}

fn finding(
    context: &ExplainContext<'_>,
    GatewayDrain {
        gateway,
        listeners,
        routes,
    }: GatewayDrain,
) -> Finding {
    let routes: BTreeSet<_> = routes.iter().filter_map(|name| RuleId::route(name)).collect();
    let subjects = routes
        .iter()
        .map(|route| context.subject_of(ExplainKind::Route(route.kind), &route.key));
    let named: Vec<_> = subjects
        .filter(|route| context.may_name_object(route))
        .take(NAMED_ROUTES)
        .collect();
    let mut whose: Vec<String> = named.iter().map(ToString::to_string).collect();
    if routes.len() > named.len() {
        whose.push(count(routes.len() - named.len(), "other Route"));
    }

    let noun = if listeners.len() == 1 { "listener" } else { "listeners" };
    let cause = format!(
        "Envoy will drain {noun} {}, which closes the open connections of {}",
        list(&listeners, "and"),
        whose.join(", ")
    );
    // The finding of an object that the caller may not get is removed.
    let mut object = context.subject_of(ExplainKind::Gateway, &gateway);
    if !context.may_name_object(&object)
        && let Some(own_route) = named.into_iter().next()
    {
        object = own_route;
    }
    DRAINS_CONNECTIONS.found(object, cause).fix(DRAINS_CONNECTIONS.fix)
}
