//! Does the gateway or a backend fail requests? Failures are judged by themselves: they need no past to be a problem.

use super::episodes::{Episode, MIN_FAILURES, are_notable, failure_share, last_episode};
use super::series::{Series, sum};
use super::shares::{LONG_RUN, NEARLY_ALL_PERCENT, Share, UNLIKELY, chance_of_run, is_at_least_percent};
use crate::cause::Cause;
use crate::history::SampledCount;
use crate::judge::TrafficJudge;
use crate::requests::{MIN_STREAK, RuleRequests, TrafficHealth, WINDOW_SECONDS};

/// For how long after the last failure a warning lasts if too few requests show that it is over, in seconds.
const EXPIRY_SECONDS: u64 = 2 * 60;
/// This many failures in a row are an outage of a quiet rule, however often it failed before.
const CONCLUSIVE_RUN: u64 = 10;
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

impl TrafficJudge {
    /// Judges the failures of a rule by its recent `requests`, and by its `past` if that is known.
    pub fn failures(&self, requests: &RuleRequests, past: Option<&RulePast<'_>>) -> FailureVerdict {
        let episode = match past {
            Some(past) => ongoing_in_history(self, requests, past),
            None => ongoing_in_window(self, requests),
        };
        let run = requests.failures_after_last_success();
        let has_only_failures = requests.failed() > 1 && requests.answered() == 0 && requests.successes_in_a_row == 0;
        // Among many Routes, the only request of some Route gets a stray error.
        let has_never_served = run > 0
            && requests.last_success.is_none()
            && last_failure(requests) < EXPIRY_SECONDS * 1000
            && !self.has_many_routes();

        // A part of the log is enough to show an outage with many requests.
        let is_sure_outage = is_outage(requests) && requests.failed() >= requests.scaled_for_errors(CONCLUSIVE_RUN);

        let health = if requests.may_hide_failures() && !is_sure_outage {
            TrafficHealth::Unknown
        } else if episode.is_none() && self.is_lone_error(requests, past) {
            TrafficHealth::Fine
        } else if is_outage(requests) || is_lasting_outage(requests, past) {
            TrafficHealth::Failing
        } else if episode.is_some() || fails_since_change(requests, 0) || has_only_failures || has_never_served {
            TrafficHealth::Degraded
        } else {
            TrafficHealth::Fine
        };

        let is_unresolved = health == TrafficHealth::Failing || has_never_served;
        let onset = match (past, episode) {
            (Some(_), Some(episode)) => Some(episode.onset),
            (Some(past), None) if is_unresolved => start_of_run(&past.whole, run),
            _ => None,
        };
        FailureVerdict {
            health,
            onset,
            is_intermittent: episode.is_some_and(|episode| episode.longest_pause > 0),
            awaits_request: is_unresolved && awaits_request(requests, past),
        }
    }

    /// Whether the only failure is one error of an application among many, whose Route wasn't edited lately.
    fn is_lone_error(&self, requests: &RuleRequests, past: Option<&RulePast<'_>>) -> bool {
        let is_single = requests.failed() == 1 && requests.failures_after_last_success() <= 1;
        let is_of_application = requests
            .others
            .iter()
            .any(|group| matches!(group.cause(), Cause::Application | Cause::GrpcError));
        self.has_many_routes()
            && is_single
            && is_of_application
            && past.is_some_and(|past| self.edit_on_trial(past.whole.now).is_none())
    }
}

/// Whether every request has failed for longer than the recent ones show. Only a success ends that, and no silence.
fn is_lasting_outage(requests: &RuleRequests, past: Option<&RulePast<'_>>) -> bool {
    let run = requests.failures_after_last_success();
    let Some(last_success) = requests.last_success else {
        return run > 1;
    };
    if run < MIN_FAILURES || last_success < WINDOW_SECONDS * 1000 {
        return false;
    }

    // A rule that fails some of its requests has such runs by chance.
    let all = past
        .map(|past| sum(&past.whole.slices(failure_share)))
        .unwrap_or_default();
    let failed_earlier = all.part.estimated.saturating_sub(run);
    failed_earlier < MIN_FAILURES
        || run >= CONCLUSIVE_RUN
        || chance_of_run(run, failed_earlier, all.rest.estimated) < UNLIKELY
}

/// The start of the interval that has the first of the last `run` failures, as far as `series` goes back.
fn start_of_run(series: &Series<'_>, run: u64) -> Option<u64> {
    let mut failed = 0;
    let mut start = None;
    for slice in series.slices(failure_share).iter().rev() {
        if failed < run && slice.share.part.estimated > 0 {
            failed += slice.share.part.estimated;
            start = Some(slice.start);
        }
    }
    start
}

/// How many milliseconds ago the last request failed.
fn last_failure(requests: &RuleRequests) -> u64 {
    requests.last_failures.first().copied().unwrap_or_default()
}

