//! Which changes of one type have to wait on an ordered stream (ADS), and until when.
//!
//! Clusters and endpoints are never held. A listener or route configuration that mentions a cluster which was sent and
//! is not acknowledged waits for the acknowledgement: Envoy gives it once the cluster is warm. Removals of clusters wait
//! until everything that could still use them has been replaced and acknowledged. Every wait on the proxy ends after
//! [`StreamOptions::hold_limit`](crate::xds::protocol::stream::StreamOptions::hold_limit).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use gateway_shared::xds::table::{Resource, ResourceType, ResourcesOfType};

use crate::xds::cache::Snapshot;
use crate::xds::protocol::hold::{Hold, HoldReason};
use crate::xds::protocol::references::may_mention;
use crate::xds::protocol::stream::{RESUME_PAUSE, Usage, XdsStream};

/// How many unready clusters are searched for one by one, before all references of a resource are collected.
const SEARCHES: usize = 16;

/// The waits that apply to one type right now. The default holds nothing.
#[derive(Default)]
pub(super) struct PushGate {
    /// Clusters that listeners and routes must not rely on yet, each with the hold on an update that mentions it.
    unready: BTreeMap<Arc<str>, Hold>,
    /// A hold on all updates.
    updates: Option<Hold>,
    /// A hold on all removals.
    removals: Option<Hold>,
    /// Old versions the proxy still uses because it rejected their replacement. Resources they mention can't be
    /// removed.
    still_used: Vec<Usage>,
    /// Clusters that are being removed, with the deadline of that wait. Their endpoints are kept until then.
    leaving: BTreeMap<Arc<str>, Option<Instant>>,
    /// The route configurations that the proxy has, where a listener may need another one.
    routes: Option<ResourcesOfType>,
}

impl XdsStream {
    /// The waits that apply to `kind`.
    pub(super) fn gate(&mut self, kind: ResourceType, snapshot: &Snapshot, now: Instant) -> PushGate {
        if !self.options.ordered {
            return PushGate::default();
        }

        let mut gate = PushGate {
            still_used: self.usages(kind),
            ..PushGate::default()
        };
        match kind {
            ResourceType::Cluster => {
                let users = [ResourceType::Listener, ResourceType::Route];
                gate.removals = self
                    .resume_pause(now)
                    .or_else(|| self.wait_for_replacement(&users, now));
            }
            ResourceType::Endpoints => gate.leaving = self.leaving_clusters(snapshot, now),
            ResourceType::Listener => {
                gate.updates = self.wait_for_metadata(now);
                gate.unready = self.unready_clusters(snapshot, now);
                gate.routes = self.types.get(&ResourceType::Route).map(|state| state.known.clone());
            }
            ResourceType::Route => {
                gate.unready = self.unready_clusters(snapshot, now);
                gate.removals = self.wait_for_replacement(&[ResourceType::Listener], now);
            }
            ResourceType::Secret => {
                gate.removals = self.wait_for_replacement(&[ResourceType::Cluster, ResourceType::Listener], now);
            }
            ResourceType::Runtime => {}
        }
        gate
    }

    /// The hold on removals, if the proxy has only just reconnected.
    fn resume_pause(&self, now: Instant) -> Option<Hold> {
        let until = self.resumed_at? + RESUME_PAUSE;
        (now < until).then_some(Hold::on_removal(HoldReason::JustReconnected, Some(until)))
    }

    /// The hold on removals, if changes of one of the types `users` are pending, or in flight within the hold limit.
    fn wait_for_replacement(&self, users: &[ResourceType], now: Instant) -> Option<Hold> {
        for kind in users {
            let Some(state) = self.types.get(kind) else {
                continue;
            };
            let deadlines = state
                .in_flight
                .iter()
                .map(|flight| flight.sent_at + self.options.hold_limit);
            let until = deadlines.filter(|deadline| now < *deadline).max();
            // A dirty resource is either sent in this round, or held until its own wait ends.
            if until.is_some() || !state.dirty.is_empty() {
                return Some(Hold::on_removal(HoldReason::NotReplacedYet(*kind), until));
            }
        }
        None
    }

    /// The clusters whose removal is not yet sent, or sent and not yet acknowledged.
    fn leaving_clusters(&self, snapshot: &Snapshot, now: Instant) -> BTreeMap<Arc<str>, Option<Instant>> {
        let mut leaving = BTreeMap::new();
        let Some(clusters) = self.types.get(&ResourceType::Cluster) else {
            return leaving;
        };

        for flight in &clusters.in_flight {
            let until = flight.sent_at + self.options.hold_limit;
            if now >= until {
                continue;
            }
            for removal in flight.items.iter().filter(|item| item.after.is_none()) {
                leaving.insert(Arc::clone(&removal.name), Some(until));
            }
        }

        let wanted = snapshot.table.of(ResourceType::Cluster);
        for name in &clusters.dirty {
            if wanted.get(name).is_none() && clusters.known.get(name).is_some() {
                leaving.insert(Arc::clone(name), None);
            }
        }
        leaving
    }

