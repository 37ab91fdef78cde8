//! Finds the Routes whose traffic has a problem, with the findings that `explain` reports.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_evidence::history::HISTORY_SECONDS;
use gateway_findings::catalogue::{NOT_RECOVERED, TRAFFIC_STOPPED};
use gateway_findings::report::Severity;
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::traffic::RuleProblem;
use gateway_reports::traffic::problems::{routes_with_unknown_health, rule_problems};
use gateway_translate::engine::assembly::RouteId;

/// The worst finding on the traffic of one Route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Problem {
    /// An error or a warning.
    pub(super) severity: Severity,
    pub(super) code: String,
    pub(super) cause: String,
    /// The object that is to blame, such as `Service shop/db`.
    pub(super) culprit: String,
    /// Whether it is an outage after which something has changed, and no request has ended since.
    pub(super) awaits_request: bool,
    /// The fleets in which the Route has a finding.
    pub(super) fleets: BTreeSet<Arc<str>>,
}

/// The result of one round.
#[derive(Debug, Default)]
pub struct JudgedRound {
    pub(super) problems: BTreeMap<RouteId, Problem>,
    /// Whether some traffic is missing, so that a Route without a problem may still have one.
    pub(super) has_gaps: bool,
    /// The Routes of which a sampled log shows too little, so that they may have a problem too.
    pub(super) unknown: BTreeSet<RouteId>,
    /// For how many seconds the history is complete, if that is less than an hour.
    pub(super) short_history: Option<u64>,
}

impl JudgedRound {
    /// Judges the traffic that `context` has.
    pub fn of(context: &ExplainContext<'_>) -> Self {
        let history = context.live.and_then(|live| live.history.as_ref());
        let complete_seconds = history.map(|history| history.now.saturating_sub(history.since) / 1000);
        Self {
            problems: find(context),
            has_gaps: context.live.is_some_and(|live| !live.request_gaps.is_empty()),
            unknown: routes_with_unknown_health(context),
            short_history: complete_seconds.filter(|seconds| *seconds < HISTORY_SECONDS),
        }
    }
}

/// The problem of each Route that has one. An acknowledged finding is none.
fn find(context: &ExplainContext<'_>) -> BTreeMap<RouteId, Problem> {
    let mut problems = BTreeMap::new();
    for (route, findings) in rule_problems(context) {
        let judged = findings.iter().filter(|found| found.problem.severity != Severity::Info);
        let Some(worst) = judged.clone().min_by_key(|found| found.problem.severity) else {
            continue;
        };
        let problem = Problem {
            severity: worst.problem.severity,
            code: worst.problem.code.code(),
            culprit: culprit(worst),
            awaits_request: worst.problem.code == NOT_RECOVERED,
            cause: worst.problem.cause.clone(),
            fleets: judged.map(|found| Arc::clone(&found.ir_key)).collect(),
        };
        problems.insert(route.clone(), problem);
    }
    problems
}

fn culprit(found: &RuleProblem) -> String {
    // DNS and the load balancer stop the traffic of all Routes at once.
    if found.problem.code == TRAFFIC_STOPPED {
        return format!("clients of {}", found.ir_key);
    }
    found.culprit().to_string()
}
