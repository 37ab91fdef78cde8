//! How long the first translation waits for external data. Until then the agent isn't ready, and proxies keep their
//! configuration from another agent, instead of losing every route whose policy needs that data.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// How long a source has to respond. No other agent has its data, so waiting longer would save no serving Route.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest wait, so that nothing blocks a rollout.
const LONGEST_WAIT: Duration = Duration::from_mins(1);
/// How often the end of the wait is checked.
pub(crate) const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The kinds of requests for which a last good result is being restored.
pub type RestoringKinds = BTreeSet<&'static str>;

/// The wait of the first translation. It begins with the first request, since listing the objects can take long.
#[derive(Debug, Default)]
pub(crate) struct FirstWait {
    /// When the requests first changed, and when they last did. One result can lead to the next request.
    requested: Option<(Instant, Instant)>,
}

impl FirstWait {
    /// Records that the requests have changed.
    pub(crate) fn record_requests(&mut self, now: Instant) {
        let first = self.requested.map_or(now, |(first, _)| first);
        self.requested = Some((first, now));
    }

    /// Whether a translation that lacks data waits for it. `is_arriving` means that some is being restored.
    pub(crate) fn continues(&self, is_arriving: bool, now: Instant) -> bool {
        let Some((first, last)) = self.requested else {
            return false;
        };
        now < first + LONGEST_WAIT && (is_arriving || now < last + FETCH_TIMEOUT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_translation_waits_ten_seconds_for_a_source_and_a_minute_for_a_restore() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut wait = FirstWait::default();
        wait.record_requests(start);
        assert!(wait.continues(false, at(9)) && !wait.continues(false, at(10)));
        assert!(wait.continues(true, at(50)));
        wait.record_requests(at(55));
        assert!(wait.continues(false, at(59)) && !wait.continues(true, at(60)));
    }
}
