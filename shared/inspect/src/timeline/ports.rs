//! What clients got at a port of a Gateway. A listener is judged by what it stops itself, so its own series has each
//! request that reached a Route as a success. The outcomes of those are in a second series.

use gateway_evidence::history::{Interval, RuleHistory, TrafficCounts, TrafficHistory, add_intervals};
use gateway_evidence::requests::{ListenerId, RuleId};

/// The requests at the port of the listener `id` that reached a Route and didn't succeed; `None` for any other ID.
pub(super) fn routed_outcomes<'h>(history: &'h TrafficHistory, id: &RuleId) -> Option<(&'h RuleId, &'h RuleHistory)> {
    let routed = ListenerId::parse(&id.rule)?.routed();
    history.rules.get_key_value(&RuleId {
        rule: routed.name().into(),
        ..id.clone()
    })
}

/// Replaces as many successes in the `counts` of a port with the `routed` outcomes.
pub(super) fn apply(counts: &mut TrafficCounts, routed: &TrafficCounts) {
    for (outcome, count) in &routed.others {
        counts.succeeded.estimated = counts.succeeded.estimated.saturating_sub(count.estimated);
        counts.succeeded.logged = counts.succeeded.logged.saturating_sub(count.logged);
        counts.others.entry(*outcome).or_default().add(*count);
    }
}

/// The same for each of the `intervals` of a port.
pub(super) fn with_outcomes(intervals: &[Interval], routed: &[Interval]) -> Vec<Interval> {
    let mut joined = add_intervals(intervals);
    for part in routed {
        if let Some(interval) = joined.iter_mut().find(|interval| interval.end() > part.start) {
            apply(&mut interval.counts, &part.counts);
        }
    }
    joined
}
