//! Paces the changes for one proxy by what the last ones cost it, as a state machine without IO.
//!
//! Envoy applies configuration on its main thread, and rebuilds a whole route configuration for each change. In a
//! burst, the stream therefore stays on one snapshot until the proxy has applied it, pauses for twice as long as that
//! took, and continues with the latest one. Endpoints and certificates are cheap and urgent, so they don't wait.

use std::sync::Arc;
use std::time::{Duration, Instant};

use envoy_types::pb::envoy::config::endpoint::v3::{ClusterLoadAssignment, LocalityLbEndpoints};
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::{Secret, secret};
use gateway_xds::UsualName;
use gateway_xds::message::decode::may_mention;
use gateway_xds::table::{Resource, ResourceType, XdsResourceChange, XdsResources};
use prost::Message as _;

use super::cache::ServedSnapshot;
use crate::protocol::response::Push;
use crate::protocol::stream::XdsStream;

/// The types whose changes are paced. They go together, since a route needs its clusters.
const PACED_TYPES: [ResourceType; 3] = [ResourceType::Cluster, ResourceType::Listener, ResourceType::Route];

/// In a burst, a proxy applies changes for one part of the time in this many.
const TIME_SHARE: u32 = 3;

/// A change that comes this long after the one before isn't part of a burst.
const QUIET_PERIOD: Duration = Duration::from_millis(700);

/// How far a proxy may be ahead of its share, so that a few cheap changes in a row cause no pause.
const ALLOWANCE: Duration = Duration::from_millis(300);

/// The longest time that a change is delayed, not counting a preload.
pub(crate) const MAX_DELAY: Duration = Duration::from_secs(3);

/// Decides when one stream gets the fleet's snapshots.
#[derive(Debug, Default)]
pub(crate) struct Pacer {
    /// The snapshot that the stream works on.
    released: Option<Arc<ServedSnapshot>>,
    /// A newer snapshot that has to wait.
    delayed: Option<DelayedSnapshot>,
    /// When a paced type last changed.
    changed_at: Option<Instant>,
    /// Since when the proxy has been applying the released snapshot, until it has replied to all of it.
    busy_since: Option<Instant>,
    /// When the proxy's work so far is within its share again.
    balanced_at: Option<Instant>,
    /// What [`XdsStream::is_preloading`] last said.
    is_preloading: bool,
}

#[derive(Debug)]
struct DelayedSnapshot {
    snapshot: Arc<ServedSnapshot>,
    /// When its oldest change has waited for [`MAX_DELAY`].
    deadline: Instant,
}

impl Pacer {
    /// Gives `stream` the fleet's new snapshot, or as much of it as doesn't have to wait.
    pub(crate) fn on_snapshot(&mut self, stream: &mut XdsStream, snapshot: Arc<ServedSnapshot>, now: Instant) {
        let Some(released) = self.released.clone() else {
            self.release(stream, snapshot, now);
            return;
        };
        let delayed = self.delayed.take();

        let previous = delayed.as_ref().map_or(&released, |delayed| &delayed.snapshot);
        let mut follows_quiet_period = false;
        if differs_in_paced_types(previous, &snapshot) {
            let last_change = self.changed_at.replace(now);
            follows_quiet_period = last_change.is_none_or(|last_change| now >= last_change + QUIET_PERIOD);
        }

        // A new reader of metadata changes all endpoints, which only take effect together with their clusters.
        let changes_readers = released.metadata.scope != snapshot.metadata.scope;
        let deadline = delayed.map_or(now + MAX_DELAY, |delayed| delayed.deadline);
        let must_wait = differs_in_paced_types(&released, &snapshot) && now < self.release_time(deadline, now);
        if follows_quiet_period || changes_readers || !must_wait {
            self.release(stream, snapshot, now);
            return;
        }

        if let Some(partial) = with_urgent_changes(&released, &snapshot) {
            self.release(stream, Arc::new(partial), now);
        }
        self.delayed = Some(DelayedSnapshot { snapshot, deadline });
    }

    /// The next response of `stream`, as [`XdsStream::poll`] gives it. Call it also at [`Self::next_deadline`].
    pub(crate) fn poll(&mut self, stream: &mut XdsStream, now: Instant) -> Option<Push> {
        loop {
            if let Some(push) = stream.poll(now) {
                return Some(push);
            }
            self.follow_preload(stream, now);
            if let Some(since) = self.busy_since
                && !self.is_preloading
                && !stream.awaits_reply(&PACED_TYPES, since)
            {
                self.record_cost(since, now);
            }

            if now < self.next_deadline(now)? {
                return None;
            }
            let delayed = self.delayed.take()?;
            self.release(stream, delayed.snapshot, now);
        }
    }

    /// Starts the delay again until a preload has ended. A newer listener would need another preload, so a proxy that takes
    /// longer than the delay for one would get no listener until the burst ends.
    fn follow_preload(&mut self, stream: &XdsStream, now: Instant) {
        let was_preloading = std::mem::replace(&mut self.is_preloading, stream.is_preloading());
        if (was_preloading || self.is_preloading)
            && let Some(delayed) = &mut self.delayed
        {
            delayed.deadline = now + MAX_DELAY;
        }
    }

    /// When the delayed snapshot is released, if there is one.
    pub(crate) fn next_deadline(&self, now: Instant) -> Option<Instant> {
        Some(self.release_time(self.delayed.as_ref()?.deadline, now))
    }

