//! The weights with which the successes and the errors of a fleet were logged lately.

use std::collections::VecDeque;

use super::moment::Moment;
use super::window::{SLOT_MILLISECONDS, WINDOW};

/// How a fleet's requests, or its connections, were sampled.
#[derive(Debug, Default)]
pub(super) struct Sampling {
    pub(super) successes: RecentWeights,
    /// Failures, 4xx, and whatever else shares a sampling rate with them.
    pub(super) errors: RecentWeights,
}

/// The weights of one kind of entries.
#[derive(Debug, Default)]
pub(super) struct RecentWeights {
    /// The last sampled entry and the greatest weight of each few seconds that had one, the oldest first.
    weights: VecDeque<(Moment, u32)>,
}

impl RecentWeights {
    /// Notes an entry that stands for `weight`.
    pub(super) fn note(&mut self, weight: u32, at: Moment) {
        if weight <= 1 {
            return;
        }
        match self.weights.back_mut() {
            Some((last, greatest)) if slot(at) <= slot(*last) => {
                *last = at.max(*last);
                *greatest = weight.max(*greatest);
            }
            _ => self.weights.push_back((at, weight)),
        }
        // A rule's window ends with its last request, which may be one window ago.
        self.weights.retain(|(last, _)| last.plus(2 * WINDOW) >= at);
    }

    /// The greatest weight in the window that ends at `end`, or later. An earlier window counts as sampled if any entry
    /// since was.
    pub(super) fn weight(&self, end: Moment) -> u64 {
        let since_start = self.weights.iter().filter(|(last, _)| last.plus(WINDOW) >= end);
        since_start.map(|(_, weight)| u64::from(*weight)).max().unwrap_or(1)
    }
}

const fn slot(at: Moment) -> u64 {
    at.milliseconds() / SLOT_MILLISECONDS
}
