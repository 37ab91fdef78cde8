//! Notices when another agent replica leaves, since its part of the history leaves with it. Callers pass in the time.

use std::collections::{BTreeMap, BTreeSet};

use gateway_evidence::history::HISTORY_SECONDS;

/// When each replica was first found missing, in milliseconds since 1970, by its name.
pub type Departures = BTreeMap<String, u64>;

/// The other replicas that are ready, and those that left within the last hour.
#[derive(Debug, Default)]
pub struct ReplicaRoster {
    ready: BTreeSet<String>,
    departures: Departures,
}

impl ReplicaRoster {
    /// Takes in the replicas that are `ready` at `now`. One that returns has its history, or reports a later start.
    pub fn update(&mut self, ready: BTreeSet<String>, now: u64) {
        for name in self.ready.difference(&ready) {
            self.departures.insert(name.clone(), now);
        }
        let hour_ago = now.saturating_sub(HISTORY_SECONDS * 1000);
        self.departures
            .retain(|name, at| *at >= hour_ago && !ready.contains(name));
        self.ready = ready;
    }

    /// The replicas that have left.
    pub const fn departures(&self) -> &Departures {
        &self.departures
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replica_has_left_from_its_first_absence_until_it_returns_or_an_hour_has_passed() {
        let mut roster = ReplicaRoster::default();
        let mut departures_at = |second: u64, ready: &[&str]| {
            roster.update(ready.iter().map(|name| (*name).to_owned()).collect(), second * 1000);
            roster.departures().clone()
        };
        let left = |name: &str, second: u64| Departures::from([(name.to_owned(), second * 1000)]);

        assert_eq!(departures_at(0, &["b", "c"]), Departures::new());
        assert_eq!(departures_at(15, &["c"]), left("b", 15));
        assert_eq!(departures_at(30, &["c"]), left("b", 15));
        assert_eq!(departures_at(45, &["b"]), left("c", 45));
        assert_eq!(departures_at(3646, &["b"]), Departures::new());
    }
}