/// The same for `episode` of `series`, without a stray error long after the others. A quiet rule has too few successes
/// between them to show that, but after a whole outage one is enough.
fn last_failure_of_episode(requests: &RuleRequests, series: &Series<'_>, episode: &Episode) -> u64 {
    let &[latest, second, third, ..] = requests.last_failures.as_slice() else {
        return last_failure(requests);
    };
    let gap = second.saturating_sub(latest);
    let second_of = |age: u64| series.now.saturating_sub(age / 1000);
    let had_recovered = series.intervals.iter().any(|interval| {
        let ends_between = interval.end() > second_of(second) && interval.end() <= second_of(latest);
        ends_between && interval.start > episode.onset && interval.counts.answered() > 0
    });
    // The run of successes may be that of the rule's other parts.
    let answers_again =
        requests.successes_in_a_row > 0 && series.intervals.last().is_some_and(|last| last.counts.answered() > 0);
    let follows_outage = !episode.is_partial && had_recovered && answers_again;
    let is_apart = gap > third.saturating_sub(second).saturating_mul(3);
    if is_apart && (follows_outage || gap > EXPIRY_SECONDS * 1000) {
        second
    } else {
        latest
    }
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
    has_no_success && is_one_run && last_failure(requests) < change
}

/// Whether nearly all requests fail at present.
fn is_outage(requests: &RuleRequests) -> bool {
    let failed = requests.failed();
    let answered = requests.answered();

    let is_stray = failed < MIN_FAILURES && requests.last_success.is_some() && !fails_since_change(requests, 0);
    if failed == 0 || is_stray {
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
    let is_sudden = chance_of_run(run, failed - run, answered) < UNLIKELY && run >= LONG_RUN.min(answered);
    run >= MIN_STREAK as u64 && (is_sudden || fails_since_change(requests, APPLY_MILLISECONDS))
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

/// The episode of the rule, or else of one of its parts, that isn't known to be over.
fn ongoing_in_history(judge: &TrafficJudge, requests: &RuleRequests, past: &RulePast<'_>) -> Option<Episode> {
    let now = past.whole.now;
    let run = requests.successes_in_a_row.max(past.served_by_remaining);
    let quiet_seconds = |series: &Series<'_>, episode: &Episode| {
        (last_failure_of_episode(requests, series, episode) / 1000).max(now.saturating_sub(episode.end))
    };
    let is_fixed = |episode: &Episode| {
        let edit = last_edit(past, now.saturating_sub(episode.onset) * 1000);
        let is_edited = edit.is_some_and(|age| is_after_failures(age, requests));
        // After a silence, the last requests say as little about the present as after an edit.
        let is_first_traffic = requests.failed() == 0 && requests.total() == run && episode.longest_pause == 0;
        (is_edited || is_first_traffic || past.served_by_remaining > 0) && episode.is_fixed_by(run)
    };
    let goes_on = |series: &Series<'_>, episode: &Episode| {
        let quiet = quiet_seconds(series, episode);
        !is_fixed(episode) && (quiet < episode.probation() || (!episode.has_ended && quiet < EXPIRY_SECONDS))
    };

    let mut followed_by_strays = None;
    if let Some(mut episode) = last_episode(judge, &past.whole) {
        // The run is newer than the intervals, and ends the failures of all parts.
        let is_ended_by_run = episode.is_ended_by(run, requests);
        episode.has_ended |= is_ended_by_run;
        if goes_on(&past.whole, &episode) {
            return Some(episode);
        }
        if (is_ended_by_run && quiet_seconds(&past.whole, &episode) < WINDOW_SECONDS) || is_fixed(&episode) {
            return None;
        }
        if failure_share(&past.whole.between(episode.end, u64::MAX)).part.logged < MIN_FAILURES {
            let last_failure = now.saturating_sub(quiet_seconds(&past.whole, &episode));
            followed_by_strays = Some((episode.onset, start_of_recovery(&past.whole, &episode, last_failure)));
        }
    }

    for part in &past.parts {
        let Some(episode) = last_episode(judge, part) else {
            continue;
        };
        // The rule's verdict rests on more successes than that of a part.
        let is_over = followed_by_strays
            .is_some_and(|(onset, recovery)| has_recovered_with_rule(part, &episode, onset, recovery));
        if !is_over && goes_on(part, &episode) {
            return Some(episode);
        }
    }
    None
}

/// The second from which on a success counts as one after `episode`. For a whole outage, that includes the interval of
/// its `last_failure`, unless it also began there: a quiet endpoint may have no later success.
fn start_of_recovery(series: &Series<'_>, episode: &Episode, last_failure: u64) -> u64 {
    let Some(last) = series.intervals.iter().rfind(|interval| interval.start <= last_failure) else {
        return episode.end;
    };
    let began_earlier = failure_share(&series.between(episode.onset, last.start)).part.logged >= MIN_FAILURES;
    if began_earlier && !episode.is_partial {
        last.start
    } else {
        episode.end
    }
}

/// Whether the `episode` of `part` began with the rule's `onset`, and the part has answered since the rule's `recovery`.
fn has_recovered_with_rule(part: &Series<'_>, episode: &Episode, onset: u64, recovery: u64) -> bool {
    let mut earlier = part.slices(failure_share);
    earlier.retain(|slice| slice.start >= episode.onset && slice.end <= onset);
    sum(&earlier).part.logged < MIN_FAILURES && part.between(recovery, u64::MAX).answered() > 0
}

/// The episode that the recent `requests` alone show, unless it is over.
fn ongoing_in_window(judge: &TrafficJudge, requests: &RuleRequests) -> Option<Episode> {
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
    let is_over = episode.is_ended_by(run, requests) || (is_changed && episode.is_fixed_by(run));
    (are_notable(share, Share::default(), judge.tries(0)) && !is_over).then_some(episode)
}
