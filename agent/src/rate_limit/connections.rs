//! Tracks the rate limit services that are connected for their configuration, and their last NACK.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long a service may take to reconnect: its backoff is up to a minute.
const BACK: Duration = Duration::from_secs(75);

/// The connected rate limit services.
#[derive(Clone, Debug)]
pub struct Connections {
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    open: usize,
    /// When a service last disconnected, or else when the agent started.
    last: Instant,
    refused: Option<String>,
}

impl Default for Connections {
    fn default() -> Self {
        Self { state: Arc::new(Mutex::new(State { open: 0, last: Instant::now(), refused: None })) }
    }
}

impl Connections {
    /// Counts one more connection, until the returned value is dropped.
    pub fn opened(&self) -> Connection {
        self.state().open += 1;
        Connection(self.clone())
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.state().open
    }

    /// The error message of a service that NACKed its latest configuration.
    pub fn refused(&self) -> Option<String> {
        self.state().refused.clone()
    }

    /// The remaining grace period in which having no connection is inconclusive: the agent has just started, or the
    /// service is reconnecting.
    pub fn awaited(&self) -> Option<Duration> {
        BACK.checked_sub(self.state().last.elapsed()).filter(|more| !more.is_zero())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One service that is connected.
#[derive(Debug)]
pub struct Connection(Connections);

impl Connection {
    /// Records an ACK (`None`), or a NACK with its message.
    pub fn said(&self, refusal: Option<&str>) {
        self.0.state().refused = refusal.map(str::to_owned);
    }
}

impl Drop for Connection {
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
    fn they_count_while_they_last() {
        let connections = Connections::default();
        assert!(connections.awaited().is_some(), "the agent has just started");
        let (first, second) = (connections.opened(), connections.opened());
        second.said(Some("a domain comes twice"));
        assert_eq!((connections.count(), connections.refused().as_deref()), (2, Some("a domain comes twice")));
        first.said(None);
        drop((first, second));
        assert_eq!((connections.count(), connections.refused()), (0, None));
    }
}
