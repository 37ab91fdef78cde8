//! What goes out next on a stream: make before break. `gate.rs` says what has to wait.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use gateway_xds::table::{Resource, ResourceType, ResourcesOfType};

use crate::cache::ServedSnapshot;
use crate::protocol::gate::PushGate;
use crate::protocol::interim::InterimVersion;
use crate::protocol::listener_names::add_sockets;
use crate::protocol::preload::delivery::PreloadChange;
use crate::protocol::preload::listener::NAME as PRELOAD_NAME;
use crate::protocol::proxy::changes::ReadyChanges;
use crate::protocol::proxy::known::KnownResource;
use crate::protocol::proxy::type_state::{InFlightResponse, RetentionPhase, SentChange, TypeState};
use crate::protocol::references::mentioned;
use crate::protocol::rejection::secrets::with_new_hash;
use crate::protocol::response::Push;
use crate::protocol::stream::{XdsStream, XdsVariant};

impl XdsStream {
    /// The next response, if anything can be sent now. Call until it returns `None`, after every request, every
    /// snapshot and at [`Self::next_deadline`].
    pub fn poll(&mut self, now: Instant) -> Option<Push> {
        // First the timers that change what is to be sent.
        for state in self.proxy.types.values_mut() {
            state.retry_due(now);
        }
        self.proxy.retry_users_of_dropped_secrets();
        self.follow_startup(now);
        self.follow_metadata(now);

        // Then the types, each before those that refer to it. A round that sends nothing may still settle names that
        // another type waits for, so it is repeated.
        loop {
            let dirty_before = self.dirty_count();
            for kind in ResourceType::ALL {
                // Filters wait for their clusters, and routes for their filters. New slots change the listeners.
                if kind == ResourceType::Route && self.fill_slots(now) {
                    return self.poll(now);
                }
                if let Some(push) = self.push(kind, now) {
                    return Some(push);
                }
            }
            // Retention needs to know which listeners and routes are held, so it comes when that no longer changes.
            if self.dirty_count() == dirty_before && !self.follow_retention(now) {
                break;
            }
        }

        if let Some(push) = self.push_interim(now) {
            return Some(push);
        }

        // Last, what only a quiet stream does.
        self.departed.advance(&self.proxy, self.slots.awaits_reply(), now);
        self.gauges.follow_writers(&self.proxy, now);
        if !self.is_quiet() {
            return None;
        }
        if let Some(clusters) = self.proxy.types.get_mut(&ResourceType::Cluster) {
            let revived = std::mem::take(&mut clusters.revived);
            if let Some((kind, updates)) = self.gauges.refresh(&self.proxy, revived) {
                return self.push_briefly(kind, updates, now);
            }
        }
        self.proxy.snapshot.as_ref()?.mark_applied();
        None
    }

    /// A response that must come before those of [`Self::poll`], and is no part of a snapshot. Its reply is
    /// [stale](super::stream::ProxyReply::Stale).
    pub(crate) fn poll_ahead(&mut self, now: Instant) -> Option<Push> {
        self.delay_start(now).or_else(|| self.repeat_unrecorded())
    }

    /// The response that must come before the first listeners of a starting proxy.
    fn delay_start(&mut self, now: Instant) -> Option<Push> {
        let change = self.preload.delay_start(&self.proxy, now)?;
        self.push_preload(change)
    }

    /// The response that repeats what the proxy has applied of a rejected one. It would undo a later change, so it waits
    /// until no change of that type is in flight.
    fn repeat_unrecorded(&mut self) -> Option<Push> {
        let mut types = self.proxy.types.iter_mut();
        let (kind, state) =
            types.find(|(_, state)| state.unrecorded.needs_repetition() && state.in_flight.is_empty())?;

        self.responses = self.responses.saturating_add(1);
        let nonce = self.responses.to_string();
        let version_info = state.known.all().version_info();
        Some(state.unrecorded.take_repetition(*kind, nonce, version_info))
    }

    /// The next change of the preload listener. Call it when [`Self::poll`] has nothing.
    pub(crate) fn poll_preload(&mut self, now: Instant) -> Option<Push> {
        let change = self.preload.next_change(&self.proxy, now)?;
        self.push_preload(change)
    }

    fn push_preload(&mut self, change: PreloadChange) -> Option<Push> {
        let listener = match change {
            PreloadChange::Set(listener) => Some(listener),
            PreloadChange::Remove => None,
        };
        let push = self.extra_push(ResourceType::Listener, PRELOAD_NAME, listener)?;
        self.preload.note_sent(&push.nonce);
        Some(push)
    }

