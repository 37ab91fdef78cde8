//! Keeps what the snapshot no longer has in the proxy, until no request can use it.
//!
//! A request looks up its cluster when it has passed its filters, and again for each retry. A draining connection keeps
//! its old routes. So a cluster stays for the drain time, from when the routes without it are acknowledged. Endpoints,
//! secrets and route configurations stay as they are until the proxy unsubscribes, which Envoy does with their last user.
//!
//! A proxy that reconnects reports what it has, so the next stream keeps the same, and starts the time again.

mod gauges;
mod users;

use std::sync::Arc;
use std::time::Instant;

use gateway_xds::table::ResourceType;
use gateway_xds::without_content_hash;

use crate::protocol::metadata::DRAIN_MARGIN;
use crate::protocol::stream::{RESUME_PAUSE, RetentionPhase, XdsStream};

/// A proxy drains as many clusters as its snapshot has, and this many more. Older ones only get [`DRAIN_MARGIN`].
pub(crate) const SPARE_CLUSTERS: usize = 256;

impl XdsStream {
    /// Whether resources of `kind` are retained.
    pub(super) fn retains(&self, kind: ResourceType) -> bool {
        match kind {
            ResourceType::Cluster => true,
            ResourceType::Endpoints | ResourceType::Secret | ResourceType::Route => self
                .types
                .get(&kind)
                .is_some_and(|state| !state.subscription.is_wildcard()),
            ResourceType::Listener | ResourceType::Runtime => false,
        }
    }

    /// Whether the proxy has another cluster with the usual name of `cluster`.
    pub(super) fn has_namesake(&self, cluster: &str) -> bool {
        let Some(clusters) = self.types.get(&ResourceType::Cluster) else {
            return false;
        };
        let mut namesakes = clusters.known.by_usual_name(without_content_hash(cluster));
        namesakes.any(|other| *other.name != *cluster)
    }

    /// Advances the retained clusters to `now`. Returns whether one is to be removed.
    pub(super) fn follow_retention(&mut self, now: Instant) -> bool {
        self.retention.deadline = None;
        self.forget_ended_users();
        self.start_draining(now);

        let due = self.due_clusters(now);
        let expired = self.unused_by(&self.draining_users(), due);
        let Some(clusters) = self.types.get_mut(&ResourceType::Cluster) else {
            return false;
        };
        for name in &expired {
            clusters.retained.insert(Arc::clone(name), RetentionPhase::Expired);
            clusters.dirty.insert(Arc::clone(name));
        }
        !expired.is_empty()
    }

    fn retained_clusters(&self) -> impl Iterator<Item = (&Arc<str>, &RetentionPhase)> {
        let clusters = self.types.get(&ResourceType::Cluster);
        clusters.into_iter().flat_map(|clusters| &clusters.retained)
    }

    /// Starts the drain time of the clusters that get no new requests.
    fn start_draining(&mut self, now: Instant) {
        let in_use = self
            .retained_clusters()
            .filter(|(_, state)| **state == RetentionPhase::InUse);
        let in_use: Vec<_> = in_use.map(|(name, _)| Arc::clone(name)).collect();
        if in_use.is_empty() {
            return;
        }
        // The proxy reports one type after another.
        if let Some(until) = self.resumed_at.map(|at| at + RESUME_PAUSE)
            && now < until
        {
            self.retention.deadline = Some(until);
            return;
        }
        if self.is_switching() {
            return;
        }

        for name in self.unused_by(&self.unreplaced_users(), in_use) {
            self.note_gauge_writer(&name);
            if let Some(clusters) = self.types.get_mut(&ResourceType::Cluster) {
                clusters.retained.insert(name, RetentionPhase::Draining(now));
            }
        }
    }

    /// The clusters whose time is over. Sets the deadline for the others.
    fn due_clusters(&mut self, now: Instant) -> Vec<Arc<str>> {
        let mut draining = Vec::new();
        for (name, state) in self.retained_clusters() {
            if let RetentionPhase::Draining(since) = state {
                draining.push((*since, name));
            }
        }
        let current = self
            .snapshot
            .iter()
            .map(|snapshot| snapshot.table.of(ResourceType::Cluster).len());
        let excess = draining.len().saturating_sub(current.sum::<usize>() + SPARE_CLUSTERS);
        if excess > 0 {
            draining.sort_unstable();
        }

        let full_time = self.retention.drain_time.saturating_add(DRAIN_MARGIN);
        let mut deadline = self.retention.deadline;
        let mut due = Vec::new();
        for (index, (since, name)) in draining.into_iter().enumerate() {
            let until = since.checked_add(if index < excess { DRAIN_MARGIN } else { full_time });
            if until.is_some_and(|until| until <= now) {
                due.push(Arc::clone(name));
            } else {
                deadline = deadline.into_iter().chain(until).min();
            }
        }
        self.retention.deadline = deadline;
        due
    }
}
