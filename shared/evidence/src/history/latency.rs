//! A histogram of latencies that is small enough to keep for each interval.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::estimate::SampledCount;
use crate::traffic_counts::percentile_of;

/// How many requests took how long. Each doubling of the time has four buckets, so a value is off by at most 12 %.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Latencies {
    /// The estimated count of each bucket that has one.
    pub(super) buckets: BTreeMap<u8, u64>,
    /// How many entries of the log they come from.
    pub(super) logged: u64,
}

/// Times below this many milliseconds have a bucket each.
const EXACT_BELOW: u64 = 8;

/// The bucket of a time: the position of its highest bit, and the two bits after it.
fn bucket_of(milliseconds: u64) -> u8 {
    let milliseconds = milliseconds.min(u64::from(u32::MAX));
    let bucket = if milliseconds < EXACT_BELOW {
        milliseconds
    } else {
        let shift = u64::from(milliseconds.ilog2()) - 2;
        4 * shift + (milliseconds >> shift)
    };
    u8::try_from(bucket).unwrap_or(u8::MAX)
}

/// The time in the middle of `bucket`.
fn middle_of(bucket: u8) -> u64 {
    let bucket = u64::from(bucket.min(bucket_of(u64::MAX)));
    if bucket < EXACT_BELOW {
        return bucket;
    }
    let shift = bucket / 4 - 1;
    let lowest = (4 + bucket % 4) << shift;
    lowest + (1 << shift) / 2
}

impl Latencies {
    /// Counts an entry of the log that stands for `weight` requests.
    pub fn record(&mut self, milliseconds: u64, weight: u64) {
        let count = self.buckets.entry(bucket_of(milliseconds)).or_default();
        *count = count.saturating_add(weight);
        self.logged = self.logged.saturating_add(1);
    }

    /// Adds `other`.
    pub fn add(&mut self, other: &Self) {
        for (bucket, count) in &other.buckets {
            let sum = self.buckets.entry(*bucket).or_default();
            *sum = sum.saturating_add(*count);
        }
        self.logged = self.logged.saturating_add(other.logged);
    }

    /// How many requests it has.
    pub fn count(&self) -> SampledCount {
        SampledCount {
            estimated: self.at_least(0),
            logged: self.logged,
        }
    }

    /// How many requests took about `milliseconds` or longer.
    pub fn at_least(&self, milliseconds: u64) -> u64 {
        let slower = self.buckets.range(bucket_of(milliseconds)..);
        slower.fold(0, |sum, (_, count)| sum.saturating_add(*count))
    }

    /// The time within which `percent` of the requests were answered, in milliseconds; `None` without requests.
    pub fn percentile(&self, percent: u64) -> Option<u64> {
        percentile_of(&self.buckets, percent).map(middle_of)
    }

    /// The time of each bucket in milliseconds, with its count, the fastest first.
    pub fn buckets(&self) -> impl Iterator<Item = (u64, u64)> {
        self.buckets.iter().map(|(bucket, count)| (middle_of(*bucket), *count))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_of_one_request_is_within_an_eighth_of_its_time() {
        for milliseconds in (0..5_000).chain([60_000, 3_600_000]) {
            let mut latencies = Latencies::default();
            latencies.record(milliseconds, 1);
            let median = latencies.percentile(50).unwrap();
            assert!(
                median.abs_diff(milliseconds) <= milliseconds / 8,
                "{milliseconds}: {median}"
            );
        }
    }

    #[test]
    fn an_entry_of_a_sample_counts_with_its_weight() {
        let mut latencies = Latencies::default();
        latencies.record(5, 16);
        latencies.record(4_000, 1);
        assert_eq!(latencies.percentile(90), Some(5));
        assert_eq!(latencies.at_least(1_000), 1);
        assert_eq!((latencies.count().estimated, latencies.count().logged), (17, 2));
    }
}
