//! Decides when a proxy gets the preload listener, and which listeners and routes wait for it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Instant;

use gateway_xds::table::{Resource, ResourceType};

use super::listener::{NAME, PreloadChain, empty_preload_listener, preload_chain, preload_listener};
use super::secrets::{SecretReferences, added_secrets};
use crate::cache::ServedSnapshot;
use crate::protocol::filter_chain::{chains_beyond, is_udp};
use crate::protocol::gate::BUSY_LIMIT;
use crate::protocol::hold::{Hold, HoldReason};
use crate::protocol::proxy::ProxyState;
use crate::protocol::proxy::type_state::{ResendPolicy, TypeState};

/// What one proxy has of the preload listener.
#[derive(Debug, Default)]
pub(crate) struct Preload {
    phase: PreloadPhase,
    /// The nonce of the response that the proxy has yet to reply to.
    in_flight: Option<String>,
    deadline: Option<Instant>,
    /// A cache of what the snapshot's listeners need, by their names and the versions that the proxy has.
    requests: BTreeMap<(Arc<str>, Option<u64>), ListenerRequests>,
    /// The same for the secrets that its route configurations add.
    added_secrets: BTreeMap<(Arc<str>, u64), SecretReferences>,
}

#[derive(Debug, Default, PartialEq, Eq)]
enum PreloadPhase {
    #[default]
    Absent,
    /// The proxy has no listeners yet.
    BeforeStart,
    /// The empty preload listener has kept the proxy from starting since then.
    DelayingStart(Instant),
    Loading(Preloaded),
}

/// What the preload listener stands in for. That is nothing if it is from an earlier stream.
#[derive(Debug, Default, PartialEq, Eq)]
struct Preloaded {
    /// The versions of listeners.
    listeners: BTreeMap<Arc<str>, u64>,
    /// The secrets of routes.
    secrets: BTreeSet<Arc<str>>,
}

/// The routes and secrets of the changed filter chains of a listener.
#[derive(Debug)]
enum ListenerRequests {
    /// The version that the proxy has requests all of them too.
    Inherited(BTreeSet<(ResourceType, Arc<str>)>),
    /// It doesn't. A subscription proves nothing then: it may be that of a draining listener, and end at any moment.
    New,
}

/// What the stream is to do with the preload listener.
pub(crate) enum PreloadChange {
    Set(Resource),
    Remove,
}

impl Preload {
    /// When the start of the proxy is no longer delayed.
    pub(crate) const fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    pub(crate) fn note_sent(&mut self, nonce: &str) {
        self.in_flight = Some(nonce.to_owned());
    }

    pub(crate) const fn awaits_reply(&self) -> bool {
        self.in_flight.is_some()
    }

    /// Notes the reply to the response `nonce`, and returns whether that had the preload listener.
    pub(crate) fn on_reply(&mut self, nonce: &str) -> bool {
        self.in_flight.take_if(|sent| sent == nonce).is_some()
    }

    /// Sends the preload listener again, and holds what waits for it.
    pub(crate) fn repeat(&mut self) {
        if let PreloadPhase::Loading(preloaded) = &mut self.phase {
            *preloaded = Preloaded::default();
        }
    }

    /// Call it for each new snapshot.
    pub(crate) fn forget_requests(&mut self) {
        self.requests.clear();
        self.added_secrets.clear();
    }

    /// Reads from the `versions` of the listeners that the proxy connects with whether it is starting.
    pub(crate) fn note_reported_listeners(&mut self, versions: &HashMap<String, String>) {
        self.phase = match versions.get(NAME) {
            Some(version) if *version == empty_preload_listener().version_info() => PreloadPhase::BeforeStart,
            Some(_) => PreloadPhase::Loading(Preloaded::default()),
            None if versions.is_empty() => PreloadPhase::BeforeStart,
            None => PreloadPhase::Absent,
        };
    }

    /// The change that must come before the first listeners of a starting proxy.
    pub(crate) fn delay_start(&mut self, proxy: &ProxyState, now: Instant) -> Option<PreloadChange> {
        if self.phase != PreloadPhase::BeforeStart || proxy.snapshot.is_none() {
            return None;
        }
        self.phase = PreloadPhase::DelayingStart(now);
        Some(PreloadChange::Set(empty_preload_listener()))
    }

