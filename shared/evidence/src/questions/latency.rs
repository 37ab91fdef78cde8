//! Are requests slower than before, slower at one endpoint than at the others, or close to their timeout?

use std::borrow::Cow;
use std::fmt;

use super::series::{CLIENT_JOB_SECONDS, RISE_EVIDENCE, Rise, Series};
use super::shares::{Share, describe_milliseconds, is_at_least_percent};
use super::visits::ArrivalPattern;
use crate::cause::{Cause, CauseEffect};
use crate::history::{Interval, Latencies, SampledCount, TrafficCounts};
use crate::judge::TrafficJudge;
use crate::requests::MIN_STREAK;

/// The factor by which a percentile has to rise.
const MIN_FACTOR: u64 = 3;
/// The percentiles that are compared, each with the milliseconds by which it has to rise. A tail is noisier.
const PERCENTILES: [(u64, u64); 4] = [(50, 100), (90, 250), (99, 500), (10, 100)];
/// The lowest time that counts as slow, in milliseconds.
const LOWEST_THRESHOLD: u64 = 96;
/// The fraction of the requests that has to become slow.
const MIN_GAIN: f64 = 0.01;
/// For how many seconds a healthy backend may be slow, as during a garbage collection or a warm-up.
const HICCUP_SECONDS: u64 = 30;

/// A percentile that has risen severalfold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LatencyRise {
    /// 50 for the median.
    pub percentile: u64,
    /// Its earlier value, in milliseconds.
    pub before: u64,
    /// Its later value.
    pub after: u64,
}

impl LatencyRise {
    fn between(before: &Latencies, after: &Latencies) -> Option<Self> {
        for (percentile, min_milliseconds) in PERCENTILES {
            let rise = Self {
                percentile,
                before: before.percentile(percentile)?,
                after: after.percentile(percentile)?,
            };
            if rise.after >= (MIN_FACTOR * rise.before).max(rise.before + min_milliseconds) {
                return Some(rise);
            }
        }
        None
    }

    /// `the median` or `the 90th percentile`.
    pub fn measure(&self) -> String {
        match self.percentile {
            50 => "the median".to_owned(),
            other => format!("the {other}th percentile"),
        }
    }
}

impl fmt::Display for LatencyRise {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let before = describe_milliseconds(self.before);
        let after = describe_milliseconds(self.after);
        write!(formatter, "{} rose from {before} to {after}", self.measure())
    }
}

/// Requests that have become slower.
#[derive(Clone, Debug)]
pub struct Slowdown {
    /// When, and the requests before and since.
    pub rise: Rise,
    /// By how much.
    pub latency: LatencyRise,
}

/// The times that `latencies` reach, each twice the one before. A severalfold rise crosses one of them.
fn thresholds(latencies: &Latencies) -> impl Iterator<Item = u64> {
    let slowest = latencies.percentile(100).unwrap_or_default();
    let doubling = std::iter::successors(Some(LOWEST_THRESHOLD), |threshold| threshold.checked_mul(2));
    doubling.take_while(move |threshold| *threshold <= slowest)
}

/// The requests that took `threshold` or longer, and the faster ones. An error isn't a fast response, so the end of an
/// outage or of a scan is no slowdown.
fn slow_share(threshold: u64, counts: &TrafficCounts) -> Share {
    let timed = counts.latencies.count();
    let slow = counts.latencies.at_least(threshold);
    let mut errors = 0;
    for (outcome, count) in &counts.others {
        if outcome.status >= 400 || matches!(outcome.cause.effect(), CauseEffect::Failure | CauseEffect::Refusal) {
            errors += count.estimated;
        }
    }
    let fast = timed.estimated.saturating_sub(slow).saturating_sub(errors);
    let with_entries = |estimated: u64| SampledCount {
        estimated,
        logged: estimated.saturating_mul(timed.logged).div_ceil(timed.estimated.max(1)),
    };
    Share {
        part: with_entries(slow),
        rest: with_entries(fast),
    }
}

