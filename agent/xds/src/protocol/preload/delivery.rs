//! Decides when a proxy gets the preload listener, and which listeners wait for it.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Instant;

use gateway_xds::table::{Resource, ResourceType};

use super::listener::{NAME, PreloadChain, preload_chain, preload_listener};
use super::state::{ListenerVersions, PreloadPhase};
use crate::cache::Snapshot;
use crate::protocol::filter_chain::{encoded_chains, is_udp};
use crate::protocol::gate::BUSY_LIMIT;
use crate::protocol::hold::{Hold, HoldReason};
use crate::protocol::push::Push;
use crate::protocol::stream::{ResendPolicy, TypeState, XdsStream};

impl XdsStream {
    /// Notes the reply to the response `nonce`, and returns whether that had the preload listener. After a NACK the
    /// listeners go out without preloading, and Envoy rejects the one at fault.
    pub(crate) fn on_preload_reply(&mut self, nonce: &str) -> bool {
        self.preload.in_flight.take_if(|sent| sent == nonce).is_some()
    }

    /// Reads from the `versions` of the listeners that the proxy connects with whether it is starting.
    pub(in crate::protocol) fn note_reported_listeners(&mut self, versions: &HashMap<String, String>) {
        if !self.supports_preload {
            return;
        }
        self.preload.phase = match versions.get(NAME) {
            Some(version) if *version == preload_listener(Vec::new()).version_info() => PreloadPhase::BeforeStart,
            Some(_) => PreloadPhase::Loading(ListenerVersions::new()),
            None if versions.is_empty() => PreloadPhase::BeforeStart,
            None => PreloadPhase::Absent,
        };
    }

    /// The response that must come before the first listeners of a starting proxy.
    pub(crate) fn delay_start(&mut self, now: Instant) -> Option<Push> {
        if self.preload.phase != PreloadPhase::BeforeStart || self.snapshot.is_none() {
            return None;
        }
        self.preload.phase = PreloadPhase::DelayingStart(now);
        self.send_preload(Some(preload_listener(Vec::new())))
    }

    /// The next change of the preload listener. Call it when [`Self::poll`] has nothing.
    pub(crate) fn poll_preload(&mut self, now: Instant) -> Option<Push> {
        let snapshot = Arc::clone(self.snapshot.as_ref()?);
        self.preload.deadline = None;
        if let PreloadPhase::DelayingStart(since) = self.preload.phase {
            self.preload.deadline = self.start_delay_end(since).filter(|until| now < *until);
            if self.preload.deadline.is_some() {
                return None;
            }
        }

        let waiting = self.listeners_to_preload(&snapshot);
        if waiting.is_empty() {
            let was_absent = std::mem::take(&mut self.preload.phase) == PreloadPhase::Absent;
            return if was_absent { None } else { self.send_preload(None) };
        }

        let versions = waiting
            .iter()
            .map(|listener| (Arc::clone(&listener.name), listener.version));
        let phase = PreloadPhase::Loading(versions.collect());
        if phase == self.preload.phase {
            return None;
        }
        self.preload.phase = phase;
        let mut chains = Vec::new();
        for listener in &waiting {
            let of_listener = self.preload_chains(listener, &snapshot);
            chains.extend(of_listener.into_iter().map(|preloaded| preloaded.chain));
        }
        self.send_preload(Some(preload_listener(chains)))
    }

