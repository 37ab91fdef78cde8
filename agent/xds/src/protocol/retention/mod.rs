//! Keeps what the snapshot no longer has in the proxy, until no request can use it.
//!
//! A request looks up its cluster when it has passed its filters, and again for each retry. A draining connection keeps
//! its old routes. So a cluster stays for the drain time, from when the routes without it are acknowledged. Endpoints,
//! secrets and route configurations stay as they are until the proxy unsubscribes, which Envoy does with their last user.
//!
//! A proxy that reconnects reports what it has, so the next stream keeps the same, and starts the time again.

pub(super) mod departed;
pub(super) mod gauges;
mod users;

use std::sync::Arc;
use std::time::Instant;

use gateway_xds::table::{ResourceType, ResourcesOfType};

use self::users::{OldUsers, is_switching, unreplaced_users};
use crate::protocol::metadata::DRAIN_MARGIN;
use crate::protocol::proxy::type_state::{RetentionPhase, SentChange};
use crate::protocol::proxy::{ProxyState, RESUME_PAUSE};
use crate::protocol::slots::state::ProxySlots;

/// A proxy drains as many clusters as its snapshot has, and this many more. Older ones only get [`DRAIN_MARGIN`].
pub(crate) const SPARE_CLUSTERS: usize = 256;

/// Decides when the retained clusters of one proxy drain and go.
#[derive(Debug, Default)]
pub(super) struct Retention {
    users: OldUsers,
    deadline: Option<Instant>,
}

impl Retention {
    /// When the next cluster may move on.
    pub(super) const fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    pub(super) fn note_reported_clusters(&mut self, clusters: ResourcesOfType) {
        self.users.note_reported_clusters(clusters);
    }

    pub(super) fn note_replaced_listeners(&mut self, changes: &[SentChange]) {
        self.users.note_replaced_listeners(changes);
    }

    /// The retained clusters that are in another phase at `now`, each with that phase.
    pub(super) fn advance(
        &mut self,
        proxy: &ProxyState,
        slots: &ProxySlots,
        now: Instant,
    ) -> Vec<(Arc<str>, RetentionPhase)> {
        self.deadline = None;
        let returned = self.users.follow(proxy, slots);
        let mut changes = Vec::new();
        let Some(clusters) = proxy.types.get(&ResourceType::Cluster) else {
            return changes;
        };

        let mut in_use = Vec::new();
        let mut draining = Vec::new();
        for (name, phase) in &clusters.retained {
            match phase {
                RetentionPhase::InUse => in_use.push(name),
                RetentionPhase::Draining(since) => draining.push((*since, name)),
                RetentionPhase::Expired => {}
            }
        }

        // After an undone change, old routes get new requests again, until they are replaced.
        if !returned.is_empty() {
            let names = draining.iter().map(|(_, name)| *name);
            let unused = self.users.unused_by(proxy, &returned, names);
            for (_, name) in draining.extract_if(.., |(_, name)| !unused.contains(*name)) {
                changes.push((Arc::clone(name), RetentionPhase::InUse));
                in_use.push(name);
            }
        }

        if !in_use.is_empty() && self.can_start_draining(proxy, now) {
            let users = unreplaced_users(proxy);
            for name in self.users.unused_by(proxy, &users, in_use) {
                changes.push((Arc::clone(name), RetentionPhase::Draining(now)));
                draining.push((now, name));
            }
        }

        let due = self.due_clusters(proxy, draining, now);
        if !due.is_empty() {
            let users = self.users.draining(slots);
            for name in self.users.unused_by(proxy, &users, due) {
                changes.push((Arc::clone(name), RetentionPhase::Expired));
            }
        }
        changes
    }

    /// Whether it is certain which listeners and routes get new requests.
    fn can_start_draining(&mut self, proxy: &ProxyState, now: Instant) -> bool {
        // The proxy reports one type after another.
        if let Some(until) = proxy.resumed_at.map(|at| at + RESUME_PAUSE)
            && now < until
        {
            self.deadline = Some(until);
            return false;
        }
        // It replies about its clusters after its last report, however late that is.
        let clusters = proxy.types.get(&ResourceType::Cluster);
        let awaits_reply = clusters.is_some_and(|clusters| !clusters.in_flight.is_empty());
        let has_unreported_listeners = proxy.resumed_at.is_some() && !proxy.types.contains_key(&ResourceType::Listener);
        if awaits_reply && (has_unreported_listeners || proxy.has_unreported_routes()) {
            return false;
        }
        !is_switching(proxy)
    }

    /// Those of the `draining` clusters whose time is over. Sets the deadline for the others.
    fn due_clusters<'p>(
        &mut self,
        proxy: &ProxyState,
        mut draining: Vec<(Instant, &'p Arc<str>)>,
        now: Instant,
    ) -> Vec<&'p Arc<str>> {
        let current = proxy.wanted(ResourceType::Cluster).map_or(0, ResourcesOfType::len);
        let excess = draining.len().saturating_sub(current + SPARE_CLUSTERS);
        if excess > 0 {
            draining.sort_unstable();
        }

        let full_time = proxy.drain_time.saturating_add(DRAIN_MARGIN);
        let mut due = Vec::new();
        for (index, (since, name)) in draining.into_iter().enumerate() {
            let until = since.checked_add(if index < excess { DRAIN_MARGIN } else { full_time });
            if until.is_some_and(|until| until <= now) {
                due.push(name);
            } else {
                self.deadline = self.deadline.into_iter().chain(until).min();
            }
        }
        due
    }
}
