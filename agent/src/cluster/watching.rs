//! Timeouts and retry backoff for watches.

use std::fmt::Debug;
use std::time::{Duration, Instant};

use futures::Stream;
use kube::runtime::utils::{Backoff as WatchBackoff, StreamBackoff};
use kube::runtime::watcher::{self, Event, watcher};
use kube::{Api, Resource};
use serde::de::DeserializeOwned;

use crate::program::waiting::{Backoff, plus_jitter};

/// The timeout of one watch request, in seconds. A connection that died silently is noticed 5 seconds after it.
const WATCH_SECONDS: u32 = 120;
/// The read timeout of a connection. It exceeds the watch timeout, since a watch is idle while nothing changes.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(150);
/// The initial backoff.
const INITIAL_BACKOFF: Duration = Duration::from_millis(100);
/// The maximum backoff, and so how soon a recovered API server is noticed.
const MAX_BACKOFF: Duration = Duration::from_secs(2);
/// The backoff resets after this long without a failure.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(10);

/// The default watch configuration, without selectors. Callers add their own.
pub(crate) fn config() -> watcher::Config {
    watcher::Config::default().timeout(WATCH_SECONDS)
}

/// Watches forever. Yields each error, then retries with increasing backoff.
pub(crate) fn follow<K>(
    api: Api<K>,
    config: watcher::Config,
) -> impl Stream<Item = Result<Event<K>, watcher::Error>> + Send
where
    K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
{
    StreamBackoff::new(watcher(api, config), RetryBackoff::default())
}

/// The retry backoff of a watch.
#[derive(Debug)]
pub(crate) struct RetryBackoff {
    backoff: Backoff,
    failed: Option<Instant>,
}

impl Default for RetryBackoff {
    fn default() -> Self {
        Self { backoff: Backoff::new(INITIAL_BACKOFF, MAX_BACKOFF), failed: None }
    }
}

impl RetryBackoff {
    /// How long to wait after a failure at `now`.
    pub(crate) fn wait(&mut self, now: Instant) -> Duration {
        if self.failed.is_none_or(|failed| now.duration_since(failed) > BACKOFF_RESET_AFTER) {
            self.backoff.reset();
        }
        self.failed = Some(now);
        // The jitter keeps watches from all retrying at once.
        plus_jitter(self.backoff.next_delay(), 50)
    }
}

impl Iterator for RetryBackoff {
    type Item = Duration;

    fn next(&mut self) -> Option<Duration> {
        Some(self.wait(Instant::now()))
    }
}

impl WatchBackoff for RetryBackoff {
    /// Does nothing: only time resets the backoff. The start of a list counts as a success here, although no request
    /// has been sent yet.
    fn reset(&mut self) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watch_backoff_stays_within_three_seconds_and_resets_when_idle() {
        let (mut retries, mut now) = (RetryBackoff::default(), Instant::now());
        for _ in 0..100 {
            let wait = retries.wait(now);
            assert!(wait <= MAX_BACKOFF + MAX_BACKOFF / 2, "{wait:?}");
            now += wait;
        }
        let wait = retries.wait(now + 2 * BACKOFF_RESET_AFTER);
        assert!(wait <= INITIAL_BACKOFF + INITIAL_BACKOFF / 2, "{wait:?}");
    }
}
