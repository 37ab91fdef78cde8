//! Which proxies of a fleet were ready when. States are kept and not events, so that the records of agents that follow
//! each other can be joined without a missing or a repeated event.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_evidence::history::{EventDetail, HistoryEvent};
use gateway_findings::report::ReportedObject;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// The most states of one fleet.
const MAX_STATES: usize = 64;
/// Proxies that come and go within this many milliseconds are one event, unless an outage begins or ends.
const BURST: u64 = 10_000;
/// Two replicas see the same change at most this many milliseconds apart.
const WATCH_DELAY: u64 = 1_000;

#[derive(Clone, Debug, Serialize, Deserialize)]
struct ReadyState {
    at: u64,
    /// The hashes of the names of the ready proxies; `None` if the fleet was deleted.
    proxies: Option<BTreeSet<u64>>,
}

impl ReadyState {
    fn serves(&self) -> bool {
        self.proxies.as_ref().is_some_and(|proxies| !proxies.is_empty())
    }
}

/// The ready proxies of one fleet over time. All times are in milliseconds since 1970.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ProxyRecord {
    gateway: ReportedObject,
    /// The oldest first.
    states: Vec<ReadyState>,
}

impl ProxyRecord {
    pub(crate) const fn new(gateway: ReportedObject) -> Self {
        Self {
            gateway,
            states: Vec::new(),
        }
    }

    /// Notes the names of the proxies that are `ready`, or `None` for a deleted fleet. Returns whether that is new.
    pub(crate) fn note(&mut self, ready: Option<&BTreeSet<String>>, at: u64) -> bool {
        let proxies = ready.map(|names| names.iter().map(|name| xxh3_64(name.as_bytes())).collect());
        let state = ReadyState { at, proxies };
        if self.states.last().is_some_and(|last| last.proxies == state.proxies) {
            return false;
        }
        if let [.., before, last] = self.states.as_mut_slice()
            && at < last.at + BURST
            && before.proxies != state.proxies
            && [&*before, &*last, &state].into_iter().all(ReadyState::serves)
        {
            last.proxies = state.proxies;
            return true;
        }

        self.states.push(state);
        if self.states.len() > MAX_STATES {
            // Scaling must not displace the beginning or the end of an outage.
            let mut triples = self.states.windows(3);
            let calm = triples.position(|states| states.iter().all(ReadyState::serves));
            self.states.remove(calm.map_or(0, |index| index + 1));
        }
        true
    }

    /// Drops the states that no event after `from` needs. Returns whether the record is still of use.
    pub(crate) fn keep_from(&mut self, from: u64) -> bool {
        // An outage that lasts shows only against the state before it.
        let aged = self.states.partition_point(|state| state.at < from);
        self.states.drain(..aged.saturating_sub(2));
        self.states
            .last()
            .is_some_and(|last| last.proxies.is_some() || last.at >= from)
    }

    /// Moves all times by `milliseconds`.
    pub(crate) fn shift(&mut self, milliseconds: i64) {
        for state in &mut self.states {
            state.at = state.at.saturating_add_signed(milliseconds);
        }
    }

    /// Continues this record, which ends at `end`, with what another agent has seen since.
    pub(crate) fn continue_with(&mut self, later: Self, end: u64) {
        let seen_by_both = later
            .states
            .partition_point(|state| state.at <= end.saturating_add(WATCH_DELAY));
        for mut state in later.states.into_iter().skip(seen_by_both.saturating_sub(1)) {
            state.at = state.at.max(end);
            if self.states.last().is_none_or(|last| last.proxies != state.proxies) {
                self.states.push(state);
            }
        }
    }

    /// The events of the fleet `ir_key` after `from`, and the beginning of an outage that lasted until then.
    pub(crate) fn events(&self, ir_key: &Arc<str>, from: u64) -> Vec<HistoryEvent> {
        let mut events = Vec::new();
        for (before, after) in self.states.iter().zip(self.states.iter().skip(1)) {
            let (Some(old), Some(new)) = (&before.proxies, &after.proxies) else {
                events.clear();
                continue;
            };
            if after.at < from {
                events.clear();
            }
            if old != new && (after.at >= from || new.is_empty()) {
                events.push(HistoryEvent {
                    at: after.at,
                    object: self.gateway.clone(),
                    detail: EventDetail::proxies(new.difference(old).count(), old.difference(new).count(), new.len()),
                    fleets: vec![Arc::clone(ir_key)],
                    routes: None,
                });
            }
        }
        events
    }
}

#[cfg(test)]
mod tests {
    use gateway_evidence::history::{EventKind, TrafficHistory};

    use super::*;

    /// Each letter is a ready proxy, and `-` a deleted fleet. Times are in seconds.
    fn record(states: &[(u64, &str)]) -> ProxyRecord {
        let mut record = ProxyRecord::new(ReportedObject {
            kind: "Gateway".to_owned(),
            namespace: "shop".to_owned(),
            name: "edge".to_owned(),
            generation: None,
            origin: None,
        });
        for (second, letters) in states {
            let names = letters.chars().map(String::from).collect();
            record.note((*letters != "-").then_some(&names), second * 1000);
        }
        record
    }

    fn outages(record: &ProxyRecord, from: u64) -> Vec<(u64, Option<u64>)> {
        let history = TrafficHistory {
            events: record.events(&"shop/edge".into(), from),
            ..TrafficHistory::default()
        };
        history.times_without_proxy("shop/edge")
    }

    #[test]
    fn outage_begins_with_the_loss_of_the_last_proxy_and_not_with_a_new_gateway() {
        let lost = record(&[(0, ""), (9, "ab"), (20, "a"), (21, ""), (23, "c"), (24, "cd"), (90, "")]);
        assert_eq!(outages(&lost, 0), [(21_000, Some(23_000)), (90_000, None)]);
        let created_again = record(&[(0, "a"), (9, ""), (10, "-"), (20, ""), (30, "b")]);
        assert_eq!(outages(&created_again, 0), []);
    }

    #[test]
    fn quick_rollout_of_proxies_is_one_event() {
        let rollout = record(&[(0, "ab"), (5, "abc"), (6, "bc"), (9, "bcd"), (10, "cd")]);
        let events = rollout.events(&"shop/edge".into(), 0);
        assert_eq!(events.len(), 1);
        assert_eq!(
            events[0].detail.kind(),
            EventKind::Scaling {
                added: 2,
                removed: 2,
                ready: 2
            }
        );
    }

    #[test]
    fn outage_is_kept_while_it_lasts_and_is_not_displaced_by_scaling() {
        let mut lasting = record(&[(0, "a"), (10, ""), (20, "b"), (30, "")]);
        assert!(lasting.keep_from(900_000));
        assert_eq!(outages(&lasting, 900_000), [(30_000, None)]);

        let mut states = vec![(0, "a"), (10, "")];
        states.extend((1..150).map(|step| (20 * step, if step % 2 == 0 { "ab" } else { "a" })));
        assert_eq!(record(&states).states.len(), MAX_STATES);
        assert_eq!(outages(&record(&states), 0), [(10_000, Some(20_000))]);
    }

    #[test]
    fn next_agent_ends_an_outage_and_its_start_is_no_event() {
        let mut down = record(&[(0, "a"), (10, "")]);
        down.continue_with(record(&[(15, ""), (40, "b")]), 20_000);
        assert_eq!(outages(&down, 0), [(10_000, Some(40_000))]);

        let mut serving = record(&[(0, "a")]);
        serving.continue_with(record(&[(30, "a")]), 20_000);
        assert_eq!(serving.events(&"shop/edge".into(), 0), []);
    }
}
