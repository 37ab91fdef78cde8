//! What goes out next on a stream, and what waits: make before break.
//!
//! On an ordered stream (ADS) clusters and endpoints are never held. A listener or route configuration that mentions a
//! cluster which was sent and is not acknowledged waits for the acknowledgement: Envoy gives it once the cluster is
//! warm. Removals of clusters wait until everything that could still use them has been replaced and acknowledged. Every
//! wait on the proxy ends after [`StreamOptions::hold_limit`](crate::xds::protocol::stream::StreamOptions::hold_limit).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_shared::xds::table::{Resource, ResourceType, ResourcesOfType};

use crate::xds::cache::Snapshot;
use crate::xds::protocol::addresses::{AddressConflicts, address_conflicts};
use crate::xds::protocol::hold::{Hold, HoldReason};
use crate::xds::protocol::references::{may_mention, mentioned};
use crate::xds::protocol::stream::{InFlightResponse, SentChange, TypeState, Usage, XdsStream, XdsVariant};

/// How long removals wait after a reconnect for the proxy to report all its resources: it requests one type after
/// another.
const RESUME_PAUSE: Duration = Duration::from_secs(2);

/// How many unready clusters are searched for one by one, before all references of a resource are collected.
const SEARCHES: usize = 16;

/// A response to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Push {
    /// The type.
    pub kind: ResourceType,
    /// Identifies the response on this stream.
    pub nonce: String,
    /// The version of the whole type.
    pub version_info: String,
    /// Resources to send (in SotW all of them for listeners and clusters).
    pub resources: Vec<Arc<Resource>>,
    /// Names to remove (Delta only).
    pub removals: Vec<Arc<str>>,
}

/// The waits that apply to one type right now.
#[derive(Default)]
struct PushGate {
    /// Clusters that listeners and routes must not rely on yet.
    unready: BTreeMap<Arc<str>, (HoldReason, Instant)>,
    /// A hold on all removals.
    removals: Option<(HoldReason, Option<Instant>)>,
    /// Old versions the proxy still uses because it rejected their replacement. Resources they mention can't be
    /// removed.
    still_used: Vec<Usage>,
    /// Clusters that are being removed, with the deadline of that wait. Their endpoints are kept until then.
    leaving: BTreeMap<Arc<str>, Option<Instant>>,
    /// The route configurations that the proxy has, where a listener may need another one.
    routes: Option<ResourcesOfType>,
}

impl XdsStream {
    /// The next response, if anything can be sent now. Call until it returns `None`, after every request, every
    /// snapshot and at [`Self::next_deadline`].
    pub fn poll(&mut self, now: Instant) -> Option<Push> {
        self.types.values_mut().for_each(|state| state.retry_due(now));
        self.follow_startup(now);
        loop {
            let before = self.dirty_count();
            for kind in ResourceType::ALL {
                if let Some(push) = self.push(kind, now) {
                    return Some(push);
                }
            }
            if self.dirty_count() == before {
                self.snapshot
                    .iter()
                    .filter(|_| self.is_quiet())
                    .for_each(|snapshot| snapshot.mark_applied());
                return None;
            }
        }
    }

    /// Resends the clusters that keep a starting proxy from listening.
    fn follow_startup(&mut self, now: Instant) {
        let Some(clusters) = self.types.get_mut(&ResourceType::Cluster) else {
            return;
        };
        let is_acknowledged = self.snapshot.is_some() && !clusters.owes_response && clusters.in_flight.is_empty();
        let again = self.startup.advance(&clusters.known, is_acknowledged, now);
        clusters.requested.extend(again.iter().cloned());
        clusters.dirty.extend(again);
    }

    fn dirty_count(&self) -> usize {
        self.types.values().map(|state| state.dirty.len()).sum()
    }

