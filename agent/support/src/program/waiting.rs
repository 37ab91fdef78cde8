//! Helpers for event loops: backoff, jitter, watch channels, and futures that stay pending when there is nothing to
//! wait for.

use std::collections::hash_map::RandomState;
use std::hash::BuildHasher as _;
use std::time::{Duration, Instant};

use tokio::sync::watch::{Receiver, Sender};

/// Resolves when the value changes; never, if the sender was dropped.
pub async fn changed<T>(receiver: &mut Receiver<T>) {
    if receiver.changed().await.is_err() {
        std::future::pending().await
    }
}

/// Stores `value`, and notifies the receivers only if it differs from the previous one.
pub fn send_if_changed<T: PartialEq>(sender: &Sender<T>, value: T) {
    sender.send_if_modified(|current| std::mem::replace(current, value) != *current);
}

/// Resolves at `at`; never, if it is `None`.
pub async fn sleep_until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at.into()).await,
        None => std::future::pending().await,
    }
}

/// `period` with up to 10% random jitter either way, so that timers started together don't fire together.
pub fn with_jitter(period: Duration) -> Duration {
    period / 1000 * (900 + random_up_to(200))
}

/// `period` plus a random part of it, of at most `percent`.
pub fn plus_jitter(period: Duration, percent: u32) -> Duration {
    period + period / 1000 * random_up_to(percent * 10)
}

fn random_up_to(most: u32) -> u32 {
    // Hasher keys are the standard library's only source of randomness. The remainder always fits into a `u32`.
    u32::try_from(RandomState::new().hash_one(()) % (u64::from(most) + 1)).unwrap_or_default()
}

/// An exponential backoff.
#[derive(Clone, Debug)]
pub struct Backoff {
    first: Duration,
    limit: Duration,
    next: Duration,
}

impl Backoff {
    /// A backoff that begins with `first` and never exceeds `limit`.
    pub const fn new(first: Duration, limit: Duration) -> Self {
        Self {
            first,
            limit,
            next: first,
        }
    }

    /// How long to wait now.
    pub fn next_delay(&mut self) -> Duration {
        let delay = self.next;
        self.next = self.next.saturating_mul(2).min(self.limit);
        delay
    }

    /// Resets the delay after a successful attempt.
    pub const fn reset(&mut self) {
        self.next = self.first;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jitter_varies_a_period_by_at_most_ten_percent() {
        let periods: Vec<_> = (0..50)
            .map(|_| with_jitter(Duration::from_secs(10)).as_millis())
            .collect();
        assert!(
            periods.iter().all(|period| (9_000..=11_000).contains(period)),
            "{periods:?}"
        );
        assert!(periods.iter().any(|period| *period != periods[0]), "{periods:?}");
    }

    #[test]
    fn backoff_doubles_up_to_its_limit_and_resets() {
        let mut backoff = Backoff::new(Duration::from_millis(200), Duration::from_millis(500));
        let delays: Vec<u128> = (0..4).map(|_| backoff.next_delay().as_millis()).collect();
        assert_eq!(delays, [200, 400, 500, 500]);
        backoff.reset();
        assert_eq!(backoff.next_delay().as_millis(), 200);
    }
}
