//! One agent replica's part of the traffic history, and how the parts are merged.

use std::collections::BTreeSet;
use std::time::Duration;

use gateway_evidence::history::{FORMAT, HISTORY_SECONDS, HistoryEvent, RuleHistory, TrafficHistory};
use gateway_evidence::requests::RuleId;
use serde::{Deserialize, Serialize};

use super::roster::Departures;

/// Clocks that differ by more milliseconds than this are aligned. A query of another replica may take nearly as long.
const CLOCK_TOLERANCE: u64 = 3_000;

/// What one replica has recorded. All times are in milliseconds since 1970.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReplicaHistory {
    pub(super) format: u32,
    /// The name of the replica's pod; empty if there are no other replicas.
    pub(super) replica: String,
    /// The other replicas that it has seen leave.
    pub(super) departures: Departures,
    /// For how long it has got no log entry of any Route; `None` if it has none.
    pub(super) silence: Option<Duration>,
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

    /// Adds the name of its `replica`, and the `departures` that this has seen.
    #[must_use]
    pub fn among_replicas(self, replica: &str, departures: Departures) -> Self {
        Self {
            replica: replica.to_owned(),
            departures,
            ..self
        }
    }

    /// Whether its replica has got no log entry of any Route for `period`.
    pub fn has_been_silent_for(&self, period: Duration) -> bool {
        self.silence.is_none_or(|silence| silence >= period)
    }

    /// Moves all times to a clock that showed `now` when this was read, if its own clock was far from that.
    pub(super) fn align(&mut self, now: u64) {
        if self.now.abs_diff(now) <= CLOCK_TOLERANCE {
            return;
        }
        let offset = now.cast_signed().saturating_sub(self.now.cast_signed());
        self.now = now;
        self.started = self.started.saturating_add_signed(offset);
        for at in self.departures.values_mut() {
            *at = at.saturating_add_signed(offset);
        }
        for (_, history) in &mut self.rules {
            history.shift(offset);
        }
        for event in self.changes.iter_mut().chain(&mut self.restarts) {
            event.at = event.at.saturating_add_signed(offset);
        }
    }

    /// The whole history, from this part and those of the `others`. It is complete since a replica last started or
    /// left: one that starts may replace another that no remaining replica has seen.
    pub fn merge(self, others: Vec<Self>) -> TrafficHistory {
        let mut merged = TrafficHistory {
            now: self.now,
            since: self.now.saturating_sub(HISTORY_SECONDS * 1000),
            ..TrafficHistory::default()
        };
        let mut earliest_start = u64::MAX;
        let mut all_restarts: Vec<HistoryEvent> = Vec::new();
        let mut present = BTreeSet::new();
        let mut all_departures = Departures::new();
        for mut part in std::iter::once(self).chain(others) {
            part.align(merged.now);
            let Self {
                format: _,
                replica,
                departures,
                silence: _,
                started,
                now: _,
                rules,
                changes,
                restarts,
            } = part;
            merged.since = merged.since.max(started);
            present.insert(replica);
            // Each replica notices a departure at another time after it.
            for (name, at) in departures {
                let earliest = all_departures.entry(name).or_insert(at);
                *earliest = at.min(*earliest);
            }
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
        for (name, at) in all_departures {
            if !present.contains(&name) {
                merged.since = merged.since.max(at);
            }
        }
        merged.since = merged.since.min(merged.now);
        merged.events.extend(all_restarts);
        merged.events.sort_by_key(|event| event.at);
        merged
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000_000;

    /// The part of a `replica` that is `age` seconds old, and saw each of `departed` leave so many seconds ago.
    fn part(replica: &str, age: u64, departed: &[(&str, u64)]) -> ReplicaHistory {
        let mut departures = Departures::new();
        for (name, seconds) in departed {
            departures.insert((*name).to_owned(), NOW - seconds * 1000);
        }
        ReplicaHistory {
            format: FORMAT,
            replica: replica.to_owned(),
            departures,
            silence: None,
            started: NOW - age * 1000,
            now: NOW,
            rules: Vec::new(),
            changes: Vec::new(),
            restarts: Vec::new(),
        }
    }

    /// For how many seconds the history of two replicas is complete, if the first is asked, and if the second is.
    fn complete_seconds(first: &ReplicaHistory, second: &ReplicaHistory) -> [u64; 2] {
        [(first, second), (second, first)].map(|(asked, other)| {
            let sent = ReplicaHistory::decode(&serde_json::to_vec(other).unwrap()).unwrap();
            (NOW - asked.clone().merge(vec![sent]).since) / 1000
        })
    }

    #[test]
    fn history_is_complete_since_a_replica_left_whichever_replica_is_asked() {
        let witness = part("a", 900, &[("gone", 40)]);
        assert_eq!(complete_seconds(&witness, &part("b", 600, &[])), [40, 40]);
        assert_eq!(complete_seconds(&witness, &part("b", 600, &[("gone", 30)])), [40, 40]);
        assert_eq!(complete_seconds(&witness, &part("b", 10, &[])), [10, 10]);
    }

    #[test]
    fn replica_that_returns_with_its_history_leaves_no_gap() {
        let witness = part("a", 900, &[("b", 40)]);
        assert_eq!(complete_seconds(&witness, &part("b", 600, &[])), [600, 600]);
    }

    #[test]
    fn departure_seen_on_a_clock_that_is_ahead_keeps_its_age() {
        let mut ahead = part("b", 600, &[("gone", 40)]);
        ahead.align(NOW + 100_000);
        assert_eq!(part("a", 900, &[]).merge(vec![ahead]).since, NOW - 40_000);
    }
}
