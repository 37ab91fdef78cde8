//! Requests come in visits and batches, so their number overstates the evidence in them.

use super::shares::surprise;
use crate::history::{Interval, TrafficCounts};

/// How far back arrivals are measured, in seconds. Over a longer time, the daily cycle would look like batches.
const MEASURED_SECONDS: u64 = 20 * 60;
/// Independent requests can seem to come in groups of this size.
const CHANCE_GROUP: f64 = 2.5;
/// The most requests that are assumed to share their fate, as those for one page do.
const MAX_VISIT: f64 = 8.0;
/// Fewer groups than this may be the pages of one visitor, who then leaves.
const MIN_GROUPS: f64 = 15.0;

/// How some requests arrived over a period.
#[derive(Clone, Copy, Debug)]
pub(super) struct ArrivalPattern {
    requests: f64,
    seconds: f64,
    /// The variance of their counts divided by the mean: 1 for independent requests, and about the size of a visit or
    /// batch otherwise.
    dispersion: f64,
}

impl ArrivalPattern {
    /// Those that `count` finds in the `intervals` before the second `until`. The first interval is left out, since
    /// the traffic began within it.
    pub(super) fn before(intervals: &[Interval], until: u64, count: impl Fn(&TrafficCounts) -> u64) -> Self {
        let began = intervals.first().map_or(until, Interval::end);
        let from = began.max(until.saturating_sub(MEASURED_SECONDS));
        let seconds = until.saturating_sub(from).max(1) as f64;
        let measured = intervals
            .iter()
            .filter(|interval| interval.start >= from && interval.end() <= until);
        let requests = measured.clone().map(|interval| count(&interval.counts)).sum::<u64>() as f64;
        let rate = requests / seconds;

        let mut squares = 0.0;
        let mut previous_end = from;
        for interval in measured {
            let expected = rate * interval.seconds as f64;
            let empty_intervals = interval.start.saturating_sub(previous_end) as f64 / interval.seconds.max(1) as f64;
            squares += (count(&interval.counts) as f64 - expected).powi(2) + empty_intervals * expected.powi(2);
            previous_end = interval.end();
        }
        let dispersion = squares / requests.max(1.0);
        Self {
            requests,
            seconds,
            dispersion: if dispersion > CHANCE_GROUP { dispersion } else { 1.0 },
        }
    }

    /// How many requests are one piece of evidence on their outcome or latency.
    pub(super) const fn visit_size(self) -> f64 {
        self.dispersion.min(MAX_VISIT)
    }

    /// How many would arrive in `seconds`.
    pub(super) fn expected_in(self, seconds: u64) -> f64 {
        self.requests * seconds as f64 / self.seconds
    }

    /// Whether `interval` has several times as many successes as usual requests, and more than two visits would add.
    pub(super) fn is_burst(self, interval: &Interval) -> bool {
        interval.counts.succeeded.estimated as f64 > 4.0 * self.expected_in(interval.seconds) + 2.0 * MAX_VISIT
    }

    /// The evidence that `seen` requests in the following `seconds` are fewer than usual, as a log-likelihood ratio.
    pub(super) fn evidence_of_drop(self, seen: u64, seconds: u64) -> f64 {
        if seen as f64 >= self.expected_in(seconds) || self.requests < MIN_GROUPS * self.dispersion {
            return 0.0;
        }
        let common_rate = (self.requests + seen as f64) / (self.seconds + seconds as f64);
        let earlier = surprise(self.requests, common_rate * self.seconds);
        (earlier + surprise(seen as f64, common_rate * seconds as f64)) / self.dispersion
    }
}
