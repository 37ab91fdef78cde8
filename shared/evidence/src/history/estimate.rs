//! A count of requests.

use serde::{Deserialize, Serialize};

/// A number of requests. It is exact, unless a proxy that an earlier release configured has sent a sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SampledCount {
    /// How many there were. Each entry of a sample stands for several.
    pub estimated: u64,
    /// How many entries the log had.
    pub logged: u64,
}

impl SampledCount {
    /// Adds `other`.
    pub const fn add(&mut self, other: Self) {
        self.estimated = self.estimated.saturating_add(other.estimated);
        self.logged = self.logged.saturating_add(other.logged);
    }

    /// Whether it is an estimate.
    pub const fn is_sampled(self) -> bool {
        self.estimated > self.logged
    }
}
