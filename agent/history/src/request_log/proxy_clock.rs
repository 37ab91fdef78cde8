//! Converts the times in a proxy's log entries to the request log's clock.

use super::moment::Moment;

/// An offset that grows by more than this many milliseconds means that the proxy's clock was set back.
const JUMP: i64 = 5_000;

/// The estimated offset between one proxy's clock and ours.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProxyClock {
    /// What to add to its milliseconds to get ours.
    offset: i64,
    /// When its last batch arrived.
    pub(super) updated: Moment,
}

impl ProxyClock {
    /// A clock whose offset the first [`Self::observe`] sets.
    pub(super) const fn new(now: Moment) -> Self {
        Self {
            offset: i64::MAX,
            updated: now,
        }
    }

    /// Updates the offset from a batch that arrives at `now`, and whose newest entry ended at `newest_end` on the
    /// proxy's clock.
    pub(super) fn observe(&mut self, newest_end: i64, now: Moment) {
        let observed = now.milliseconds().cast_signed().saturating_sub(newest_end);
        if observed.saturating_sub(self.offset) > JUMP {
            self.offset = observed;
        } else {
            // The entry with the least delay shows the offset best. The clocks may drift by 1 ms a second. `now` may be
            // before `updated`, if another batch of this proxy read the clock later and got the lock first.
            let drift = (now.milliseconds() / 1000).saturating_sub(self.updated.milliseconds() / 1000);
            self.offset = self.offset.saturating_add_unsigned(drift).min(observed);
        }
        self.updated = now;
    }

    /// The moment of `proxy_milliseconds`. A time before our clock began counts as its beginning.
    pub(super) fn convert(self, proxy_milliseconds: i64) -> Moment {
        let milliseconds = proxy_milliseconds.saturating_add(self.offset);
        Moment::from_milliseconds(u64::try_from(milliseconds).unwrap_or(0))
    }
}
