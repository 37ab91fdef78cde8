//! One agent replica's part of the traffic history, and how the parts are merged.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use gateway_evidence::history::{FORMAT, HISTORY_SECONDS, HistoryEvent, RuleHistory, TrafficHistory};
use gateway_evidence::requests::RuleId;
use serde::{Deserialize, Serialize};

use super::roster::{Departures, ReplicaRun};
use crate::changes::proxies::ProxyRecord;

/// Clocks that differ by more milliseconds than this are aligned. A query of another replica may take nearly as long.
const CLOCK_TOLERANCE: u64 = 3_000;

/// What to add to the times of a clock that showed `theirs` when ours showed `ours`; `None` if they are close.
pub(crate) fn clock_offset(theirs: u64, ours: u64) -> Option<i64> {
    (theirs.abs_diff(ours) > CLOCK_TOLERANCE).then(|| ours.cast_signed().saturating_sub(theirs.cast_signed()))
}

/// What one replica has recorded. All times are in milliseconds since 1970.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ReplicaHistory {
    pub(crate) format: u32,
    /// The name of the replica's pod; empty if there are no other replicas.
    pub(crate) replica: String,
    /// The other replicas that it has seen leave.
    pub(crate) departures: Departures,
    /// For how long it has got no log entry of any Route; `None` if it has none.
    pub(crate) silence: Option<Duration>,
    /// When the replica started.
    pub(crate) started: u64,
    /// When this was read.
    pub(crate) now: u64,
    pub(crate) rules: Vec<(RuleId, RuleHistory)>,
    /// The changes of objects, which every replica sees.
    pub(crate) changes: Vec<HistoryEvent>,
    /// The restarts of proxies that this replica has noticed.
    pub(crate) restarts: Vec<HistoryEvent>,
    /// An agent of an earlier release sends neither this nor the following fields.
    pub run: Option<ReplicaRun>,
    /// When the run ended, if this part is inherited.
    pub(crate) ended: Option<u64>,
    /// When it last refused a batch of the log of each fleet.
    #[serde(default)]
    pub(crate) refusals: BTreeMap<Arc<str>, u64>,
    /// The ready proxies of each fleet, which every replica sees.
    #[serde(default)]
    pub(crate) proxies: BTreeMap<Arc<str>, ProxyRecord>,
    /// The parts that it holds for runs that have ended.
    #[serde(default)]
    pub(crate) inherited: Vec<Self>,
}

impl ReplicaHistory {
    /// Reads the part of another replica; `None` if its release sends none, or one in another format.
    pub fn decode(json: &[u8]) -> Option<Self> {
        let part: Self = serde_json::from_slice(json).ok()?;
        (part.format == FORMAT).then_some(part)
    }

    /// Adds the `departures` that its replica has seen.
    #[must_use]
    pub fn with_departures(self, departures: Departures) -> Self {
        Self { departures, ..self }
    }

    pub(crate) fn run_name(&self) -> Option<String> {
        self.run.as_ref().map(ReplicaRun::name)
    }

    /// Whether its replica has got no log entry of any Route for `period`.
    pub fn has_been_silent_for(&self, period: Duration) -> bool {
        self.silence.is_none_or(|silence| silence >= period)
    }

    /// Moves all times to a clock that showed `now` when this was read, if its own clock was far from that.
    pub(crate) fn align(&mut self, now: u64) {
        if let Some(offset) = clock_offset(self.now, now) {
            self.shift(offset);
        }
    }

    /// Moves all times by `offset` milliseconds.
    pub(crate) fn shift(&mut self, offset: i64) {
        let own_times = [&mut self.now, &mut self.started].into_iter().chain(&mut self.ended);
        for at in own_times
            .chain(self.departures.values_mut())
            .chain(self.refusals.values_mut())
        {
            *at = at.saturating_add_signed(offset);
        }
        for (_, history) in &mut self.rules {
            history.shift(offset);
        }
        for event in self.changes.iter_mut().chain(&mut self.restarts) {
            event.at = event.at.saturating_add_signed(offset);
        }
        for record in self.proxies.values_mut() {
            record.shift(offset);
        }
        for part in &mut self.inherited {
            part.shift(offset);
        }
    }

    /// This part, the `others` and those that they have inherited: each run once, on this clock, and the oldest first.
    fn all_parts(self, others: Vec<Self>) -> Vec<Self> {
        let now = self.now;
        let mut parts = Vec::new();
        let mut inherited = Vec::new();
        for mut part in std::iter::once(self).chain(others) {
            part.align(now);
            inherited.append(&mut part.inherited);
            parts.push(part);
        }
        let mut runs: BTreeSet<_> = parts.iter().map(Self::run_name).collect();
        parts.extend(inherited.into_iter().filter(|part| runs.insert(part.run_name())));
        parts.sort_by_key(|part| part.started);
        parts
    }

