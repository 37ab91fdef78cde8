//! The intervals of a rule, backend, endpoint or listener, and the search for the time when a share of them rose.

use super::shares::Share;
use super::visits::ArrivalPattern;
use crate::history::{Interval, TrafficCounts};
use crate::judge::TrafficJudge;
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
/// For how many seconds a scanner or a batch job is assumed to work on one Route.
pub(super) const CLIENT_JOB_SECONDS: u64 = 5 * 60;

/// The past of one object.
#[derive(Clone, Copy, Debug)]
pub struct Series<'i> {
    /// The intervals that had requests, the oldest first.
    pub intervals: &'i [Interval],
    /// The time of the query, in seconds since 1970.
    pub now: u64,
    /// Not read: the counts are exact.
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
    /// The end of its last high interval.
    pub(crate) end: u64,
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
struct HighEpisode {
    /// The end of the last high interval.
    end: u64,
    /// The longest lull between high intervals, in seconds.
    longest_lull: u64,
    /// The longest time from one high interval to the next across a likely lull, in seconds.
    longest_period: u64,
    /// Whether a lull follows the last high interval.
    ends_in_lull: bool,
}

impl<'i> Series<'i> {
    /// `intervals` as of the second `now`.
    #[doc(hidden)]
    pub const fn new(intervals: &'i [Interval], now: u64) -> Self {
        Self {
            intervals,
            now,
            sampling: 1,
        }
    }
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
    pub(super) fn find_rise(
        &self,
        judge: &TrafficJudge,
        min_gain: f64,
        divide: impl Fn(&TrafficCounts) -> Share,
    ) -> Option<Rise> {
        self.rise_in(&self.slices(divide), judge, min_gain)
    }

    /// The likeliest rise in `slices`. Once a rise has ended, later requests must be a rise without it, so that a few
    /// stray ones don't revive it.
    fn rise_in(&self, slices: &[Slice], judge: &TrafficJudge, min_gain: f64) -> Option<Rise> {
        let rise = self.likeliest_rise(slices, judge, min_gain)?;
        let (earlier, later) = slices.split_at(slices.partition_point(|slice| slice.start < rise.onset));
        if let Some(calm) = self.calm_end(later, sum(earlier).fraction() + min_gain) {
            self.rise_in(&[earlier, calm].concat(), judge, min_gain)?;
        }
        Some(rise)
    }

