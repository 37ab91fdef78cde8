//! Finds the periods in which requests failed, were refused more than usual, or were slow.

use std::collections::BTreeSet;

use gateway_evidence::cause::CauseEffect;
use gateway_evidence::history::{EndpointSeries, Interval, OutcomeKey, TrafficCounts};
use gateway_evidence::questions::describe_milliseconds;
use gateway_evidence::requests::WINDOW_SECONDS;
use gateway_findings::report::ReportedObject;
use gateway_findings::words::list;

use super::document::{Incident, IncidentKind};
use super::series::{count_of, is_unserved, outcomes, sum, timestamp};
use crate::traffic::Unit;

/// Bad intervals that are less than this many seconds apart are one incident.
const MIN_PAUSE_SECONDS: u64 = 10;

/// How many logged requests show what is usual.
const MIN_USUAL_REQUESTS: u64 = 20;

/// How many logged requests an incident needs, unless they are failures.
const MIN_AFFECTED: u64 = 5;

/// A share or a latency is unusual from this multiple of the usual one.
const UNUSUAL_FACTOR: u64 = 3;

/// It also has to be this many percentage points higher.
const MIN_RISE_PERCENT: u64 = 10;

/// Or this many milliseconds.
const MIN_RISE_MILLISECONDS: u64 = 200;

/// The last hour of one row.
pub(super) struct RowHistory<'r> {
    pub(super) object: &'r ReportedObject,
    pub(super) unit: Unit,
    /// Its intervals, the oldest first.
    pub(super) intervals: &'r [Interval],
    /// The same requests by endpoint, in intervals that may be longer.
    pub(super) series: &'r [EndpointSeries],
    /// The time of the query, in seconds since 1970.
    pub(super) now: u64,
}

/// The requests that make an interval bad.
#[derive(Clone, Copy)]
enum Affected {
    Failures,
    Outcome(OutcomeKey),
    /// Those that took at least this many milliseconds.
    Slow(u64),
}

impl Affected {
    /// How many of `counts` they are.
    fn count(self, counts: &TrafficCounts) -> u64 {
        match self {
            Self::Failures => counts.with_effect(CauseEffect::Failure).estimated,
            Self::Outcome(outcome) => counts.others.get(&outcome).map_or(0, |count| count.estimated),
            Self::Slow(milliseconds) => counts.latencies.at_least(milliseconds),
        }
    }

    /// Their share of `counts`, in percent.
    fn percent(self, counts: &TrafficCounts) -> u64 {
        self.count(counts).saturating_mul(100) / counts.total().estimated.max(1)
    }
}

/// Whether `percent` is far above the `usual` share.
fn is_unusual(percent: u64, usual: u64) -> bool {
    // A share that is usually high can't triple.
    percent >= (usual * UNUSUAL_FACTOR + MIN_RISE_PERCENT).min(usual + 50)
}

/// The sums of consecutive `intervals`, each with enough requests to show what is usual.
fn samples(intervals: &[Interval]) -> Vec<TrafficCounts> {
    let mut samples = Vec::new();
    let mut sample = TrafficCounts::default();
    for interval in intervals {
        sample.add(&interval.counts);
        if sample.total().logged >= MIN_USUAL_REQUESTS {
            samples.push(std::mem::take(&mut sample));
        }
    }
    samples
}

/// The runs of `intervals` for which `is_bad` holds, each as the start of its first interval and the end of its last.
fn bad_periods(intervals: &[Interval], is_bad: impl Fn(&TrafficCounts) -> bool) -> Vec<(u64, u64)> {
    let mut periods: Vec<(u64, u64)> = Vec::new();
    for interval in intervals.iter().filter(|interval| is_bad(&interval.counts)) {
        match periods.last_mut() {
            Some((_, end)) if interval.start < *end + MIN_PAUSE_SECONDS => *end = interval.end(),
            _ => periods.push((interval.start, interval.end())),
        }
    }
    periods
}

/// The counts of the `intervals` that overlap a period.
fn during(intervals: &[Interval], (start, end): (u64, u64)) -> TrafficCounts {
    sum(intervals
        .iter()
        .filter(|interval| interval.start < end && interval.end() > start))
}

/// The periods in which the `affected` requests had a far larger share than at other times.
fn unusual_periods(intervals: &[Interval], samples: &[TrafficCounts], affected: Affected) -> Vec<(u64, u64)> {
    let Some(lowest) = samples.iter().map(|sample| affected.percent(sample)).min() else {
        return Vec::new();
    };
    let mut periods = bad_periods(intervals, |counts| is_unusual(affected.percent(counts), lowest));

    // The lowest share may be chance, so each period also has to stand out from the others.
    periods.retain(|period| {
        let counts = during(intervals, *period);
        let total = counts.total();
        let logged = affected.count(&counts).saturating_mul(total.logged) / total.estimated.max(1);
        let earlier = during(intervals, (0, period.0));
        let later = during(intervals, (period.1, u64::MAX));
        let stands_out = |others: &TrafficCounts| {
            others.total().logged >= MIN_USUAL_REQUESTS
                && is_unusual(affected.percent(&counts), affected.percent(others))
        };
        logged >= MIN_AFFECTED && (stands_out(&earlier) || stands_out(&later))
    });
    periods
}