    /// Decides which changes of `kind` can be sent now, and records them as in flight.
    fn push(&mut self, kind: ResourceType, now: Instant) -> Option<Push> {
        let snapshot = Arc::clone(self.snapshot.as_ref()?);
        let state = self.types.get_mut(&kind)?;
        if state.dirty.is_empty() && !state.owes_response {
            state.held.clear();
            state.known.share(snapshot.table.of(kind));
            return None;
        }
        let gate = if self.options.ordered {
            PushGate {
                still_used: self.usages(kind),
                ..self.gate(kind, &snapshot, now)
            }
        } else {
            PushGate::default()
        };
        let variant = self.options.variant;
        let state = self.types.get_mut(&kind)?;
        let (mut updates, mut removals) = state.classify_dirty(kind, &snapshot, &gate, variant);
        if kind == ResourceType::Listener && !removals.is_empty() && state.held.values().any(|hold| !hold.removal) {
            // One listener may take over another's address, so the removal and the addition go in one response.
            let until = state.held.values().filter_map(|hold| hold.until).min();
            // A listener from an earlier stream may have any address.
            if let Some(holder) = removals
                .iter()
                .find(|it| state.known.get(it).is_some_and(|it| it.body.is_empty()))
            {
                let hold = Hold {
                    removal: false,
                    because: HoldReason::AddressInUse(Arc::clone(holder)),
                    until,
                };
                state
                    .held
                    .extend(updates.drain(..).map(|it| (Arc::clone(&it.name), hold.clone())));
            }
            for name in removals.drain(..) {
                state.held.insert(
                    name,
                    Hold {
                        removal: true,
                        because: HoldReason::AdditionsWait,
                        until,
                    },
                );
            }
        }
        let left = if kind == ResourceType::Listener {
            state.clear_addresses(&mut updates, &removals)
        } else {
            Vec::new()
        };
        removals.extend(left.iter().cloned());
        state.isolate_suspects(&mut updates, removals.is_empty(), variant);
        let owed = state.owes_response && state.held.values().all(|hold| hold.removal);
        if updates.is_empty() && removals.is_empty() && !owed {
            return None;
        }
        let push = self.commit(kind, snapshot.table.of(kind), updates, removals, now);
        // The listeners that were removed first are sent again, at their new addresses.
        self.types.get_mut(&kind)?.dirty.extend(left);
        push
    }

    /// Records `updates` and `removals` as in flight and builds the response.
    fn commit(
        &mut self,
        kind: ResourceType,
        table: &ResourcesOfType,
        updates: Vec<Arc<Resource>>,
        removals: Vec<Arc<str>>,
        now: Instant,
    ) -> Option<Push> {
        let ResponseShape { delta, full } = ResponseShape::of(self.options.variant, kind);
        let state = self.types.get_mut(&kind)?;
        let mut items = Vec::with_capacity(updates.len().saturating_add(removals.len()));
        for resource in &updates {
            let name = Arc::clone(&resource.name);
            state.settle(&name);
            let rejected = state.rejected.remove(&name).filter(|it| it.version == resource.version);
            let before = state.known.get(&name).cloned();
            state.known.insert(Arc::clone(resource));
            let rejections = rejected.map_or(0, |it| it.times);
            items.push(SentChange {
                name,
                before,
                after: Some(Arc::clone(resource)),
                rejections,
            });
        }
        for name in &removals {
            state.settle(name);
            state.rejected.remove(name);
            let before = state.known.get(name).cloned();
            state.known.remove(name);
            items.push(SentChange {
                name: Arc::clone(name),
                before,
                after: None,
                rejections: 0,
            });
        }
        if items.iter().any(|it| it.before.is_none()) {
            // There are new names that an old version may mention.
            self.usages.clear();
        }
        if !delta && !full && updates.is_empty() && !state.owes_response {
            // SotW can't say that an endpoint, route or secret is gone.
            return None;
        }
        state.owes_response = false;
        self.responses = self.responses.saturating_add(1);
        let nonce = self.responses.to_string();
        let version_info = if delta {
            table.version_info()
        } else {
            state.known.version_info()
        };
        state.last_nonce.clone_from(&nonce);
        let warming: Vec<_> = items
            .iter()
            .filter(|_| kind == ResourceType::Cluster)
            .filter_map(|it| it.after.clone())
            .collect();
        let replaced: Vec<_> = items.iter().filter_map(|it| replaces_unknown(kind, it)).collect();
        let mut resources = if full {
            state.known.iter().cloned().collect()
        } else {
            updates
        };
        resources
            .iter_mut()
            .filter(|_| kind == ResourceType::Cluster)
            .for_each(|it| self.startup.adapt(it));
        let flight = InFlightResponse {
            nonce: nonce.clone(),
            version: version_info.clone(),
            sent_at: now,
            items,
        };
        state.in_flight.push_back(flight);
        self.send_again(ResourceType::Endpoints, &warming);
        self.send_again(ResourceType::Secret, &replaced);
        self.has_replaced_unknown |= !replaced.is_empty();
        let removals = if delta { removals } else { Vec::new() };
        Some(Push {
            kind,
            nonce,
            version_info,
            resources,
            removals,
        })
    }