    /// The likeliest end of `slices` that has all recent requests, a fraction below `limit`, and a clearly lower fraction
    /// than the slices before it.
    fn calm_end<'s>(&self, slices: &'s [Slice], limit: f64) -> Option<&'s [Slice]> {
        let recent_start = self.recent_start()?;
        let all = sum(slices);
        let mut raised = Share::default();
        let mut best = None;
        let mut needed = LULL_EVIDENCE;
        for (index, slice) in slices.iter().enumerate() {
            let calm = all.without(raised);
            let evidence = raised.evidence_above(calm);
            if slice.start <= recent_start && calm.fraction() < limit && evidence >= needed {
                best = slices.get(index..);
                needed = evidence;
            }
            raised.add(slice.share);
        }
        best
    }

    /// The rise with the most evidence among those that [`Self::confirm`] accepts.
    fn likeliest_rise(&self, slices: &[Slice], judge: &TrafficJudge, min_gain: f64) -> Option<Rise> {
        let first_start = slices.first()?.start;
        let all = sum(slices);

        let mut candidates = Vec::new();
        let mut before = Share::default();
        for (index, slice) in slices.iter().enumerate() {
            let after = all.without(before);
            let has_past = slice.start >= first_start + MIN_PAST_SECONDS && before.logged() >= MIN_PAST_REQUESTS;
            let has_lasted = slice.start + MIN_RISE_SECONDS <= self.now;
            let is_far_higher =
                after.fraction() >= before.fraction() + min_gain && after.odds() >= MIN_ODDS_RATIO * before.odds();
            if has_past && has_lasted && is_far_higher {
                candidates.push((after.evidence_above(before), index));
            }
            before.add(slice.share);
        }

        candidates.retain(|(evidence, _)| *evidence >= RISE_EVIDENCE);
        candidates.sort_by(|(left, _), (right, _)| right.total_cmp(left));
        candidates.into_iter().find_map(|(evidence, index)| {
            let (earlier, later) = slices.split_at_checked(index)?;
            let onset = later.first()?.start;
            let arrivals = ArrivalPattern::before(self.intervals, onset, |counts| counts.total().estimated);
            if evidence / arrivals.visit_size() < RISE_EVIDENCE + judge.tries(onset).ln() {
                return None;
            }
            self.confirm(earlier, later, evidence)
        })
    }

    /// The rise from `earlier` to `later`, unless it is over, or a part of a pattern that repeats.
    fn confirm(&self, earlier: &[Slice], later: &[Slice], evidence: f64) -> Option<Rise> {
        let before = sum(earlier);
        let after = sum(later);
        let high = before.fraction() + (after.fraction() - before.fraction()) / 4.0;
        let onset = later.first().filter(|first| first.share.fraction() > high)?.start;
        let episode = self.episode(later, high);

        let recent_start = self.recent_start()?.max(onset);
        let (_, recent) = later.split_at(later.partition_point(|slice| slice.start < recent_start));
        let last_lull = later.last()?.end.min(self.now).saturating_sub(episode.end);
        let is_over = episode.ends_in_lull && 2 * last_lull >= 3 * episode.longest_period;
        if episode.end < onset + MIN_RISE_SECONDS || is_over || sum(recent).fraction() <= high {
            return None;
        }

        // A calm past that is hardly longer than the lulls since then was one of those lulls.
        let past_seconds = onset.saturating_sub(earlier.first()?.start);
        let (raised, _) = later.split_at(later.partition_point(|slice| slice.start < episode.end));
        if 2 * past_seconds < 3 * episode.longest_lull || has_seen(earlier, sum(raised), episode.end - onset) {
            return None;
        }

        let expected = expected_counts(earlier, later.last()?.end.min(self.now).saturating_sub(onset));

        Some(Rise {
            onset,
            before: self.between(0, onset),
            present: self.between(recent_start, u64::MAX),
            is_intermittent: episode.longest_lull > 0,
            end: episode.end,
            is_extra_traffic: expected.is_exceeded_only_by_part(before, after),
            has_displaced_others: expected.is_rest_missing(after),
            fraction: after.fraction(),
            evidence,
        })
    }

    /// The episode of `slices`, which begin with one whose fraction is above `high`.
    fn episode(&self, slices: &[Slice], high: f64) -> HighEpisode {
        let all = sum(slices);
        let evidence_of = |lull: Share| all.without(lull).evidence_above(lull);
        let mut episode = HighEpisode {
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
                episode.longest_period = episode.longest_period.max(slice.end.saturating_sub(episode.end));
            }
            if evidence >= LULL_EVIDENCE {
                episode.longest_lull = episode.longest_lull.max(slice.start.saturating_sub(episode.end));
            }
            lull = Share::default();

            episode.end = slice.end;
        }
        episode.ends_in_lull = evidence_of(lull) >= LULL_EVIDENCE;
        episode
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
pub(super) struct ExpectedCounts {
    total: f64,
    rest: f64,
    /// Three standard deviations of the total.
    noise: f64,
}

impl ExpectedCounts {
    /// The counts of `seconds`, at the rate that `earlier` had in `earlier_seconds`.
    pub(super) fn new(earlier: Share, earlier_seconds: u64, seconds: u64) -> Self {
        let scale = seconds as f64 / earlier_seconds.max(1) as f64;
        let total = earlier.total() as f64 * scale;
        Self {
            total,
            rest: earlier.rest.estimated as f64 * scale,
            noise: 3.0 * (total * (1.0 + scale)).sqrt(),
        }
    }

    /// Whether the requests by which the part has grown from `before` to `after` came on top of the expected ones.
    pub(super) fn is_exceeded_only_by_part(&self, before: Share, after: Share) -> bool {
        let added = after.total() as f64 - self.total;
        let excess = after.total() as f64 * (after.fraction() - before.fraction());
        added >= self.noise.max(excess / 2.0) && added <= 1.5 * excess + self.noise
    }

    /// Whether `after` has fewer of the other requests than chance explains.
    pub(super) fn is_rest_missing(&self, after: Share) -> bool {
        (after.rest.estimated as f64) < self.rest - self.noise
    }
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
    ExpectedCounts::new(share, last.end.saturating_sub(first.end), seconds)
}
