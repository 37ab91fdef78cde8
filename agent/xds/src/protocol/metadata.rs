//! Orders the metadata that names the objects behind routes, clusters and endpoints: first to come, and last to go.
//!
//! A fleet is only sent that metadata if something in it can read it. When the first reader appears, listeners wait
//! until the proxy has acknowledged the metadata; routes wait for their clusters anyway. When the last reader goes, the
//! proxy is sent every change with metadata until the listeners that had the reader have drained.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_xds::MetadataScope;
use gateway_xds::table::{Resource, ResourceType, ResourcesOfType};

use crate::cache::{MetadataWire, ServedSnapshot};
use crate::protocol::hold::{Hold, HoldReason};
use crate::protocol::proxy::known::KnownResource;
use crate::protocol::proxy::{ProxyState, RESUME_PAUSE};

/// The time for a new listener to warm up, and for the old one to close its connections after its drain time.
pub(crate) const DRAIN_MARGIN: Duration = Duration::from_secs(3);

/// What a proxy had when the readers changed, by type.
type EarlierVersions = BTreeMap<ResourceType, ResourcesOfType>;

/// The change of readers that one proxy is going through, if any.
#[derive(Debug, Default)]
pub(super) struct MetadataOrder {
    /// The scope and the drain time of the published snapshot.
    scope: MetadataScope,
    drain_time: Duration,
    arrival: Option<ReaderArrival>,
    departure: Option<ReaderDeparture>,
    /// The types whose versions from an earlier stream weren't examined yet.
    unexamined: BTreeSet<ResourceType>,
}

/// The fleet's first reader has appeared, and the proxy may lack the metadata.
#[derive(Debug)]
struct ReaderArrival {
    before: EarlierVersions,
    /// When the wait for the metadata began; `None` until the next poll.
    since: Option<Instant>,
}

/// The fleet's last reader has gone, and the proxy may still have it.
#[derive(Debug)]
struct ReaderDeparture {
    /// The metadata that the reader needs.
    scope: MetadataScope,
    before: EarlierVersions,
    /// How long the proxy drains a replaced listener.
    drain_time: Duration,
    /// When the metadata goes; `None` until the proxy has accepted listeners and routes without the reader.
    until: Option<Instant>,
    /// Keeps the fleet's cache alive, so that each snapshot costs only its changes.
    _wire: MetadataWire,
}

impl MetadataOrder {
    /// Begins a switch if the new `snapshot` has the fleet's first reader, or lacks its last.
    pub(super) fn note_readers(&mut self, proxy: &ProxyState, snapshot: &ServedSnapshot, drain_time: Duration) {
        let scope = snapshot.metadata.scope;
        if scope > self.scope {
            self.departure.take_if(|departure| departure.scope <= scope);
            self.arrival.get_or_insert_with(|| ReaderArrival {
                before: versions_of(proxy),
                since: None,
            });
        } else if scope < self.scope {
            self.departure = Some(ReaderDeparture {
                scope: self.departure.as_ref().map_or(self.scope, |earlier| earlier.scope),
                before: versions_of(proxy),
                drain_time: self.drain_time.max(drain_time),
                until: None,
                _wire: snapshot.metadata_wire(),
            });
        }
        self.scope = scope;
        self.drain_time = drain_time;
    }

    /// Notes that the proxy has said which resources of `kind` it has.
    pub(super) fn note_reported(&mut self, kind: ResourceType) {
        self.unexamined.insert(kind);
    }

    /// Begins a departure if the proxy has reconnected with metadata that nothing in the `published` snapshot reads: it may
    /// still have a listener that does. Returns whether the proxy needs more metadata now.
    pub(super) fn examine_reported(&mut self, proxy: &ProxyState, published: &ServedSnapshot) -> bool {
        let mut scope = MetadataScope::None;
        for kind in std::mem::take(&mut self.unexamined) {
            let Some(state) = proxy.types.get(&kind) else { continue };
            let mut resources = state.known.all().iter();
            if resources.any(|known| has_unread_metadata(published, kind, known)) {
                scope = scope.max(if kind == ResourceType::Route {
                    MetadataScope::Routes
                } else {
                    MetadataScope::Everything
                });
            }
        }
        let kept = self.departure.as_ref().map(|departure| departure.scope);
        if scope <= kept.unwrap_or_default() {
            return false;
        }
        self.departure = Some(ReaderDeparture {
            scope,
            before: EarlierVersions::new(),
            drain_time: self.drain_time,
            until: None,
            _wire: published.metadata_wire(),
        });
        true
    }

