//! The leader election rules, without IO: who holds the Lease, when it may be taken over, and what is written then.
//!
//! They match client-go's `leaderelection`, so that an agent and an Envoy Gateway, or two agents, never lead at the
//! same time. Other machines' clocks are never compared with ours: a lease expires when its record hasn't changed for
//! its duration, by our own clock.

use std::time::{Duration, Instant};

use k8s_openapi::api::coordination::v1::LeaseSpec;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;

/// The election record in a Lease.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct LeaseRecord {
    /// Who holds it; empty when it was given back.
    pub(super) holder: String,
    /// For how long it is good, in seconds.
    pub(super) seconds: i32,
    /// When the holder took it.
    pub(super) acquired: Option<Timestamp>,
    /// When the holder last renewed it, by the holder's clock.
    pub(super) renewed: Option<Timestamp>,
    /// How often it went from one holder to another.
    pub(super) transitions: i32,
}

impl LeaseRecord {
    /// Reads the record from `spec`. The fields for coordinated leader election, a different protocol, are ignored.
    pub(super) fn read(spec: &LeaseSpec) -> Self {
        let LeaseSpec {
            holder_identity,
            lease_duration_seconds,
            acquire_time,
            renew_time,
            lease_transitions,
            preferred_holder: _,
            strategy: _,
        } = spec;
        Self {
            holder: holder_identity.clone().unwrap_or_default(),
            seconds: lease_duration_seconds.unwrap_or(0),
            acquired: acquire_time.as_ref().map(|time| time.0),
            renewed: renew_time.as_ref().map(|time| time.0),
            transitions: lease_transitions.unwrap_or(0),
        }
    }

    /// The record as a Lease spec.
    pub(super) fn spec(&self) -> LeaseSpec {
        let Self {
            holder,
            seconds,
            acquired,
            renewed,
            transitions,
        } = self;
        LeaseSpec {
            holder_identity: Some(holder.clone()),
            lease_duration_seconds: Some(*seconds),
            acquire_time: acquired.map(MicroTime),
            renew_time: renewed.map(MicroTime),
            lease_transitions: Some(*transitions),
            preferred_holder: None,
            strategy: None,
        }
    }
}

/// What is to be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum LeaseAction {
    /// There is no Lease: make it.
    Create(LeaseRecord),
    /// The lease is ours, released or expired: write this, unless the Lease has changed since it was read.
    Update(LeaseRecord),
    /// Another replica holds it.
    Wait,
}

/// A candidate, and its last observation of the Lease.
#[derive(Debug)]
pub(super) struct Elector {
    identity: String,
    seconds: i32,
    observed: Option<(LeaseRecord, Instant)>,
}

impl Elector {
    /// A candidate that hasn't observed the Lease yet.
    pub(super) fn new(identity: &str, duration: Duration) -> Self {
        let seconds = i32::try_from(duration.as_secs()).unwrap_or(i32::MAX).max(1);
        Self {
            identity: identity.to_owned(),
            seconds,
            observed: None,
        }
    }

    /// Whether the lease was ours when we last looked.
    pub(super) fn holds(&self) -> bool {
        self.held_record().is_some()
    }

    /// The last observed record, if we are its holder.
    fn held_record(&self) -> Option<&LeaseRecord> {
        let (record, _) = self.observed.as_ref()?;
        (record.holder == self.identity).then_some(record)
    }

    /// Who held it when we last looked.
    pub(super) fn holder(&self) -> Option<&str> {
        self.observed
            .as_ref()
            .map(|(record, _)| record.holder.as_str())
            .filter(|holder| !holder.is_empty())
    }

    /// The next step for the Lease that was `found` at `now`. `wall` is the wall-clock time.
    pub(super) fn next(&mut self, found: Option<LeaseRecord>, now: Instant, wall: Timestamp) -> LeaseAction {
        let Some(found) = found else {
            self.observed = None;
            return LeaseAction::Create(self.claim(wall, wall, 0));
        };
        let unchanged_since = match &self.observed {
            Some((seen, since)) if *seen == found => *since,
            _ => now,
        };
        self.observed = Some((found.clone(), unchanged_since));
        // A negative duration counts as none.
        let good_for = Duration::from_secs(u64::try_from(found.seconds).unwrap_or(0));
        let has_expired = now.duration_since(unchanged_since) >= good_for;

        if found.holder == self.identity {
            LeaseAction::Update(self.claim(found.acquired.unwrap_or(wall), wall, found.transitions))
        } else if found.holder.is_empty() || has_expired {
            LeaseAction::Update(self.claim(wall, wall, found.transitions.saturating_add(1)))
        } else {
            LeaseAction::Wait
        }
    }

    /// The record that renews the lease without reading it first; `None` when it isn't ours.
    pub(super) fn renewal(&self, wall: Timestamp) -> Option<LeaseRecord> {
        let record = self.held_record()?;
        Some(self.claim(record.acquired.unwrap_or(wall), wall, record.transitions))
    }

    /// Notes that `record` was written at `now`.
    pub(super) fn wrote(&mut self, record: LeaseRecord, now: Instant) {
        self.observed = Some((record, now));
    }

