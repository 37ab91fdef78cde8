//! Does the gateway or a backend fail requests? Failures are judged by themselves: they need no past to be a problem.

use super::series::{Series, Slice, sum};
use super::shares::{
    LONG_RUN, NEARLY_ALL_PERCENT, NOTABLE_PERCENT, Share, UNLIKELY, chance_of_at_least, chance_of_run,
    is_at_least_percent, surprise, weight,
};
use crate::cause::CauseEffect;
use crate::history::{SampledCount, TrafficCounts};
use crate::requests::{MIN_STREAK, RuleRequests, TrafficHealth, WINDOW_SECONDS};

/// Fewer failures than this are stray errors.
const MIN_FAILURES: u64 = 3;
/// The highest fraction of failures that is the background of a busy rule.
const MAX_BACKGROUND: f64 = 0.005;
/// A fraction of failures that is never reported.
const NEGLIGIBLE: f64 = 0.001;

/// How far back failures are considered, in seconds.
const LOOK_BACK_SECONDS: u64 = 10 * 60;
/// For how long after the last failure a warning lasts if too few requests show that it is over, in seconds.
const EXPIRY_SECONDS: u64 = 2 * 60;
/// How long Envoy may take to apply a change, in milliseconds.
pub(super) const APPLY_MILLISECONDS: u64 = 2_000;
/// A request that ended longer ago than this, in milliseconds, isn't followed by others that the log has yet to bring.
pub(super) const LOG_DELAY_MILLISECONDS: u64 = 3_000;

/// What the history adds to the recent requests of a rule.
#[derive(Clone, Debug)]
pub struct RulePast<'p> {
    /// Its requests, without those of backends that it no longer has.
    pub whole: Series<'p>,
    /// Each of its backends and endpoints, so that a small share can't hide in the total.
    pub parts: Vec<Series<'p>>,
    /// How many milliseconds ago its objects were edited, the latest first. A change of endpoints is no edit.
    pub edits: Vec<u64>,
    /// How many requests its endpoints have served lately, if only endpoints that are gone have failed.
    pub served_by_remaining: u64,
}

/// The verdict on the failures of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailureVerdict {
    /// How bad they are.
    pub health: TrafficHealth,
    /// The start of the interval in which they began, in seconds since 1970, if the history shows it.
    pub onset: Option<u64>,
    /// Whether they are a series of outages.
    pub is_intermittent: bool,
    /// Whether they are an outage, and no request has ended since the configuration changed.
    pub awaits_request: bool,
}

impl FailureVerdict {
    /// Whether they are enough for a warning or an error.
    pub const fn are_notable(&self) -> bool {
        matches!(self.health, TrafficHealth::Degraded | TrafficHealth::Failing)
    }
}

/// Judges the failures of a rule by its recent `requests`, and by its `past` if that is known.
pub fn judge_failures(requests: &RuleRequests, past: Option<&RulePast<'_>>) -> FailureVerdict {
    let is_estimate_usable = !has_few_sampled_failures(requests);
    let episode = match past {
        Some(past) => ongoing_in_history(requests, past),
        None if is_estimate_usable => ongoing_in_window(requests),
        None => None,
    };
    let has_only_failures = requests.failed() > 0 && requests.answered() == 0 && requests.successes_in_a_row == 0;

    let health = if is_estimate_usable && is_outage(requests) {
        TrafficHealth::Failing
    } else if episode.is_some() || fails_since_change(requests, 0) {
        TrafficHealth::Degraded
    } else if has_too_few_successes(requests) || requests.may_hide_failures() {
        TrafficHealth::Unknown
    } else if !has_only_failures {
        TrafficHealth::Fine
    } else if requests.sampling > 1 || !is_estimate_usable {
        TrafficHealth::Unknown
    } else {
        TrafficHealth::Degraded
    };
    FailureVerdict {
        health,
        onset: past.and(episode).map(|episode| episode.onset),
        is_intermittent: episode.is_some_and(|episode| episode.longest_pause > 0),
        awaits_request: health == TrafficHealth::Failing && awaits_request(requests, past),
    }
}

