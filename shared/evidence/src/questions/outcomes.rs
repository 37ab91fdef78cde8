//! Is an outcome that a client can cause a problem? It is if it rose, if nothing succeeds, or if a limit or check of the
//! gateway refuses a large share and there is no past to compare with.

use super::failures::{APPLY_MILLISECONDS, LOG_DELAY_MILLISECONDS};
use super::series::{Rise, Series};
use super::shares::{LONG_RUN, NEARLY_ALL_PERCENT, NOTABLE_PERCENT, Share, is_at_least_percent};
use crate::cause::{Cause, CauseEffect};
use crate::history::{OutcomeKey, TrafficCounts};
use crate::requests::{MIN_STREAK, OutcomeGroup, RequestOutcome, RuleRequests};

/// The fraction of the requests by which an outcome has to rise.
pub(super) const MIN_GAIN: f64 = 0.05;
/// After this many seconds of traffic, a share that hasn't risen is a steady pattern.
const STEADY_SECONDS: u64 = 90;
/// The share of all requests without a success, in percent, from which an outcome is one of the main reasons.
const MAIN_REASON_PERCENT: u64 = 25;

/// What is wrong with an outcome.
#[derive(Clone, Debug)]
pub enum OutcomeSymptom {
    /// Its share is far above its earlier one.
    Rose(Box<Rise>),
    /// Hardly any request succeeds, and it is one of the main reasons.
    NoSuccess,
    /// The gateway or a limit turns away many requests.
    TurnsAway,
}

/// An outcome that needs a finding.
#[derive(Clone, Debug)]
pub struct OutcomeConcern {
    /// What is wrong with it.
    pub symptom: OutcomeSymptom,
    /// Whether it affects only a few clients or strangers, while the others are served as before.
    pub spares_usual_clients: bool,
}

impl OutcomeConcern {
    /// An outcome that turns away usual clients, whatever its past.
    pub const TURNS_AWAY: Self = Self {
        symptom: OutcomeSymptom::TurnsAway,
        spares_usual_clients: false,
    };
    /// The start of the interval in which the outcome rose, in seconds since 1970, if it did.
    pub fn onset(&self) -> Option<u64> {
        match &self.symptom {
            OutcomeSymptom::Rose(rise) => Some(rise.onset),
            OutcomeSymptom::NoSuccess | OutcomeSymptom::TurnsAway => None,
        }
    }
}

/// Whether two outcomes are compared with the past as one. How long a client waits before it leaves makes no difference.
pub fn is_same_outcome(left: OutcomeKey, right: OutcomeKey) -> bool {
    let is_cancelled = |key: OutcomeKey| matches!(key.cause, Cause::Cancelled | Cause::ClientGaveUp);
    left == right || (is_cancelled(left) && is_cancelled(right))
}

/// The requests with the outcome `key`, and those that were served. Other outcomes are left out, so that the end of an
/// outage is no rise of what it had hidden.
pub(super) fn outcome_share(key: OutcomeKey, counts: &TrafficCounts) -> Share {
    let mut share = Share {
        rest: counts.succeeded,
        ..Share::default()
    };
    for (other, count) in &counts.others {
        if is_same_outcome(key, *other) {
            share.part.add(*count);
        } else if other.cause == Cause::Redirect {
            share.rest.add(*count);
        }
    }
    share
}

impl OutcomeGroup {
    /// A group without requests for an outcome of the history, which has only a cause and a status.
    pub fn from_key(key: OutcomeKey) -> Self {
        Self {
            outcome: RequestOutcome {
                status: key.status,
                cause: Some(key.cause),
                ..RequestOutcome::default()
            },
            failed: key.cause.is_failure(),
            ..Self::default()
        }
    }

    /// Its outcome, as the history has it.
    pub fn key(&self) -> OutcomeKey {
        OutcomeKey {
            cause: self.cause(),
            status: self.outcome.status,
        }
    }
}

