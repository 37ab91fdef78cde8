//! Tracks the rate limit services that are connected for their configuration, and their last NACK.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long a service may take to reconnect: its backoff is up to a minute.
const RECONNECT_TIME: Duration = Duration::from_secs(75);

/// The connected rate limit services.
#[derive(Clone, Debug)]
pub struct RateLimitConnections {
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    open: usize,
    /// When a service last disconnected, or else when the agent started.
    last: Instant,
    refused: Option<String>,
}

impl Default for RateLimitConnections {
    fn default() -> Self {
        Self {
            state: Arc::new(Mutex::new(State {
                open: 0,
                last: Instant::now(),
                refused: None,
            })),
        }
    }
}

impl RateLimitConnections {
    /// Counts one more connection, until the returned value is dropped.
    pub fn opened(&self) -> RateLimitConnection {
        self.state().open += 1;
        RateLimitConnection(self.clone())
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.state().open
    }

    /// The error message of a service that NACKed its latest configuration.
    pub fn last_nack(&self) -> Option<String> {
        self.state().refused.clone()
    }

    /// The remaining grace period in which having no connection is inconclusive: the agent has just started, or the
    /// service is reconnecting.
    pub fn reconnect_grace(&self) -> Option<Duration> {
        RECONNECT_TIME
            .checked_sub(self.state().last.elapsed())
            .filter(|more| !more.is_zero())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One service that is connected.
#[derive(Debug)]
pub struct RateLimitConnection(RateLimitConnections);

impl RateLimitConnection {
    /// Records an ACK (`None`), or a NACK with its message.
    pub fn record_reply(&self, nack: Option<&str>) {
        self.0.state().refused = nack.map(str::to_owned);
    }
}

impl Drop for RateLimitConnection {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.open = state.open.saturating_sub(1);
        state.last = Instant::now();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_connections_are_counted_and_an_ack_clears_the_nack() {
        let connections = RateLimitConnections::default();
        assert!(connections.reconnect_grace().is_some(), "the agent has just started");
        let first = connections.opened();
        let second = connections.opened();
        second.record_reply(Some("a domain comes twice"));
        assert_eq!(
            (connections.count(), connections.last_nack().as_deref()),
            (2, Some("a domain comes twice"))
        );
        first.record_reply(None);
        drop((first, second));
        assert_eq!((connections.count(), connections.last_nack()), (0, None));
    }
}
