//! Orders the metadata that names the objects behind routes, clusters and endpoints: first to come, and last to go.
//!
//! A fleet is only sent that metadata if something in it can read it. When the first reader appears, listeners wait
//! until the proxy has acknowledged the metadata; routes wait for their clusters anyway. When the last reader goes, the
//! proxy is sent every change with metadata until the listeners that had the reader have drained.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_xds::table::{Resource, ResourceType, ResourcesOfType};
use gateway_xds::{MetadataScope, without_hashes};

use crate::cache::Snapshot;
use crate::protocol::hold::{Hold, HoldReason};
use crate::protocol::stream::{RESUME_PAUSE, ReaderArrival, ReaderDeparture, XdsStream};

/// The time for a new listener to warm up, and for the old one to close its connections after its drain time.
pub(crate) const DRAIN_MARGIN: Duration = Duration::from_secs(3);

/// What a proxy had when the readers changed, by type.
type KnownResources = BTreeMap<ResourceType, ResourcesOfType>;

impl XdsStream {
    /// Begins a switch if `snapshot` has the fleet's first reader, or lacks its last.
    pub(super) fn note_readers(&mut self, snapshot: &Snapshot) {
        let scope = snapshot.metadata.scope;
        let old_scope = self
            .published
            .as_ref()
            .map(|old| old.metadata.scope)
            .unwrap_or_default();
        if scope > old_scope {
            self.departure.take_if(|departure| departure.scope <= scope);
            if self.arrival.is_none() {
                self.arrival = Some(ReaderArrival {
                    before: self.known_resources(),
                    since: None,
                });
            }
        } else if let Some(old) = &self.published
            && scope < old_scope
        {
            self.departure = Some(ReaderDeparture {
                scope: self.departure.as_ref().map_or(old_scope, |earlier| earlier.scope),
                before: self.known_resources(),
                drain_time: self.drain_time_of(old).max(self.drain_time_of(snapshot)),
                until: None,
            });
        }
    }

    /// Advances the switch that is under way, if any.
    pub(super) fn follow_readers(&mut self, now: Instant) {
        self.keep_metadata_of_earlier_stream();
        self.follow_arrival(now);
        self.follow_departure(now);
    }

    /// The hold on updates of listeners, while the proxy lacks metadata that they may read.
    pub(super) fn wait_for_metadata(&self, now: Instant) -> Option<Hold> {
        let arrival = self.arrival.as_ref()?;
        let since = arrival.since?;
        let hold = |kind, until| Some(Hold::on_update(HoldReason::MetadataNotAcknowledged(kind), Some(until)));

        // Routes may wait for their clusters first, so they have twice the time.
        let limit = self.options.hold_limit;
        for (kind, until) in [
            (ResourceType::Cluster, since + limit),
            (ResourceType::Endpoints, since + limit),
            (ResourceType::Route, since + limit * 2),
        ] {
            if now < until && self.is_replacing(kind, &arrival.before) {
                return hold(kind, until);
            }
        }
        if now < since + RESUME_PAUSE && self.has_unreported_routes() {
            return hold(ResourceType::Route, since + RESUME_PAUSE);
        }
        None
    }

    /// The resource of the published snapshot that this `version` stands for. The proxy may get it with more metadata, or
    /// without slots.
    pub(crate) fn published_resource(&self, kind: ResourceType, name: &str, version: u64) -> Option<&Arc<Resource>> {
        self.snapshot
            .as_ref()?
            .table
            .of(kind)
            .get(name)
            .filter(|sent| sent.version == version)?;
        let published = self.published.as_ref()?.table.of(kind);
        published
            .get(name)
            .or_else(|| published.by_usual_name(without_hashes(name)).next())
    }

    fn follow_arrival(&mut self, now: Instant) {
        let Some(arrival) = &mut self.arrival else { return };
        let since = *arrival.since.get_or_insert(now);
        // A proxy that reconnects reports one type after another.
        let has_reported_all = self.types.contains_key(&ResourceType::Route) || now >= since + RESUME_PAUSE;
        if has_reported_all && self.wait_for_metadata(now).is_none() {
            self.arrival = None;
        }
    }