/// Judges `group`, one of the outcomes of `requests` that is no failure. `pasts` are the series of the whole rule or
/// listener, and then of the group's backend; none if there is no history.
pub fn judge_outcome(group: &OutcomeGroup, requests: &RuleRequests, pasts: &[Series<'_>]) -> Option<OutcomeConcern> {
    if matches!(group.cause().effect(), CauseEffect::Failure | CauseEffect::Neutral) || is_fixed(group, requests) {
        return None;
    }
    let key = group.key();
    let rise = pasts
        .iter()
        .find_map(|series| series.find_rise(MIN_GAIN, |counts| outcome_share(key, counts)));
    let is_intermittent = rise.as_ref().is_some_and(|rise| rise.is_intermittent);
    if has_ended(group, requests) && !is_intermittent {
        return None;
    }

    if let Some(rise) = rise {
        return Some(OutcomeConcern {
            spares_usual_clients: is_harmless(&rise, group, requests) && !hits_only_some_requests(group, requests),
            symptom: OutcomeSymptom::Rose(Box::new(rise)),
        });
    }
    let is_steady = pasts.first().is_some_and(has_steady_past);
    let symptom = if is_main_reason(group, requests) {
        OutcomeSymptom::NoSuccess
    } else if hits_only_some_requests(group, requests)
        || cuts_many_responses(group, requests)
        || (!is_steady && is_large_refusal(group, requests))
    {
        OutcomeSymptom::TurnsAway
    } else {
        return None;
    };
    Some(OutcomeConcern {
        symptom,
        spares_usual_clients: is_of_few_clients(group, requests) && !hits_only_some_requests(group, requests),
    })
}

/// Whether every recent success came after every request that didn't succeed.
const fn successes_came_last(requests: &RuleRequests) -> bool {
    requests.streak.succeeded && requests.streak.length >= requests.succeeded
}

/// Whether a change came after `group`, and nothing suggests that it goes on.
pub fn is_fixed(group: &OutcomeGroup, requests: &RuleRequests) -> bool {
    let Some(change) = requests.restarted else {
        return false;
    };
    let streak = requests.streak;
    if change < streak.last {
        return streak.last > LOG_DELAY_MILLISECONDS;
    }
    let was_nearly_all = is_at_least_percent(group.count, requests.total(), NEARLY_ALL_PERCENT);
    let is_convincing = streak.length >= LONG_RUN || was_nearly_all || successes_came_last(requests);
    streak.succeeded && change < group.last + APPLY_MILLISECONDS && is_convincing
}

/// Whether a run of successes has ended `group`. A rate limit allows such a run at the start of each second.
fn has_ended(group: &OutcomeGroup, requests: &RuleRequests) -> bool {
    if successes_came_last(requests) && requests.succeeded >= MIN_STREAK as u64 {
        return true;
    }
    requests.has_recovered() && group.last > LOG_DELAY_MILLISECONDS
}

fn has_steady_past(series: &Series<'_>) -> bool {
    let is_long = series
        .intervals
        .first()
        .is_some_and(|first| first.start + STEADY_SECONDS <= series.now);
    is_long
        && series
            .between(0, series.recent_start().unwrap_or_default())
            .succeeded
            .logged
            >= LONG_RUN
}

/// How many of `requests` have an outcome that `matches`.
fn count_where(requests: &RuleRequests, matches: impl Fn(&OutcomeGroup) -> bool) -> u64 {
    let groups = requests.others.iter().filter(|group| matches(group));
    groups.map(|group| group.count).sum()
}

fn is_main_reason(group: &OutcomeGroup, requests: &RuleRequests) -> bool {
    let is_most_frequent = requests.judged_outcomes().all(|other| other.count <= group.count);
    requests.serves_none()
        && (is_most_frequent || is_at_least_percent(group.count, requests.unserved(), MAIN_REASON_PERCENT))
}

/// Whether `group` is a limit that a whole kind of requests runs into, such as uploads. A small share then matters, and
/// the successes of other requests don't make up for it.
fn hits_only_some_requests(group: &OutcomeGroup, requests: &RuleRequests) -> bool {
    let count = count_where(requests, |other| other.key() == group.key());
    match (group.cause(), group.outcome.status) {
        (Cause::PreflightRefused, _) => {
            let refused = count_where(requests, |other| other.cause() == Cause::PreflightRefused);
            let allowed = count_where(requests, |other| other.cause() == Cause::Preflight);
            refused >= requests.scaled_for_errors(MIN_STREAK as u64)
                && is_at_least_percent(refused, refused + allowed, NEARLY_ALL_PERCENT)
        }
        (Cause::RequestBody | Cause::RequestHeaders | Cause::NotUpgraded | Cause::UpgradeRefused, _)
        | (Cause::ClientError, 413 | 431)
        | (Cause::NoRoute, 421) => {
            let is_more_than_stray =
                count >= requests.scaled_for_errors(3) || (requests.succeeded == 0 && !requests.is_sampled());
            is_more_than_stray && is_at_least_percent(count, requests.total(), NOTABLE_PERCENT)
        }
        _ => false,
    }
}

/// Whether `group` is the request timeout, and that cuts a large share of the responses. Unlike an idle timeout, it is
/// not meant to end streams, so a steady past doesn't excuse it.
fn cuts_many_responses(group: &OutcomeGroup, requests: &RuleRequests) -> bool {
    let is_cut = |other: &OutcomeGroup| {
        other.cause() == Cause::StalledStream
            && other.outcome.status != 101
            && Cause::timeout_in(&other.outcome.details) == Some(Cause::RouteTimeout)
    };
    if !is_cut(group) {
        return false;
    }
    let count = count_where(requests, is_cut);
    count >= requests.scaled_for_errors(3) && is_at_least_percent(count, requests.total(), 30)
}

/// Whether a limit or check of the gateway, or the clients' own patience, ends a large share of `requests`.
fn is_large_refusal(group: &OutcomeGroup, requests: &RuleRequests) -> bool {
    let outcome = &group.outcome;
    let percent = match group.cause() {
        // Each browser is first sent to log in, or asked for its password.
        Cause::Anonymous if outcome.status == 302 || outcome.details.contains("basic_auth") => return false,
        Cause::RateLimited | Cause::Malformed | Cause::NoRoute | Cause::Rejected | Cause::ConnectionLimit => 20,
        Cause::Anonymous | Cause::Denied | Cause::ClientGaveUp | Cause::Cancelled | Cause::StalledStream => 30,
        _ => return false,
    };
    let count = count_where(requests, |other| is_same_outcome(other.key(), group.key()));
    count >= requests.scaled_for_errors(2 * MIN_STREAK as u64) && is_at_least_percent(count, requests.total(), percent)
}

/// Whether a few clients send the requests of `group`, and at least as many others are served.
fn is_of_few_clients(group: &OutcomeGroup, requests: &RuleRequests) -> bool {
    let affected = group.clients.count();
    let spared = requests.clients.without(group.clients).count();
    (1..=spared.min(8)).contains(&affected) && group.count >= 3 * u64::from(affected)
}

/// Whether `rise` comes from clients such as scanners, and takes nothing from the usual ones.
fn is_harmless(rise: &Rise, group: &OutcomeGroup, requests: &RuleRequests) -> bool {
    if is_of_few_clients(group, requests) && !rise.has_displaced_others {
        return true;
    }
    // More traffic is how usual clients reach a rate limit.
    if !rise.is_extra_traffic || group.cause() == Cause::RateLimited {
        return false;
    }
    let strangers = group.clients.without(requests.clients).count();
    let is_from_strangers = requests.clients.count() > 0 && 2 * strangers > group.clients.count();
    is_from_strangers || rise.fraction < 0.25
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 20 successes, and `count` responses that ended early with these `details`.
    fn stalled(details: &str, count: u64) -> (OutcomeGroup, RuleRequests) {
        let group = OutcomeGroup {
            outcome: RequestOutcome {
                status: 200,
                details: details.to_owned(),
                cause: Some(Cause::StalledStream),
                ..RequestOutcome::default()
            },
            count,
            ..OutcomeGroup::default()
        };
        let requests = RuleRequests {
            succeeded: 20,
            others: vec![group.clone()],
            ..RuleRequests::default()
        };
        (group, requests)
    }

    #[test]
    fn stalled_streams_without_a_past_are_a_concern_if_their_share_is_large() {
        for details in ["response_timeout", "stream_idle_timeout"] {
            for (count, is_concern) in [(20, true), (4, false)] {
                let (group, requests) = stalled(details, count);
                let concern = judge_outcome(&group, &requests, &[]);
                assert_eq!(concern.is_some(), is_concern, "{count} of {details}");
            }
        }
    }

    #[test]
    fn only_streams_that_the_request_timeout_cuts_count_whatever_their_past() {
        for (details, counts) in [("response_timeout", true), ("stream_idle_timeout", false)] {
            let (group, requests) = stalled(details, 20);
            assert_eq!(cuts_many_responses(&group, &requests), counts, "{details}");
        }
    }
}
