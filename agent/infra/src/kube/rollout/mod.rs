//! Finds out why the workloads of fleets don't finish their rollouts, and adds that to their live status.
//!
//! Pods and Events are listed only for an unfinished workload, so healthy fleets cost no watch and no request.

mod lookup;
mod metrics;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_api::status::live::{LiveFleet, LiveFleets};
use gateway_api::status::rollout::{FailureReason, RolloutFailure, StuckRollout};

pub(super) use self::lookup::{Lookup, LookupResult};
pub(super) use self::metrics::RolloutMetrics;
use super::fleet_status::Unfinished;

/// At most this many workloads are looked up in one [`ROUND`].
const MAX_LOOKUPS: usize = 8;
const ROUND: Duration = Duration::from_secs(1);

/// The longest pause between two lookups of one workload. The pause is a tenth of the time that it has been unfinished.
const MAX_PAUSE: Duration = Duration::from_secs(15);

/// The unfinished workloads of fleets, and what is known about them. No IO: the caller runs the lookups.
#[derive(Debug, Default)]
pub(super) struct Rollouts {
    /// The live status of fleets, without failures.
    observed: Option<LiveFleets>,
    workloads: BTreeMap<Arc<str>, Tracked>,
    /// Why the objects of a fleet couldn't be applied, by IR key.
    unapplied: BTreeMap<Arc<str>, String>,
    next_round: Option<Instant>,
    /// Whether the live status may differ from the last one returned.
    has_changed: bool,
}

#[derive(Debug)]
struct Tracked {
    workload: Unfinished,
    /// Since when this generation has been unfinished.
    since: Instant,
    /// When to look it up; `None` during a lookup.
    due: Option<Instant>,
    failure: Option<RolloutFailure>,
    /// Whether `failure` is a cause that a complete lookup found.
    has_known_cause: bool,
}

impl Tracked {
    fn new(workload: Unfinished, now: Instant) -> Self {
        Self {
            workload,
            since: now,
            due: Some(now),
            failure: None,
            has_known_cause: false,
        }
    }

    /// Stores the status of the same revision. If it has changed, the next lookup is due at once.
    fn update(&mut self, workload: Unfinished, now: Instant) {
        if self.workload != workload {
            self.workload = workload;
            self.due = self.due.map(|due| due.min(now));
        }
    }
}

impl Rollouts {
    /// Takes over the reconciler's view. `observed` is the live status of fleets, if it changed.
    pub(super) fn observe(
        &mut self,
        observed: Option<LiveFleets>,
        unfinished: BTreeMap<Arc<str>, Unfinished>,
        unapplied: BTreeMap<Arc<str>, String>,
        now: Instant,
    ) {
        self.has_changed |= observed.is_some() || unapplied != self.unapplied;
        if observed.is_some() {
            self.observed = observed;
        }
        self.unapplied = unapplied;

        let mut before = std::mem::take(&mut self.workloads);
        for (key, workload) in unfinished {
            let tracked = match before.remove(&key) {
                Some(mut tracked) if tracked.workload.revision() == workload.revision() => {
                    tracked.update(workload, now);
                    tracked
                }
                Some(replaced) => {
                    self.has_changed |= replaced.failure.is_some();
                    Tracked::new(workload, now)
                }
                None => Tracked::new(workload, now),
            };
            self.workloads.insert(key, tracked);
        }
        // The remaining workloads have finished or are gone.
        self.has_changed |= before.values().any(|finished| finished.failure.is_some());
    }

    /// The lookups to start. The caller reports each result to [`Rollouts::done`].
    pub(super) fn next(&mut self, now: Instant) -> Vec<Lookup> {
        if self.wake_at().is_none_or(|at| at > now) {
            return Vec::new();
        }
        self.next_round = now.checked_add(ROUND);
        let mut due: Vec<_> = self
            .workloads
            .iter_mut()
            .filter(|(_, tracked)| tracked.due.is_some_and(|at| at <= now))
            .collect();
        due.sort_by_key(|(_, tracked)| tracked.due);

        let mut lookups = Vec::new();
        for (key, tracked) in due.into_iter().take(MAX_LOOKUPS) {
            tracked.due = None;
            lookups.push(Lookup {
                fleet: Arc::clone(key),
                workload: tracked.workload.clone(),
                unfinished_for: now.duration_since(tracked.since),
            });
        }
        lookups
    }

    /// When the next lookup is due.
    pub(super) fn wake_at(&self) -> Option<Instant> {
        let due = self.workloads.values().filter_map(|tracked| tracked.due).min()?;
        Some(self.next_round.map_or(due, |round| round.max(due)))
    }

    /// Records the result of a lookup, unless the workload has changed since. A lookup with a failed list doesn't
    /// replace a known cause.
    pub(super) fn done(&mut self, result: LookupResult, now: Instant) {
        let LookupResult {
            lookup,
            failure,
            is_complete,
        } = result;
        let Lookup {
            fleet,
            workload,
            unfinished_for,
        } = lookup;
        let Some(tracked) = self.workloads.get_mut(&fleet) else {
            return;
        };
        if tracked.workload.revision() != workload.revision() {
            // The new revision has its own lookup.
            return;
        }
        if tracked.workload != workload {
            tracked.due = Some(now);
            return;
        }

        tracked.due = now.checked_add((unfinished_for / 10).clamp(ROUND, MAX_PAUSE));
        if !is_complete && tracked.has_known_cause {
            return;
        }
        self.has_changed |= tracked.failure != failure;
        tracked.has_known_cause = is_complete && failure.is_some();
        tracked.failure = failure;
    }

    /// The live status of fleets with their failures, if it changed since the last call.
    pub(super) fn changed_status(&mut self) -> Option<LiveFleets> {
        if !self.has_changed {
            return None;
        }
        let mut live = self.observed.clone()?;
        self.has_changed = false;
        for (key, fleet) in &mut live {
            fleet.rollout = self.failure(key, fleet);
        }
        Some(live)
    }

    /// Why the fleet `key` doesn't run its current template: a change wasn't applied, or its pods don't start.
    fn failure(&self, key: &str, fleet: &LiveFleet) -> Option<RolloutFailure> {
        // Without an available proxy, a change that wasn't applied is reported as the fleet's problem.
        if let Some(why) = self.unapplied.get(key)
            && let Some(workload) = fleet.workload
            && workload.available > 0
        {
            return Some(RolloutFailure {
                stuck: Some(StuckRollout {
                    current: 0,
                    desired: workload.desired,
                }),
                ..RolloutFailure::new(FailureReason::NotApplied, why)
            });
        }
        self.workloads.get(key)?.failure.clone()
    }
}
