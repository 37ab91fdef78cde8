//! Has steady traffic stopped, or nearly so?

use super::series::Series;
use super::visits::ArrivalPattern;
use crate::history::{Interval, SampledCount};
use crate::judge::TrafficJudge;

/// For how long traffic must have been steady, in seconds. A person or a test sends a short burst, and then asks.
const STEADY_SECONDS: u64 = 45;
/// For how long it must have been low, in seconds.
const MIN_LOW_SECONDS: u64 = 15;
/// After this many seconds, the lower rate is the usual one.
const MAX_LOW_SECONDS: u64 = 15 * 60;
/// The factor by which the rate has to fall.
const MIN_FACTOR: f64 = 6.0;
/// The evidence that a drop needs.
const DROP_EVIDENCE: f64 = 11.0;
/// For how many minutes in a row traffic must have been dense for its end to be an incident.
const DENSE_MINUTES: u64 = 15;
/// The fewest requests in each of those minutes. Half as many can be a few visits, which pause for a minute by chance.
const DENSE_REQUESTS: u64 = 60;
/// For how many seconds such traffic must have been low.
const STOPPED_SECONDS: u64 = 60;

/// Traffic that has stopped, or has fallen to a small part.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RateDrop {
    /// When, in milliseconds since 1970.
    pub onset: u64,
    /// The requests a second until then.
    pub before: f64,
    /// The requests a second since; 0 if there were none.
    pub after: f64,
}

impl TrafficJudge {
    /// The drop of the rate of `series` after a long and dense past. Visits and batch jobs have none.
    pub fn stopped_traffic(&self, series: &Series<'_>, last_request: u64) -> Option<RateDrop> {
        let drop = self.rate_drop(series, last_request)?;
        let onset = drop.onset / 1000;
        let last_minute = onset.min(last_request / 1000) / 60;
        let is_dense =
            |minute: &u64| series.between(60 * minute, 60 * (minute + 1)).total().estimated >= DENSE_REQUESTS;
        // The traffic may have ended early in its last minute.
        let dense_minutes = (0..last_minute.saturating_sub(1)).rev().take_while(is_dense).count() as u64 + 1;
        // A long job is dense too, but the history has the silence before it.
        let known_minutes = last_minute.saturating_sub(self.complete_since / 60);
        let has_long_past = dense_minutes >= DENSE_MINUTES.max(3 * known_minutes / 4);
        (has_long_past && onset + STOPPED_SECONDS <= series.now).then_some(drop)
    }

    /// The drop of the rate of `series`, whose last request ended at `last_request`, in milliseconds since 1970. A short
    /// past is enough, so it only counts after a change. Only the complete part of the history can show a low rate.
    pub fn rate_drop(&self, series: &Series<'_>, last_request: u64) -> Option<RateDrop> {
        let complete_from = self.complete_since;
        let mut in_complete_part = 0;
        for interval in series.intervals {
            if interval.end() > complete_from {
                in_complete_part += interval.counts.total().estimated;
            }
        }
        let began = series.intervals.first()?.start;
        let totals: Vec<SampledCount> = series
            .intervals
            .iter()
            .map(|interval| interval.counts.total())
            .collect();
        let all: u64 = totals.iter().map(|total| total.estimated).sum();

        let mut best: Option<(f64, RateDrop)> = None;
        let mut before = SampledCount::default();
        for (index, (interval, total)) in series.intervals.iter().zip(&totals).enumerate() {
            before.add(*total);
            let split = interval.end().min(last_request / 1000);
            let low_from = split.max(complete_from);
            let low_seconds = series.now.saturating_sub(low_from);
            let is_usual = series.now.saturating_sub(split) > MAX_LOW_SECONDS;
            if split < began + STEADY_SECONDS || low_seconds < MIN_LOW_SECONDS || is_usual {
                continue;
            }
            let later_requests = (all - before.estimated).min(in_complete_part);
            let drop = RateDrop {
                onset: low_from * 1000,
                before: before.estimated as f64 / (split - began) as f64,
                after: later_requests as f64 / low_seconds as f64,
            };
            if drop.after * MIN_FACTOR > drop.before {
                continue;
            }

            let usual = ArrivalPattern::before(series.intervals, split, |counts| counts.total().estimated);
            let evidence = usual.evidence_of_drop(later_requests, low_seconds);
            let (earlier, later) = series.intervals.split_at(index + 1);
            if evidence >= DROP_EVIDENCE + self.tries(low_from).ln()
                && best.is_none_or(|(highest, _)| evidence > highest)
                && was_steady(earlier, drop, low_seconds)
                && !has_returned(later, drop)
            {
                best = Some((evidence, drop));
            }
        }
        best.map(|(_, drop)| drop)
    }
}

/// Whether `interval` has more requests than the rate after `drop` could explain.
fn is_busy(interval: &Interval, drop: RateDrop) -> bool {
    interval.counts.total().estimated as f64 * MIN_FACTOR > drop.before * interval.seconds as f64
}

/// Whether the `earlier` traffic lasted long enough, and never paused for nearly as long as `low_seconds`.
fn was_steady(earlier: &[Interval], drop: RateDrop, low_seconds: u64) -> bool {
    // A rate that falls back to an earlier level is the end of a peak, however long it stays there.
    let tolerated_pause = if drop.after > 0.0 { MIN_LOW_SECONDS } else { low_seconds } / 2;
    let mut busy_seconds = 0;
    let mut requests = 0;
    let mut pause_start = earlier.first().map_or(0, |first| first.start);
    for interval in earlier {
        if is_busy(interval, drop) {
            // A few requests that try the Route out before its traffic begins are no pause.
            if interval.start - pause_start > tolerated_pause && requests >= 10 {
                return false;
            }
            busy_seconds += interval.seconds;
            pause_start = interval.end();
        }
        requests += interval.counts.total().estimated;
    }
    busy_seconds >= STEADY_SECONDS
}

/// Whether the traffic is back in a stretch that ends with one of the last two of the `later` intervals. The last one
/// may have only begun.
fn has_returned(later: &[Interval], drop: RateDrop) -> bool {
    for (index, last) in later.iter().enumerate().rev().take(2) {
        let mut stretch = SampledCount::default();
        for first in later.iter().take(index + 1).rev() {
            stretch.add(first.counts.total());
            let usual = drop.before * last.end().saturating_sub(first.start) as f64;
            if stretch.logged >= 4 && 2.0 * stretch.estimated as f64 > usual {
                return true;
            }
        }
    }
    false
}