    /// The change that the held listeners and routes need, if any.
    pub(crate) fn next_change(&mut self, proxy: &ProxyState, now: Instant) -> Option<PreloadChange> {
        let snapshot = proxy.snapshot.as_ref()?;
        self.deadline = None;
        if let PreloadPhase::DelayingStart(since) = self.phase {
            self.deadline = start_delay_end(proxy, since).filter(|until| now < *until);
            if self.deadline.is_some() {
                return None;
            }
        }

        let listeners = proxy.types.get(&ResourceType::Listener)?;
        let waiting = self.listeners_to_preload(listeners, snapshot);
        let secrets = self.secrets_to_preload(proxy, snapshot);
        if waiting.is_empty() && secrets.is_empty() {
            let was_absent = std::mem::take(&mut self.phase) == PreloadPhase::Absent;
            return if was_absent { None } else { Some(PreloadChange::Remove) };
        }

        let versions = waiting
            .iter()
            .map(|listener| (Arc::clone(&listener.name), listener.version));
        let phase = PreloadPhase::Loading(Preloaded {
            listeners: versions.collect(),
            secrets: secrets.keys().cloned().collect(),
        });
        // Envoy would build and discard the chains of each version that waits in its connection.
        let is_busy = self.awaits_reply() && matches!(self.phase, PreloadPhase::Loading(_));
        if phase == self.phase || is_busy {
            return None;
        }
        self.phase = phase;
        let mut chains = Vec::new();
        for listener in &waiting {
            let of_listener = preload_chains(listeners, listener, snapshot);
            chains.extend(of_listener.into_iter().map(|preloaded| preloaded.chain));
        }
        Some(PreloadChange::Set(preload_listener(chains, secrets)))
    }

    /// The holds on the changed listeners that need a route configuration or secret which the proxy may not keep for them.
    pub(crate) fn listener_holds(&mut self, proxy: &ProxyState, snapshot: &ServedSnapshot) -> BTreeMap<Arc<str>, Hold> {
        let mut holds = BTreeMap::new();
        let Some(listeners) = proxy.types.get(&ResourceType::Listener) else {
            return holds;
        };
        if self.is_starting() {
            return holds;
        }

        let is_requested = |(kind, name): &(ResourceType, Arc<str>)| {
            proxy
                .types
                .get(kind)
                .is_some_and(|state| state.subscription.wants(name))
        };
        for name in &listeners.dirty {
            if listeners.is_in_flight(name) {
                // What the next version inherits depends on whether the proxy accepts this one.
                let because = HoldReason::NewResourcesNotAcknowledged(ResourceType::Listener);
                holds.insert(Arc::clone(name), Hold::on_update(because, None));
            } else if let Some(listener) = snapshot.table.of(ResourceType::Listener).get(name)
                && !self.has_loaded(listener)
            {
                let cached = self.requests.entry((Arc::clone(name), listeners.known.version(name)));
                let needs_preload = match cached.or_insert_with(|| listener_requests(listeners, listener, snapshot)) {
                    ListenerRequests::Inherited(requests) => !requests.iter().all(is_requested),
                    ListenerRequests::New => true,
                };
                if needs_preload {
                    holds.insert(Arc::clone(name), Hold::on_update(HoldReason::NotPreloaded, None));
                }
            }
        }
        holds
    }

    /// The holds on the changed route configurations whose new secrets the proxy hasn't requested for them.
    pub(crate) fn route_holds(&mut self, proxy: &ProxyState, snapshot: &ServedSnapshot) -> BTreeMap<Arc<str>, Hold> {
        let mut holds = BTreeMap::new();
        let Some(routes) = proxy.types.get(&ResourceType::Route) else {
            return holds;
        };
        if self.is_starting() || !proxy.types.contains_key(&ResourceType::Listener) {
            return holds;
        }
        for name in &routes.dirty {
            let added = self.secrets_added_by(name, routes, snapshot);
            let is_loaded = |secret| self.loaded().is_some_and(|loaded| loaded.secrets.contains(secret));
            if !added.keys().all(is_loaded) {
                holds.insert(Arc::clone(name), Hold::on_update(HoldReason::NotPreloaded, None));
            }
        }
        holds
    }

    const fn is_starting(&self) -> bool {
        matches!(self.phase, PreloadPhase::BeforeStart | PreloadPhase::DelayingStart(_))
    }

    /// What the preload listener stands in for, if the proxy has replied to it.
    const fn loaded(&self) -> Option<&Preloaded> {
        match &self.phase {
            PreloadPhase::Loading(preloaded) if !self.awaits_reply() => Some(preloaded),
            _ => None,
        }
    }

    /// Whether the proxy has replied to a preload listener for this version of `listener`.
    fn has_loaded(&self, listener: &Resource) -> bool {
        let version = self.loaded().and_then(|loaded| loaded.listeners.get(&listener.name));
        version == Some(&listener.version)
    }

