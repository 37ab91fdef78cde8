//! The document `Timeline`: the traffic and the changes of up to an hour.

use gateway_api::kubernetes::metadata::Timestamp;
use gateway_findings::link::StatedCause;
use gateway_findings::report::ReportedObject;
use serde::{Deserialize, Serialize};

use crate::traffic::{Latency, Unit};

/// The traffic and the changes of one object, or of all that the caller may list.
#[apply(output_struct!)]
pub struct Timeline {
    /// `explain.kubectl-gateway.io/v1alpha1`.
    pub api_version: String,
    /// `Timeline`.
    pub kind: String,
    /// The object that was queried; absent for all.
    pub object: Option<ReportedObject>,
    /// When the first step begins.
    #[cfg_attr(feature = "schemas", schemars(with = "String", extend("format" = "date-time")))]
    pub from: Timestamp,
    /// The time of the query.
    #[cfg_attr(feature = "schemas", schemars(with = "String", extend("format" = "date-time")))]
    pub to: Timestamp,
    /// From when on the history is complete: when it began or last lost a part, or an hour ago.
    #[cfg_attr(feature = "schemas", schemars(with = "String", extend("format" = "date-time")))]
    pub complete_since: Timestamp,
    /// How many seconds the totals cover.
    pub seconds: u64,
    /// The length of a step, in seconds.
    pub step_seconds: u64,
    /// What a row stands for.
    pub by: RowKind,
    /// The sum of all rows, including the omitted ones. It has each request once.
    pub total: TrafficSeries,
    /// The rows that had traffic: those with the most failures first, then those with the most requests.
    pub rows: Vec<TimelineRow>,
    /// How many further rows there are.
    pub omitted_rows: usize,
    /// The changes, the oldest first.
    pub events: Vec<TimelineEvent>,
    /// How many earlier changes there are.
    pub omitted_events: usize,
    /// The periods in which requests failed, were refused more than usual, or were slow; the oldest first.
    pub incidents: Vec<Incident>,
    /// How many smaller incidents there are.
    pub omitted_incidents: usize,
    /// Why requests may be missing: the agent replicas that didn't respond, one sentence each.
    pub gaps: Vec<String>,
    /// What was omitted because the caller may not read it, one sentence each.
    pub hidden: Vec<String>,
}

impl Timeline {
    /// When the totals begin. That is before `complete_since` if a part of the earlier history is known.
    #[doc(hidden)]
    pub fn counted_from(&self) -> Timestamp {
        // The totals include the second of the query.
        let start = self
            .to
            .unix_seconds()
            .saturating_add(1)
            .saturating_sub_unsigned(self.seconds);
        match Timestamp::from_unix_milliseconds(start.saturating_mul(1000)) {
            Some(counted) if start < self.complete_since.unix_seconds() => counted,
            _ => self.from.max(self.complete_since),
        }
    }
}

/// What a row stands for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum RowKind {
    /// A Route, or the listeners on a port of a Gateway.
    #[default]
    Route,
    /// A backend.
    Backend,
    /// An endpoint of a backend.
    Endpoint,
}

impl RowKind {
    /// Its name in a query.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Route => "route",
            Self::Backend => "backend",
            Self::Endpoint => "endpoint",
        }
    }

    /// Reads a [`Self::name`]. An empty one is the default.
    pub fn parse(name: &str) -> Option<Self> {
        if name.is_empty() {
            return Some(Self::default());
        }
        let all = [Self::Route, Self::Backend, Self::Endpoint];
        all.into_iter().find(|kind| kind.name() == name)
    }
}

/// The traffic of a Route, a port of a Gateway, a backend or an endpoint.
#[apply(output_struct!)]
pub struct TimelineRow {
    /// The Route, Gateway or backend. Among backends and endpoints, a Route stands for its requests that reached no
    /// backend.
    pub object: ReportedObject,
    /// The port of a Gateway. Its row includes the requests of its Routes.
    pub port: Option<u16>,
    /// The endpoint's address; absent for requests that reached none, and for the endpoints beyond the limit.
    pub endpoint: Option<String>,
    /// What is counted.
    pub unit: Unit,
    /// The traffic.
    #[serde(flatten)]
    pub series: TrafficSeries,
}

