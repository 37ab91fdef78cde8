//! Finds the periods in which failures were more than stray errors.

use super::series::{Series, Slice, sum};
use super::shares::{
    LONG_RUN, NEARLY_ALL_PERCENT, Share, UNLIKELY, chance_of_at_least, chance_of_run, is_at_least_percent, surprise,
};
use crate::cause::CauseEffect;
use crate::history::TrafficCounts;
use crate::judge::TrafficJudge;
use crate::requests::{MIN_STREAK, RuleRequests};

/// Fewer failures than this are stray errors.
pub(super) const MIN_FAILURES: u64 = 3;
/// The highest fraction of failures that is the background of a busy rule.
const MAX_BACKGROUND: f64 = 0.005;
/// A fraction of failures that is never reported.
const NEGLIGIBLE: f64 = 0.001;
/// How far back failures are considered, in seconds.
const LOOK_BACK_SECONDS: u64 = 10 * 60;

/// Failures that belong together.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Episode {
    /// The start of its first interval, in seconds since 1970.
    pub(crate) onset: u64,
    /// The end of its last interval with a failure.
    pub(crate) end: u64,
    pub(crate) failed: u64,
    /// The requests that didn't fail since the onset.
    pub(crate) answered: u64,
    /// Whether later intervals show that it is over.
    pub(crate) has_ended: bool,
    /// Whether successes came between the failures.
    pub(crate) is_partial: bool,
    /// The longest time between two of its outages, in seconds; 0 for a single one.
    pub(crate) longest_pause: u64,
}

impl Episode {
    /// For how many seconds after the last failure successes prove nothing, because there were such pauses before.
    pub(super) fn probation(&self) -> u64 {
        let for_partial = if self.is_partial {
            (self.end.saturating_sub(self.onset) / 2).min(15)
        } else {
            0
        };
        for_partial.max(2 * self.longest_pause).min(LOOK_BACK_SECONDS / 2)
    }

    /// The requests that didn't fail before the last `run` successes.
    const fn answered_before(&self, run: u64) -> u64 {
        self.answered.saturating_sub(run)
    }

    /// Whether the last `run` successes are too many for the failures to go on.
    pub(super) fn is_ended_by(&self, run: u64, requests: &RuleRequests) -> bool {
        let is_unlikely = chance_of_run(run, self.answered_before(run), self.failed) < UNLIKELY;
        (run >= MIN_STREAK as u64 && is_unlikely) || (run >= LONG_RUN && was_burst(requests))
    }

    /// Whether the last `run` successes show that an edit has fixed it.
    pub(super) fn is_fixed_by(&self, run: u64) -> bool {
        let answered = self.answered_before(run);
        let was_outage = is_at_least_percent(self.failed, self.failed + answered, NEARLY_ALL_PERCENT);
        run >= LONG_RUN || (run > 0 && was_outage) || chance_of_run(run, answered, self.failed) < 0.05
    }
}

/// Whether the last failures came so closely together that another one is long overdue. An interval doesn't show that.
fn was_burst(requests: &RuleRequests) -> bool {
    let mut ages = requests.last_failures.clone();
    ages.retain(|age| *age < LOOK_BACK_SECONDS * 1000);
    let ([latest, between @ .., earliest], Some(last_success)) = (ages.as_slice(), requests.last_success) else {
        return false;
    };
    let span = earliest.saturating_sub(*latest) as f64 + 1.0;
    let since = latest.saturating_sub(last_success) as f64;
    (span / (span + since)).powf(between.len() as f64 + 1.0) < UNLIKELY
}

/// The failures among `counts`, and the requests that show that the backend works.
pub(super) fn failure_share(counts: &TrafficCounts) -> Share {
    let mut rest = counts.succeeded;
    rest.add(counts.with_effect(CauseEffect::Answer));
    Share {
        part: counts.with_effect(CauseEffect::Failure),
        rest,
    }
}

/// Whether the failures of `share` are more than stray errors, and more than the background that `before` had, if
/// chance has this many `tries`.
pub(super) fn are_notable(share: Share, before: Share, tries: f64) -> bool {
    let failed = share.part.logged;
    if failed < MIN_FAILURES {
        return false;
    }
    let fraction = share.fraction();
    if fraction <= MAX_BACKGROUND {
        return fraction > NEGLIGIBLE && share.evidence_above(before) >= 12.0 + tries.ln();
    }

    let chance_at = |background: f64| tries * chance_of_at_least(failed, background * share.total() as f64);
    let earlier = (before.part.estimated as f64 + 1.0) / (before.total() as f64 + 1.0);
    let chance = chance_at(earlier.clamp(NEGLIGIBLE, MAX_BACKGROUND));
    if before.part.logged > 1 {
        return chance < UNLIKELY;
    }
    let are_many = failed >= MIN_STREAK as u64 && fraction >= 2.0 * MAX_BACKGROUND;
    chance < 10.0 * UNLIKELY || (are_many && chance_at(NEGLIGIBLE) < UNLIKELY)
}

