//! Turns the intervals of the history, which differ in length, into totals and equal steps.

use gateway_api::kubernetes::metadata::Timestamp;
use gateway_evidence::cause::{Cause, CauseEffect};
use gateway_evidence::history::{Interval, Latencies, OutcomeKey, TrafficCounts};
use gateway_reports::traffic::stages::describe_outcome;

use super::document::{MeanTime, OutcomeCount, TrafficStep, TrafficTotals};
use crate::traffic::{Latency, Unit};

/// The lengths that a step may have, in seconds.
const STEP_LENGTHS: [u64; 12] = [5, 10, 15, 20, 30, 60, 120, 180, 300, 600, 1200, 1800];

/// The time `milliseconds` after 1970; `None` if that is out of range.
pub(super) fn timestamp(milliseconds: u64) -> Option<Timestamp> {
    Timestamp::from_unix_milliseconds(i64::try_from(milliseconds).ok()?)
}

/// `1 request`, `2 connections`.
pub(super) fn count_of(unit: Unit, number: u64) -> String {
    let noun = match unit {
        Unit::Requests => "request",
        Unit::Connections => "connection",
        Unit::Datagrams => "datagram",
    };
    gateway_findings::words::count(usize::try_from(number).unwrap_or(usize::MAX), noun)
}

/// The sum of the counts of `intervals`.
pub(super) fn sum<'i>(intervals: impl IntoIterator<Item = &'i Interval>) -> TrafficCounts {
    let mut counts = TrafficCounts::default();
    for interval in intervals {
        counts.add(&interval.counts);
    }
    counts
}

/// Whether the client didn't get what it asked for, although neither the gateway nor a backend failed.
pub(super) fn is_unserved(outcome: OutcomeKey) -> bool {
    let is_redirect = outcome.cause == Cause::Redirect || (300..400).contains(&outcome.status);
    !is_redirect && matches!(outcome.cause.effect(), CauseEffect::Refusal | CauseEffect::Answer)
}

/// Whether it is shown as an error. A rule without endpoints has a direct response with 503.
pub(super) fn is_error(outcome: OutcomeKey) -> bool {
    outcome.cause.is_failure() || (outcome.cause == Cause::DirectResponse && outcome.status >= 500)
}

fn errors(counts: &TrafficCounts) -> u64 {
    let outcomes = counts.others.iter().filter(|(outcome, _)| is_error(**outcome));
    outcomes.map(|(_, count)| count.estimated).sum()
}

fn unserved(counts: &TrafficCounts) -> u64 {
    let outcomes = counts
        .others
        .iter()
        .filter(|(outcome, _)| is_unserved(**outcome) && !is_error(**outcome));
    outcomes.map(|(_, count)| count.estimated).sum()
}

/// The outcomes in `counts` for which `is_wanted` holds, the most frequent first.
pub(super) fn outcomes(counts: &TrafficCounts, is_wanted: impl Fn(OutcomeKey) -> bool) -> Vec<OutcomeCount> {
    let mut outcomes: Vec<OutcomeCount> = Vec::new();
    for (key, count) in counts.others.iter().filter(|(key, _)| is_wanted(**key)) {
        let outcome = describe_outcome(*key);
        // Several causes have the same words.
        match outcomes.iter_mut().find(|known| known.outcome == outcome) {
            Some(known) => known.count += count.estimated,
            None => outcomes.push(OutcomeCount {
                status: key.status,
                outcome,
                failure: is_error(*key),
                count: count.estimated,
            }),
        }
    }
    outcomes.sort_by_key(|outcome| std::cmp::Reverse(outcome.count));
    outcomes
}

