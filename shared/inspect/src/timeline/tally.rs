//! The counts on both sides of a change. The history joins its intervals after two minutes, which would mix the two
//! sides. So each query of an observation passes its counts on to the next.

use std::collections::BTreeMap;

use gateway_evidence::history::{Interval, TrafficCounts, add_intervals};
use gateway_evidence::questions::{Comparison, MIN_REQUESTS, Period, compare};
use serde::{Deserialize, Serialize};

use super::change::{Change, INTERVAL_SECONDS};
use super::series::sum;

/// How much traffic before the change is compared, in seconds.
pub(super) const BEFORE_SECONDS: u64 = 10 * 60;

/// If the last so many seconds before the change were already worse, only they are compared. The shortest applies.
const LAST_SECONDS: [u64; 3] = [15, 60, 180];

/// After how many seconds all proxies have reported the requests of an interval.
const SETTLE_SECONDS: u64 = 20;

/// What one query of an observation passes on to the next. Only agents read it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ObservationState {
    /// Until when `tallies` have the requests after the change, in seconds since 1970; 0 before the first query.
    settled: u64,
    tallies: BTreeMap<String, Tally>,
}

/// Some traffic on both sides of the change.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Tally {
    /// When `before` begins, in seconds since 1970.
    pub(super) before_from: u64,
    pub(super) before_seconds: u64,
    pub(super) before: TrafficCounts,
    pub(super) after: TrafficCounts,
}

impl Tally {
    /// What to compare with; `None` if there was too little.
    pub(super) fn baseline(&self) -> Option<Period> {
        has_enough(&self.before).then(|| Period {
            seconds: self.before_seconds,
            counts: self.before.clone(),
        })
    }
}

/// Whether `counts` are enough for a comparison.
pub(super) fn has_enough(counts: &TrafficCounts) -> bool {
    counts.total().logged >= MIN_REQUESTS
}

/// Continues an [`ObservationState`] with the history.
pub(super) struct Tallies {
    previous: ObservationState,
    next: ObservationState,
    /// When the earlier traffic ends; `None` if `previous` has it.
    before_until: Option<u64>,
    /// See [`Change::earlier_steps`].
    earlier_steps: Vec<u64>,
}

impl Tallies {
    /// `now` is in seconds since 1970.
    pub(super) fn new(mut previous: ObservationState, change: &Change<'_>, now: u64) -> Self {
        let before_until = (previous.settled == 0).then_some(change.before_until);
        previous.settled = previous.settled.max(change.after_from);

        let reported = now.saturating_sub(SETTLE_SECONDS) / INTERVAL_SECONDS * INTERVAL_SECONDS;
        let settled = previous.settled.max(reported);
        Self {
            previous,
            next: ObservationState {
                settled,
                tallies: BTreeMap::new(),
            },
            before_until,
            earlier_steps: change.earlier_steps.clone(),
        }
    }

    /// Those of `intervals` that this query needs.
    pub(super) fn needed(&self, mut intervals: Vec<Interval>) -> Vec<Interval> {
        intervals.retain(|interval| interval.start >= self.previous.settled || self.is_before(interval));
        intervals
    }

    fn is_before(&self, interval: &Interval) -> bool {
        let end = interval.end();
        self.before_until
            .is_some_and(|until| end <= until && end + BEFORE_SECONDS > until)
    }

    /// The tally of the traffic that `key` identifies, and that has these `intervals` in the history.
    pub(super) fn tally(&mut self, key: String, intervals: &[Interval]) -> Tally {
        let mut tally = self.previous.tallies.remove(&key).unwrap_or_default();
        let before = add_intervals(intervals.iter().filter(|interval| self.is_before(interval)));
        let before = part_before_rollout(&before, &self.earlier_steps);
        if let Some(first) = before.first() {
            let Period { seconds, counts } = period(before);
            tally.before_from = first.start;
            tally.before_seconds = seconds;
            tally.before = counts;
        }

        let settling = self.previous.settled..self.next.settled;
        tally.after.add(&sum(intervals
            .iter()
            .filter(|interval| settling.contains(&interval.start))));
        if tally.before.total().logged > 0 || tally.after.total().logged > 0 {
            self.next.tallies.insert(key, tally.clone());
        }
        tally
            .after
            .add(&sum(intervals.iter().filter(|interval| interval.start >= settling.end)));
        tally
    }

    /// The state for the next query.
    pub(super) fn into_state(self) -> ObservationState {
        self.next
    }
}

/// The period from the start of the first of `intervals` to the end of the last.
fn period(intervals: &[Interval]) -> Period {
    let start = intervals.first().map_or(0, |first| first.start);
    Period {
        seconds: intervals.last().map_or(0, Interval::end).saturating_sub(start),
        counts: sum(intervals),
    }
}

/// The comparable part of `before`. If that was already worse, one of the `earlier_steps` may be the cause, and a slow
/// rollout must not be compared with itself. So it ends at the latest step before which the traffic had not worsened.
fn part_before_rollout<'i>(mut before: &'i [Interval], earlier_steps: &[u64]) -> &'i [Interval] {
    for step in earlier_steps {
        if comparable_part(before).len() == before.len() {
            return before;
        }
        let (earlier, _) = before.split_at(before.partition_point(|interval| interval.end() <= *step));
        if !has_enough(&sum(earlier)) {
            return before;
        }
        before = earlier;
    }
    comparable_part(before)
}

/// The intervals to compare with. A problem that began shortly before the change must not be diluted by the good time
/// before it.
fn comparable_part(before: &[Interval]) -> &[Interval] {
    let end = before.last().map_or(0, Interval::end);
    for seconds in LAST_SECONDS {
        let (earlier, late) = before.split_at(before.partition_point(|interval| interval.end() + seconds <= end));
        if has_enough(&sum(late)) && matches!(compare(&period(earlier), &period(late)), Comparison::Worse(_)) {
            return late;
        }
    }
    before
}
