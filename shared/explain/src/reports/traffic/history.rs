//! What came before the recent requests: the last configuration change, an outage, and successes that weren't logged.

use std::borrow::Cow;

use gateway_api::kubernetes::metadata::ObjectKey;

use super::stages;
use crate::reports::facts::ExplainContext;
use crate::reports::facts::evidence::AdminFacts;
use crate::reports::facts::requests::{OutcomeGroup, RuleRequests};
use crate::reports::findings::NOT_RECOVERED;
use crate::reports::report::{Finding, ReportedObject};
use crate::reports::words::age;

/// Adds the last change of one of `objects`, by kind, before `responses` began.
pub(super) fn with_last_change(
    finding: Finding,
    context: &ExplainContext<'_>,
    responses: &OutcomeGroup,
    objects: impl Fn() -> Vec<(String, ObjectKey)>,
) -> Finding {
    let earlier = context
        .live
        .into_iter()
        .flat_map(|live| &live.changes)
        .filter(|change| change.age >= responses.first);
    let mut earlier = earlier.peekable();
    let objects = if earlier.peek().is_some() {
        objects()
    } else {
        Vec::new()
    };
    let own = earlier.filter(|it| {
        objects
            .iter()
            .any(|(kind, key)| kind == it.kind.kind() && *key == it.key)
    });
    let Some(change) = own.min_by_key(|change| change.age) else {
        return finding;
    };
    let object = match context.may_name(change.kind.row(), &change.key) {
        true => context.subject_of(change.kind, &change.key).to_string(),
        false => format!("a {}", change.kind.kind()),
    };
    finding.fact(
        "changed",
        format!(
            "{object}, {} before this began",
            age((change.age - responses.first) / 1000)
        ),
    )
}

/// The finding for a Route whose last requests or connections failed, and that has had none since.
pub(super) fn not_recovered(route: ReportedObject, unit: &str, outage: &OutcomeGroup) -> Finding {
    let cause = format!(
        "no {unit} has succeeded since an outage: the last one {} {} ago",
        stages::stop(outage).outcome,
        age(outage.last / 1000)
    );
    stages::with_evidence(NOT_RECOVERED.found(route, cause), outage).fix(NOT_RECOVERED.fix)
}

/// `requests`, corrected by the counters of their `clusters`. A busy proxy logs only a few successes of a quiet rule.
pub(super) fn with_counters<'r>(
    requests: &'r RuleRequests,
    clusters: &[String],
    admins: &[&AdminFacts],
) -> Cow<'r, RuleRequests> {
    let mut requests = Cow::Borrowed(requests);
    if requests.sampling <= 1 || admins.is_empty() || clusters.is_empty() {
        return requests;
    }
    let growths = || {
        admins
            .iter()
            .flat_map(|admin| clusters.iter().filter_map(|it| admin.counters.successes.get(it)))
    };
    let (Some(&last), Some(&earlier)) = (
        requests.last_failures.first(),
        requests.last_failures.iter().take(3).next_back(),
    ) else {
        if growths().next().is_none() {
            requests.to_mut().sampling = 1;
        }
        return requests;
    };
    if growths().any(|growth| growth.at_most.is_some_and(|time| time <= last)) {
        let requests = requests.to_mut();
        (requests.outage, requests.successes_in_a_row) = (None, requests.successes_in_a_row.max(1));
    } else if growths().all(|growth| growth.at_least >= earlier) {
        requests.to_mut().sampling = 1;
    }
    requests
}
