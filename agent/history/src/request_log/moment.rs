//! A point in time on the request log's clock.

/// Milliseconds since 1970 on this agent's [`HistoryClock`](crate::changes::clock::HistoryClock).
///
/// Another replica's clock may differ, so recent requests are reported with ages: see [`Self::age_at`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Moment(u64);

impl Moment {
    pub(super) const fn from_milliseconds(milliseconds: u64) -> Self {
        Self(milliseconds)
    }

    /// The reading of the clock.
    pub(super) const fn milliseconds(self) -> u64 {
        self.0
    }

    /// The moment that is `milliseconds` later.
    pub(super) const fn plus(self, milliseconds: u64) -> Self {
        Self(self.0.saturating_add(milliseconds))
    }

    /// The moment that is `milliseconds` earlier.
    pub(super) const fn minus(self, milliseconds: u64) -> Self {
        Self(self.0.saturating_sub(milliseconds))
    }

    /// How many milliseconds before `now` it was; 0 if it is later.
    pub(super) const fn age_at(self, now: Self) -> u64 {
        now.0.saturating_sub(self.0)
    }
}
