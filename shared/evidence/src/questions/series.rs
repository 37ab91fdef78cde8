//! The intervals of a rule, backend, endpoint or listener, and the search for the time when a share of them rose.

use super::shares::Share;
use crate::history::{Interval, TrafficCounts};
use crate::requests::WINDOW_SECONDS;

/// The least time that a rise is compared with, in seconds.
const MIN_PAST_SECONDS: u64 = 20;
/// The fewest logged requests that a rise is compared with.
const MIN_PAST_REQUESTS: u64 = 15;
/// How long a rise has to last, in seconds. A shorter one is a hiccup.
const MIN_RISE_SECONDS: u64 = 10;
/// The factor by which the odds have to rise.
const MIN_ODDS_RATIO: f64 = 4.0;
/// The evidence that a rise needs. It is high, because each query tries many times, outcomes and thresholds.
pub(super) const RISE_EVIDENCE: f64 = 8.0;
/// The evidence that a lull within a rise needs.
const LULL_EVIDENCE: f64 = 5.5;

/// The past of one object.
#[derive(Clone, Copy, Debug)]
pub struct Series<'i> {
    /// The intervals that had requests, the oldest first.
    pub intervals: &'i [Interval],
    /// The time of the query, in seconds since 1970.
    pub now: u64,
    /// How many successes each logged one stands for at present; 0 or 1 if the log is complete.
    pub sampling: u64,
}

/// One interval, as a question divides it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Slice {
    pub(super) start: u64,
    pub(super) end: u64,
    pub(super) share: Share,
}

pub(super) fn sum(slices: &[Slice]) -> Share {
    let mut sum = Share::default();
    for slice in slices {
        sum.add(slice.share);
    }
    sum
}

/// A share that has risen, and is still high.
#[derive(Clone, Debug)]
pub struct Rise {
    /// The start of the interval in which it rose, in seconds since 1970.
    pub onset: u64,
    /// The requests before that.
    pub before: TrafficCounts,
    /// The recent requests since then.
    pub present: TrafficCounts,
    /// Whether it comes and goes.
    pub(super) is_intermittent: bool,
    /// Whether its requests came on top of the usual traffic.
    pub(super) is_extra_traffic: bool,
    /// Whether the other requests have become rarer.
    pub(super) has_displaced_others: bool,
    /// The share since the onset.
    pub(super) fraction: f64,
    pub(super) evidence: f64,
}

/// The high intervals after an onset, and the lulls that are too clear to be chance.
struct Course {
    /// The start of the last high interval.
    last_high: u64,
    /// The end of that interval.
    end: u64,
    /// The longest lull between high intervals, in seconds.
    longest_lull: u64,
    /// The longest time from one high interval to the next across a likely lull, in seconds.
    longest_period: u64,
    /// Whether a lull follows the last high interval.
    ends_in_lull: bool,
}

