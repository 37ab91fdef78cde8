//! Rules on a wildcard listener whose hostname gets 421, because it belongs to a protected listener that isn't ready.

use gateway_findings::catalogue::HOSTNAME_WITHHELD;
use gateway_findings::problem::Problem;

use crate::indexes::host_routes::rank_at;
use crate::traffic::rule::ServedRule;

/// The problem for `rule` in the fleet `ir_key`.
pub(crate) fn problem(rule: &ServedRule<'_>, ir_key: &str) -> Option<Problem> {
    let unready = &rule.context.outcome.translation.xds.get(ir_key)?.unready_listeners;
    if unready.is_empty() {
        return None;
    }
    let listener = rule.context.http_listener(ir_key, &rule.listener.ir_name)?;
    let hostname = &rule.ir.hostname;
    let is_withheld = listener.covers(hostname)
        && rank_at(rule.context, listener, rule.ir).is_none()
        && unready
            .iter()
            .any(|other| other.is_protected && other.matches(hostname));
    if !is_withheld {
        return None;
    }
    let cause = format!(
        "requests for {hostname} get 421 on port {}: the listener for that hostname has a protected Route, and isn't ready",
        listener.core.external_port
    );
    let problem = HOSTNAME_WITHHELD.problem(rule.subject(), cause);
    Some(problem.at("spec.hostnames").fix(HOSTNAME_WITHHELD.fix))
}
