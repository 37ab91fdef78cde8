//! The outcomes and the latency of the requests in one interval.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::estimate::SampledCount;
use super::latency::Latencies;
use crate::cause::{Cause, CauseEffect};

/// One way in which a request doesn't succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OutcomeKey {
    /// Why it didn't succeed.
    pub cause: Cause,
    /// The response status; 0 if there was no response.
    pub status: u16,
}

/// Where requests spent their time until the response began, in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeSpent {
    /// In filters, which wait for authorizers, external processors and the rate limit service.
    pub filters: u64,
    /// Waiting for a connection to the backend.
    pub queue: u64,
    /// Waiting for the backend's response, including retries.
    pub backend: u64,
}

impl TimeSpent {
    /// The sum of the parts.
    pub const fn total(self) -> u64 {
        self.filters.saturating_add(self.queue).saturating_add(self.backend)
    }

    /// Adds `other`.
    pub const fn add(&mut self, other: Self) {
        self.filters = self.filters.saturating_add(other.filters);
        self.queue = self.queue.saturating_add(other.queue);
        self.backend = self.backend.saturating_add(other.backend);
    }
}

/// What became of some requests or connections.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrafficCounts {
    /// Those that succeeded.
    pub succeeded: SampledCount,
    /// The others.
    #[serde(serialize_with = "serialize_pairs", deserialize_with = "deserialize_pairs")]
    pub others: BTreeMap<OutcomeKey, SampledCount>,
    /// The latency of those that have one. See [`RecordedRequest::time`](super::RecordedRequest::time).
    pub latencies: Latencies,
    /// The sum of their times, estimated like [`SampledCount::estimated`].
    pub time: TimeSpent,
}

/// Writes the outcomes as a list, since the keys of a JSON object are strings.
fn serialize_pairs<S: Serializer>(
    outcomes: &BTreeMap<OutcomeKey, SampledCount>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(outcomes)
}

fn deserialize_pairs<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<BTreeMap<OutcomeKey, SampledCount>, D::Error> {
    let pairs: Vec<(OutcomeKey, SampledCount)> = Vec::deserialize(deserializer)?;
    Ok(pairs.into_iter().collect())
}

impl TrafficCounts {
    /// Adds `other`.
    pub fn add(&mut self, other: &Self) {
        let Self {
            succeeded,
            others,
            latencies,
            time,
        } = other;
        self.succeeded.add(*succeeded);
        for (outcome, count) in others {
            self.others.entry(*outcome).or_default().add(*count);
        }
        self.latencies.add(latencies);
        self.time.add(*time);
    }

    /// All of them.
    pub fn total(&self) -> SampledCount {
        let mut total = self.succeeded;
        for count in self.others.values() {
            total.add(*count);
        }
        total
    }

    /// How many show that the backend works.
    #[doc(hidden)]
    pub fn answered(&self) -> u64 {
        self.succeeded.estimated + self.with_effect(CauseEffect::Answer).estimated
    }

    /// Those whose outcome has `effect`.
    pub fn with_effect(&self, effect: CauseEffect) -> SampledCount {
        let mut sum = SampledCount::default();
        for (outcome, count) in &self.others {
            if outcome.cause.effect() == effect {
                sum.add(*count);
            }
        }
        sum
    }
}

/// The requests that ended in one interval.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Interval {
    /// When it began, in seconds since 1970. It is a multiple of `seconds`.
    pub start: u64,
    /// Its length. Older intervals are longer, and each length divides the next.
    pub seconds: u64,
    /// Its requests.
    pub counts: TrafficCounts,
}

impl Interval {
    /// When it ends, in seconds since 1970. The latest interval ends in the future.
    pub const fn end(&self) -> u64 {
        self.start.saturating_add(self.seconds)
    }
}

/// The sum of `intervals` from several series, the oldest first. An interval that lies within a longer one is added to it.
pub fn add_intervals<'i>(intervals: impl IntoIterator<Item = &'i Interval>) -> Vec<Interval> {
    let mut sorted: Vec<&Interval> = intervals.into_iter().collect();
    sorted.sort_by_key(|interval| (interval.start, std::cmp::Reverse(interval.seconds)));

    let mut sum: Vec<Interval> = Vec::new();
    for interval in sorted {
        match sum.last_mut() {
            Some(last) if interval.start < last.end() => last.counts.add(&interval.counts),
            _ => sum.push(interval.clone()),
        }
    }
    sum
}

/// Like [`add_intervals`], without a copy of each interval.
pub(super) fn add_up_in_place(intervals: &mut Vec<Interval>) {
    intervals.sort_by_key(|interval| (interval.start, std::cmp::Reverse(interval.seconds)));
    intervals.dedup_by(|interval, last| {
        let is_within = interval.start < last.end();
        if is_within {
            last.counts.add(&interval.counts);
        }
        is_within
    });
}
