//! Notices when another agent replica leaves that had a part of the history. Callers pass in the time.

use std::collections::{BTreeMap, BTreeSet};

use gateway_evidence::history::HISTORY_SECONDS;
use serde::{Deserialize, Serialize};

/// When each run was first found missing, in milliseconds since 1970. The key is the name of the run, or that of its
/// replica if the run is unknown.
pub type Departures = BTreeMap<String, u64>;

/// One replica from its start to its end. A container that restarts has the same name, and is another run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaRun {
    /// The name of its pod.
    pub replica: String,
    /// When it started, on its own clock.
    pub id: u64,
    /// Whether it has had a proxy, a log entry or inherited traffic. If not, its end leaves no gap.
    pub has_traffic: bool,
}

impl ReplicaRun {
    pub(crate) fn name(&self) -> String {
        format!("{}@{}", self.replica, self.id)
    }
}

#[derive(Debug, Default)]
struct RosterEntry {
    /// `None` until it has introduced itself, which an agent of an earlier release never does.
    run: Option<ReplicaRun>,
    missing_since: Option<u64>,
}

/// The other replicas that are ready, and those that left within the last hour.
#[derive(Debug, Default)]
pub struct ReplicaRoster {
    by_name: BTreeMap<String, RosterEntry>,
    /// The runs with traffic that another run of the same replica has followed.
    replaced: Departures,
}

impl ReplicaRoster {
    /// Takes in the replicas that are `ready` at `now`.
    pub fn update(&mut self, ready: BTreeSet<String>, now: u64) {
        for entry in self.by_name.values_mut() {
            entry.missing_since.get_or_insert(now);
        }
        for name in ready {
            self.by_name.entry(name).or_default().missing_since = None;
        }
        let hour_ago = now.saturating_sub(HISTORY_SECONDS * 1000);
        self.by_name
            .retain(|_, entry| entry.missing_since.is_none_or(|at| at >= hour_ago));
        self.replaced.retain(|_, at| *at >= hour_ago);
    }

    /// Takes in what a replica reports about itself at `now`.
    pub fn introduce(&mut self, mut run: ReplicaRun, now: u64) {
        let entry = self.by_name.entry(run.replica.clone()).or_default();
        if let Some(known) = entry.run.take().filter(|known| known.has_traffic) {
            if known.id == run.id {
                run.has_traffic = true;
            } else {
                self.replaced.insert(known.name(), entry.missing_since.unwrap_or(now));
            }
        }
        entry.run = Some(run);
        entry.missing_since = None;
    }

    /// When `replica` started, if it has introduced itself.
    pub fn start_of(&self, replica: &str) -> Option<u64> {
        Some(self.by_name.get(replica)?.run.as_ref()?.id)
    }

    /// The runs that have left, except for those that are known to have had no traffic.
    pub fn departures(&self) -> Departures {
        let mut departures = self.replaced.clone();
        for (replica, RosterEntry { run, missing_since }) in &self.by_name {
            if let Some(at) = missing_since
                && run.as_ref().is_none_or(|run| run.has_traffic)
            {
                departures.insert(run.as_ref().map_or_else(|| replica.clone(), ReplicaRun::name), *at);
            }
        }
        departures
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
            roster.departures()
        };
        let left = |name: &str, second: u64| Departures::from([(name.to_owned(), second * 1000)]);

        assert_eq!(departures_at(0, &["b", "c"]), Departures::new());
        assert_eq!(departures_at(15, &["c"]), left("b", 15));
        assert_eq!(departures_at(30, &["c"]), left("b", 15));
        assert_eq!(departures_at(45, &["b"]), left("c", 45));
        assert_eq!(departures_at(3646, &["b"]), Departures::new());
    }

    #[test]
    fn only_a_run_with_traffic_departs_also_if_its_container_restarts() {
        let mut roster = ReplicaRoster::default();
        let runs = [
            ("idle", 1, false),
            ("busy", 1, true),
            ("busy", 1, false),
            ("crashed", 1, true),
            ("crashed", 2, false),
        ];
        for (name, id, has_traffic) in runs {
            let replica = name.to_owned();
            roster.introduce(
                ReplicaRun {
                    replica,
                    id,
                    has_traffic,
                },
                10,
            );
        }
        roster.update(["crashed".to_owned()].into(), 20);
        let expected = [("busy@1".to_owned(), 20), ("crashed@1".to_owned(), 10)];
        assert_eq!(roster.departures(), expected.into());
    }
}
