//! The requests of a rule that returns 500 or 503 because it is invalid or has no ready endpoint. Envoy logs them as
//! direct responses, so only the configuration shows that they are failures.

use gateway_evidence::cause::Cause;
use gateway_evidence::history::OutcomeKey;
use gateway_evidence::incidents::TrafficSymptom;
use gateway_evidence::requests::OutcomeGroup;
use gateway_findings::catalogue::{ENVOY_ERROR, NO_READY_ENDPOINTS};
use gateway_findings::problem::Problem;
use gateway_findings::report::Severity;

use super::past::RuleTraffic;
use crate::layers::{intermediate, reference_fault};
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
        if interval.counts.answered() > 0 {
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

/// The problem for `responses` that Envoy sent in place of a backend of `rule` whose reference is broken, or that has no endpoint.
pub(super) fn in_place_of_backend(rule: &ServedRule<'_>, ir_key: &str, responses: &OutcomeGroup) -> Option<Problem> {
    if responses.outcome.details != "cluster_not_found" {
        return None;
    }
    let references = rule.path("backendRefs");
    let fault = route_problems(rule, ir_key).into_iter().find(|problem| {
        let is_of_backend = problem.path.as_ref().is_some_and(|path| path.starts_with(&references));
        is_of_backend && !problem.is_tolerated && (is_error(problem) || problem.code == NO_READY_ENDPOINTS)
    })?;
    let cause = format!("the gateway responds in place of a backend: {}", fault.cause);
    let problem = ENVOY_ERROR.problem(fault.object, cause).fixes(fault.fix);
    Some(Problem {
        path: fault.path,
        refers_to: fault.refers_to,
        ..problem
    })
}

/// The error that concerns `rule`. There is none if the user configured the response.
fn fault_of(rule: &ServedRule<'_>, ir_key: &str) -> Option<Problem> {
    let own_path = format!("spec.rules[{}]", rule.index);
    let is_of_other_rule = |path: &str| path.starts_with("spec.rules[") && !path.starts_with(&own_path);
    let mut problems = route_problems(rule, ir_key).into_iter();
    problems
        .find(|fault| is_error(fault) && !fault.is_tolerated && !fault.path.as_deref().is_some_and(is_of_other_rule))
}

/// The problems of the IR layer of the Route of `rule`, and then its references that lack a grant.
fn route_problems(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Problem> {
    let parents: Vec<_> = parents_in_fleet(rule.route, ir_key).collect();
    let mut problems = intermediate::layer(rule.context, rule.route, &parents).problems;
    for parent in parents {
        problems.extend(reference_fault::not_permitted(rule.context, rule.route, parent));
    }
    problems
}

/// Whether `problem` is an error, even an acknowledged one.
fn is_error(problem: &Problem) -> bool {
    problem.is_error() || problem.acknowledged == Some(Severity::Error)
}
