//! Keeps a snapshot from one stream until the rate limit service has its new rules, as a state machine without IO.
//! Endpoints and certificates don't wait.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use super::cache::ServedSnapshot;
use super::pace::with_urgent_changes;

/// Decides which of the fleet's snapshots a stream may have.
#[derive(Debug, Default)]
pub(crate) struct RateLimitWait {
    /// The newest snapshot whose wait has ended, with the urgent changes since.
    passed: Option<Arc<ServedSnapshot>>,
    /// The oldest one that waits. A newer one doesn't replace it, or a series of new rules would never end the wait.
    waiting: Option<Arc<ServedSnapshot>>,
    latest: Option<Arc<ServedSnapshot>>,
}

impl RateLimitWait {
    /// What the stream may have of the fleet's new snapshot, if anything.
    pub(crate) fn on_snapshot(&mut self, snapshot: Arc<ServedSnapshot>) -> Option<Arc<ServedSnapshot>> {
        self.latest = Some(snapshot);
        self.advance()
    }

    /// Completes when [`Self::advance`] has to be called.
    pub(crate) async fn ended(&self) {
        match self
            .waiting
            .as_ref()
            .and_then(|waiting| waiting.rate_limit_wait.as_ref())
        {
            Some(wait) => wait.cancelled().await,
            None => std::future::pending().await,
        }
    }

    /// The next snapshot for the stream, if there is one.
    pub(crate) fn advance(&mut self) -> Option<Arc<ServedSnapshot>> {
        let latest = self.latest.clone()?;
        if is_ready(&latest) {
            self.waiting = None;
            self.passed = Some(Arc::clone(&latest));
            return Some(latest);
        }

        let mut next = self.waiting.take_if(|waiting| is_ready(waiting));
        self.waiting.get_or_insert_with(|| Arc::clone(&latest));
        let base = next.as_ref().or(self.passed.as_ref())?;
        // A new reader of metadata changes all endpoints, which only take effect together with their clusters.
        if base.metadata.scope == latest.metadata.scope
            && let Some(partial) = with_urgent_changes(base, &latest)
        {
            next = Some(Arc::new(partial));
        }
        if next.is_some() {
            self.passed.clone_from(&next);
        }
        next
    }
}

fn is_ready(snapshot: &ServedSnapshot) -> bool {
    snapshot
        .rate_limit_wait
        .as_ref()
        .is_none_or(CancellationToken::is_cancelled)
}
