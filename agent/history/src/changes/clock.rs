//! The clock of the traffic history and its events.

use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// Milliseconds since 1970.
pub fn milliseconds(time: SystemTime) -> u64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// The system's time at the agent's start, advanced by the monotonic clock. A step of the system clock doesn't move it.
#[derive(Clone, Copy, Debug)]
pub struct HistoryClock {
    /// When the agent started.
    pub started: Instant,
    /// The same in milliseconds since 1970.
    pub started_at: u64,
}

impl Default for HistoryClock {
    fn default() -> Self {
        Self {
            started: Instant::now(),
            started_at: milliseconds(SystemTime::now()),
        }
    }
}

impl HistoryClock {
    /// `time` in milliseconds since 1970.
    pub fn read(self, time: Instant) -> u64 {
        let uptime = time.saturating_duration_since(self.started).as_millis();
        self.started_at
            .saturating_add(u64::try_from(uptime).unwrap_or(u64::MAX))
    }
}