/// Traffic as a whole, and in steps.
#[apply(output_struct!)]
pub struct TrafficSeries {
    /// The whole period.
    pub totals: TrafficTotals,
    /// Equal steps, the oldest first. A step before the history began is null.
    pub steps: Vec<Option<TrafficStep>>,
}

/// What became of the requests or connections of a period.
#[apply(output_struct!)]
#[derive(Default)]
pub struct TrafficTotals {
    /// How many there were.
    pub requests: u64,
    /// How many the gateway or a backend failed.
    pub failures: u64,
    /// How many got 4xx, were refused by the gateway, or were cancelled. Redirects are not among them.
    pub unserved: u64,
    /// All outcomes other than success, the most frequent first.
    pub outcomes: Vec<OutcomeCount>,
    /// The time until the response began; absent for connections.
    pub latency: Option<Latency>,
    /// Where that time went.
    pub time: Option<MeanTime>,
    /// Whether the numbers come from a sample.
    pub estimated: bool,
}

/// The requests with one outcome.
#[apply(output_struct!)]
pub struct OutcomeCount {
    /// The response status; 0 if there was no response.
    pub status: u16,
    /// What happened to them, such as `got 503 (no healthy endpoint)`.
    pub outcome: String,
    /// Whether the gateway or a backend failed.
    pub failure: bool,
    /// How many there were.
    pub count: u64,
}

/// The mean time of a request until its response began, by part, in milliseconds.
#[apply(output_struct!)]
#[derive(Copy)]
pub struct MeanTime {
    /// In filters, which wait for authorizers, external processors and the rate limit service.
    pub filters: u64,
    /// Waiting for a connection to the backend.
    pub queue: u64,
    /// Waiting for the backend's response.
    pub backend: u64,
}

/// The traffic of one step. Where the history is coarser than the steps, its failures and unserved requests are
/// spread over the times that had any.
#[apply(output_struct!)]
#[derive(Copy, Default)]
pub struct TrafficStep {
    /// How many of its seconds are covered. The first and the last step may be shorter than the others.
    pub seconds: u64,
    /// How many requests or connections ended.
    pub requests: u64,
    /// How many the gateway or a backend failed.
    pub failures: u64,
    /// How many got 4xx, were refused by the gateway, or were cancelled.
    pub unserved: u64,
    /// The median latency, in milliseconds.
    pub p50: Option<u64>,
    /// The 99th percentile.
    pub p99: Option<u64>,
}

impl TrafficStep {
    /// The requests per second.
    pub fn per_second(&self) -> f64 {
        self.requests as f64 / self.seconds.max(1) as f64
    }
}

/// A change.
#[apply(output_struct!)]
pub struct TimelineEvent {
    /// When the agent saw it.
    #[cfg_attr(feature = "schemas", schemars(with = "String", extend("format" = "date-time")))]
    pub at: Timestamp,
    /// The object that changed; absent if the caller may not list it.
    pub object: Option<ReportedObject>,
    /// What happened, such as `Service shop/cart got 3 new endpoints`.
    pub text: String,
}

/// A period in which the traffic of a row was bad.
#[apply(output_struct!)]
pub struct Incident {
    /// The start of the first interval of the history that shows it.
    #[cfg_attr(feature = "schemas", schemars(with = "String", extend("format" = "date-time")))]
    pub from: Timestamp,
    /// The end of the last one.
    #[cfg_attr(feature = "schemas", schemars(with = "String", extend("format" = "date-time")))]
    pub to: Timestamp,
    /// The length of the first interval, in seconds. The history is coarser after two minutes.
    pub interval_seconds: u64,
    /// Whether it lasts until the row's latest requests, and those are recent.
    pub ongoing: bool,
    /// What was bad.
    pub kind: IncidentKind,
    /// The object of the row.
    pub object: ReportedObject,
    /// How many requests were affected.
    pub count: u64,
    /// What happened, such as `26 of 60 requests got 500 (from the backend)`.
    pub text: String,
    /// The finding that `text` gives as the cause.
    pub cause: Option<StatedCause>,
}

/// What was bad in an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum IncidentKind {
    /// The gateway or a backend failed requests.
    Failed,
    /// Many more requests than usual got 4xx, were refused, or were cancelled.
    Unserved,
    /// Requests took much longer than usual.
    Slow,
    /// A kind that only a newer agent knows.
    #[serde(other)]
    Other,
}