    /// How long ago a run last left whose part neither this replica nor the `others` have.
    pub fn age_of_missing_part(&self, others: &[Self]) -> Option<Duration> {
        let mut parts = Vec::new();
        for holder in std::iter::once(self).chain(others) {
            let held = std::iter::once(holder).chain(&holder.inherited);
            parts.extend(held.map(|part| (part, holder.now)));
        }

        // Each replica notices a departure at another time after it.
        let mut ages: BTreeMap<&str, u64> = BTreeMap::new();
        for (part, now) in &parts {
            for (name, at) in &part.departures {
                let age = ages.entry(name).or_default();
                *age = now.saturating_sub(*at).max(*age);
            }
        }
        for (part, _) in parts {
            ages.remove(part.replica.as_str());
            if let Some(name) = part.run_name() {
                ages.remove(name.as_str());
            }
        }
        ages.into_values().min().map(Duration::from_millis)
    }

    /// The whole history, from this part and those of the `others`. It is complete as far back as the runs overlap, and
    /// neither a part with traffic nor a batch of the log was lost.
    pub fn merge(self, others: Vec<Self>) -> TrafficHistory {
        let hour_ago = self.now.saturating_sub(HISTORY_SECONDS * 1000);
        let loss = self
            .age_of_missing_part(&others)
            .and_then(|age| u64::try_from(age.as_millis()).ok());
        let mut merged = TrafficHistory {
            now: self.now,
            since: hour_ago.max(self.now.saturating_sub(loss.unwrap_or(u64::MAX))),
            ..TrafficHistory::default()
        };
        let mut restarts: Vec<HistoryEvent> = Vec::new();
        let mut proxies: BTreeMap<Arc<str>, ProxyRecord> = BTreeMap::new();
        // Every replica sees the same changes and proxies, so the oldest one at each time reports them.
        let mut changes_until = 0;
        let mut proxies_until = 0;
        for part in self.all_parts(others) {
            // An agent of an earlier release may have restarted unnoticed.
            if part.started > changes_until || part.run.is_none() {
                merged.since = merged.since.max(part.started);
            }
            merged.since = part.refusals.into_values().fold(merged.since, u64::max);
            for (rule, history) in part.rules {
                merged.rules.entry(rule).or_default().merge(history);
            }
            for restart in part.restarts {
                if !restarts.contains(&restart) {
                    restarts.push(restart);
                }
            }

            let end = part.ended.unwrap_or(u64::MAX);
            merged
                .events
                .extend(part.changes.into_iter().filter(|event| event.at > changes_until));
            changes_until = changes_until.max(end);
            if part.run.is_some() && end > proxies_until {
                for (ir_key, record) in part.proxies {
                    match proxies.entry(ir_key) {
                        Entry::Occupied(earlier) => earlier.into_mut().continue_with(record, proxies_until),
                        Entry::Vacant(first) => {
                            first.insert(record);
                        }
                    }
                }
                proxies_until = end;
            }
        }
        merged.since = merged.since.min(merged.now);
        merged.events.extend(restarts);
        merged.events.retain(|event| event.at >= hour_ago);
        for (ir_key, record) in &proxies {
            merged.events.extend(record.events(ir_key, hour_ago));
        }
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
            run: Some(ReplicaRun {
                replica: replica.to_owned(),
                id: 1,
                has_traffic: true,
            }),
            started: NOW - age * 1000,
            now: NOW,
            ..ReplicaHistory::default()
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
        assert_eq!(complete_seconds(&witness, &part("b", 10, &[])), [40, 40]);
    }

    #[test]
    fn replica_that_returns_with_its_history_leaves_no_gap() {
        let witness = part("a", 900, &[("b", 40)]);
        assert_eq!(complete_seconds(&witness, &part("b", 600, &[])), [900, 900]);
    }

    #[test]
    fn replica_that_starts_leaves_no_gap_unless_it_runs_an_earlier_release() {
        let mut new = part("b", 10, &[]);
        assert_eq!(complete_seconds(&part("a", 900, &[]), &new), [900, 900]);
        new.run = None;
        assert_eq!(complete_seconds(&part("a", 900, &[]), &new), [10, 10]);
    }

    #[test]
    fn departure_seen_on_a_clock_that_is_ahead_keeps_its_age() {
        let mut ahead = part("b", 600, &[("gone", 40)]);
        ahead.align(NOW + 100_000);
        assert_eq!(part("a", 900, &[]).merge(vec![ahead]).since, NOW - 40_000);
    }
}