    /// The `published` snapshot, with the metadata that a departing reader needs.
    pub(super) fn with_needed_metadata(&self, published: &Arc<ServedSnapshot>) -> Arc<ServedSnapshot> {
        match &self.departure {
            Some(departure) => published.with_metadata(departure.scope),
            None => Arc::clone(published),
        }
    }

    /// Advances the switch that is under way. Returns whether the metadata can go now.
    pub(super) fn advance(&mut self, proxy: &ProxyState, now: Instant) -> bool {
        if let Some(arrival) = &mut self.arrival {
            let since = *arrival.since.get_or_insert(now);
            // A proxy that reconnects reports one type after another.
            let has_reported_all = proxy.types.contains_key(&ResourceType::Route) || now >= since + RESUME_PAUSE;
            if has_reported_all && self.hold(proxy, now).is_none() {
                self.arrival = None;
            }
        }

        let Some(departure) = &mut self.departure else {
            return false;
        };
        // A proxy that rejects the replacement of a reader keeps the reader, and so the metadata.
        let has_reader = [ResourceType::Listener, ResourceType::Route]
            .into_iter()
            .any(|kind| is_replacing(proxy, kind, &departure.before));
        if has_reader {
            departure.until = None;
        } else if departure.until.is_none() {
            departure.before.clear();
            departure.until = now.checked_add(departure.drain_time.saturating_add(DRAIN_MARGIN));
        }
        if departure.until.is_none_or(|until| now < until) {
            return false;
        }
        self.arrival = None;
        self.departure = None;
        true
    }

    /// When the metadata goes.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.departure.as_ref()?.until
    }

    /// The hold on updates of listeners, while the proxy lacks metadata that they may read.
    pub(super) fn hold(&self, proxy: &ProxyState, now: Instant) -> Option<Hold> {
        let arrival = self.arrival.as_ref()?;
        let since = arrival.since?;
        let hold = |kind, until| Some(Hold::on_update(HoldReason::MetadataNotAcknowledged(kind), Some(until)));

        // Routes may wait for their clusters first, so they have twice the time.
        let limit = proxy.hold_limit;
        for (kind, until) in [
            (ResourceType::Cluster, since + limit),
            (ResourceType::Endpoints, since + limit),
            (ResourceType::Route, since + limit * 2),
        ] {
            if now < until && is_replacing(proxy, kind, &arrival.before) {
                return hold(kind, until);
            }
        }
        if now < since + RESUME_PAUSE && proxy.has_unreported_routes() {
            return hold(ResourceType::Route, since + RESUME_PAUSE);
        }
        None
    }
}

fn versions_of(proxy: &ProxyState) -> EarlierVersions {
    let types = proxy.types.iter();
    types.map(|(kind, state)| (*kind, state.known.all().clone())).collect()
}

/// Whether the proxy has yet to accept the replacement of a resource of `kind` that it had `before`, or got on an earlier
/// stream. Only for listeners does a removal count.
fn is_replacing(proxy: &ProxyState, kind: ResourceType, before: &EarlierVersions) -> bool {
    let (Some(state), Some(wanted)) = (proxy.types.get(&kind), proxy.wanted(kind)) else {
        return false;
    };
    let is_replaced = |name: &str, old: &KnownResource, new: Option<&Arc<Resource>>| {
        let earlier = before.get(&kind).and_then(|resources| resources.get(name));
        let is_from_before = old.is_reported() || earlier.is_some_and(|earlier| earlier.version == old.version());
        is_from_before && new.map_or(kind == ResourceType::Listener, |new| new.version != old.version())
    };

    for name in state.dirty.iter().chain(state.rejected.keys()) {
        if let Some(known) = state.known.get(name)
            && is_replaced(name, &known, wanted.get(name))
        {
            return true;
        }
    }
    for change in state.changes_in_flight() {
        if let Some(old) = &change.before
            && is_replaced(&change.name, old, change.after.as_ref())
        {
            return true;
        }
    }
    false
}

/// Whether `known` is a resource of `snapshot` with metadata that the snapshot leaves out.
fn has_unread_metadata(snapshot: &ServedSnapshot, kind: ResourceType, known: &Resource) -> bool {
    let is_known = |resources: &ResourcesOfType| {
        let resource = resources.get(&known.name);
        resource.is_some_and(|resource| resource.version == known.version)
    };
    let sent = snapshot.table.of(kind);
    sent.get(&known.name).is_some() && !is_known(sent) && is_known(snapshot.table_with_metadata().of(kind))
}