impl RowHistory<'_> {
    /// Its incidents that end after `from`, in seconds since 1970.
    pub(super) fn incidents(&self, from: u64) -> Vec<Incident> {
        let intervals = self.intervals;
        let samples = samples(intervals);

        let mut found = Vec::new();
        for period in bad_periods(intervals, |counts| Affected::Failures.count(counts) > 0) {
            found.push((Affected::Failures, period));
        }
        let all = sum(intervals);
        let mut others: Vec<Affected> = Vec::new();
        for outcome in all.others.keys().filter(|outcome| is_unserved(**outcome)) {
            others.push(Affected::Outcome(*outcome));
        }
        if let Some(fastest) = samples
            .iter()
            .filter_map(|sample| sample.latencies.percentile(50))
            .min()
        {
            others.push(Affected::Slow(fastest * UNUSUAL_FACTOR + MIN_RISE_MILLISECONDS));
        }
        for affected in others {
            for period in unusual_periods(intervals, &samples, affected) {
                found.push((affected, period));
            }
        }

        found.retain(|(_, (_, end))| *end > from);
        let incidents = found
            .into_iter()
            .filter_map(|(affected, period)| self.incident(affected, period));
        incidents.collect()
    }

    fn incident(&self, affected: Affected, period: (u64, u64)) -> Option<Incident> {
        let intervals = self.intervals;
        let counts = during(intervals, period);
        let (kind, what) = match affected {
            Affected::Failures => (IncidentKind::Failed, describe_failures(&counts)),
            Affected::Outcome(outcome) => {
                let words = outcomes(&counts, |other| other == outcome).into_iter();
                (IncidentKind::Unserved, list(words.map(|words| words.outcome), "or"))
            }
            Affected::Slow(milliseconds) => (IncidentKind::Slow, describe_slowness(&counts, milliseconds)),
        };

        let count = affected.count(&counts);
        let total = counts.total();
        let about = if total.is_sampled() { "about " } else { "" };
        let place = self.place(affected, period);
        let (start, end) = period;
        let is_latest = intervals.last().is_some_and(|last| last.end() <= end);
        Some(Incident {
            from: timestamp(start * 1000)?,
            to: timestamp(end.min(self.now) * 1000)?,
            interval_seconds: intervals.iter().find(|interval| interval.start == start)?.seconds,
            ongoing: is_latest && end + WINDOW_SECONDS > self.now,
            kind,
            object: self.object.clone(),
            count,
            text: format!(
                "{about}{count} of {} {what}{place}",
                count_of(self.unit, total.estimated)
            ),
        })
    }

    /// `, all at Service shop/cart`, if the row had several backends or endpoints and only one of them was affected.
    fn place(&self, affected: Affected, period: (u64, u64)) -> String {
        let mut backends = BTreeSet::new();
        let mut affected_backends = BTreeSet::new();
        let mut endpoints = BTreeSet::new();
        let mut affected_endpoints = BTreeSet::new();
        for series in self.series {
            let counts = during(&series.intervals, period);
            if counts.total().logged > 0 {
                backends.insert(&series.backend);
                endpoints.insert(series.endpoint.as_str());
            }
            if affected.count(&counts) > 0 {
                affected_backends.insert(&series.backend);
                affected_endpoints.insert(series.endpoint.as_str());
            }
        }

        if backends.len() > 1
            && affected_backends.len() == 1
            && let Some(Some(backend)) = affected_backends.first()
        {
            return format!(", all at {backend}");
        }
        match affected_endpoints.first() {
            Some(endpoint) if endpoints.len() > 1 && affected_endpoints.len() == 1 && !endpoint.is_empty() => {
                format!(", all at {endpoint}")
            }
            _ => String::new(),
        }
    }
}

/// `got 500 (from the backend)`, or `failed: 20 got … and 6 got …`.
fn describe_failures(counts: &TrafficCounts) -> String {
    let failures = outcomes(counts, |outcome| outcome.cause.is_failure());
    if let [only] = failures.as_slice() {
        return only.outcome.clone();
    }
    let parts = failures
        .iter()
        .map(|failure| format!("{} {}", failure.count, failure.outcome));
    format!("failed: {}", list(parts, "and"))
}

/// `were slow and took about 4.1 s`, for the requests that took at least `threshold` milliseconds.
fn describe_slowness(counts: &TrafficCounts, threshold: u64) -> String {
    let faster = counts.latencies.count().estimated - counts.latencies.at_least(threshold);
    let middle = faster + counts.latencies.at_least(threshold).div_ceil(2);
    let mut seen = 0;
    let mut median = threshold;
    for (milliseconds, count) in counts.latencies.buckets() {
        seen += count;
        if seen >= middle {
            median = milliseconds;
            break;
        }
    }
    format!("were slow and took about {}", describe_milliseconds(median))
}
