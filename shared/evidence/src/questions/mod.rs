//! The tests of the [`TrafficJudge`](crate::judge::TrafficJudge), for two questions about traffic: does the gateway or a backend fail
//! requests, and is it worse than before? `gateway-reports` turns the answers into findings.

mod comparison;
pub(crate) mod episodes;
mod failures;
mod latency;
mod outcomes;
mod released;
mod series;
pub(crate) mod shares;
mod unserved;
mod visits;
mod volume;

pub use self::comparison::{Comparison, MIN_REQUESTS, Period, Regression};
pub use self::failures::{FailureVerdict, RulePast};
pub use self::latency::{LatencyRise, NearTimeout, Slowdown};
pub use self::outcomes::{OutcomeConcern, OutcomeSymptom, is_fixed, is_same_outcome};
pub use self::released::{
    compare, judge_failures, judge_outcome, near_timeout, rate_drop, rate_drop_since, slowdown, slower_than_siblings,
};
pub use self::series::{Rise, Series};
pub use self::shares::{describe_milliseconds, describe_percent, describe_rate};
pub use self::volume::RateDrop;