/// `counts` as the document has them.
pub(super) fn totals(counts: &TrafficCounts) -> TrafficTotals {
    let percentile = |percent| counts.latencies.percentile(percent);
    let latency = match (percentile(50), percentile(90), percentile(99)) {
        (Some(p50), Some(p90), Some(p99)) => Some(Latency { p50, p90, p99 }),
        _ => None,
    };
    let timed = counts.latencies.count().estimated;
    let time = (timed > 0).then(|| MeanTime {
        filters: counts.time.filters / timed,
        queue: counts.time.queue / timed,
        backend: counts.time.backend / timed,
    });
    TrafficTotals {
        requests: counts.total().estimated,
        failures: errors(counts),
        unserved: unserved(counts),
        outcomes: outcomes(counts, |_| true),
        latency,
        time,
        estimated: counts.total().is_sampled(),
    }
}

/// Equal steps that end with the present. Times are in seconds since 1970.
#[derive(Clone, Copy, Debug)]
pub(super) struct StepGrid {
    /// When the first step begins.
    pub(super) start: u64,
    /// The length of a step.
    pub(super) step_seconds: u64,
    /// How many steps there are.
    count: u64,
    /// From when on the traffic is known.
    known_from: u64,
    now: u64,
}

impl StepGrid {
    /// The shortest steps of which at most `max_steps` reach from `from` to `now`.
    pub(super) fn new(from: u64, known_from: u64, now: u64, max_steps: u64) -> Self {
        let with_length = |step_seconds: u64| {
            let start = from - from % step_seconds;
            Self {
                start,
                step_seconds,
                count: now.saturating_sub(start).div_ceil(step_seconds),
                known_from,
                now,
            }
        };
        let fitting = STEP_LENGTHS
            .into_iter()
            .map(with_length)
            .find(|grid| grid.count <= max_steps);
        fitting.unwrap_or(Self {
            start: from,
            step_seconds: now.saturating_sub(from).max(1),
            count: max_steps.min(1),
            known_from,
            now,
        })
    }

    /// The part of the time from `start` to `end` for which the traffic is known; `None` if there is none.
    fn known_part(&self, start: u64, end: u64) -> Option<(u64, u64)> {
        let start = start.max(self.known_from);
        let end = end.min(self.now);
        (start < end).then_some((start, end))
    }

    /// The steps of `intervals`.
    pub(super) fn steps(&self, intervals: &[Interval]) -> Vec<Option<TrafficStep>> {
        let mut steps = Vec::new();
        for index in 0..self.count {
            let start = self.start + index * self.step_seconds;
            let known = self.known_part(start, start + self.step_seconds);
            steps.push(known.map(|(start, end)| self.step(start, end, intervals)));
        }
        steps
    }

    /// The step from `start` to `end`. It has its share of each interval that it overlaps.
    fn step(&self, start: u64, end: u64, intervals: &[Interval]) -> TrafficStep {
        let mut step = TrafficStep {
            seconds: end - start,
            ..TrafficStep::default()
        };
        let mut latencies = Latencies::default();
        for interval in intervals {
            let Some((first, last)) = self.known_part(interval.start, interval.end()) else {
                continue;
            };
            if last <= start || first >= end {
                continue;
            }
            // The difference of two rounded sums loses no request.
            let until = |count: u64, time: u64| count.saturating_mul(time.clamp(first, last) - first) / (last - first);
            let share = |count: u64| until(count, end) - until(count, start);

            let counts = &interval.counts;
            let failures = errors(counts);
            let unserved = unserved(counts);
            let others = counts.total().estimated.saturating_sub(failures + unserved);
            step.failures += share(failures);
            step.unserved += share(unserved);
            step.requests += share(failures) + share(unserved) + share(others);
            latencies.add(&counts.latencies);
        }
        if step.requests > 0 {
            step.p50 = latencies.percentile(50);
            step.p99 = latencies.percentile(99);
        }
        step
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn direct_response_is_an_error_only_with_a_5xx() {
        let mut counts = TrafficCounts::default();
        for (status, count) in [(503, 2), (404, 3)] {
            counts
                .others
                .entry(OutcomeKey {
                    cause: Cause::DirectResponse,
                    status,
                })
                .or_default()
                .estimated = count;
        }
        assert_eq!((errors(&counts), unserved(&counts)), (2, 3));
    }
}
