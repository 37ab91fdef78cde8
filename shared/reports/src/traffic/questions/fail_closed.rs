//! The requests of a rule that returns 500 or 503 because it is invalid or has no ready endpoint. Envoy logs them as
//! direct responses, so only the configuration shows that they are failures.

use gateway_evidence::cause::Cause;
use gateway_evidence::history::OutcomeKey;
use gateway_evidence::incidents::TrafficSymptom;
use gateway_findings::catalogue::ENVOY_ERROR;
use gateway_findings::problem::Problem;
use gateway_findings::report::Severity;

use super::past::{RuleTraffic, answered};
use crate::layers::intermediate;
use crate::root_cause::with_culprit;
use crate::traffic::rule::{ServedRule, parents_in_fleet};

/// Fewer requests than this may be those of a user who tries a new Route.
const MIN_REQUESTS: u64 = 3;

/// The requests that a rule has failed since its last success.
pub(super) struct ClosedRequests {
    pub(super) problem: Problem,
    pub(super) outcome: OutcomeKey,
    pub(super) count: u64,
    /// The start of their first interval, in seconds since 1970.
    pub(super) onset: u64,
}

/// Those of `rule`, if it still fails closed in the fleet `ir_key`.
pub(super) fn requests(rule: &ServedRule<'_>, ir_key: &str, traffic: &RuleTraffic<'_>) -> Option<ClosedRequests> {
    let status = u16::try_from(rule.ir.direct_response.as_ref()?.status_code?).ok()?;
    if status < 500 {
        return None;
    }
    let outcome = OutcomeKey {
        cause: Cause::DirectResponse,
        status,
    };
    let mut count = 0;
    let mut onset = 0;
    for interval in traffic.whole().intervals.iter().rev() {
        let in_interval = TrafficSymptom::Outcome(outcome).count(&interval.counts);
        if in_interval > 0 {
            count += in_interval;
            onset = interval.start;
        }
        if answered(&interval.counts) > 0 {
            break;
        }
    }
    if count < MIN_REQUESTS {
        return None;
    }

    let fault = fault_of(rule, ir_key)?;
    let culprit = match &fault.refers_to {
        Some(referent) => rule.context.subject(&referent.kind, &referent.key),
        None => fault.object.clone(),
    };
    let cause = format!(
        "the last {count} requests got {status} from the gateway: {}",
        fault.cause
    );
    let problem = ENVOY_ERROR.problem(rule.subject(), cause).fixes(fault.fix);
    Some(ClosedRequests {
        problem: traffic.with_onset(with_culprit(problem, &culprit, fault.cause), onset * 1000),
        outcome,
        count,
        onset,
    })
}

/// The error of the IR layer that concerns `rule`. There is none if the user configured the response.
fn fault_of(rule: &ServedRule<'_>, ir_key: &str) -> Option<Problem> {
    let parents: Vec<_> = parents_in_fleet(rule.route, ir_key).collect();
    let own_path = format!("spec.rules[{}]", rule.index);
    let is_of_other_rule = |path: &str| path.starts_with("spec.rules[") && !path.starts_with(&own_path);
    let mut faults = intermediate::layer(rule.context, rule.route, &parents)
        .problems
        .into_iter();
    let is_fault = |fault: &Problem| fault.is_error() || fault.acknowledged == Some(Severity::Error);
    faults.find(|fault| is_fault(fault) && !fault.is_tolerated && !fault.path.as_deref().is_some_and(is_of_other_rule))
}
