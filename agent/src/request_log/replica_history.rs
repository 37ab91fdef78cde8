//! One agent replica's part of the traffic history, and how the parts are merged.

use gateway_shared::reports::facts::history::{FORMAT, HISTORY_SECONDS, HistoryEvent, RuleHistory, TrafficHistory};
use gateway_shared::reports::facts::requests::RuleId;
use serde::{Deserialize, Serialize};

/// Clocks that differ by more milliseconds than this are aligned. A query of another replica may take nearly as long.
const CLOCK_TOLERANCE: u64 = 3_000;

/// What one replica has recorded. All times are in milliseconds since 1970.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReplicaHistory {
    pub(super) format: u32,
    /// When the replica started.
    pub(super) started: u64,
    /// When this was read.
    pub(super) now: u64,
    pub(super) rules: Vec<(RuleId, RuleHistory)>,
    /// The changes of objects, which every replica sees.
    pub(super) changes: Vec<HistoryEvent>,
    /// The restarts of proxies that this replica has noticed.
    pub(super) restarts: Vec<HistoryEvent>,
}

impl ReplicaHistory {
    /// Reads the part of another replica; `None` if its release sends none, or one in another format.
    pub fn decode(json: &[u8]) -> Option<Self> {
        let part: Self = serde_json::from_slice(json).ok()?;
        (part.format == FORMAT).then_some(part)
    }

    /// Moves all times to a clock that showed `now` when this was read, if its own clock was far from that.
    pub(super) fn align(&mut self, now: u64) {
        if self.now.abs_diff(now) <= CLOCK_TOLERANCE {
            return;
        }
        let offset = now.cast_signed().saturating_sub(self.now.cast_signed());
        self.now = now;
        self.started = self.started.saturating_add_signed(offset);
        for (_, history) in &mut self.rules {
            history.shift(offset);
        }
        for event in self.changes.iter_mut().chain(&mut self.restarts) {
            event.at = event.at.saturating_add_signed(offset);
        }
    }

    /// The whole history, from this part and those of the `others`.
    pub fn merge(self, others: Vec<Self>) -> TrafficHistory {
        let mut merged = TrafficHistory {
            now: self.now,
            since: self.now.saturating_sub(HISTORY_SECONDS * 1000),
            ..TrafficHistory::default()
        };
        let mut earliest_start = u64::MAX;
        let mut all_restarts: Vec<HistoryEvent> = Vec::new();
        for mut part in std::iter::once(self).chain(others) {
            part.align(merged.now);
            let Self {
                format: _,
                started,
                now: _,
                rules,
                changes,
                restarts,
            } = part;
            merged.since = merged.since.max(started).min(merged.now);
            for (rule, history) in rules {
                merged.rules.entry(rule).or_default().merge(history);
            }
            // The oldest replica has seen all changes that the others have.
            if started < earliest_start {
                earliest_start = started;
                merged.events = changes;
            }
            for restart in restarts {
                if !all_restarts.contains(&restart) {
                    all_restarts.push(restart);
                }
            }
        }
        merged.events.extend(all_restarts);
        merged.events.sort_by_key(|event| event.at);
        merged
    }
}
