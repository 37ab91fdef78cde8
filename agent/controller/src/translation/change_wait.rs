//! Lets a change wait a moment for the external data that it adds. Otherwise its routes would return 500 until that
//! arrives, which neither the old nor the new configuration does.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// All other changes wait too, so this is short.
const LIMIT: Duration = Duration::from_secs(2);

/// The wait of a translation after the first.
#[derive(Debug, Default)]
pub(super) struct ChangeWait {
    /// When the current wait ends.
    until: Option<Instant>,
    /// The URLs that the published translation lacks too. Nothing waits for them again.
    given_up: BTreeSet<String>,
}

impl ChangeWait {
    /// How much longer a translation that lacks the `missing` URLs waits. `None` if it is to be published.
    pub(super) fn remaining(&mut self, missing: &BTreeSet<&str>, now: Instant) -> Option<Duration> {
        if missing.iter().all(|url| self.given_up.contains(*url)) {
            return None;
        }
        let until = *self.until.get_or_insert(now + LIMIT);
        (now < until).then(|| until - now)
    }

    /// Records that a translation is published without the `missing` URLs.
    pub(super) fn end(&mut self, missing: &BTreeSet<&str>) {
        self.until = None;
        self.given_up = missing.iter().map(ToString::to_string).collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_waits_once_for_a_url_and_more_urls_do_not_extend_the_wait() {
        let start = Instant::now();
        let mut wait = ChangeWait::default();
        assert_eq!(wait.remaining(&["a"].into(), start), Some(LIMIT));
        assert_eq!(wait.remaining(&["a", "b"].into(), start + LIMIT), None);
        wait.end(&["a", "b"].into());
        assert_eq!(wait.remaining(&["b"].into(), start + LIMIT), None);
        assert_eq!(wait.remaining(&["c"].into(), start + LIMIT), Some(LIMIT));
    }
}