    fn follow_metadata(&mut self, now: Instant) {
        if let Some(published) = &self.published
            && self.metadata.examine_reported(&self.proxy, published)
        {
            self.serve_published();
        }
        if self.metadata.advance(&self.proxy, now) {
            self.serve_published();
        }
    }

    /// Advances the slots. Returns whether the proxy is to have other listeners now.
    fn fill_slots(&mut self, now: Instant) -> bool {
        let rebound = self.slots.fill(&self.proxy, now);
        if let Some(routes) = self.proxy.types.get_mut(&ResourceType::Route) {
            for name in rebound {
                routes.resend(name);
            }
        }
        self.slots.renew_full() && self.follow_renewals()
    }

    /// Advances the retained clusters. Returns whether one is to be removed.
    fn follow_retention(&mut self, now: Instant) -> bool {
        let mut has_expired = false;
        for (name, phase) in self.retention.advance(&self.proxy, &self.slots, now) {
            if matches!(phase, RetentionPhase::Draining(_)) {
                self.gauges.note_writer(&self.proxy, &name);
            }
            let Some(clusters) = self.proxy.types.get_mut(&ResourceType::Cluster) else {
                break;
            };
            if phase == RetentionPhase::Expired {
                has_expired = true;
                clusters.dirty.insert(Arc::clone(&name));
            }
            clusters.retained.insert(name, phase);
        }
        has_expired
    }

    /// The waits that apply to `kind`, with those of all parts.
    fn gate(&mut self, kind: ResourceType, snapshot: &ServedSnapshot, now: Instant) -> PushGate {
        if !self.options.ordered {
            return PushGate::default();
        }
        let mut gate = self.proxy.gate(kind, snapshot, now);
        gate.departed = self.departed.of(kind);
        if kind == ResourceType::Route {
            gate.unprepared.clone_from(self.slots.holds());
            if self.supports_preload {
                gate.unprepared.extend(self.preload.route_holds(&self.proxy, snapshot));
            }
        } else if kind == ResourceType::Listener {
            gate.updates = self.metadata.hold(&self.proxy, now).or(gate.updates);
            if self.supports_preload {
                gate.unprepared = self.preload.listener_holds(&self.proxy, snapshot);
            }
        }
        gate
    }

    /// Resends the clusters that keep a starting proxy from listening.
    fn follow_startup(&mut self, now: Instant) {
        let Some(clusters) = self.proxy.types.get_mut(&ResourceType::Cluster) else {
            return;
        };
        let is_acknowledged = self.proxy.snapshot.is_some() && !clusters.owes_response && clusters.in_flight.is_empty();
        for name in self.startup.advance(clusters.known.all(), is_acknowledged, now) {
            clusters.resend(name);
        }
    }

    fn dirty_count(&self) -> usize {
        self.proxy.types.values().map(|state| state.dirty.len()).sum()
    }

    /// Decides which changes of `kind` can be sent now, and records them as in flight.
    fn push(&mut self, kind: ResourceType, now: Instant) -> Option<Push> {
        let snapshot = Arc::clone(self.proxy.snapshot.as_ref()?);
        let state = self.proxy.types.get_mut(&kind)?;
        if state.dirty.is_empty() && !state.owes_response {
            state.held.clear();
            state.known.share(snapshot.table.of(kind));
            return None;
        }

        if kind == ResourceType::Endpoints {
            let accepted = state.endpoints_to_warm_with(snapshot.table.of(kind));
            if !accepted.is_empty() {
                return self.push_briefly(kind, accepted, now);
            }
        }

        let gate = self.gate(kind, &snapshot, now);
        let variant = self.options.variant;
        let state = self.proxy.types.get_mut(&kind)?;
        let mut changes = state.classify_dirty(kind, &snapshot, &gate, variant);
        let mut moved_listeners = Vec::new();
        if kind == ResourceType::Listener {
            state.hold_listener_removals(&mut changes);
            moved_listeners = state.clear_addresses(&mut changes);
        }
        state.isolate_suspects(&mut changes, variant);

        // A rejected response has removed none of the unknown resources. The next follows when its cause is gone.
        let repeats_removals = state.has_unknown_resources && !state.has_unaccepted_changes();
        let must_respond = (state.owes_response || repeats_removals) && !state.has_held_update();
        if changes.updates.is_empty() && changes.removals.is_empty() && !must_respond {
            return None;
        }

        let published = Arc::clone(self.published.as_ref()?);
        let push = self.commit(kind, published.table.of(kind), changes, now);
        // The listeners that were removed first are sent again, at their new addresses.
        self.proxy.types.get_mut(&kind)?.dirty.extend(moved_listeners);
        push
    }

