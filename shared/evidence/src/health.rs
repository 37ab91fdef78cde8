//! What the recent requests of a rule show without its history. `questions` has the statistics.

use crate::cause::CauseEffect;
use crate::questions::judge_failures;
use crate::questions::shares::{LONG_RUN, UNLIKELY, chance_of_run};
pub use crate::questions::shares::{NEARLY_ALL_PERCENT, NOTABLE_PERCENT, is_at_least_percent};
use crate::requests::{MIN_STREAK, OutcomeGroup, RuleRequests, TrafficHealth};

/// Whether a `run` of equal results is very unlikely after the results before it. `alike` is the number of all such
/// results, including the run, and `others` the number of the opposite ones.
fn is_significant_streak(run: u64, alike: u64, others: u64) -> bool {
    run >= MIN_STREAK as u64 && chance_of_run(run, alike.saturating_sub(run), others) < UNLIKELY
}

impl RuleRequests {
    /// How many recent requests show that the backend works.
    pub fn answered(&self) -> u64 {
        self.succeeded + self.with_effect(CauseEffect::Answer)
    }

    /// How many recent requests didn't succeed, for any reason.
    pub fn unserved(&self) -> u64 {
        self.total() - self.succeeded - self.with_effect(CauseEffect::Neutral)
    }

    /// The outcomes other than success that count in a verdict, the most frequent first.
    pub fn judged_outcomes(&self) -> impl Iterator<Item = &OutcomeGroup> {
        self.by_count()
            .into_iter()
            .filter(|group| group.cause().effect() != CauseEffect::Neutral)
    }

    /// A threshold of `count` requests, raised by the factor by which the log leaves out successes.
    pub fn scaled(&self, count: u64) -> u64 {
        count.saturating_mul(self.sampling.max(1))
    }

    /// A threshold of `count` errors, raised by the factor by which the log leaves out successes or errors.
    pub fn scaled_for_errors(&self, count: u64) -> u64 {
        self.scaled(count).max(count.saturating_mul(self.error_sampling))
    }

    /// Whether the log leaves out successes or errors.
    pub const fn is_sampled(&self) -> bool {
        self.sampling > 1 || self.error_sampling > 1
    }

    /// Whether the share of failures is unknown, because the agent has only a part of the log.
    pub fn may_hide_failures(&self) -> bool {
        self.error_sampling > 1 || (self.sampling > 1 && self.failed() > 0)
    }

    /// How many requests have failed since the last success, even if they aren't recent.
    #[doc(hidden)]
    pub fn failures_after_last_success(&self) -> u64 {
        // Times are ages, so a smaller one is later.
        let is_after_success = |failure: &u64| self.last_success.is_none_or(|success| *failure < success);
        let listed = self.last_failures.partition_point(is_after_success);
        // Only the last few failures are listed. If all of them came after the success, there may be more.
        if listed == self.last_failures.len() {
            self.failures_since_success.max(listed as u64)
        } else {
            listed as u64
        }
    }

    /// The verdict on failures of the gateway or the backend, from the recent requests alone.
    pub fn health(&self) -> TrafficHealth {
        judge_failures(self, None).health
    }

    /// Whether the failures are known to be enough for a warning or an error.
    pub fn has_notable_failures(&self) -> bool {
        matches!(self.health(), TrafficHealth::Degraded | TrafficHealth::Failing)
    }

    /// Whether a run of successes has ended the earlier outcomes.
    pub fn has_recovered(&self) -> bool {
        self.streak.succeeded && is_significant_streak(self.streak.length, self.succeeded, self.unserved())
    }

