//! A count over a sliding window, in constant space.

use gateway_evidence::requests::WINDOW_SECONDS;

use super::moment::Moment;

/// The length of the window, in milliseconds.
pub(super) const WINDOW: u64 = WINDOW_SECONDS * 1000;
/// The window is counted in this many slots.
const SLOTS: usize = 6;
const SLOT_MILLISECONDS: u64 = WINDOW / SLOTS as u64;

/// The counts of the latest slots.
#[derive(Clone, Debug, Default)]
pub(super) struct Window {
    /// A ring buffer.
    counts: [u32; SLOTS],
    /// The number of the latest slot.
    newest: u64,
}

const fn slot_number(at: Moment) -> u64 {
    at.milliseconds() / SLOT_MILLISECONDS
}

/// The numbers of the slots of the window that ends at `end`.
fn slots(end: Moment) -> impl Iterator<Item = u64> {
    let last = slot_number(end);
    last.saturating_sub(SLOTS as u64 - 1)..=last
}

impl Window {
    /// Where the slot `number` is in the ring buffer.
    const fn index(number: u64) -> usize {
        (number % SLOTS as u64) as usize
    }

    /// Whether the slot `number` is one of the latest.
    const fn is_kept(&self, number: u64) -> bool {
        number <= self.newest && number + SLOTS as u64 > self.newest
    }

    /// Counts an entry that stands for `weight` requests, unless it is too old.
    pub(super) fn add(&mut self, at: Moment, weight: u32) {
        let number = slot_number(at);

        // Each new slot takes the place of an old one.
        for new_slot in (self.newest + 1..=number).take(SLOTS) {
            if let Some(count) = self.counts.get_mut(Self::index(new_slot)) {
                *count = 0;
            }
        }
        self.newest = self.newest.max(number);

        if self.is_kept(number)
            && let Some(count) = self.counts.get_mut(Self::index(number))
        {
            *count = count.saturating_add(weight);
        }
    }

    /// The count of the slot `number`; 0 if it isn't kept.
    fn count(&self, number: u64) -> u64 {
        match self.counts.get(Self::index(number)) {
            Some(count) if self.is_kept(number) => u64::from(*count),
            _ => 0,
        }
    }

    /// The count of the window that ends at `end`.
    pub(super) fn sum(&self, end: Moment) -> u64 {
        slots(end).map(|number| self.count(number)).sum()
    }
}