impl Series<'_> {
    /// The sum of the intervals that begin at or after `from`, and before `until`.
    pub fn between(&self, from: u64, until: u64) -> TrafficCounts {
        let mut sum = TrafficCounts::default();
        for interval in self.intervals {
            if (from..until).contains(&interval.start) {
                sum.add(&interval.counts);
            }
        }
        sum
    }

    /// When the recent intervals begin; `None` if there are none. They end with the last request, so a verdict doesn't
    /// change while nothing arrives.
    pub(super) fn recent_start(&self) -> Option<u64> {
        let last = self.intervals.last()?;
        let is_recent = last.end() + WINDOW_SECONDS > self.now;
        is_recent.then(|| last.end().saturating_sub(WINDOW_SECONDS).min(last.start))
    }

    /// The sum of the recent intervals.
    pub fn recent(&self) -> TrafficCounts {
        self.between(self.recent_start().unwrap_or(u64::MAX), u64::MAX)
    }

    /// The intervals in which `divide` finds any request.
    pub(super) fn slices(&self, divide: impl Fn(&TrafficCounts) -> Share) -> Vec<Slice> {
        let mut slices = Vec::new();
        for interval in self.intervals {
            let share = divide(&interval.counts);
            if share.total() > 0 {
                slices.push(Slice {
                    start: interval.start,
                    end: interval.end(),
                    share,
                });
            }
        }
        slices
    }

    /// The likeliest rise, by at least the fraction `min_gain`, of the share that `divide` gives. Each interval is tried
    /// as the onset, so a long fault is still compared with the time before it.
    pub(super) fn find_rise(&self, min_gain: f64, divide: impl Fn(&TrafficCounts) -> Share) -> Option<Rise> {
        let slices = self.slices(divide);
        let first_start = slices.first()?.start;
        let all = sum(&slices);

        let mut candidates = Vec::new();
        let mut before = Share::default();
        for (index, slice) in slices.iter().enumerate() {
            let after = all.without(before);
            let has_past = slice.start >= first_start + MIN_PAST_SECONDS && before.logged() >= MIN_PAST_REQUESTS;
            let has_lasted = slice.start + MIN_RISE_SECONDS <= self.now;
            let is_far_higher =
                after.fraction() >= before.fraction() + min_gain && after.odds() >= MIN_ODDS_RATIO * before.odds();
            if has_past && has_lasted && is_far_higher {
                candidates.push((after.evidence_above(before, self.sampling), index));
            }
            before.add(slice.share);
        }

        candidates.retain(|(evidence, _)| *evidence >= RISE_EVIDENCE);
        candidates.sort_by(|(left, _), (right, _)| right.total_cmp(left));
        candidates.into_iter().find_map(|(evidence, index)| {
            let (earlier, later) = slices.split_at_checked(index)?;
            self.confirm(earlier, later, evidence)
        })
    }

    /// The rise from `earlier` to `later`, unless it is over, or a part of a pattern that repeats.
    fn confirm(&self, earlier: &[Slice], later: &[Slice], evidence: f64) -> Option<Rise> {
        let before = sum(earlier);
        let after = sum(later);
        let high = before.fraction() + (after.fraction() - before.fraction()) / 4.0;
        let onset = later.first().filter(|first| first.share.fraction() > high)?.start;
        let course = self.course(later, high);

        let recent_start = self.recent_start()?.max(onset);
        let (_, recent) = later.split_at(later.partition_point(|slice| slice.start < recent_start));
        let last_lull = later.last()?.end.min(self.now).saturating_sub(course.end);
        let is_over = course.ends_in_lull && 2 * last_lull >= 3 * course.longest_period;
        if course.last_high == onset || is_over || sum(recent).fraction() <= high {
            return None;
        }

        // A calm past that is hardly longer than the lulls since then was one of those lulls.
        let past_seconds = onset.saturating_sub(earlier.first()?.start);
        let (raised, _) = later.split_at(later.partition_point(|slice| slice.start < course.end));
        if 2 * past_seconds < 3 * course.longest_lull || has_seen(earlier, sum(raised), course.end - onset) {
            return None;
        }

        let expected = expected_counts(earlier, later.last()?.end.min(self.now).saturating_sub(onset));
        let added = after.total() as f64 - expected.total;
        let excess = after.total() as f64 * (after.fraction() - before.fraction());
        Some(Rise {
            onset,
            before: self.between(0, onset),
            present: self.between(recent_start, u64::MAX),
            is_intermittent: course.longest_lull > 0,
            is_extra_traffic: added >= expected.noise.max(excess / 2.0) && added <= 1.5 * excess + expected.noise,
            has_displaced_others: (after.rest.estimated as f64) < expected.rest - expected.noise,
            fraction: after.fraction(),
            evidence,
        })
    }

    /// The course of `slices`, which begin with one whose fraction is above `high`.
    fn course(&self, slices: &[Slice], high: f64) -> Course {
        let all = sum(slices);
        let evidence_of = |lull: Share| all.without(lull).evidence_above(lull, self.sampling);
        let mut course = Course {
            last_high: 0,
            end: 0,
            longest_lull: 0,
            longest_period: 0,
            ends_in_lull: false,
        };
        let mut lull = Share::default();
        for slice in slices {
            if slice.share.fraction() <= high {
                lull.add(slice.share);
                continue;
            }
            let evidence = evidence_of(lull);
            if 2.0 * evidence >= LULL_EVIDENCE {
                course.longest_period = course.longest_period.max(slice.end.saturating_sub(course.end));
            }
            if evidence >= LULL_EVIDENCE {
                course.longest_lull = course.longest_lull.max(slice.start.saturating_sub(course.end));
            }
            lull = Share::default();
            course.last_high = slice.start;
            course.end = slice.end;
        }
        course.ends_in_lull = evidence_of(lull) >= LULL_EVIDENCE;
        course
    }
}

/// Whether `earlier` has a stretch of `seconds` that was nearly as high as `raised`.
fn has_seen(earlier: &[Slice], raised: Share, seconds: u64) -> bool {
    let usual = sum(earlier).fraction();
    for (index, first) in earlier.iter().enumerate() {
        // A long interval dilutes a short burst, which then only shows as an excess.
        let excess = first.share.part.estimated as f64 - 2.0 * usual * first.share.total() as f64;
        if first.end - first.start > seconds && 3.0 * excess > raised.part.estimated as f64 {
            return true;
        }

        let mut stretch = Share::default();
        for slice in earlier.iter().skip(index) {
            if slice.start >= first.start + seconds {
                break;
            }
            stretch.add(slice.share);
        }
        // A stretch with few requests has a high share by chance.
        stretch.rest.estimated += (raised.total() / 2).saturating_sub(stretch.total());
        if 2.0 * stretch.odds() > raised.odds() {
            return true;
        }
    }
    false
}

/// How many requests a period would have at an earlier rate.
struct ExpectedCounts {
    total: f64,
    rest: f64,
    /// Three standard deviations of the total.
    noise: f64,
}

/// The counts of `seconds` at the rate of `earlier`. Its first interval is left out, since traffic began within it.
fn expected_counts(earlier: &[Slice], seconds: u64) -> ExpectedCounts {
    let [first, full @ .., last] = earlier else {
        return ExpectedCounts {
            total: 0.0,
            rest: 0.0,
            noise: f64::INFINITY,
        };
    };
    let mut share = sum(full);
    share.add(last.share);
    let scale = seconds as f64 / last.end.saturating_sub(first.end).max(1) as f64;
    let total = share.total() as f64 * scale;
    let weight = share.total() as f64 / share.logged().max(1) as f64;
    ExpectedCounts {
        total,
        rest: share.rest.estimated as f64 * scale,
        noise: 3.0 * (total * weight * (1.0 + scale)).sqrt(),
    }
}