    /// The holds on the changed listeners that need a route configuration or secret which the proxy hasn't requested.
    pub(in crate::protocol) fn wait_for_preload(&self, snapshot: &Snapshot) -> BTreeMap<Arc<str>, Hold> {
        let mut holds = BTreeMap::new();
        let is_starting = matches!(
            self.preload.phase,
            PreloadPhase::BeforeStart | PreloadPhase::DelayingStart(_)
        );
        let Some(listeners) = self.types.get(&ResourceType::Listener) else {
            return holds;
        };
        if !self.supports_preload || is_starting {
            return holds;
        }

        let is_requested = |(kind, name): &(ResourceType, Arc<str>)| {
            self.types.get(kind).is_some_and(|state| state.subscription.wants(name))
        };
        for name in &listeners.dirty {
            if let Some(listener) = snapshot.table.of(ResourceType::Listener).get(name)
                && !self.preload.has_loaded(listener)
            {
                let chains = self.preload_chains(listener, snapshot);
                if !chains.iter().flat_map(|chain| &chain.requests).all(is_requested) {
                    holds.insert(Arc::clone(name), Hold::on_update(HoldReason::NotPreloaded, None));
                }
            }
        }
        holds
    }

    /// When a proxy whose start has been delayed `since` then may start at the latest; `None` if it may start now.
    fn start_delay_end(&self, since: Instant) -> Option<Instant> {
        // Without its routes, a listener responds to every request with 404.
        let routes = self.types.get(&ResourceType::Route);
        if routes.is_some_and(|routes| routes.lacks_a_resource() || !routes.rejected.is_empty()) {
            return Some(since + BUSY_LIMIT);
        }

        let listeners = self.types.get(&ResourceType::Listener)?;
        let is_changing = listeners.owes_response || !listeners.dirty.is_empty() || !listeners.in_flight.is_empty();
        let mut rejections = self.types.values().flat_map(|state| state.rejected.values());
        // What is retried at a time only waits for its port.
        let is_rejecting = rejections.any(|rejected| !matches!(rejected.retry, ResendPolicy::At(_)));
        let is_incomplete = is_changing || is_rejecting || self.types.values().any(TypeState::lacks_a_resource);
        is_incomplete.then_some(since + self.options.hold_limit)
    }

    /// The held listeners that wait for the preload listener, or for what that has requested for them.
    fn listeners_to_preload(&self, snapshot: &Snapshot) -> Vec<Arc<Resource>> {
        let mut waiting = Vec::new();
        let Some(listeners) = self.types.get(&ResourceType::Listener) else {
            return waiting;
        };
        for (name, hold) in &listeners.held {
            let is_loading =
                matches!(&self.preload.phase, PreloadPhase::Loading(versions) if versions.contains_key(name));
            if is_loading || hold.because == HoldReason::NotPreloaded {
                waiting.extend(snapshot.table.of(ResourceType::Listener).get(name).cloned());
            }
        }
        waiting
    }

    /// A chain for each filter chain of `listener` that needs routes or secrets, and that the proxy doesn't have.
    fn preload_chains(&self, listener: &Resource, snapshot: &Snapshot) -> Vec<PreloadChain> {
        let known = self.types.get(&ResourceType::Listener).map(|state| &state.known);
        let older = known.and_then(|known| known.get(&listener.name));
        let mut unchanged = HashSet::new();
        if let Some(older) = older {
            unchanged.extend(encoded_chains(&older.body));
        }

        // The TCP listener beside a QUIC listener has the same secrets.
        let has_secrets = !is_udp(&listener.body);
        encoded_chains(&listener.body)
            .filter(|chain| !unchanged.contains(chain))
            .filter_map(|chain| preload_chain(chain, has_secrets, snapshot))
            .collect()
    }

    /// The response that sets or removes the preload listener.
    fn send_preload(&mut self, listener: Option<Resource>) -> Option<Push> {
        let push = self.extra_push(ResourceType::Listener, NAME, listener)?;
        self.preload.in_flight = Some(push.nonce.clone());
        Some(push)
    }
}

impl TypeState {
    /// Whether the proxy has requested a resource that it has neither accepted nor rejected in any version.
    fn lacks_a_resource(&self) -> bool {
        let is_unsent = self.dirty.iter().any(|name| self.known.get(name).is_none());
        is_unsent || self.changes_in_flight().any(|change| change.before.is_none())
    }
}