    /// Sends the ready parts of a held route configuration or listener, while a cluster is slow.
    fn push_interim(&mut self, now: Instant) -> Option<Push> {
        if !self.interim.advance(&self.proxy, now) {
            return None;
        }
        let snapshot = Arc::clone(self.proxy.snapshot.as_ref()?);
        for kind in [ResourceType::Route, ResourceType::Listener] {
            if !self.proxy.types.get(&kind).is_some_and(TypeState::has_held_update) {
                continue;
            }
            let gate = self.gate(kind, &snapshot, now);
            if let Some(InterimVersion { resource, slots }) = self.interim.next(kind, &gate, &self.proxy, &self.slots) {
                let mut push = self.push_briefly(kind, vec![Arc::clone(&resource)], now)?;
                if kind == ResourceType::Route {
                    push.version_suffixes = self.slots.note_interim(&snapshot, &resource, &slots);
                }
                return Some(push);
            }
        }
        None
    }

    /// Sends `updates`. The next response replaces them with the snapshot's resources again.
    fn push_briefly(&mut self, kind: ResourceType, updates: Vec<Arc<Resource>>, now: Instant) -> Option<Push> {
        let published = Arc::clone(self.published.as_ref()?);
        let names: Vec<_> = updates.iter().map(|update| Arc::clone(&update.name)).collect();
        let removals = Vec::new();
        let push = self.commit(kind, published.table.of(kind), ReadyChanges { updates, removals }, now);
        self.proxy.types.get_mut(&kind)?.dirty.extend(names);
        push
    }

    /// A response that sets or removes the listener or cluster `name`, which no snapshot has. It isn't recorded, so its
    /// reply is [stale](super::stream::ProxyReply::Stale). `None` if it has to wait.
    pub(crate) fn extra_push(&mut self, kind: ResourceType, name: &str, resource: Option<Resource>) -> Option<Push> {
        let state = self.proxy.types.get(&kind)?;
        let mut resources = Vec::new();
        let mut removals = Vec::new();
        match self.options.variant {
            XdsVariant::Delta if resource.is_none() => removals.push(Arc::from(name)),
            XdsVariant::Delta => {}
            // The response must list all that the proxy has, and its reply must not settle an earlier one.
            XdsVariant::Sotw if state.owes_response || state.resumes.is_some() || !state.in_flight.is_empty() => {
                return None;
            }
            XdsVariant::Sotw => resources.extend(state.known.all().iter().cloned()),
        }
        resources.extend(resource.map(Arc::new));

        self.responses = self.responses.saturating_add(1);
        Some(Push {
            kind,
            nonce: self.responses.to_string(),
            version_info: state.known.all().version_info(),
            resources,
            removals,
            version_suffixes: BTreeMap::new(),
        })
    }

    /// Records `changes` as in flight and builds the response. In Delta, it has the version of `table`.
    fn commit(
        &mut self,
        kind: ResourceType,
        table: &ResourcesOfType,
        changes: ReadyChanges,
        now: Instant,
    ) -> Option<Push> {
        let is_delta = self.options.variant == XdsVariant::Delta;
        let carries_all_resources = !is_delta && kind.is_wildcard_by_default();
        let needs_new_hashes = kind == ResourceType::Secret && self.proxy.may_have_rejected_secret();
        let state = self.proxy.types.get_mut(&kind)?;

        let mut items = state.apply_changes(&changes);
        if kind == ResourceType::Listener && self.options.ordered {
            self.retention.note_replaced_listeners(&items);
        }
        let ReadyChanges { updates, removals } = changes;
        if !is_delta && !carries_all_resources && updates.is_empty() && !state.owes_response {
            // SotW can't say that an endpoint, route or secret is gone.
            return None;
        }

        self.responses = self.responses.saturating_add(1);
        let mut push = Push {
            kind,
            nonce: self.responses.to_string(),
            version_info: if is_delta {
                table.version_info()
            } else {
                state.known.all().version_info()
            },
            resources: if carries_all_resources {
                state.known.all().iter().cloned().collect()
            } else {
                updates
            },
            removals: if is_delta { removals } else { Vec::new() },
            version_suffixes: BTreeMap::new(),
        };
        let mut warming_clusters = Vec::new();
        if kind == ResourceType::Cluster {
            warming_clusters.extend(items.iter().filter_map(|item| item.after.clone()));
            for cluster in &mut push.resources {
                self.startup.adapt(cluster);
            }
        }
        if kind == ResourceType::Listener {
            push.version_suffixes = self.slots.renewal_suffixes(&push.resources);
            if self.supports_preload {
                add_sockets(&push.resources, &mut push.version_suffixes);
            }
        }
        if kind == ResourceType::Secret {
            state.note_sent_secrets(&mut items);
        }
        if needs_new_hashes {
            for secret in &mut push.resources {
                *secret = Arc::new(with_new_hash(secret));
            }
        }
        let secret_users: Vec<_> = items.iter().filter_map(|item| replaces_reported(kind, item)).collect();
        let may_need_repetition = is_delta && matches!(kind, ResourceType::Cluster | ResourceType::Listener);

        state.owes_response = false;
        state.last_nonce.clone_from(&push.nonce);
        state.in_flight.push_back(InFlightResponse {
            nonce: push.nonce.clone(),
            version: push.version_info.clone(),
            sent_at: now,
            items,
            as_sent: may_need_repetition.then(|| push.clone()),
        });
        if kind == ResourceType::Route {
            push.version_suffixes = self.slots.bind_routes(&self.proxy, &mut push.resources);
        }
        self.send_again(ResourceType::Endpoints, &warming_clusters);
        self.send_again(ResourceType::Secret, &secret_users);
        self.has_replaced_reported |= !secret_users.is_empty();
        Some(push)
    }