/// Whether the number of failures is estimated from so few entries that they may be stray errors.
fn has_few_sampled_failures(requests: &RuleRequests) -> bool {
    let last_request = last_failure(requests).min(requests.last_success.unwrap_or(u64::MAX));
    let window_start = last_request.saturating_add(WINDOW_SECONDS * 1000);
    let logged = requests.last_failures.iter().filter(|age| **age < window_start).count();
    requests.error_sampling > 1 && logged < MIN_STREAK && requests.failed() > logged as u64
}

/// Whether a sampled log has more than stray failures, and too few successes to show that they are rare or over.
fn has_too_few_successes(requests: &RuleRequests) -> bool {
    let failed = requests.failed();
    if requests.sampling <= 1 || failed < MIN_FAILURES || requests.successes_in_a_row >= MIN_STREAK as u64 {
        return false;
    }
    // One entry may be in the sample by chance, and stand only for itself.
    let answered = requests.answered().saturating_sub(requests.sampling - 1);
    is_at_least_percent(failed, failed + answered, NOTABLE_PERCENT)
}

/// How many milliseconds ago the last request failed.
fn last_failure(requests: &RuleRequests) -> u64 {
    requests.last_failures.first().copied().unwrap_or_default()
}

/// Whether a change of this `age` came after the last failure, or so shortly before that Envoy hadn't applied it.
fn is_after_failures(age: u64, requests: &RuleRequests) -> bool {
    age < last_failure(requests).saturating_add(APPLY_MILLISECONDS)
}

/// Whether the recent failures are all that has happened since `slack` milliseconds after the last change.
fn fails_since_change(requests: &RuleRequests, slack: u64) -> bool {
    let Some(change) = requests.restarted else {
        return false;
    };
    let has_no_success = requests.last_success.is_none_or(|age| age + slack > change);
    let is_one_run = requests.failed() > 0 && requests.failures_in_a_row() == requests.failed();
    requests.sampling <= 1 && has_no_success && is_one_run && last_failure(requests) < change
}

/// Whether nearly all requests fail at present.
fn is_outage(requests: &RuleRequests) -> bool {
    let failed = requests.failed();
    let answered = requests.answered();
    // A sample may have missed the successes among the failures, unless those are many.
    let is_sure = requests.sampling <= 1 || failed >= requests.scaled(2 * MIN_STREAK as u64);
    let is_stray = failed < MIN_FAILURES && requests.last_success.is_some() && !fails_since_change(requests, 0);
    if failed == 0 || !is_sure || is_stray {
        return false;
    }

    // A success or two are no news if there were some among the failures.
    let successes = requests.successes_in_a_row;
    let may_be_fixed = requests.restarted.is_some_and(|age| is_after_failures(age, requests));
    let goes_on = successes == 0 || (successes < MIN_FAILURES && answered > successes && !may_be_fixed);
    if goes_on && is_at_least_percent(failed, failed + answered, NEARLY_ALL_PERCENT) {
        return true;
    }

    let run = requests.failures_in_a_row();
    let is_sudden =
        chance_of_run(run, failed - run, answered) < UNLIKELY && run >= requests.scaled(LONG_RUN).min(answered);
    run >= requests.scaled(MIN_STREAK as u64) && (is_sudden || fails_since_change(requests, APPLY_MILLISECONDS))
}

/// Whether no request has ended since the last change. During a rollout, the log is only behind.
fn awaits_request(requests: &RuleRequests, past: Option<&RulePast<'_>>) -> bool {
    let last_request = last_failure(requests).min(requests.last_success.unwrap_or(u64::MAX));
    let is_edited = past.is_none_or(|past| last_edit(past, u64::MAX).is_some_and(|age| age < last_request));
    requests.restarted.is_some_and(|age| age < last_request) && (is_edited || last_request > LOG_DELAY_MILLISECONDS)
}

/// The age of the last edit, unless it is one of many within the last `milliseconds`: a rollout isn't a fix.
fn last_edit(past: &RulePast<'_>, milliseconds: u64) -> Option<u64> {
    const ROLLOUT_MILLISECONDS: u64 = 15_000;
    let mut lately = past.edits.clone();
    lately.retain(|age| *age < milliseconds.min(ROLLOUT_MILLISECONDS));
    // Objects that are applied together are one edit.
    lately.dedup_by(|older, newer| older.abs_diff(*newer) < 1_000);
    if lately.len() >= 3 {
        return None;
    }
    past.edits.first().copied()
}

