//! What came before the recent requests: an earlier share, a change, and an outage.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::questions::{OutcomeConcern, OutcomeSymptom, describe_percent, is_same_outcome};
use gateway_evidence::requests::{ObjectChange, OutcomeGroup, RuleId};
use gateway_findings::catalogue::NOT_RECOVERED;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_findings::words::age;
use gateway_translate::engine::assembly::RouteId;

use super::stages;
use crate::facts::ExplainContext;

/// The entries that `map` has for the rules of a Route in one fleet.
pub(crate) fn rules_of<'m, T>(
    map: Option<&'m BTreeMap<RuleId, T>>,
    ir_key: &Arc<str>,
    route: &RouteId,
) -> impl Iterator<Item = (&'m RuleId, &'m T)> + use<'m, T> {
    // The IDs of a Route's rules have a common prefix, so they are adjacent in the map.
    let prefix = RuleId {
        ir_key: Arc::clone(ir_key),
        rule: RuleId::of_route(route.kind.kind(), &route.key).into(),
    };
    let from_prefix = map.map(|map| map.range(&prefix..)).unwrap_or_default();
    from_prefix.take_while(move |(id, _)| id.ir_key == prefix.ir_key && id.rule.starts_with(&*prefix.rule))
}

/// When `responses` began to be a problem, in milliseconds since 1970; `None` without a history. `interval` is the
/// second at which the interval with their onset starts, if that is known.
pub(super) fn onset_of(context: &ExplainContext<'_>, responses: &OutcomeGroup, interval: Option<u64>) -> Option<u64> {
    let history = context.live?.history.as_ref()?;
    let first = history.now.saturating_sub(responses.first);
    let Some(start) = interval.map(|start| start * 1000) else {
        return Some(first);
    };
    let is_within = (start..start + history.interval_starting_at(start)).contains(&first);
    Some(if is_within { first } else { start })
}

/// Adds the share that `responses` had before they rose, if they did.
pub(super) fn with_earlier_share(mut problem: Problem, responses: &OutcomeGroup, concern: &OutcomeConcern) -> Problem {
    let OutcomeSymptom::Rose(rise) = &concern.symptom else {
        return problem;
    };
    let mut earlier = 0;
    for (key, count) in &rise.before.others {
        if is_same_outcome(*key, responses.key()) {
            earlier += count.estimated;
        }
    }
    let percent = describe_percent(earlier, rise.before.total().estimated);
    problem.cause = format!("{}, up from {percent}", problem.cause);
    problem
}

/// Adds the last change of one of `objects`, by kind, before `responses` began, unless the history has the changes.
pub(super) fn with_last_change(
    problem: Problem,
    context: &ExplainContext<'_>,
    responses: &OutcomeGroup,
    objects: impl Fn() -> Vec<(String, ObjectKey)>,
) -> Problem {
    let Some(change) = last_change_before(context, responses.first, objects) else {
        return problem;
    };
    let object = if context.may_name(change.kind.row(), &change.key) {
        context.subject_of(change.kind, &change.key).to_string()
    } else {
        format!("a {}", change.kind.kind())
    };
    let interval = age((change.age - responses.first) / 1000);
    problem.fact("changed", format!("{object}, {interval} before this began"))
}

/// The last change of one of `objects` that is at least `min_age` milliseconds old.
fn last_change_before<'f>(
    context: &ExplainContext<'f>,
    min_age: u64,
    objects: impl Fn() -> Vec<(String, ObjectKey)>,
) -> Option<&'f ObjectChange> {
    let mut earlier = context
        .live
        .filter(|live| live.history.is_none())?
        .changes
        .iter()
        .filter(|change| change.age >= min_age)
        .peekable();
    // Listing the objects is costly, so don't if nothing has changed.
    earlier.peek()?;
    let objects = objects();
    earlier
        .filter(|change| {
            objects
                .iter()
                .any(|(kind, key)| kind == change.kind.kind() && *key == change.key)
        })
        .min_by_key(|change| change.age)
}

/// The problem for a Route whose last requests or connections failed, and that has had none since.
pub(super) fn not_recovered(route: ReportedObject, unit: &str, outage: &OutcomeGroup) -> Problem {
    let cause = format!(
        "no {unit} has succeeded since an outage: the last one {} {} ago",
        stages::stop(outage).outcome,
        age(outage.last / 1000)
    );
    stages::with_evidence(NOT_RECOVERED.problem(route, cause), outage).fix(NOT_RECOVERED.fix)
}