    /// Envoy rebuilds a changed cluster and waits until its endpoints are *sent*, even if it subscribed long ago and
    /// they haven't changed. So they are resent right after the cluster. (Otherwise Envoy 1.39 leaves the cluster
    /// unacknowledged for its whole fetch timeout of 15 s; with this it takes milliseconds.)
    ///
    /// The same holds for secrets when their config source changes, as between versions of Envoy Gateway that differ in
    /// `initial_fetch_timeout`: Envoy makes a new provider for the same name, and doesn't subscribe again.
    fn send_again(&mut self, kind: ResourceType, users: &[Arc<Resource>]) {
        let Some(snapshot) = &self.snapshot else { return };
        let Some(state) = self.types.get_mut(&kind) else { return };
        for user in users {
            let lookup = |name: &str| state.known.get(name).map(|it| Arc::clone(&it.name));
            for name in mentioned(&user.body, lookup) {
                if snapshot.table.of(kind).get(&name).is_some() {
                    state.requested.insert(Arc::clone(&name));
                    state.dirty.insert(name);
                }
            }
        }
    }

    /// Handles the proxy's first request for `kind`. A reconnecting proxy is sent clusters before it reports which
    /// endpoints it has, and still waits for their endpoints. It ACKs no cluster while one is warming, so only
    /// unacknowledged clusters can be waiting.
    pub(super) fn catch_up(&mut self, kind: ResourceType) {
        let clusters = self
            .types
            .get(&ResourceType::Cluster)
            .filter(|_| kind == ResourceType::Endpoints);
        let sent = clusters
            .into_iter()
            .flat_map(|state| &state.in_flight)
            .flat_map(|flight| &flight.items);
        let sent: Vec<_> = sent.filter_map(|item| item.after.clone()).collect();
        self.send_again(ResourceType::Endpoints, &sent);
        // The proxy may have acknowledged what waits for a secret, so all that it has are resent.
        if kind == ResourceType::Secret
            && self.has_replaced_unknown
            && let Some(secrets) = self.types.get_mut(&kind)
        {
            let names: Vec<_> = secrets.known.iter().map(|secret| Arc::clone(&secret.name)).collect();
            secrets.requested.extend(names.iter().cloned());
            secrets.dirty.extend(names);
        }
    }

    /// The waits that apply to `kind`.
    fn gate(&self, kind: ResourceType, snapshot: &Snapshot, now: Instant) -> PushGate {
        let mut gate = PushGate::default();
        match kind {
            ResourceType::Cluster => {
                gate.removals = self
                    .resume_pause(now)
                    .or_else(|| self.unsettled(ResourceType::Listener, now))
                    .or_else(|| self.unsettled(ResourceType::Route, now));
            }
            ResourceType::Endpoints => gate.leaving = self.leaving_clusters(snapshot, now),
            ResourceType::Listener => {
                gate.unready = self.unready_clusters(snapshot, now);
                gate.routes = self.types.get(&ResourceType::Route).map(|state| state.known.clone());
            }
            ResourceType::Route => {
                gate.unready = self.unready_clusters(snapshot, now);
                gate.removals = self.unsettled(ResourceType::Listener, now);
            }
            ResourceType::Secret => {
                gate.removals = self
                    .unsettled(ResourceType::Cluster, now)
                    .or_else(|| self.unsettled(ResourceType::Listener, now));
            }
            ResourceType::Runtime => {}
        }
        gate
    }

    fn resume_pause(&self, now: Instant) -> Option<(HoldReason, Option<Instant>)> {
        let until = self.resumed_at? + RESUME_PAUSE;
        (now < until).then_some((HoldReason::JustReconnected, Some(until)))
    }

    /// The clusters whose removal is not yet sent, or sent and not yet acknowledged.
    fn leaving_clusters(&self, snapshot: &Snapshot, now: Instant) -> BTreeMap<Arc<str>, Option<Instant>> {
        let mut leaving = BTreeMap::new();
        let Some(clusters) = self.types.get(&ResourceType::Cluster) else {
            return leaving;
        };
        for flight in &clusters.in_flight {
            let until = flight.sent_at + self.options.hold_limit;
            let removed = flight.items.iter().filter(|it| it.after.is_none() && now < until);
            leaving.extend(removed.map(|it| (Arc::clone(&it.name), Some(until))));
        }
        let gone = |name: &&Arc<str>| {
            snapshot.table.of(ResourceType::Cluster).get(name).is_none() && clusters.known.get(name).is_some()
        };
        leaving.extend(clusters.dirty.iter().filter(gone).map(|name| (Arc::clone(name), None)));
        leaving
    }

    /// Whether changes of `kind` are pending, or in flight within the hold limit.
    fn unsettled(&self, kind: ResourceType, now: Instant) -> Option<(HoldReason, Option<Instant>)> {
        let state = self.types.get(&kind)?;
        let flights = state
            .in_flight
            .iter()
            .map(|flight| flight.sent_at + self.options.hold_limit);
        let until = flights.filter(|until| now < *until).max();
        // A dirty resource is either sent in this round, or held until its own wait ends.
        (until.is_some() || !state.dirty.is_empty()).then_some((HoldReason::NotReplacedYet(kind), until))
    }

