//! The clock of code that reads the time and waits for it. Tests pass one that only they move.

use std::time::{Duration, Instant};

pub use manual::ManualClock;

/// A source of monotonic time.
#[derive(Clone, Debug)]
pub enum Clock {
    /// Real time.
    System,
    /// The time of a test.
    Manual(ManualClock),
}

impl Clock {
    /// The current time.
    pub fn now(&self) -> Instant {
        match self {
            Self::System => Instant::now(),
            Self::Manual(clock) => clock.now(),
        }
    }

    /// Resolves after `duration`.
    pub async fn sleep(&self, duration: Duration) {
        self.sleep_until(self.now() + duration).await;
    }

    /// Resolves at `deadline`.
    pub async fn sleep_until(&self, deadline: Instant) {
        match self {
            Self::System => tokio::time::sleep_until(deadline.into()).await,
            Self::Manual(clock) => clock.sleep_until(deadline).await,
        }
    }

    /// The output of `future`, or `None` if it is still pending at `deadline`.
    pub async fn timeout_at<T>(&self, deadline: Instant, future: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            output = future => Some(output),
            () = self.sleep_until(deadline) => None,
        }
    }
}

#[expect(clippy::unwrap_used, reason = "the clock owns the senders of its channels")]
mod manual {
    use std::collections::BTreeSet;
    use std::time::{Duration, Instant};

    use tokio::sync::watch;

    use super::Clock;

    /// A clock that moves only when a test moves it. Clones share the time.
    #[derive(Clone, Debug)]
    pub struct ManualClock {
        started: Instant,
        now: watch::Sender<Instant>,
        /// The deadlines of all sleeps so far, including those that have ended or were dropped.
        deadlines: watch::Sender<BTreeSet<Instant>>,
    }

    impl Default for ManualClock {
        fn default() -> Self {
            let started = Instant::now();
            Self {
                started,
                now: watch::Sender::new(started),
                deadlines: watch::Sender::default(),
            }
        }
    }

    impl ManualClock {
        /// The clock to pass to the code under test.
        pub fn clock(&self) -> Clock {
            Clock::Manual(self.clone())
        }

        /// The time that the test has set.
        pub fn now(&self) -> Instant {
            *self.now.borrow()
        }

        /// How far the clock was moved.
        pub fn elapsed(&self) -> Duration {
            self.now() - self.started
        }

        /// Moves the time forward.
        pub fn advance(&self, duration: Duration) {
            self.now.send_modify(|now| *now += duration);
        }

        /// Waits until a sleep has begun, and returns the earliest deadline that is still ahead.
        pub async fn next_deadline(&self) -> Instant {
            let mut deadlines = self.deadlines.subscribe();
            loop {
                let now = self.now();
                let next = deadlines
                    .borrow_and_update()
                    .iter()
                    .copied()
                    .find(|deadline| *deadline > now);
                match next {
                    Some(deadline) => return deadline,
                    None => deadlines.changed().await.unwrap(),
                }
            }
        }

        /// Waits until a sleep has begun, and moves the clock to its end.
        pub async fn skip_sleep(&self) {
            let deadline = self.next_deadline().await;
            self.now.send_replace(deadline);
        }

        /// The output of `future`. Whenever it is pending while something sleeps, the clock skips that sleep.
        pub async fn skip_sleeps_during<T>(&self, future: impl Future<Output = T>) -> T {
            let mut future = std::pin::pin!(future);
            loop {
                tokio::select! {
                    biased;
                    output = &mut future => return output,
                    () = self.skip_sleep() => {}
                }
            }
        }

        pub(super) async fn sleep_until(&self, deadline: Instant) {
            self.deadlines.send_if_modified(|deadlines| deadlines.insert(deadline));
            let mut now = self.now.subscribe();
            now.wait_for(|now| *now >= deadline).await.unwrap();
        }
    }
}