    /// The secrets that the snapshot adds to the route configuration `name`. There are none if the proxy lacks it, because
    /// its listener waits for them then.
    fn secrets_added_by(&mut self, name: &Arc<str>, routes: &TypeState, snapshot: &ServedSnapshot) -> SecretReferences {
        let wanted = snapshot.table.of(ResourceType::Route).get(name);
        let (Some(wanted), Some(version)) = (wanted, routes.known.version(name)) else {
            return SecretReferences::new();
        };
        if version == wanted.version {
            return SecretReferences::new();
        }
        let older = routes.known.sent(name).map_or(&[][..], |older| &older.body);
        let secrets = snapshot.table.of(ResourceType::Secret);
        let cached = self.added_secrets.entry((Arc::clone(name), version));
        cached.or_insert_with(|| added_secrets(wanted, older, secrets)).clone()
    }

    /// The new secrets of the held route configurations. The proxy keeps them only while something refers to them.
    fn secrets_to_preload(&mut self, proxy: &ProxyState, snapshot: &ServedSnapshot) -> SecretReferences {
        let mut secrets = SecretReferences::new();
        // A starting proxy opens its ports only when the preload listener is gone.
        if let Some(routes) = proxy.types.get(&ResourceType::Route)
            && !self.is_starting()
        {
            for name in routes.held.keys() {
                secrets.extend(self.secrets_added_by(name, routes, snapshot));
            }
        }
        secrets
    }

    /// The held listeners that wait for the preload listener, or for what that has requested for them.
    fn listeners_to_preload(&self, listeners: &TypeState, snapshot: &ServedSnapshot) -> Vec<Arc<Resource>> {
        let mut waiting = Vec::new();
        for (name, hold) in &listeners.held {
            let is_loading =
                matches!(&self.phase, PreloadPhase::Loading(loading) if loading.listeners.contains_key(name));
            if is_loading || hold.because == HoldReason::NotPreloaded {
                waiting.extend(snapshot.table.of(ResourceType::Listener).get(name).cloned());
            }
        }
        waiting
    }
}

/// When a proxy whose start has been delayed `since` then may start at the latest; `None` if it may start now.
fn start_delay_end(proxy: &ProxyState, since: Instant) -> Option<Instant> {
    // Without its routes, a listener responds to every request with 404.
    let routes = proxy.types.get(&ResourceType::Route);
    if routes.is_some_and(|routes| routes.lacks_a_resource() || !routes.rejected.is_empty()) {
        return Some(since + BUSY_LIMIT);
    }

    let listeners = proxy.types.get(&ResourceType::Listener)?;
    let is_changing = listeners.owes_response || !listeners.dirty.is_empty() || !listeners.in_flight.is_empty();
    let mut rejections = proxy.types.values().flat_map(|state| state.rejected.values());
    // What is retried at a time only waits for its port.
    let is_rejecting = rejections.any(|rejected| !matches!(rejected.retry, ResendPolicy::At(_)));
    let is_incomplete = is_changing || is_rejecting || proxy.types.values().any(TypeState::lacks_a_resource);
    is_incomplete.then_some(since + proxy.hold_limit)
}

fn listener_requests(listeners: &TypeState, listener: &Resource, snapshot: &ServedSnapshot) -> ListenerRequests {
    let mut requests = BTreeSet::new();
    for chain in preload_chains(listeners, listener, snapshot) {
        requests.extend(chain.requests);
    }

    let mut new = requests.clone();
    if let Some(older) = listeners.known.sent(&listener.name) {
        for chain in preload_chains_beyond(older, &listener.body, snapshot) {
            for request in &chain.requests {
                new.remove(request);
            }
        }
    }
    if new.is_empty() {
        ListenerRequests::Inherited(requests)
    } else {
        ListenerRequests::New
    }
}

/// A chain for each filter chain of `listener` that needs routes or secrets, and that the proxy's `listeners` don't have.
fn preload_chains(listeners: &TypeState, listener: &Resource, snapshot: &ServedSnapshot) -> Vec<PreloadChain> {
    let older = listeners.known.sent(&listener.name);
    preload_chains_beyond(listener, older.map_or(&[], |older| &older.body), snapshot)
}

/// A chain for each filter chain of `listener` that needs routes or secrets, and that its `other` version doesn't have.
fn preload_chains_beyond(listener: &Resource, other: &[u8], snapshot: &ServedSnapshot) -> Vec<PreloadChain> {
    // The TCP listener beside a QUIC listener has the same secrets.
    let has_secrets = !is_udp(&listener.body);
    chains_beyond(&listener.body, other)
        .into_iter()
        .filter_map(|chain| preload_chain(chain, has_secrets, snapshot))
        .collect()
}
