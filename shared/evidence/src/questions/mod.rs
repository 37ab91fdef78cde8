//! The statistics behind two questions about traffic: does the gateway or a backend fail requests, and is it worse than
//! before? `gateway-reports` turns the answers into findings.

mod comparison;
mod failures;
mod latency;
mod outcomes;
mod series;
pub(crate) mod shares;
mod volume;

pub use self::comparison::{Comparison, MIN_REQUESTS, Period, Regression, compare};
pub use self::failures::{FailureVerdict, RulePast, judge_failures};
pub use self::latency::{LatencyRise, NearTimeout, Slowdown, near_timeout, slowdown, slower_than_siblings};
pub use self::outcomes::{OutcomeConcern, OutcomeSymptom, is_fixed, is_same_outcome, judge_outcome};
pub use self::series::{Rise, Series};
pub use self::shares::{describe_milliseconds, describe_percent, describe_rate};
pub use self::volume::{RateDrop, rate_drop, rate_drop_since};