    /// The clusters that traffic must not be routed to yet.
    fn unready_clusters(&self, snapshot: &Snapshot, now: Instant) -> BTreeMap<Arc<str>, (HoldReason, Instant)> {
        let mut unready = BTreeMap::new();
        let Some(clusters) = self.types.get(&ResourceType::Cluster) else {
            return unready;
        };
        let limit = self.options.hold_limit;
        // Envoy ACKs no cluster while any is warming. Once one is stuck, a missing ACK proves nothing about the others,
        // so the ACK of their endpoints is used instead.
        let hangs = clusters.in_flight.iter().any(|flight| now >= flight.sent_at + limit);
        for flight in &clusters.in_flight {
            let until = flight.sent_at + limit;
            if now >= until {
                continue;
            }
            for item in flight.items.iter().filter(|it| it.after.is_some()) {
                if !(hangs && self.has_endpoints(snapshot, &item.name)) {
                    let because = HoldReason::ClusterNotAcknowledged(Arc::clone(&item.name));
                    unready.insert(Arc::clone(&item.name), (because, until));
                }
            }
        }
        // One of these suspects was rejected, and the others are resent shortly. Once identified, the rejected cluster
        // is not waited for: requests to it fail, but all other changes to the route configuration take effect.
        let suspects = clusters
            .suspects
            .iter()
            .flat_map(|group| group.names.iter().map(|name| (name, group.since)));
        for (name, since) in suspects {
            if now < since + limit && clusters.known.get(name).is_none() {
                unready.insert(
                    Arc::clone(name),
                    (HoldReason::ClusterRejected(Arc::clone(name)), since + limit),
                );
            }
        }
        unready
    }

    /// Whether the proxy acknowledged the endpoints of the cluster `name`, or it has none to wait for.
    fn has_endpoints(&self, snapshot: &Snapshot, name: &str) -> bool {
        if snapshot.table.of(ResourceType::Endpoints).get(name).is_none() {
            return true;
        }
        self.types.get(&ResourceType::Endpoints).is_some_and(|state| {
            state.known.get(name).is_some()
                && !state.requested.contains(name)
                && !state
                    .in_flight
                    .iter()
                    .any(|flight| flight.items.iter().any(|it| &*it.name == name))
        })
    }
}

/// The new version of a resource that can refer to secrets, if the proxy got the old one on an earlier stream.
fn replaces_unknown(kind: ResourceType, item: &SentChange) -> Option<Arc<Resource>> {
    let uses_secrets = matches!(
        kind,
        ResourceType::Listener | ResourceType::Cluster | ResourceType::Route
    );
    item.after
        .clone()
        .filter(|_| uses_secrets && item.before.as_ref().is_some_and(|before| before.body.is_empty()))
}

/// The form of a type's responses in Delta or SotW.
struct ResponseShape {
    delta: bool,
    /// Every response carries all resources.
    full: bool,
}

impl ResponseShape {
    fn of(variant: XdsVariant, kind: ResourceType) -> Self {
        let delta = variant == XdsVariant::Delta;
        Self {
            delta,
            full: !delta && kind.is_wildcard_by_default(),
        }
    }
}

impl TypeState {
    /// Splits the dirty resources into updates and removals that can be sent now, and changes that are held. Clears
    /// those that need no change.
    fn classify_dirty(
        &mut self,
        kind: ResourceType,
        snapshot: &Snapshot,
        gate: &PushGate,
        variant: XdsVariant,
    ) -> (Vec<Arc<Resource>>, Vec<Arc<str>>) {
        let mut updates = Vec::new();
        let mut removals = Vec::new();
        self.held.clear();
        for name in self.dirty.iter().cloned().collect::<Vec<_>>() {
            let wanted = snapshot
                .table
                .of(kind)
                .get(&name)
                .filter(|_| self.subscription.wants(&name));
            let asked = self.requested.contains(&name);
            match (wanted, self.known.get(&name)) {
                (Some(wanted), known) => {
                    if self.rejected.get(&name).is_some_and(|it| it.blocks(wanted.version)) {
                        self.settle(&name);
                    } else if !asked && known.is_some_and(|known| known.version == wanted.version) {
                        self.rejected.remove(&name);
                        self.settle(&name);
                    } else if let Some(hold) = gate.holds_update(snapshot, kind, wanted, known.is_some()) {
                        self.held.insert(name, hold);
                    } else {
                        updates.push(Arc::clone(wanted));
                    }
                }
                (None, Some(_)) => match gate.holds_removal(&name) {
                    Some(hold) => drop(self.held.insert(name, hold)),
                    None => removals.push(name),
                },
                (None, None) => {
                    self.rejected.remove(&name);
                    if asked && variant == XdsVariant::Delta {
                        // Report that the resource doesn't exist, so that the proxy doesn't wait for it until its
                        // timeout.
                        removals.push(name);
                    } else {
                        self.settle(&name);
                    }
                }
            }
        }
        (updates, removals)
    }

