//! The tests of the judge as `gateway-shared` exports them: for an installation with one Route.

use super::comparison::{Comparison, Period};
use super::failures::{FailureVerdict, RulePast};
use super::latency::{LatencyRise, NearTimeout, Slowdown};
use super::outcomes::OutcomeConcern;
use super::series::Series;
use super::volume::RateDrop;
use crate::history::TrafficCounts;
use crate::judge::TrafficJudge;
use crate::requests::{OutcomeGroup, RuleRequests};

/// See [`TrafficJudge::compare`].
pub fn compare(before: &Period, after: &Period) -> Comparison {
    TrafficJudge::default().compare(before, after)
}

/// See [`TrafficJudge::failures`].
pub fn judge_failures(requests: &RuleRequests, past: Option<&RulePast<'_>>) -> FailureVerdict {
    TrafficJudge::default().failures(requests, past)
}

/// See [`TrafficJudge::outcome`].
pub fn judge_outcome(group: &OutcomeGroup, requests: &RuleRequests, pasts: &[Series<'_>]) -> Option<OutcomeConcern> {
    TrafficJudge::default().outcome(group, requests, pasts)
}

/// See [`TrafficJudge::slowdown`].
pub fn slowdown(series: &Series<'_>) -> Option<Slowdown> {
    TrafficJudge::default().slowdown(series)
}

/// See [`TrafficJudge::slower_than_siblings`].
pub fn slower_than_siblings(endpoint: &Series<'_>, siblings: &TrafficCounts) -> Option<LatencyRise> {
    TrafficJudge::default().slower_than_siblings(endpoint, siblings)
}

/// See [`TrafficJudge::near_timeout`].
pub fn near_timeout(series: &Series<'_>, timeout: u64) -> Option<NearTimeout> {
    TrafficJudge::default().near_timeout(series, timeout)
}

/// See [`TrafficJudge::rate_drop`].
pub fn rate_drop(series: &Series<'_>, last_request: u64) -> Option<RateDrop> {
    rate_drop_since(series, last_request, 0)
}

/// Like [`rate_drop`], for a series that may lack requests before `complete_since`, in milliseconds since 1970.
pub fn rate_drop_since(series: &Series<'_>, last_request: u64, complete_since: u64) -> Option<RateDrop> {
    let judge = TrafficJudge {
        complete_since: complete_since / 1000,
        ..TrafficJudge::default()
    };
    judge.rate_drop(series, last_request)
}
