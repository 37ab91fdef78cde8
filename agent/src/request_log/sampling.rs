//! Estimates how many entries the token buckets of a fleet kept out of the log. An entry of the random sample that
//! isn't in the log too stands for [`SAMPLE_ONE_IN`] such entries. While none is missing, all counts are exact.

use std::collections::VecDeque;

use gateway_shared::xds::request_log::{LogClass, SAMPLE_ONE_IN};
use rustc_hash::FxHashSet;

use super::moment::Moment;
use super::window::{SLOTS, WINDOW, Window, slots};

/// How long a sampled entry waits for its copy in the log, in milliseconds.
const SAMPLE_WAIT: u64 = 400;
/// How long an entry of the log waits for its copy in the sample, at least.
const LOG_RETENTION: u64 = 4_000;
/// The most entries that wait, of each kind.
const MAX_WAITING: usize = 100_000;

/// A rule's window ends with its last request, which may be one window ago.
type LongWindow = Window<{ 2 * SLOTS + 1 }>;

/// The entries of one fleet.
#[derive(Debug, Default)]
pub(super) struct Sampling {
    /// By class.
    counts: [ClassCounts; LogClass::ALL.len()],
    /// The fingerprints of the entries in the log since `rotated`.
    latest_logged: FxHashSet<u64>,
    /// The fingerprints of the entries before them.
    earlier_logged: FxHashSet<u64>,
    /// When `latest_logged` last became `earlier_logged`.
    rotated: Moment,
    /// The sampled entries that wait.
    waiting: VecDeque<SampledEntry>,
    /// When an entry was last found missing.
    last_missing: Option<Moment>,
}

#[derive(Debug, Default)]
struct ClassCounts {
    /// The entries in the log.
    logged: LongWindow,
    /// The sampled entries that are missing from the log.
    missing: LongWindow,
}

#[derive(Debug)]
struct SampledEntry {
    fingerprint: u64,
    class: LogClass,
    ended: Moment,
    arrived: Moment,
}

impl Sampling {
    /// Notes an entry of the log.
    pub(super) fn logged(&mut self, fingerprint: u64, class: LogClass, ended: Moment) {
        if let Some(counts) = self.counts.get_mut(class as usize) {
            counts.logged.add(ended);
        }
        if self.latest_logged.len() < MAX_WAITING {
            self.latest_logged.insert(fingerprint);
        }
    }

    /// Notes an entry of the sample.
    pub(super) fn sampled(&mut self, fingerprint: u64, class: LogClass, ended: Moment, now: Moment) {
        if self.waiting.len() < MAX_WAITING {
            self.waiting.push_back(SampledEntry {
                fingerprint,
                class,
                ended,
                arrived: now,
            });
        }
    }

    /// Counts the sampled entries as missing that have waited long enough, and aren't in the log.
    pub(super) fn settle(&mut self, now: Moment) {
        while let Some(entry) = self
            .waiting
            .pop_front_if(|entry| entry.arrived.plus(SAMPLE_WAIT) <= now)
        {
            if self.latest_logged.contains(&entry.fingerprint) || self.earlier_logged.contains(&entry.fingerprint) {
                continue;
            }
            if let Some(counts) = self.counts.get_mut(entry.class as usize) {
                counts.missing.add(entry.ended);
            }
            self.last_missing = self.last_missing.max(Some(entry.ended));
        }

        if self.rotated.plus(LOG_RETENTION) <= now {
            self.earlier_logged = std::mem::take(&mut self.latest_logged);
            self.rotated = now;
        }
    }

    /// `count` entries of `class` in one slot, with those that they stand for.
    fn scaled(&self, count: u64, class: LogClass, slot: u64) -> u64 {
        let Some(ClassCounts { logged, missing }) = self.counts.get(class as usize) else {
            return count;
        };
        let unlogged = missing.count(slot) * u64::from(SAMPLE_ONE_IN);
        count + (count.saturating_mul(unlogged) / logged.count(slot).max(1))
    }

    /// The estimate for the entries in `window`, which ends at `end`.
    pub(super) fn estimate(&self, window: &Window, class: LogClass, end: Moment) -> u64 {
        slots(end)
            .map(|slot| self.scaled(window.count(slot), class, slot))
            .sum()
    }

    /// How many entries of `class` each logged one stands for in the window that ends at `end`, in thousandths.
    pub(super) fn thousandths(&self, class: LogClass, end: Moment) -> u64 {
        let Some(ClassCounts { logged, missing }) = self.counts.get(class as usize) else {
            return 1000;
        };
        1000 + 1000 * missing.sum(end) * u64::from(SAMPLE_ONE_IN) / logged.sum(end).max(1)
    }

    /// [`Self::thousandths`] in whole entries, rounded up.
    pub(super) fn factor(&self, class: LogClass, end: Moment, now: Moment) -> u64 {
        let factor = self.thousandths(class, end).div_ceil(1000);

        // The counts of an old window are gone. If an entry was missing in it or later, it counts as sampled.
        let is_old_window = end.plus(WINDOW) < now;
        let may_have_missed = self.last_missing.is_some_and(|missing| missing.plus(WINDOW) >= end);
        if is_old_window && may_have_missed {
            factor.max(2)
        } else {
            factor
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The estimate and the factor for 1,000 requests of which every `step`th is logged.
    fn estimated(step: usize) -> (u64, u64) {
        let mut sampling = Sampling::default();
        let mut window = Window::default();
        let at = Moment::from_milliseconds(100_000);
        for request in (0..1000).step_by(SAMPLE_ONE_IN as usize) {
            sampling.sampled(request + 1, LogClass::Success, at, at);
        }
        for request in (0..1000).step_by(step) {
            sampling.logged(request, LogClass::Success, at);
            window.add(at);
        }
        sampling.settle(at.plus(SAMPLE_WAIT));
        (
            sampling.estimate(&window, LogClass::Success, at),
            sampling.factor(LogClass::Success, at, at),
        )
    }

    #[test]
    fn counts_are_exact_while_every_sampled_entry_is_in_the_log() {
        assert_eq!(estimated(1), (1000, 1));
    }

    #[test]
    fn counts_are_scaled_when_the_bucket_drops_entries() {
        assert_eq!(estimated(50), (1020, 51));
    }
}