/// The index from which on the failures of `slices` are notable; the likeliest of several.
fn find_onset(judge: &TrafficJudge, slices: &[Slice], mut before: Share) -> Option<usize> {
    let mut after = sum(slices);
    let mut best: Option<(f64, usize)> = None;
    for (index, slice) in slices.iter().enumerate() {
        if slice.share.part.logged > 0 && are_notable(after, before, judge.tries(slice.start)) {
            let score = surprise(after.part.estimated as f64, NEGLIGIBLE * after.total() as f64);
            if best.is_none_or(|(highest, _)| score > highest) {
                best = Some((score, index));
            }
        }
        before.add(slice.share);
        after = after.without(slice.share);
    }
    best.map(|(_, index)| index)
}

/// The evidence that `calm` has far fewer failures than `failing`; `None` if that may be chance.
fn evidence_of_calm(calm: Share, failing: Share) -> Option<f64> {
    let evidence = failing.evidence_above(calm);
    (10.0 * calm.fraction() <= failing.fraction() && evidence >= 7.0).then_some(evidence)
}

/// The index from which on `slices` are calm again; the likeliest of several.
fn find_end(slices: &[Slice]) -> Option<usize> {
    let all = sum(slices);
    let mut during = Share::default();
    let mut best: Option<(f64, usize)> = None;
    for (index, slice) in slices.iter().enumerate() {
        if let Some(evidence) = evidence_of_calm(all.without(during), during)
            && best.is_none_or(|(highest, _)| evidence > highest)
        {
            best = Some((evidence, index));
        }
        during.add(slice.share);
    }

    // The failures may have ended within the next interval. Those in it don't begin another episode.
    let (_, end) = best?;
    let ends_within_next = match slices.split_at(end) {
        ([.., last], [next, _, ..]) => next.start == last.end && next.share.part.logged > 0,
        _ => false,
    };
    Some(end + usize::from(ends_within_next))
}

/// How many of `slices`, which begin with a failure, belong to its episode. Stray errors don't revive one that had ended.
fn episode_length(slices: &[Slice]) -> usize {
    let (during, _) = slices.split_at(find_end(slices).unwrap_or(slices.len()));
    let has_only_strays_from = |index: usize| sum(during.split_at(index).1).part.logged < MIN_FAILURES;
    let mut length = during.len();
    for (index, slice) in during.iter().enumerate().rev() {
        if slice.share.part.logged == 0 {
            continue;
        }
        if !has_only_strays_from(index) {
            break;
        }
        if let Some(end) = find_end(during.split_at(index).0)
            && has_only_strays_from(end)
        {
            length = end;
        }
    }
    length
}

/// The episode of the slices `during`, which begin with a failure and are followed by `later`.
fn episode_of(during: &[Slice], later: &[Slice]) -> Option<Episode> {
    let all = sum(during);
    let mut last_failing = during.first()?;
    let mut longest_pause = 0;
    let mut pause = Share::default();
    for slice in during {
        if 10.0 * slice.share.fraction() <= all.fraction() {
            pause.add(slice.share);
            continue;
        }
        if evidence_of_calm(pause, all.without(pause)).is_some() {
            longest_pause = longest_pause.max(slice.start - last_failing.start);
        }
        pause = Share::default();
        last_failing = slice;
    }

    // The first and the last interval of an outage have successes too.
    let mut inner = during.to_vec();
    let onset = during.first()?.start;
    inner.retain(|slice| slice.start > onset && slice.start < last_failing.start);
    let inner = sum(&inner);
    // The interval in which it ended may have few of its failures.
    let ended_in = during
        .last()
        .filter(|last| !later.is_empty() && last.share.part.logged > 0);
    Some(Episode {
        onset,
        end: ended_in.unwrap_or(last_failing).end,
        failed: all.part.estimated,
        answered: all.rest.estimated + sum(later).rest.estimated,
        has_ended: !later.is_empty(),
        is_partial: !is_at_least_percent(inner.part.estimated, inner.total(), NEARLY_ALL_PERCENT),
        longest_pause,
    })
}

/// The latest episode of `series`.
pub(crate) fn last_episode(judge: &TrafficJudge, series: &Series<'_>) -> Option<Episode> {
    let slices = series.slices(failure_share);
    let (old, mut remaining) =
        slices.split_at(slices.partition_point(|slice| slice.end + LOOK_BACK_SECONDS < series.now));
    let mut before = sum(old);
    let mut latest: Option<Episode> = None;
    while let Some(onset) = find_onset(judge, remaining, before) {
        let (earlier, from_onset) = remaining.split_at(onset);
        let (during, later) = from_onset.split_at(episode_length(from_onset));
        let mut episode = episode_of(during, later)?;
        if let Some(previous) = latest {
            let pause = episode.onset.saturating_sub(previous.end);
            episode.longest_pause = episode.longest_pause.max(pause);
        } else if earlier.is_empty() {
            // It may have begun before the time that is considered.
            let fraction = sum(during).fraction();
            let failing = old
                .iter()
                .rev()
                .take_while(|slice| 4.0 * slice.share.fraction() > fraction);
            episode.onset = failing.last().map_or(episode.onset, |slice| slice.start);
        }
        latest = Some(episode);
        before.add(sum(earlier));
        remaining = later;
    }
    latest
}
