//! Finds the Routes whose traffic has a problem, with the findings that `explain` reports.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_findings::report::Severity;
use gateway_reports::facts::ExplainContext;
use gateway_reports::traffic::problems::rule_findings;
use gateway_translate::engine::assembly::RouteId;

/// The worst finding on the traffic of one Route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Problem {
    /// An error or a warning.
    pub(super) severity: Severity,
    pub(super) code: String,
    pub(super) cause: String,
    /// The fleets in which the Route has a finding.
    pub(super) fleets: BTreeSet<Arc<str>>,
}

/// The result of one round.
#[derive(Debug, Default)]
pub(super) struct Round {
    pub(super) problems: BTreeMap<RouteId, Problem>,
    /// Whether some traffic is missing, so that a Route without a problem may still have one.
    pub(super) has_gaps: bool,
    /// The Routes of which a sampled log shows too little, so that they may have a problem too.
    pub(super) unknown: BTreeSet<RouteId>,
    /// For how many seconds the history is complete, if that is less than an hour.
    pub(super) short_history: Option<u64>,
}

/// The problem of each Route that has one. An acknowledged finding is none.
pub(super) fn find(context: &ExplainContext<'_>) -> BTreeMap<RouteId, Problem> {
    let mut problems = BTreeMap::new();
    for (route, findings) in rule_findings(context) {
        let judged = findings.iter().filter(|found| found.finding.severity != Severity::Info);
        let Some(worst) = judged.clone().min_by_key(|found| found.finding.severity) else {
            continue;
        };
        let problem = Problem {
            severity: worst.finding.severity,
            code: worst.finding.code.clone(),
            cause: worst.finding.cause.clone(),
            fleets: judged.map(|found| Arc::clone(&found.ir_key)).collect(),
        };
        problems.insert(route.clone(), problem);
    }
    problems
}