    /// Resends the resources of `kind` that `users` mention.
    ///
    /// Envoy rebuilds a changed cluster and waits until its endpoints are *sent*, even if it subscribed long ago and
    /// they haven't changed. So they are resent right after the cluster. (Otherwise Envoy 1.39 leaves the cluster
    /// unacknowledged for its whole fetch timeout of 15 s; with this it takes milliseconds.)
    ///
    /// The same holds for secrets when their config source changes, as between versions of Envoy Gateway that differ in
    /// `initial_fetch_timeout`: Envoy makes a new provider for the same name, and doesn't subscribe again.
    fn send_again(&mut self, kind: ResourceType, users: &[Arc<Resource>]) {
        let Some(snapshot) = &self.proxy.snapshot else { return };
        let Some(state) = self.proxy.types.get_mut(&kind) else {
            return;
        };
        for user in users {
            for name in mentioned(&user.body, |name| state.known.shared_name(name)) {
                if snapshot.table.of(kind).get(&name).is_some() {
                    state.resend(name);
                }
            }
        }
    }

    /// Handles the proxy's first request for `kind`: resends what earlier responses made the proxy wait for.
    pub(super) fn catch_up(&mut self, kind: ResourceType) {
        match kind {
            ResourceType::Endpoints => self.resend_endpoints_of_warming_clusters(),
            // The proxy may have acknowledged what waits for a secret, so all that it has are resent.
            ResourceType::Secret if self.has_replaced_reported => self.resend_all_secrets(),
            _ => {}
        }
    }

    /// A reconnecting proxy is sent clusters before it reports which endpoints it has, and still waits for their
    /// endpoints. It ACKs no cluster while one is warming, so only unacknowledged clusters can be waiting.
    fn resend_endpoints_of_warming_clusters(&mut self) {
        let Some(clusters) = self.proxy.types.get(&ResourceType::Cluster) else {
            return;
        };
        let unacknowledged: Vec<_> = clusters
            .changes_in_flight()
            .filter_map(|item| item.after.clone())
            .collect();
        self.send_again(ResourceType::Endpoints, &unacknowledged);
    }

    fn resend_all_secrets(&mut self) {
        let Some(snapshot) = &self.proxy.snapshot else { return };
        let Some(secrets) = self.proxy.types.get_mut(&ResourceType::Secret) else {
            return;
        };
        let names: Vec<_> = secrets
            .known
            .all()
            .iter()
            .map(|secret| Arc::clone(&secret.name))
            .collect();
        for name in names {
            if snapshot.table.of(ResourceType::Secret).get(&name).is_some() {
                secrets.resend(name);
            }
        }
    }
}

/// The new version of a resource that can refer to secrets, if the proxy got the old one on an earlier stream.
fn replaces_reported(kind: ResourceType, item: &SentChange) -> Option<Arc<Resource>> {
    let uses_secrets = matches!(
        kind,
        ResourceType::Listener | ResourceType::Cluster | ResourceType::Route
    );
    if uses_secrets && matches!(item.before, Some(KnownResource::Reported(_))) {
        item.after.clone()
    } else {
        None
    }
}
