//! Timeouts and retry backoff for watches.

use std::fmt::Debug;
use std::time::{Duration, Instant};

use futures::{Stream, StreamExt as _, stream};
use kube::runtime::watcher::{self, Event, watcher};
use kube::{Api, Resource};
use serde::de::DeserializeOwned;

use crate::program::clock::Clock;
use crate::program::waiting::{Backoff, plus_jitter};

/// The timeout of one watch request, in seconds. A connection that died silently is noticed 5 seconds after it.
const WATCH_SECONDS: u32 = 120;
/// The read timeout of a connection. It exceeds the watch timeout, since a watch is idle while nothing changes.
pub const READ_TIMEOUT: Duration = Duration::from_secs(150);
/// The initial backoff.
const INITIAL_BACKOFF: Duration = Duration::from_millis(100);
/// The maximum backoff, and so how soon a recovered API server is noticed.
const MAX_BACKOFF: Duration = Duration::from_secs(2);
/// The backoff resets after this long without a failure.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(10);

/// The default watch configuration, without selectors. Callers add their own.
pub fn config() -> watcher::Config {
    watcher::Config::default().timeout(WATCH_SECONDS)
}

/// Watches forever. Yields each error, then retries with increasing backoff.
pub fn follow<K>(
    api: Api<K>,
    config: watcher::Config,
    clock: Clock,
) -> impl Stream<Item = Result<Event<K>, watcher::Error>> + Send
where
    K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
{
    let events = Box::pin(watcher(api, config));
    let retries = Retries {
        clock,
        backoff: RetryBackoff::default(),
        due: None,
    };
    stream::unfold((events, retries), |(mut events, mut retries)| async move {
        retries.wait().await;
        let event = events.next().await?;
        if event.is_err() {
            retries.record_failure();
        }
        Some((event, (events, retries)))
    })
}

/// When a watch that has failed continues.
struct Retries {
    clock: Clock,
    backoff: RetryBackoff,
    due: Option<Instant>,
}

impl Retries {
    fn record_failure(&mut self) {
        let now = self.clock.now();
        self.due = Some(now + self.backoff.wait(now));
    }

    async fn wait(&mut self) {
        if let Some(due) = self.due.take() {
            self.clock.sleep_until(due).await;
        }
    }
}

/// The retry backoff of a watch. Only time resets it: a list emits its first event before it sends a request.
#[derive(Debug)]
pub struct RetryBackoff {
    backoff: Backoff,
    failed: Option<Instant>,
}

impl Default for RetryBackoff {
    fn default() -> Self {
        Self {
            backoff: Backoff::new(INITIAL_BACKOFF, MAX_BACKOFF),
            failed: None,
        }
    }
}

impl RetryBackoff {
    /// How long to wait after a failure at `now`.
    pub fn wait(&mut self, now: Instant) -> Duration {
        if self
            .failed
            .is_none_or(|failed| now.duration_since(failed) > BACKOFF_RESET_AFTER)
        {
            self.backoff.reset();
        }
        self.failed = Some(now);
        // The jitter keeps watches from all retrying at once.
        plus_jitter(self.backoff.next_delay(), 50)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watch_backoff_stays_within_three_seconds_and_resets_when_idle() {
        let mut retries = RetryBackoff::default();
        let mut now = Instant::now();
        for _ in 0..100 {
            let wait = retries.wait(now);
            assert!(wait <= MAX_BACKOFF + MAX_BACKOFF / 2, "{wait:?}");
            now += wait;
        }
        let wait = retries.wait(now + 2 * BACKOFF_RESET_AFTER);
        assert!(wait <= INITIAL_BACKOFF + INITIAL_BACKOFF / 2, "{wait:?}");
    }
}