/// Failures that belong together.
#[derive(Clone, Copy, Debug)]
struct Episode {
    /// The start of its first interval, in seconds since 1970.
    onset: u64,
    /// The end of its last interval with a failure.
    end: u64,
    failed: u64,
    /// The requests that didn't fail since the onset.
    answered: u64,
    /// Whether later intervals show that it is over.
    has_ended: bool,
    /// Whether successes came between the failures.
    is_partial: bool,
    /// The longest time between two of its outages, in seconds; 0 for a single one.
    longest_pause: u64,
}

impl Episode {
    /// For how many seconds after the last failure successes prove nothing, because there were such pauses before.
    fn probation(&self) -> u64 {
        let for_partial = if self.is_partial {
            (self.end.saturating_sub(self.onset) / 2).min(15)
        } else {
            0
        };
        for_partial.max(2 * self.longest_pause).min(LOOK_BACK_SECONDS / 2)
    }

    /// The requests that didn't fail before the last `run` successes.
    fn answered_before(&self, run: u64, requests: &RuleRequests) -> u64 {
        self.answered.saturating_sub(requests.scaled(run))
    }

    /// Whether the last `run` successes are too many for the failures to go on.
    fn is_ended_by(&self, run: u64, requests: &RuleRequests) -> bool {
        let is_unlikely = chance_of_run(run, self.answered_before(run, requests), self.failed) < UNLIKELY;
        (run >= MIN_STREAK as u64 && is_unlikely) || (run >= LONG_RUN && was_burst(requests))
    }