    fn follow_departure(&mut self, now: Instant) {
        let Some(mut departure) = self.departure.take() else {
            return;
        };
        // A proxy that rejects the replacement of a reader keeps the reader, and so the metadata.
        let has_reader = [ResourceType::Listener, ResourceType::Route]
            .into_iter()
            .any(|kind| self.is_replacing(kind, &departure.before));
        if has_reader {
            departure.until = None;
        } else if departure.until.is_none() {
            departure.before.clear();
            departure.until = now.checked_add(departure.drain_time.saturating_add(DRAIN_MARGIN));
        }

        if departure.until.is_none_or(|until| now < until) {
            self.departure = Some(departure);
        } else if let Some(published) = self.published.clone() {
            self.arrival = None;
            self.serve(published);
        }
    }

    /// Begins a departure if the proxy has reconnected with metadata that nothing in the snapshot reads: it may still
    /// have a listener that does.
    fn keep_metadata_of_earlier_stream(&mut self) {
        let Some(published) = self.published.clone() else {
            return;
        };
        let mut scope = MetadataScope::None;
        for (kind, state) in &mut self.types {
            if std::mem::take(&mut state.has_new_initial_versions)
                && state
                    .known
                    .iter()
                    .any(|known| has_unread_metadata(&published, *kind, known))
            {
                scope = scope.max(if *kind == ResourceType::Route {
                    MetadataScope::Routes
                } else {
                    MetadataScope::Everything
                });
            }
        }
        if scope
            > self
                .departure
                .as_ref()
                .map(|departure| departure.scope)
                .unwrap_or_default()
        {
            self.departure = Some(ReaderDeparture {
                scope,
                before: KnownResources::new(),
                drain_time: self.drain_time_of(&published),
                until: None,
            });
            self.serve(published.with_metadata(scope));
        }
    }

    /// Whether the proxy has yet to accept the replacement of a resource of `kind` that it had `before`, or got on an
    /// earlier stream. Only for listeners does a removal count.
    fn is_replacing(&self, kind: ResourceType, before: &KnownResources) -> bool {
        let (Some(state), Some(snapshot)) = (self.types.get(&kind), &self.snapshot) else {
            return false;
        };
        let is_replaced = |old: &Resource, new: Option<&Arc<Resource>>| {
            let earlier = before.get(&kind).and_then(|resources| resources.get(&old.name));
            let is_from_before = old.body.is_empty() || earlier.is_some_and(|earlier| earlier.version == old.version);
            is_from_before && new.map_or(kind == ResourceType::Listener, |new| new.version != old.version)
        };

        for name in state.dirty.iter().chain(state.rejected.keys()) {
            if let Some(known) = state.known.get(name)
                && is_replaced(known, snapshot.table.of(kind).get(name))
            {
                return true;
            }
        }
        for change in state.changes_in_flight() {
            if let Some(old) = &change.before
                && is_replaced(old, change.after.as_ref())
            {
                return true;
            }
        }
        false
    }

    /// Whether the proxy has reconnected with listeners, and hasn't said yet which routes it has.
    pub(super) fn has_unreported_routes(&self) -> bool {
        let listeners = self.types.get(&ResourceType::Listener);
        let routes = self
            .snapshot
            .as_ref()
            .map(|snapshot| snapshot.table.of(ResourceType::Route));
        self.resumed_at.is_some()
            && !self.types.contains_key(&ResourceType::Route)
            && listeners.is_some_and(|listeners| !listeners.known.is_empty())
            && routes.is_some_and(|routes| !routes.is_empty())
    }

    fn known_resources(&self) -> KnownResources {
        let types = self.types.iter();
        types.map(|(kind, state)| (*kind, state.known.clone())).collect()
    }

    pub(super) fn drain_time_of(&self, snapshot: &Snapshot) -> Duration {
        snapshot.metadata.drain_time.unwrap_or(self.default_drain_time)
    }
}

/// Whether `known` is a resource of `snapshot` with metadata that the snapshot leaves out.
fn has_unread_metadata(snapshot: &Snapshot, kind: ResourceType, known: &Resource) -> bool {
    let is_known = |resources: &ResourcesOfType| {
        let resource = resources.get(&known.name);
        resource.is_some_and(|resource| resource.version == known.version)
    };
    let sent = snapshot.table.of(kind);
    sent.get(&known.name).is_some() && !is_known(sent) && is_known(snapshot.table_with_metadata().of(kind))
}
