//! Detects statuses in a cluster that are missing or older than their object's generation, and so are out of date.

pub use gateway_api::status::generations::ObservedGenerations;
use gateway_findings::catalogue;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;

use super::ExplainContext;

/// The problem for an object whose status is stale.
pub(crate) fn problem(context: &ExplainContext<'_>, subject: &ReportedObject) -> Option<Problem> {
    let stale = &context.live?.stale;
    if stale.is_empty() {
        return None;
    }
    let cause = match stale.get(&(subject.kind.clone(), subject.object_key()))? {
        Some(observed) => {
            let current = subject.generation?;
            format!("its status describes generation {observed}, not {current}")
        }
        None => "it has no status".to_owned(),
    };
    let fix = "run `kubectl gateway check` to see whether an agent is the leader, and check its log for write errors";
    Some(catalogue::STATUS_STALE.problem(subject.clone(), cause).fix(fix))
}
