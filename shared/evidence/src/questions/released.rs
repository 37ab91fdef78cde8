//! The tests of the judge as `gateway-shared` exports them: for an installation with one Route.

use super::comparison::{Comparison, Period};
use super::failures::{FailureVerdict, RulePast};
use super::latency::{LatencyRise, NearTimeout, Slowdown};
use super::outcomes::OutcomeConcern;
use super::series::Series;
use super::volume::RateDrop;
use crate::history::TrafficCounts;
use crate::judge::Judge;
use crate::requests::{OutcomeGroup, RuleRequests};

/// See [`Judge::compare`].
pub fn compare(before: &Period, after: &Period) -> Comparison {
    Judge::default().compare(before, after)
}

/// See [`Judge::failures`].
pub fn judge_failures(requests: &RuleRequests, past: Option<&RulePast<'_>>) -> FailureVerdict {
    Judge::default().failures(requests, past)
}

/// See [`Judge::outcome`].
pub fn judge_outcome(group: &OutcomeGroup, requests: &RuleRequests, pasts: &[Series<'_>]) -> Option<OutcomeConcern> {
    Judge::default().outcome(group, requests, pasts)
}

/// See [`Judge::slowdown`].
pub fn slowdown(series: &Series<'_>) -> Option<Slowdown> {
    Judge::default().slowdown(series)
}

/// See [`Judge::slower_than_siblings`].
pub fn slower_than_siblings(endpoint: &Series<'_>, siblings: &TrafficCounts) -> Option<LatencyRise> {
    Judge::default().slower_than_siblings(endpoint, siblings)
}

/// See [`Judge::near_timeout`].
pub fn near_timeout(series: &Series<'_>, timeout: u64) -> Option<NearTimeout> {
    Judge::default().near_timeout(series, timeout)
}

/// See [`Judge::rate_drop`].
pub fn rate_drop(series: &Series<'_>, last_request: u64) -> Option<RateDrop> {
    rate_drop_since(series, last_request, 0)
}

/// Like [`rate_drop`], for a series that may lack requests before `complete_since`, in milliseconds since 1970.
pub fn rate_drop_since(series: &Series<'_>, last_request: u64, complete_since: u64) -> Option<RateDrop> {
    let judge = Judge {
        complete_since: complete_since / 1000,
        ..Judge::default()
    };
    judge.rate_drop(series, last_request)
}
