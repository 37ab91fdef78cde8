//! The failures of a Route that is meant to have no pods at times. They count only if they outlast a cold start.

use gateway_findings::catalogue::NO_READY_ENDPOINTS;

use super::past::RuleTraffic;
use crate::facts::suppression::is_suppressed_on;
use crate::traffic::rule::ServedRule;

/// For how many seconds requests may fail while a pod starts.
const COLD_START_SECONDS: u64 = 120;

/// Whether `rule` has no ready endpoint on purpose, and its requests have failed for no longer than a cold start.
pub(in crate::traffic) fn excuses(rule: &ServedRule<'_>, traffic: &RuleTraffic<'_>) -> bool {
    if !is_suppressed_on(rule.context, &rule.subject(), &NO_READY_ENDPOINTS.code()) {
        return false;
    }
    let mut endpoints = rule.settings().into_iter().flat_map(|(_, setting)| &setting.endpoints);
    // A rule without endpoints returns 503 by itself. One that fails closed returns 500.
    let is_closed = rule
        .ir
        .direct_response
        .as_ref()
        .is_some_and(|response| response.status_code != Some(503));
    if is_closed || endpoints.any(|endpoint| !endpoint.draining) {
        return false;
    }

    let whole = traffic.whole();
    let since_success = whole
        .intervals
        .iter()
        .rev()
        .take_while(|interval| interval.counts.answered() == 0);
    let failing = since_success.filter(|interval| interval.counts.total().estimated > 0);
    let starts: Vec<u64> = failing.map(|interval| interval.start).collect();
    match (starts.last(), starts.first()) {
        (Some(first), Some(last)) => last.saturating_sub(*first) <= COLD_START_SECONDS,
        _ => true,
    }
}
