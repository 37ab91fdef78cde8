//! The weights with which the successes of a fleet were logged lately.

use std::collections::VecDeque;

use super::moment::Moment;
use super::window::{SLOT_MILLISECONDS, WINDOW};

/// How a fleet's successful requests, or its successful connections, were sampled.
#[derive(Debug, Default)]
pub(super) struct Sampling {
    /// The last sampled entry and the greatest weight of each few seconds that had one, the oldest first.
    weights: VecDeque<(Moment, u32)>,
}

impl Sampling {
    /// Notes a success that stands for `weight`.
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
