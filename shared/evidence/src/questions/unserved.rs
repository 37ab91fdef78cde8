//! Does a quiet rule turn away one visit after another? Its recent requests show only one of them, or none.

use std::collections::BTreeSet;

use super::series::{CLIENT_JOB_SECONDS, Series};
use super::shares::{NEARLY_ALL_PERCENT, UNLIKELY, chance_of_run, is_at_least_percent};
use crate::cause::CauseEffect;
use crate::history::{Interval, OutcomeKey};
use crate::judge::TrafficJudge;

/// The fewest minutes with such a visit if they follow an edit.
const MINUTES_AFTER_EDIT: u64 = 3;
/// At least one minute in this many must have had one. Scans are rarer.
const MAX_MINUTES_PER_VISIT: u64 = 2;

/// How many minutes have one of `intervals`.
fn minutes<'i>(intervals: impl IntoIterator<Item = &'i Interval>) -> u64 {
    let starts: BTreeSet<u64> = intervals.into_iter().map(|interval| interval.start / 60).collect();
    starts.len() as u64
}

impl TrafficJudge {
    /// The outcome that has replaced the successes of `series` for minutes, and the second at which that began.
    pub fn unserved_visits(&self, series: &Series<'_>) -> Option<(OutcomeKey, u64)> {
        let has_success = |interval: &Interval| interval.counts.succeeded.estimated > 0;
        let (earlier, unserved) = series
            .intervals
            .split_at(series.intervals.iter().rposition(has_success)? + 1);
        let onset = unserved.first()?.start;
        let end = unserved.last()?.end();
        let may_be_fixed = self.edits.iter().chain(&self.rollouts).any(|change| *change >= end);
        if may_be_fixed || end + CLIENT_JOB_SECONDS < series.now {
            return None;
        }

        let counts = series.between(onset, u64::MAX);
        let (key, count) = counts.others.iter().max_by_key(|(_, count)| count.estimated)?;
        let is_judged = matches!(key.cause.effect(), CauseEffect::Answer | CauseEffect::Refusal);
        if !is_judged || !is_at_least_percent(count.estimated, counts.total().estimated, NEARLY_ALL_PERCENT) {
            return None;
        }

        let run = minutes(
            unserved
                .iter()
                .filter(|interval| interval.counts.others.contains_key(key)),
        );
        let served = minutes(earlier.iter().filter(|interval| has_success(interval)));
        let is_no_accident =
            run > CLIENT_JOB_SECONDS / 60 && chance_of_run(run, minutes(earlier) - served, served) < UNLIKELY;
        let last_served = earlier.last()?.start;
        let follows_edit =
            run >= MINUTES_AFTER_EDIT && self.edits.iter().any(|edit| (last_served..onset + 60).contains(edit));
        let is_regular = 60 * MAX_MINUTES_PER_VISIT * run >= end - onset;
        (is_regular && (is_no_accident || follows_edit)).then_some((*key, onset))
    }
}