/// Whether `earlier` had less than half the successes of `present`. A backend rejects a request faster than it serves it.
fn served_far_less(earlier: &TrafficCounts, present: &TrafficCounts) -> bool {
    let fraction = |counts: &TrafficCounts| counts.succeeded.estimated as f64 / counts.total().estimated.max(1) as f64;
    2.0 * fraction(earlier) < fraction(present)
}

/// The rise of the latency from `before` to `after`, if it is large and no accident.
pub(super) fn latency_rise(before: &TrafficCounts, after: &TrafficCounts, min_evidence: f64) -> Option<LatencyRise> {
    let has_risen = |threshold: u64| {
        let earlier = slow_share(threshold, before);
        let later = slow_share(threshold, after);
        later.odds() >= 4.0 * earlier.odds() && later.evidence_above(earlier) >= min_evidence
    };
    let rise = LatencyRise::between(&before.latencies, &after.latencies)?;
    (!served_far_less(before, after) && thresholds(&after.latencies).any(has_risen)).then_some(rise)
}

/// Whether only new, short bursts of requests show `rise`. A quiet Route has too few requests after a burst to show that the
/// rise has ended, and a job whose earlier run isn't in the history has no latency to compare with.
fn is_only_in_bursts(series: &Series<'_>, rise: &Rise, usual: ArrivalPattern) -> bool {
    let onset = series.intervals.partition_point(|interval| interval.start < rise.onset);
    let (earlier, since_onset) = series.intervals.split_at(onset);
    // If bursts are usual, the rise compares like with like.
    if earlier.iter().any(|interval| usual.is_burst(interval)) {
        return false;
    }
    let bursts: Vec<&Interval> = since_onset.iter().filter(|interval| usual.is_burst(interval)).collect();
    let burst_seconds: u64 = bursts.iter().map(|burst| burst.seconds).sum();
    if bursts.is_empty() || burst_seconds >= CLIENT_JOB_SECONDS.max(rise.end.saturating_sub(rise.onset) / 2) {
        return false;
    }

    let mut between_bursts = TrafficCounts::default();
    for interval in since_onset {
        // The intervals beside a burst have its first and last requests.
        let touches = |burst: &&Interval| burst.start <= interval.end() && interval.start <= burst.end();
        if !bursts.iter().any(touches) {
            between_bursts.add(&interval.counts);
        }
    }
    latency_rise(&rise.before, &between_bursts, RISE_EVIDENCE).is_none()
}

/// Recent requests that were answered shortly before their timeout.
#[derive(Clone, Copy, Debug)]
pub struct NearTimeout {
    /// How many there were.
    pub near: u64,
    /// Among how many requests.
    pub total: u64,
    /// The start of the interval in which their share rose, in seconds since 1970.
    pub onset: Option<u64>,
}

impl TrafficJudge {
    /// Whether any recent request of `series` took long enough to be a part of a slowdown.
    pub fn has_slow_requests(series: &Series<'_>) -> bool {
        thresholds(&series.recent().latencies).next().is_some()
    }

    /// The slowdown of `series` against its own past.
    pub fn slowdown(&self, series: &Series<'_>) -> Option<Slowdown> {
        let recent = series.recent();
        thresholds(&recent.latencies).next()?;
        let is_comparable = |interval: &Interval| !served_far_less(&interval.counts, &recent);
        let mut comparable = Cow::Borrowed(series.intervals);
        if !comparable.iter().all(is_comparable) {
            comparable.to_mut().retain(is_comparable);
        }
        let series = Series {
            intervals: &comparable,
            ..*series
        };

        let mut best: Option<Slowdown> = None;
        for threshold in thresholds(&recent.latencies) {
            // Slow requests on top of the usual ones are another kind of request, such as a batch job.
            if let Some(rise) = series.find_rise(self, MIN_GAIN, |counts| slow_share(threshold, counts))
                && !(rise.is_extra_traffic && rise.fraction >= 0.2 && !rise.has_displaced_others)
                && let Some(latency) = LatencyRise::between(&rise.before.latencies, &rise.present.latencies)
                && !self.may_be_passing(&series, &rise, latency)
                && best.as_ref().is_none_or(|best| rise.evidence > best.rise.evidence)
            {
                best = Some(Slowdown { rise, latency });
            }
        }
        best
    }

