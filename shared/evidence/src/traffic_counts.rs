//! How much traffic Envoy counted at one place, and how long it took.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The counters of one place: requests for HTTP, connections for TCP and TLS, datagrams for UDP.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// How many were answered, with any status.
    pub total: u64,
    /// How many were answered with a status from 400 to 499.
    pub refused: u64,
    /// How many were answered with a status of 500 or more, or couldn't be forwarded.
    pub failed: u64,
    /// Latency histogram: counts by milliseconds (rounded down to two significant digits). Envoy flushes it every five
    /// seconds.
    pub times: BTreeMap<u64, u64>,
    /// How many have begun and not ended, including the queued ones. It is a gauge.
    #[serde(default)]
    pub in_flight: u64,
    /// How many are waiting for a connection to the backend. It is a gauge.
    #[serde(default)]
    pub queued: u64,
    /// How often one had to wait, because the circuit breaker allows no more connections.
    #[serde(default)]
    pub overflowed: u64,
}

impl Counts {
    /// Adds the counters of `other`.
    pub fn add(&mut self, other: &Self) {
        let Self {
            total,
            refused,
            failed,
            times,
            in_flight,
            queued,
            overflowed,
        } = other;
        self.in_flight = self.in_flight.saturating_add(*in_flight);
        self.queued = self.queued.saturating_add(*queued);
        self.overflowed = self.overflowed.saturating_add(*overflowed);
        self.total = self.total.saturating_add(*total);
        self.refused = self.refused.saturating_add(*refused);
        self.failed = self.failed.saturating_add(*failed);
        for (time, count) in times {
            let sum = self.times.entry(*time).or_default();
            *sum = sum.saturating_add(*count);
        }
    }

    /// The increase since `earlier`, with the current gauges. A lower total means that the counters were reset.
    pub fn since(&self, earlier: &Self) -> Self {
        if self.total < earlier.total {
            return self.clone();
        }

        let mut times = BTreeMap::new();
        for (&time, &count) in &self.times {
            let before = earlier.times.get(&time).copied().unwrap_or_default();
            if count > before {
                times.insert(time, count - before);
            }
        }
        Self {
            total: self.total.saturating_sub(earlier.total),
            refused: self.refused.saturating_sub(earlier.refused),
            failed: self.failed.saturating_sub(earlier.failed),
            times,
            in_flight: self.in_flight,
            queued: self.queued,
            overflowed: self.overflowed.saturating_sub(earlier.overflowed),
        }
    }

    /// The latency at the percentile `percent`.
    pub fn percentile(&self, percent: u64) -> Option<u64> {
        percentile_of(&self.times, percent)
    }
}

/// The lowest key of `histogram` that, with those below it, has `percent` of the counts; `None` without counts.
pub(crate) fn percentile_of<K: Copy>(histogram: &BTreeMap<K, u64>, percent: u64) -> Option<K> {
    let total = histogram.values().copied().fold(0, u64::saturating_add);
    let mut remaining = total.saturating_mul(percent).div_ceil(100).max(1);
    for (&key, &count) in histogram {
        if count >= remaining {
            return Some(key);
        }
        remaining -= count;
    }
    None
}
