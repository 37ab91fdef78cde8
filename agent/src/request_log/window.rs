//! A count over a sliding window, in constant space. Times are milliseconds on the agent's clock.

use gateway_shared::reports::facts::requests::WINDOW_SECONDS;

/// The length of the window.
pub(super) const WINDOW: u64 = WINDOW_SECONDS * 1000;
/// The window is counted in this many slots.
pub(super) const SLOTS: usize = 6;
const SLOT_MILLISECONDS: u64 = WINDOW / SLOTS as u64;

/// The counts of the latest `N` slots.
#[derive(Clone, Debug)]
pub(super) struct Window<const N: usize = SLOTS> {
    counts: [u32; N],
    /// The number of the latest slot.
    newest: u64,
}

impl<const N: usize> Default for Window<N> {
    fn default() -> Self {
        Self {
            counts: [0; N],
            newest: 0,
        }
    }
}

/// The numbers of the slots of the window that ends at `end`.
pub(super) fn slots(end: u64) -> impl Iterator<Item = u64> {
    let last = end / SLOT_MILLISECONDS;
    last.saturating_sub(SLOTS as u64 - 1)..=last
}

impl<const N: usize> Window<N> {
    fn slot(&mut self, number: u64) -> Option<&mut u32> {
        self.counts.get_mut(usize::try_from(number % N as u64).ok()?)
    }

    pub(super) fn add(&mut self, at: u64) {
        let number = at / SLOT_MILLISECONDS;
        for passed in (self.newest + 1..=number).take(N) {
            self.slot(passed).into_iter().for_each(|count| *count = 0);
        }
        self.newest = self.newest.max(number);
        if number + N as u64 > self.newest {
            self.slot(number)
                .into_iter()
                .for_each(|count| *count = count.saturating_add(1));
        }
    }

    /// The count of the slot `number`; 0 if it isn't kept.
    pub(super) fn count(&self, number: u64) -> u64 {
        let is_kept = number <= self.newest && number + N as u64 > self.newest;
        let count = usize::try_from(number % N as u64)
            .ok()
            .and_then(|index| self.counts.get(index));
        count.filter(|_| is_kept).map_or(0, |count| u64::from(*count))
    }

    /// The count of the window that ends at `end`.
    pub(super) fn sum(&self, end: u64) -> u64 {
        slots(end).map(|number| self.count(number)).sum()
    }
}