    /// When a change can be released that must not wait beyond `deadline`.
    fn release_time(&self, deadline: Instant, now: Instant) -> Instant {
        if self.busy_since.is_some() {
            return deadline;
        }
        let pause_end = self.balanced_at.and_then(|at| at.checked_sub(ALLOWANCE));
        pause_end.unwrap_or(now).min(deadline)
    }

    fn release(&mut self, stream: &mut XdsStream, snapshot: Arc<ServedSnapshot>, now: Instant) {
        // The first snapshot is no change, and its cost says nothing about that of one.
        if let Some(released) = self.released.replace(Arc::clone(&snapshot))
            && differs_in_paced_types(&released, &snapshot)
        {
            self.busy_since = Some(now);
        }
        stream.on_snapshot(snapshot);
    }

    /// Records that the proxy was busy from `since` until `now`.
    fn record_cost(&mut self, since: Instant, now: Instant) {
        let start = self.balanced_at.map_or(since, |balanced_at| balanced_at.max(since));
        let cost = now.saturating_duration_since(since).min(MAX_DELAY);
        self.balanced_at = Some((start + cost * TIME_SHARE).min(now + MAX_DELAY));
        self.busy_since = None;
    }
}

fn differs_in_paced_types(old: &ServedSnapshot, new: &ServedSnapshot) -> bool {
    PACED_TYPES
        .into_iter()
        .any(|kind| old.table.of(kind).version_info() != new.table.of(kind).version_info())
}

/// `released` with the new secrets and endpoints of `latest`; `None` if there are none that can go ahead.
pub(crate) fn with_urgent_changes(released: &ServedSnapshot, latest: &ServedSnapshot) -> Option<ServedSnapshot> {
    let mut table = XdsResources::clone(&released.table);
    let mut translated = XdsResources::clone(&released.metadata.translated);
    for kind in [ResourceType::Endpoints, ResourceType::Secret] {
        for change in released.table.of(kind).changes(latest.table.of(kind)) {
            // Additions and removals belong to the change of what uses the resource.
            if let XdsResourceChange::Updated(resource) = change
                && released.table.of(kind).get(&resource.name).is_some()
                && can_go_ahead(released, latest, kind, resource)
                && let Some(with_metadata) = latest
                    .metadata
                    .translated
                    .of(kind)
                    .get(UsualName::of(&resource.name).as_str())
            {
                table.of_mut(kind).insert(Arc::clone(resource));
                translated.of_mut(kind).insert(Arc::clone(with_metadata));
            }
        }
    }
    if table.has_versions_of(&released.table) {
        return None;
    }
    Some(released.with_tables(Arc::new(table), Arc::new(translated)))
}

/// Whether the new content of `resource` is right for the routes, clusters and listeners of `old`.
fn can_go_ahead(old: &ServedSnapshot, new: &ServedSnapshot, kind: ResourceType, resource: &Resource) -> bool {
    if kind == ResourceType::Secret {
        !may_be_credential(resource) && !has_changed_user(old, new, &resource.name)
    } else {
        keeps_its_backends(old, new, &resource.name)
    }
}

/// Whether a secret is a password or token, or of an unknown type. If its name stays when a route changes, the old
/// backend could get the new one's.
fn may_be_credential(resource: &Resource) -> bool {
    let Ok(decoded) = Secret::decode(&*resource.body) else {
        return true;
    };
    matches!(decoded.r#type, None | Some(secret::Type::GenericSecret(_)))
}

/// Whether a cluster or listener of `old` uses the secret `name`, and differs in `new`.
fn has_changed_user(old: &ServedSnapshot, new: &ServedSnapshot, name: &str) -> bool {
    for kind in [ResourceType::Cluster, ResourceType::Listener] {
        for change in new.table.of(kind).changes(old.table.of(kind)) {
            if let XdsResourceChange::Updated(before) = change
                && may_mention(&before.body, name)
            {
                return true;
            }
        }
    }
    false
}

/// Whether the endpoints `name` are for the same cluster and backends in both snapshots. An equal hash in the name
/// doesn't prove that: the one of a TCP, TLS or UDP route leaves out the backends.
fn keeps_its_backends(old: &ServedSnapshot, new: &ServedSnapshot, name: &str) -> bool {
    let cluster_version = |snapshot: &ServedSnapshot| Some(snapshot.table.of(ResourceType::Cluster).get(name)?.version);
    if cluster_version(old) != cluster_version(new) {
        return false;
    }

    let localities = |snapshot: &ServedSnapshot| {
        let endpoints = snapshot.metadata.translated.of(ResourceType::Endpoints);
        let resource = endpoints.get(UsualName::of(name).as_str())?;
        Some(ClusterLoadAssignment::decode(&*resource.body).ok()?.endpoints)
    };
    let Some(old_localities) = localities(old) else {
        return false;
    };
    let Some(new_localities) = localities(new) else {
        return false;
    };
    for locality in new_localities {
        let before = old_localities.iter().find(|old| old.locality == locality.locality);
        let has_moved = before.is_some_and(|before| before.metadata != locality.metadata);
        if has_moved || !old_localities.iter().any(|old| is_same_backend(old, &locality)) {
            return false;
        }
    }
    true
}

/// Whether two localities belong to one backend. Their metadata names it; without any, they must share an endpoint.
fn is_same_backend(old: &LocalityLbEndpoints, new: &LocalityLbEndpoints) -> bool {
    if new.metadata.is_some() {
        return old.metadata == new.metadata;
    }
    new.lb_endpoints
        .iter()
        .any(|endpoint| old.lb_endpoints.contains(endpoint))
}
