//! Narrows down whose requests wait in a cluster that several rules share. Envoy counts them only for the cluster.

use gateway_evidence::history::TrafficCounts;

use super::users::{ClusterUser, Past};

/// A rule that got a response within this many milliseconds doesn't hang. The shorter time applies if all rules did.
const RESPONSE_WINDOWS: [u64; 2] = [10_000, 3_000];

/// The statuses of requests that a timeout or their client ended.
const UNANSWERED: [u16; 3] = [0, 408, 504];

/// A rule with its past.
pub(super) type RuleWithPast<'u, 'f> = (&'u ClusterUser<'f>, Past);

/// The rules of a cluster, split by whether the waiting requests may be theirs.
pub(super) struct SuspectedRules<'u, 'f> {
    pub(super) suspected: Vec<RuleWithPast<'u, 'f>>,
    pub(super) cleared: Vec<RuleWithPast<'u, 'f>>,
}

impl<'u, 'f> SuspectedRules<'u, 'f> {
    /// Suspects the rules whose requests have lately ended without a response, or else those of which none has ended,
    /// or else all.
    pub(super) fn among(users: &'u [ClusterUser<'f>]) -> Self {
        let mut rules: Vec<RuleWithPast<'u, 'f>> = users.iter().map(|user| (user, user.past())).collect();
        for window in RESPONSE_WINDOWS {
            let has_unanswered = |past: &Past| has_unanswered(&past.within(window).0);
            let is_silent = |past: &Past| {
                past.last_request
                    .is_none_or(|last| last.saturating_add(window) < past.now)
            };

            let (suspected, cleared): (Vec<_>, Vec<_>) = if rules.iter().any(|(_, past)| has_unanswered(past)) {
                rules.into_iter().partition(|(_, past)| has_unanswered(past))
            } else {
                rules.into_iter().partition(|(_, past)| is_silent(past))
            };
            if !suspected.is_empty() {
                return Self { suspected, cleared };
            }
            rules = cleared;
        }
        Self {
            suspected: rules,
            cleared: Vec::new(),
        }
    }
}

fn has_unanswered(counts: &TrafficCounts) -> bool {
    counts.others.keys().any(|outcome| UNANSWERED.contains(&outcome.status))
}