    /// Whether nearly none of many requests succeeds, whatever the cause.
    pub fn serves_none(&self) -> bool {
        let unserved = self.unserved();
        let streak = self.streak;
        let has_stopped = !streak.succeeded
            && streak.length >= LONG_RUN
            && is_significant_streak(streak.length, unserved, self.succeeded);
        unserved >= MIN_STREAK as u64
            && !self.is_sampled()
            && !self.has_recovered()
            && (has_stopped || is_at_least_percent(unserved, unserved + self.succeeded, NEARLY_ALL_PERCENT))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cause::Cause;
    use crate::requests::{RequestOutcome, Streak};

    /// The requests of `history`, oldest first: `x` failed, `4` got 404 from the backend, and `.` succeeded.
    fn requests(history: &str) -> RuleRequests {
        let ago = |wanted: &'static str| {
            history
                .chars()
                .rev()
                .zip(1..)
                .filter(move |(mark, _)| wanted.contains(*mark))
                .map(|(_, ago)| ago)
        };
        let run = |wanted: &str| history.chars().rev().take_while(|mark| wanted.contains(*mark)).count() as u64;
        let responses = |mark, cause: Cause| OutcomeGroup {
            outcome: RequestOutcome {
                cause: Some(cause),
                ..RequestOutcome::default()
            },
            failed: cause.is_failure(),
            count: ago(mark).count() as u64,
            ..OutcomeGroup::default()
        };
        RuleRequests {
            succeeded: ago(".").count() as u64,
            others: vec![responses("x", Cause::Application), responses("4", Cause::ClientError)],
            last_success: ago(".4").next(),
            last_failures: ago("x").take(2 * MIN_STREAK).collect(),
            successes_in_a_row: run(".4"),
            failures_since_success: run("x"),
            streak: Streak {
                succeeded: history.ends_with('.'),
                length: run(".").max(run("x4")),
                last: 1,
            },
            ..RuleRequests::default()
        }
    }

    #[test]
    fn health_follows_outages_and_recoveries_and_is_degraded_for_partial_failure() {
        let good = ".".repeat(400);
        for (history, health) in [
            ("", TrafficHealth::Fine),
            ("x", TrafficHealth::Failing),
            (".xxxxxx", TrafficHealth::Failing),
            ("......xxxxxx", TrafficHealth::Failing),
            (&format!("{good}xxxxxx"), TrafficHealth::Degraded),
            (&format!("{good}{}", "x".repeat(20)), TrafficHealth::Failing),
            (&format!("{good}x."), TrafficHealth::Fine),
            ("xxxxxx.", TrafficHealth::Degraded),
            ("xxxxxx.....", TrafficHealth::Fine),
            ("x...x...x..x......", TrafficHealth::Degraded),
            ("x.x.xx.x..x.xxxxx", TrafficHealth::Degraded),
            ("444444444x", TrafficHealth::Fine),
            ("....x....x", TrafficHealth::Fine),
            ("xxxx.xxxxxxxxx.", TrafficHealth::Failing),
        ] {
            assert_eq!(requests(history).health(), health, "{history}");
        }
    }

    #[test]
    fn a_rule_serves_none_if_nearly_all_of_many_requests_get_an_error() {
        let good = ".".repeat(400);
        let bad = "4".repeat(140);
        for (history, serves_none) in [
            ("4444", false),
            ("44444", true),
            ("4.4.4.4.4.", false),
            (&format!("{bad}....."), false),
            (&format!("{good}444444"), false),
            (&format!("{good}{bad}"), true),
        ] {
            assert_eq!(requests(history).serves_none(), serves_none, "{history}");
        }
    }

    #[test]
    fn part_of_the_log_is_unknown_unless_it_excludes_failures() {
        for (history, sampling, error_sampling, health) in [
            ("....", 20, 1, TrafficHealth::Fine),
            ("xxxx", 20, 1, TrafficHealth::Unknown),
            ("....", 1, 20, TrafficHealth::Unknown),
        ] {
            let sampled = RuleRequests {
                sampling,
                error_sampling,
                ..requests(history)
            };
            assert_eq!(sampled.health(), health, "{history}");
        }
    }

    #[test]
    fn a_success_at_another_agent_ends_a_run_of_failures_and_an_outage() {
        let outage = Some(OutcomeGroup {
            last: 10,
            ..OutcomeGroup::default()
        });
        let mut merged = RuleRequests {
            last_failures: vec![10, 11, 12, 13, 14, 15],
            outage,
            ..requests("xxxxxx")
        };
        merged.merge(requests("."));
        assert_eq!(
            (merged.total(), merged.health(), merged.outage),
            (7, TrafficHealth::Degraded, None)
        );
    }
}