    /// Whether the last `run` successes show that an edit has fixed it.
    fn is_fixed_by(&self, run: u64, requests: &RuleRequests) -> bool {
        let answered = self.answered_before(run, requests);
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

/// Whether the failures of `share` are more than stray errors, and more than the background that `before` had.
pub(super) fn are_notable(share: Share, before: Share, sampling: u64) -> bool {
    let failed = share.part.logged;
    let fewest = if sampling > 1 { MIN_STREAK as u64 } else { MIN_FAILURES };
    if failed < fewest {
        return false;
    }
    // A sample may have missed a few of its entries by chance.
    let total = share.total() + 3 * sampling.saturating_sub(1);
    let fraction = share.part.estimated as f64 / total as f64;
    if fraction <= MAX_BACKGROUND {
        return fraction > NEGLIGIBLE && share.evidence_above(before, sampling) >= 12.0;
    }

    let background = ((before.part.estimated as f64 + 1.0) / (before.total() as f64 + 1.0)).min(MAX_BACKGROUND);
    let chance = chance_of_at_least(failed, background * total as f64 / weight(share.part));
    if before.part.logged > 1 {
        return chance < UNLIKELY;
    }
    chance < 10.0 * UNLIKELY || (failed >= MIN_STREAK as u64 && fraction >= 2.0 * MAX_BACKGROUND)
}

/// The index from which on the failures of `slices` are notable; the likeliest of several.
fn find_onset(slices: &[Slice], mut before: Share, sampling: u64) -> Option<usize> {
    let mut after = sum(slices);
    let mut best: Option<(f64, usize)> = None;
    for (index, slice) in slices.iter().enumerate() {
        if slice.share.part.logged > 0 && are_notable(after, before, sampling) {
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
fn evidence_of_calm(calm: Share, failing: Share, sampling: u64) -> Option<f64> {
    let evidence = failing.evidence_above(calm, sampling);
    (10.0 * calm.fraction() <= failing.fraction() && evidence >= 7.0).then_some(evidence)
}

/// The index from which on `slices` are calm again; the likeliest of several.
fn find_end(slices: &[Slice], sampling: u64) -> Option<usize> {
    let all = sum(slices);
    let mut during = Share::default();
    let mut best: Option<(f64, usize)> = None;
    for (index, slice) in slices.iter().enumerate() {
        if let Some(evidence) = evidence_of_calm(all.without(during), during, sampling)
            && best.is_none_or(|(highest, _)| evidence > highest)
        {
            best = Some((evidence, index));
        }
        during.add(slice.share);
    }
    best.map(|(_, index)| index)
}

/// The episode of the slices `during`, which begin with a failure and are followed by `later`.
fn episode_of(during: &[Slice], later: &[Slice], sampling: u64) -> Option<Episode> {
    let all = sum(during);
    let mut last_failing = during.first()?;
    let mut longest_pause = 0;
    let mut pause = Share::default();
    for slice in during {
        if 10.0 * slice.share.fraction() <= all.fraction() {
            pause.add(slice.share);
            continue;
        }
        if evidence_of_calm(pause, all.without(pause), sampling).is_some() {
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
    Some(Episode {
        onset,
        end: last_failing.end,
        failed: all.part.estimated,
        answered: all.rest.estimated + sum(later).rest.estimated,
        has_ended: !later.is_empty(),
        is_partial: !is_at_least_percent(inner.part.estimated, inner.total(), NEARLY_ALL_PERCENT),
        longest_pause,
    })
}

/// The latest episode of `series`.
fn last_episode(series: &Series<'_>) -> Option<Episode> {
    let slices = series.slices(failure_share);
    let (old, mut remaining) =
        slices.split_at(slices.partition_point(|slice| slice.end + LOOK_BACK_SECONDS < series.now));
    let mut before = sum(old);
    let mut latest: Option<Episode> = None;
    while let Some(onset) = find_onset(remaining, before, series.sampling) {
        let (earlier, from_onset) = remaining.split_at(onset);
        let (during, later) = from_onset.split_at(find_end(from_onset, series.sampling).unwrap_or(from_onset.len()));
        let mut episode = episode_of(during, later, series.sampling)?;
        if let Some(previous) = latest {
            let pause = episode.onset.saturating_sub(previous.end);
            episode.longest_pause = episode.longest_pause.max(pause);
        }
        latest = Some(episode);
        before.add(sum(earlier));
        remaining = later;
    }
    latest
}

/// The episode of the rule, or else of one of its parts, that isn't known to be over.
fn ongoing_in_history(requests: &RuleRequests, past: &RulePast<'_>) -> Option<Episode> {
    let now = past.whole.now;
    let run = requests.successes_in_a_row.max(past.served_by_remaining);
    let quiet_seconds = |episode: &Episode| (last_failure(requests) / 1000).max(now.saturating_sub(episode.end));
    let is_fixed = |episode: &Episode| {
        let edit = last_edit(past, now.saturating_sub(episode.onset) * 1000);
        let is_edited = edit.is_some_and(|age| is_after_failures(age, requests));
        // After a silence, the last requests say as little about the present as after an edit.
        let is_first_traffic = requests.failed() == 0 && requests.total() == run && episode.longest_pause == 0;
        (is_edited || is_first_traffic || past.served_by_remaining > 0) && episode.is_fixed_by(run, requests)
    };
    let goes_on = |episode: &Episode| {
        let quiet = quiet_seconds(episode);
        !is_fixed(episode) && (quiet < episode.probation() || (!episode.has_ended && quiet < EXPIRY_SECONDS))
    };

    if let Some(mut episode) = last_episode(&past.whole) {
        // The run is newer than the intervals, and ends the failures of all parts.
        let is_ended_by_run = episode.is_ended_by(run, requests);
        episode.has_ended |= is_ended_by_run;
        if goes_on(&episode) {
            return Some(episode);
        }
        if (is_ended_by_run && quiet_seconds(&episode) < WINDOW_SECONDS) || is_fixed(&episode) {
            return None;
        }
    }
    past.parts.iter().filter_map(last_episode).find(goes_on)
}

/// The episode that the recent `requests` alone show, unless it is over.
fn ongoing_in_window(requests: &RuleRequests) -> Option<Episode> {
    let exactly = |count: u64| SampledCount {
        estimated: count,
        logged: count,
    };
    let share = Share {
        part: exactly(requests.failed()),
        rest: exactly(requests.answered()),
    };
    let episode = Episode {
        onset: 0,
        end: 0,
        failed: requests.failed(),
        answered: requests.answered(),
        has_ended: false,
        is_partial: false,
        longest_pause: 0,
    };
    let run = requests.successes_in_a_row;
    let is_changed = requests.restarted.is_some_and(|age| is_after_failures(age, requests));
    let is_over = episode.is_ended_by(run, requests) || (is_changed && episode.is_fixed_by(run, requests));
    (are_notable(share, Share::default(), requests.sampling) && !is_over).then_some(episode)
}