    /// The clusters that traffic must not be routed to yet.
    fn unready_clusters(&self, snapshot: &Snapshot, now: Instant) -> BTreeMap<Arc<str>, Hold> {
        let mut unready = BTreeMap::new();
        let Some(clusters) = self.types.get(&ResourceType::Cluster) else {
            return unready;
        };
        let limit = self.options.hold_limit;

        // Envoy ACKs no cluster while any is warming. Once one is stuck, a missing ACK proves nothing about the others,
        // so the ACK of their endpoints is used instead.
        let is_any_stuck = clusters.in_flight.iter().any(|flight| now >= flight.sent_at + limit);
        for flight in &clusters.in_flight {
            let until = flight.sent_at + limit;
            if now >= until {
                continue;
            }
            for update in flight.items.iter().filter(|item| item.after.is_some()) {
                if is_any_stuck && self.has_endpoints(snapshot, &update.name) {
                    continue;
                }
                let because = HoldReason::ClusterNotAcknowledged(Arc::clone(&update.name));
                unready.insert(Arc::clone(&update.name), Hold::on_update(because, Some(until)));
            }
        }

        // One of these suspects was rejected, and the others are resent shortly. Once identified, the rejected cluster
        // is not waited for: requests to it fail, but all other changes to the route configuration take effect.
        for group in &clusters.suspects {
            let until = group.since + limit;
            for name in &group.names {
                if now < until && clusters.known.get(name).is_none() {
                    let because = HoldReason::ClusterRejected(Arc::clone(name));
                    unready.insert(Arc::clone(name), Hold::on_update(because, Some(until)));
                }
            }
        }
        unready
    }

    /// Whether the proxy acknowledged the endpoints of the cluster `name`, or it has none to wait for.
    fn has_endpoints(&self, snapshot: &Snapshot, name: &str) -> bool {
        if snapshot.table.of(ResourceType::Endpoints).get(name).is_none() {
            return true;
        }
        let Some(endpoints) = self.types.get(&ResourceType::Endpoints) else {
            return false;
        };
        endpoints.known.get(name).is_some() && !endpoints.requested.contains(name) && !endpoints.is_in_flight(name)
    }
}

impl PushGate {
    /// The hold on an update, if any. `replaces` is whether the proxy has an older version, which serves until this one
    /// can.
    pub(super) fn holds_update(
        &self,
        snapshot: &Snapshot,
        kind: ResourceType,
        resource: &Resource,
        replaces: bool,
    ) -> Option<Hold> {
        if let Some(hold) = &self.updates {
            return Some(hold.clone());
        }
        if self.unready.is_empty() {
            return None;
        }
        if let Some(hold) = self.wait_for_clusters(snapshot, kind, resource) {
            return Some(hold.clone());
        }
        if !replaces {
            return None;
        }

        // A listener that refers to a new route configuration times out waiting for it, and then has no routes.
        let known_routes = self.routes.as_ref()?;
        for routes in snapshot.routes_of(resource) {
            if known_routes.get(&routes.name).is_none()
                && let Some(hold) = self.wait_for_clusters(snapshot, ResourceType::Route, &routes)
            {
                return Some(hold.clone());
            }
        }
        None
    }

    /// The hold on `resource`, if it mentions an unready cluster.
    fn wait_for_clusters(&self, snapshot: &Snapshot, kind: ResourceType, resource: &Resource) -> Option<&Hold> {
        for (cluster, hold) in self.unready.iter().take(SEARCHES) {
            if may_mention(&resource.body, cluster) {
                return Some(hold);
            }
        }
        if self.unready.len() <= SEARCHES {
            return None;
        }
        let clusters = snapshot.clusters_of(kind, resource);
        clusters.iter().find_map(|cluster| self.unready.get(cluster))
    }

    /// The hold on the removal of `name`, if any.
    pub(super) fn holds_removal(&self, name: &str) -> Option<Hold> {
        if let Some(hold) = &self.removals {
            return Some(hold.clone());
        }
        if let Some(until) = self.leaving.get(name) {
            return Some(Hold::on_removal(
                HoldReason::NotReplacedYet(ResourceType::Cluster),
                *until,
            ));
        }
        let user = self.still_used.iter().find(|user| user.covers(name))?;
        Some(Hold::on_removal(
            HoldReason::StillUsed(user.kind, Arc::clone(&user.name)),
            None,
        ))
    }
}