    /// The record that releases the lease; `None` when it isn't ours.
    pub(super) fn release(&self, wall: Timestamp) -> Option<LeaseRecord> {
        let record = self.held_record()?;
        Some(LeaseRecord {
            holder: String::new(),
            seconds: 1,
            acquired: Some(wall),
            renewed: Some(wall),
            transitions: record.transitions,
        })
    }

    fn claim(&self, acquired: Timestamp, renewed: Timestamp, transitions: i32) -> LeaseRecord {
        LeaseRecord {
            holder: self.identity.clone(),
            seconds: self.seconds,
            acquired: Some(acquired),
            renewed: Some(renewed),
            transitions,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DURATION: Duration = Duration::from_secs(15);

    fn wall(second: i64) -> Timestamp {
        Timestamp::from_second(1_700_000_000 + second).unwrap()
    }

    fn record(holder: &str, renewed: i64, transitions: i32) -> LeaseRecord {
        LeaseRecord {
            holder: holder.to_owned(),
            seconds: 15,
            acquired: Some(wall(0)),
            renewed: Some(wall(renewed)),
            transitions,
        }
    }

    #[test]
    fn missing_lease_is_created_and_held_once_written() {
        let mut elector = Elector::new("a", DURATION);
        let LeaseAction::Create(made) = elector.next(None, Instant::now(), wall(0)) else {
            panic!("not made")
        };
        assert_eq!(made, record("a", 0, 0));
        assert!(!elector.holds(), "nothing was written yet");
        elector.wrote(made, Instant::now());
        assert!(elector.holds());
    }

    #[test]
    fn a_lease_is_taken_when_it_has_not_changed_for_its_duration_by_our_clock() {
        let mut elector = Elector::new("b", DURATION);
        let start = Instant::now();
        let after = |seconds| start + Duration::from_secs(seconds);
        // The holder's clock is hours behind, which doesn't expire the lease.
        assert_eq!(
            elector.next(Some(record("a", -9_999, 3)), start, wall(0)),
            LeaseAction::Wait
        );
        assert_eq!(
            elector.next(Some(record("a", -9_999, 3)), after(14), wall(14)),
            LeaseAction::Wait
        );
        // The holder has renewed it.
        assert_eq!(
            elector.next(Some(record("a", -9_990, 3)), after(14), wall(14)),
            LeaseAction::Wait
        );
        assert_eq!(
            elector.next(Some(record("a", -9_990, 3)), after(28), wall(28)),
            LeaseAction::Wait
        );
        let taken = LeaseRecord {
            acquired: Some(wall(29)),
            ..record("b", 29, 4)
        };
        assert_eq!(
            elector.next(Some(record("a", -9_990, 3)), after(29), wall(29)),
            LeaseAction::Update(taken)
        );
    }

    #[test]
    fn lease_expiry_uses_the_duration_in_the_holders_record() {
        let mut elector = Elector::new("b", DURATION);
        let start = Instant::now();
        let long = LeaseRecord {
            seconds: 60,
            ..record("a", 0, 0)
        };
        assert_eq!(elector.next(Some(long.clone()), start, wall(0)), LeaseAction::Wait);
        assert_eq!(
            elector.next(Some(long), start + Duration::from_secs(59), wall(59)),
            LeaseAction::Wait
        );
    }

    #[test]
    fn released_lease_is_acquired_at_once() {
        let mut elector = Elector::new("b", DURATION);
        let LeaseAction::Update(taken) = elector.next(Some(record("", 0, 1)), Instant::now(), wall(5)) else {
            panic!("not taken")
        };
        assert_eq!((taken.holder.as_str(), taken.transitions), ("b", 2));
    }

    #[test]
    fn holder_renews_its_lease_without_a_transition() {
        let mut elector = Elector::new("a", DURATION);
        assert_eq!(elector.renewal(wall(1)), None);
        assert_eq!(
            elector.next(Some(record("a", 0, 7)), Instant::now(), wall(9)),
            LeaseAction::Update(record("a", 9, 7)),
            "a container that starts again in its pod goes on"
        );
        elector.wrote(record("a", 9, 7), Instant::now());
        assert_eq!(elector.renewal(wall(11)), Some(record("a", 11, 7)));
    }

    #[test]
    fn leader_steps_down_when_it_reads_another_holder() {
        let mut elector = Elector::new("a", DURATION);
        elector.wrote(record("a", 0, 0), Instant::now());
        assert_eq!(
            elector.next(Some(record("b", 1, 1)), Instant::now(), wall(1)),
            LeaseAction::Wait
        );
        assert!(!elector.holds());
        assert_eq!((elector.renewal(wall(2)), elector.release(wall(2))), (None, None));
        assert_eq!(elector.holder(), Some("b"));
    }

    #[test]
    fn release_clears_the_holder() {
        let mut elector = Elector::new("a", DURATION);
        elector.wrote(record("a", 0, 4), Instant::now());
        let given = elector.release(wall(3)).unwrap();
        assert_eq!((given.holder.as_str(), given.seconds, given.transitions), ("", 1, 4));
    }

    #[test]
    fn lease_record_round_trips_through_lease_spec() {
        let written = record("a", 3, 2);
        assert_eq!(LeaseRecord::read(&written.spec()), written);
    }
}