    /// Removes from `updates` the listeners that must be removed first because others take their addresses, and returns
    /// their names. Listeners whose address isn't free yet are held.
    fn clear_addresses(&mut self, updates: &mut Vec<Arc<Resource>>, removals: &[Arc<str>]) -> Vec<Arc<str>> {
        let AddressConflicts { remove_first, wait } = address_conflicts(&self.known, updates, removals);
        for (name, holder) in wait {
            let until = self.held.get(&holder).and_then(|hold| hold.until);
            updates.retain(|it| it.name != name);
            self.held.insert(
                name,
                Hold {
                    removal: false,
                    because: HoldReason::AddressInUse(holder),
                    until,
                },
            );
        }
        updates.retain(|it| !remove_first.contains(&it.name));
        remove_first
    }

    /// Keeps suspects out of `updates` while there is anything else to send, then lets one group through, so that a
    /// second rejection can only be about that group.
    fn isolate_suspects(&mut self, updates: &mut Vec<Arc<Resource>>, no_removals: bool, variant: XdsVariant) {
        self.suspects
            .retain(|group| group.names.iter().any(|name| self.dirty.contains(name)));
        if self.suspects.is_empty() {
            return;
        }
        let suspect = |it: &Arc<Resource>| self.suspects.iter().position(|group| group.names.contains(&it.name));
        let others = updates.iter().any(|it| suspect(it).is_none()) || !no_removals;
        // A SotW client answers only the latest response, so two groups must not be in flight together.
        let turn = updates.iter().filter_map(suspect).min();
        let turn = turn.filter(|_| !others && (variant == XdsVariant::Delta || self.in_flight.is_empty()));
        updates.retain(|it| suspect(it).is_none_or(|group| Some(group) == turn));
    }

    /// Nothing has to be done about `name` any more.
    fn settle(&mut self, name: &Arc<str>) {
        self.dirty.remove(name);
        self.requested.remove(name);
        for group in &mut self.suspects {
            group.names.remove(name);
        }
    }
}

impl PushGate {
    /// The hold on an update, if any. `replaces` is whether the proxy has an older version, which serves until this one
    /// can.
    fn holds_update(
        &self,
        snapshot: &Snapshot,
        kind: ResourceType,
        resource: &Resource,
        replaces: bool,
    ) -> Option<Hold> {
        if self.unready.is_empty() {
            return None;
        }
        let wait = |kind: ResourceType, resource: &Resource| {
            let found = self
                .unready
                .iter()
                .take(SEARCHES)
                .find(|(name, _)| may_mention(&resource.body, name));
            let among_all = || {
                let clusters = (self.unready.len() > SEARCHES).then(|| snapshot.clusters_of(kind, resource))?;
                clusters.iter().find_map(|name| self.unready.get(name))
            };
            found.map(|(_, wait)| wait).or_else(among_all).cloned()
        };
        // A listener that refers to a new route configuration times out waiting for it, and then has no routes.
        let wait_of_routes = || {
            let has = self.routes.as_ref().filter(|_| replaces)?;
            let mut new = snapshot
                .routes_of(resource)
                .into_iter()
                .filter(|it| has.get(&it.name).is_none());
            new.find_map(|it| wait(ResourceType::Route, &it))
        };
        let (because, until) = wait(kind, resource).or_else(wait_of_routes)?;
        Some(Hold {
            removal: false,
            because,
            until: Some(until),
        })
    }

    fn holds_removal(&self, name: &str) -> Option<Hold> {
        let hold = |because, until| {
            Some(Hold {
                removal: true,
                because,
                until,
            })
        };
        if let Some((because, until)) = &self.removals {
            return hold(because.clone(), *until);
        }
        if let Some(until) = self.leaving.get(name) {
            return hold(HoldReason::NotReplacedYet(ResourceType::Cluster), *until);
        }
        let user = self.still_used.iter().find(|user| user.covers(name))?;
        hold(HoldReason::StillUsed(user.kind, Arc::clone(&user.name)), None)
    }
}
