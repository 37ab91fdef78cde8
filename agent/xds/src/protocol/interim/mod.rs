//! Lets the other hosts of a route configuration or listener change while one waits for a slow cluster.
//!
//! Tenants share these resources, and each is held as a whole. So the proxy gets an interim version, in which each virtual
//! host or filter chain that has to wait is as before. No snapshot has that version: the snapshot's stays held, and so keeps
//! the old clusters in use.

pub(super) mod parts;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use gateway_xds::table::{Resource, ResourceType};

use self::parts::{Parts, SlotReadiness, named_slots};
use crate::cache::ServedSnapshot;
use crate::protocol::gate::PushGate;
use crate::protocol::hold::HoldReason;
use crate::protocol::proxy::ProxyState;
use crate::protocol::slots::state::ProxySlots;

/// A listener, or a route configuration that already names its `slots`.
pub(super) struct InterimVersion {
    pub(super) resource: Arc<Resource>,
    pub(super) slots: BTreeSet<Arc<str>>,
}

/// Decides when one proxy gets interim versions.
#[derive(Debug, Default)]
pub(super) struct Interim {
    /// By held resource. An attempt reads all of it, so none is repeated.
    attempts: BTreeMap<(ResourceType, Arc<str>), Attempt>,
    deadline: Option<Instant>,
}

/// What an interim version was last made from.
#[derive(Debug, PartialEq, Eq)]
struct Attempt {
    wanted_version: u64,
    awaited: Arc<[Arc<str>]>,
    slots: SlotReadiness,
}

impl Interim {
    /// When a cluster begins to count as slow.
    pub(super) const fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Advances to `now`, and returns whether a cluster is slow.
    pub(super) fn advance(&mut self, proxy: &ProxyState, now: Instant) -> bool {
        self.attempts.retain(|(kind, name), _| {
            let state = proxy.types.get(kind);
            state.is_some_and(|state| state.held.contains_key(name))
        });
        let slow_from = proxy.slow_cluster_from();
        self.deadline = slow_from.filter(|from| now < *from);
        slow_from.is_some_and(|from| from <= now)
    }

    /// The next interim version of a resource of `kind` that `gate` holds.
    pub(super) fn next(
        &mut self,
        kind: ResourceType,
        gate: &PushGate,
        proxy: &ProxyState,
        slots: &ProxySlots,
    ) -> Option<InterimVersion> {
        if gate.updates.is_some() {
            return None;
        }
        let snapshot = proxy.snapshot.as_ref()?;
        let state = proxy.types.get(&kind)?;
        let awaited: Arc<[Arc<str>]> = gate.awaited().cloned().collect();
        let in_flight = state.sent_times();

        for name in state.held.keys() {
            let lacks_preload = gate
                .unprepared
                .get(name)
                .is_some_and(|hold| kind == ResourceType::Listener || hold.because == HoldReason::NotPreloaded);
            if lacks_preload || in_flight.contains_key(&**name) || state.requested.contains(name) {
                continue;
            }
            let (Some(old), Some(new)) = (state.known.sent(name), snapshot.table.of(kind).get(name)) else {
                continue;
            };
            let mut attempt = Attempt {
                wanted_version: new.version,
                awaited: Arc::clone(&awaited),
                slots: SlotReadiness::new(),
            };
            if kind == ResourceType::Route {
                attempt.slots = slots.readiness(snapshot, name);
            }
            let key = (kind, Arc::clone(name));
            if self.attempts.get(&key) == Some(&attempt) {
                continue;
            }

            let body = if kind == ResourceType::Route {
                combine_routes(snapshot, gate, slots, [old, new], &attempt.slots)
            } else {
                Parts::FilterChains.combine(&old.body, &new.body, &attempt.slots, |chain| gate.holds_chain(chain))
            };
            let interim = body.map(|body| InterimVersion {
                slots: named_slots(&body, &attempt.slots),
                resource: Arc::new(Resource::new(Arc::clone(name), body)),
            });
            self.attempts.insert(key, attempt);
            if interim.is_some() {
                return interim;
            }
        }
        None
    }
}

fn combine_routes(
    snapshot: &ServedSnapshot,
    gate: &PushGate,
    slots: &ProxySlots,
    [old, new]: [&Resource; 2],
    readiness: &SlotReadiness,
) -> Option<Vec<u8>> {
    let old_body = slots.bound_body(snapshot, old)?;
    let new_body = slots.bound_body(snapshot, new)?;
    let lacks_cluster = |host: &[u8]| gate.holds_filter(host).is_some();
    Parts::VirtualHosts.combine(&old_body, &new_body, readiness, lacks_cluster)
}