    /// Whether `rise` is as short as a hiccup or, if additional requests can explain it, as a batch job.
    fn may_be_passing(&self, series: &Series<'_>, rise: &Rise, latency: LatencyRise) -> bool {
        if !self.suspects_clients(rise.onset) {
            return false;
        }
        let seconds = rise.end.min(series.now).saturating_sub(rise.onset);
        let usual = ArrivalPattern::before(series.intervals, rise.onset, |counts| counts.total().estimated);
        let has_more_requests =
            series.between(rise.onset, rise.end).total().estimated as f64 > 1.5 * usual.expected_in(seconds);
        let may_be_batch = has_more_requests || (latency.percentile != 50 && !self.follows_change(rise.onset));
        let longest = if may_be_batch {
            CLIENT_JOB_SECONDS
        } else {
            HICCUP_SECONDS
        };
        let comes_with_jobs = has_more_requests && (rise.is_intermittent || is_only_in_bursts(series, rise, usual));
        seconds < longest || comes_with_jobs
    }

    /// How much slower the recent requests of `endpoint` are than `siblings`, those of the other endpoints of its backend.
    pub fn slower_than_siblings(&self, endpoint: &Series<'_>, siblings: &TrafficCounts) -> Option<LatencyRise> {
        let recent_start = endpoint.recent_start()?;
        let rise = latency_rise(
            siblings,
            &endpoint.recent(),
            RISE_EVIDENCE + self.tries(recent_start).ln(),
        )?;

        // It has to last, and the latest requests have to show it too.
        let is_slow = |interval: &Interval| interval.counts.latencies.at_least(rise.after / 2) > 0;
        let mut recent = endpoint.intervals.to_vec();
        recent.retain(|interval| interval.start >= recent_start);
        let first_slow = recent.iter().find(|interval| is_slow(interval))?;
        let last_slow = recent.iter().rfind(|interval| is_slow(interval))?;
        let during = slow_share(rise.after / 2, &endpoint.between(first_slow.start, last_slow.end()));
        let since = slow_share(rise.after / 2, &endpoint.between(last_slow.end(), u64::MAX));
        let is_over = during.evidence_above(since) >= 5.5;
        (last_slow.start >= first_slow.start + 10 && !is_over).then_some(rise)
    }

    /// The recent requests that nearly took the `timeout`, in milliseconds, if they are many. Long polls do that by design,
    /// so their share must have risen, or some must have exceeded it.
    pub fn near_timeout(&self, series: &Series<'_>, timeout: u64) -> Option<NearTimeout> {
        let timed_out = |counts: &TrafficCounts| -> u64 {
            let timeouts = counts.others.iter().filter(|(key, _)| key.cause == Cause::RouteTimeout);
            timeouts.map(|(_, count)| count.estimated).sum()
        };
        let threshold = timeout.saturating_mul(4) / 5;
        let recent = series.recent();
        let near = recent.latencies.at_least(threshold).saturating_sub(timed_out(&recent));
        let total = recent.total().estimated;

        if near < MIN_STREAK as u64 || !is_at_least_percent(near, total, 5) {
            return None;
        }

        let rise = series.find_rise(self, MIN_GAIN, |counts| slow_share(threshold, counts));
        let exceeded = timed_out(&series.between(series.now.saturating_sub(120), u64::MAX));
        let onset = rise.map(|rise| rise.onset);
        // Requests that time out together with as many that nearly do are a timeout, and no sign of one to come.
        (onset.is_some() || (1..near).contains(&exceeded)).then_some(NearTimeout { near, total, onset })
    }
}
