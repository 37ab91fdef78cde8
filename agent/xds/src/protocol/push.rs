//! What goes out next on a stream: make before break. `gate.rs` says what has to wait.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use gateway_xds::HASH_MARK;
use gateway_xds::table::{Resource, ResourceType, ResourcesOfType};

use crate::cache::Snapshot;
use crate::protocol::addresses::{AddressConflicts, address_conflicts};
use crate::protocol::gate::PushGate;
use crate::protocol::hold::{Hold, HoldReason};
use crate::protocol::references::mentioned;
use crate::protocol::rejection::secrets::with_new_hash;
use crate::protocol::stream::{InFlightResponse, RetentionPhase, SentChange, TypeState, XdsStream, XdsVariant};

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
    /// What follows the versions of route configurations: the slots that each names. A listener may have its renewals.
    pub version_suffixes: BTreeMap<Arc<str>, String>,
}

/// The changes of one type that can be sent now.
#[derive(Default)]
struct ReadyChanges {
    updates: Vec<Arc<Resource>>,
    removals: Vec<Arc<str>>,
}

impl XdsStream {
    /// The next response, if anything can be sent now. Call until it returns `None`, after every request, every
    /// snapshot and at [`Self::next_deadline`].
    pub fn poll(&mut self, now: Instant) -> Option<Push> {
        for state in self.types.values_mut() {
            state.retry_due(now);
        }
        self.follow_startup(now);
        self.follow_readers(now);

        // A round that sends nothing may still settle names that another type waits for, so it is repeated.
        loop {
            let dirty_before = self.dirty_count();
            for kind in ResourceType::ALL {
                if kind == ResourceType::Route {
                    self.fill_slots(now);
                    if self.renew_full_slots() {
                        return self.poll(now);
                    }
                }
                if let Some(push) = self.push(kind, now) {
                    return Some(push);
                }
            }
            if self.dirty_count() == dirty_before && !self.follow_retention(now) {
                break;
            }
        }
        if let Some((kind, updates)) = self.gauge_refresh(now) {
            return self.push_briefly(kind, updates, now);
        }

        if let Some(snapshot) = &self.snapshot
            && self.is_quiet()
        {
            snapshot.mark_applied();
        }
        None
    }

    /// Resends the clusters that keep a starting proxy from listening.
    fn follow_startup(&mut self, now: Instant) {
        let Some(clusters) = self.types.get_mut(&ResourceType::Cluster) else {
            return;
        };
        let is_acknowledged = self.snapshot.is_some() && !clusters.owes_response && clusters.in_flight.is_empty();
        for name in self.startup.advance(&clusters.known, is_acknowledged, now) {
            clusters.resend(name);
        }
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

        if kind == ResourceType::Endpoints {
            let accepted = state.endpoints_to_warm_with(snapshot.table.of(kind));
            if !accepted.is_empty() {
                return self.push_briefly(kind, accepted, now);
            }
        }

        let gate = self.gate(kind, &snapshot, now);
        let variant = self.options.variant;
        let state = self.types.get_mut(&kind)?;
        let mut changes = state.classify_dirty(kind, &snapshot, &gate, variant);
        let mut moved_listeners = Vec::new();
        if kind == ResourceType::Listener {
            state.hold_listener_removals(&mut changes);
            moved_listeners = state.clear_addresses(&mut changes);
        }
        state.isolate_suspects(&mut changes, variant);

        let must_respond = state.owes_response && !state.has_held_update();
        if changes.updates.is_empty() && changes.removals.is_empty() && !must_respond {
            return None;
        }

        let published = Arc::clone(self.published.as_ref()?);
        let push = self.commit(kind, published.table.of(kind), changes, now);
        // The listeners that were removed first are sent again, at their new addresses.
        self.types.get_mut(&kind)?.dirty.extend(moved_listeners);
        push
    }

    /// Sends `updates`. The next response replaces them with the snapshot's resources again.
    fn push_briefly(&mut self, kind: ResourceType, updates: Vec<Arc<Resource>>, now: Instant) -> Option<Push> {
        let published = Arc::clone(self.published.as_ref()?);
        let names: Vec<_> = updates.iter().map(|update| Arc::clone(&update.name)).collect();
        let removals = Vec::new();
        let push = self.commit(kind, published.table.of(kind), ReadyChanges { updates, removals }, now);
        self.types.get_mut(&kind)?.dirty.extend(names);
        push
    }

    /// A response that sets or removes the listener or cluster `name`, which no snapshot has. It isn't recorded, so its
    /// reply is [stale](super::stream::ProxyReply::Stale). `None` if it has to wait.
    pub(crate) fn extra_push(&mut self, kind: ResourceType, name: &str, resource: Option<Resource>) -> Option<Push> {
        let state = self.types.get(&kind)?;
        let mut resources = Vec::new();
        let mut removals = Vec::new();
        match self.options.variant {
            XdsVariant::Delta if resource.is_none() => removals.push(Arc::from(name)),
            XdsVariant::Delta => {}
            // The response must list all that the proxy has, and its reply must not settle an earlier one.
            XdsVariant::Sotw if state.owes_response || state.resumes.is_some() || !state.in_flight.is_empty() => {
                return None;
            }
            XdsVariant::Sotw => resources.extend(state.known.iter().cloned()),
        }
        resources.extend(resource.map(Arc::new));

        self.responses = self.responses.saturating_add(1);
        Some(Push {
            kind,
            nonce: self.responses.to_string(),
            version_info: state.known.version_info(),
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
        let needs_new_hashes = kind == ResourceType::Secret && self.may_have_rejected_secret();
        let state = self.types.get_mut(&kind)?;

        let items = state.apply_changes(&changes);
        if kind == ResourceType::Listener && self.options.ordered {
            let replaced = items.iter().filter_map(|item| item.before.clone());
            self.retention.replaced_listeners.extend(replaced);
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
                state.known.version_info()
            },
            resources: if carries_all_resources {
                state.known.iter().cloned().collect()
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
        if needs_new_hashes {
            for secret in &mut push.resources {
                *secret = Arc::new(with_new_hash(secret));
            }
        }
        let secret_users: Vec<_> = items.iter().filter_map(|item| replaces_unknown(kind, item)).collect();

        state.record_in_flight(&push, items, now);
        if kind == ResourceType::Route {
            push.version_suffixes = self.bind_routes(&mut push.resources);
        } else if kind == ResourceType::Listener {
            push.version_suffixes = self.renewal_suffixes(&push.resources);
        }
        self.send_again(ResourceType::Endpoints, &warming_clusters);
        self.send_again(ResourceType::Secret, &secret_users);
        self.has_replaced_unknown |= !secret_users.is_empty();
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
        let Some(snapshot) = &self.snapshot else { return };
        let Some(state) = self.types.get_mut(&kind) else { return };
        for user in users {
            let known_name = |name: &str| state.known.get(name).map(|resource| Arc::clone(&resource.name));
            for name in mentioned(&user.body, known_name) {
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
            ResourceType::Secret if self.has_replaced_unknown => self.resend_all_secrets(),
            _ => {}
        }
    }

    /// A reconnecting proxy is sent clusters before it reports which endpoints it has, and still waits for their
    /// endpoints. It ACKs no cluster while one is warming, so only unacknowledged clusters can be waiting.
    fn resend_endpoints_of_warming_clusters(&mut self) {
        let Some(clusters) = self.types.get(&ResourceType::Cluster) else {
            return;
        };
        let unacknowledged: Vec<_> = clusters
            .changes_in_flight()
            .filter_map(|item| item.after.clone())
            .collect();
        self.send_again(ResourceType::Endpoints, &unacknowledged);
    }

    fn resend_all_secrets(&mut self) {
        let Some(snapshot) = &self.snapshot else { return };
        let Some(secrets) = self.types.get_mut(&ResourceType::Secret) else {
            return;
        };
        let names: Vec<_> = secrets.known.iter().map(|secret| Arc::clone(&secret.name)).collect();
        for name in names {
            if snapshot.table.of(ResourceType::Secret).get(&name).is_some() {
                secrets.resend(name);
            }
        }
    }
}

/// The new version of a resource that can refer to secrets, if the proxy got the old one on an earlier stream.
fn replaces_unknown(kind: ResourceType, item: &SentChange) -> Option<Arc<Resource>> {
    let uses_secrets = matches!(
        kind,
        ResourceType::Listener | ResourceType::Cluster | ResourceType::Route
    );
    let is_from_earlier_stream = item.before.as_ref().is_some_and(|before| before.body.is_empty());
    if uses_secrets && is_from_earlier_stream {
        item.after.clone()
    } else {
        None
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
    ) -> ReadyChanges {
        let mut changes = ReadyChanges::default();
        self.held.clear();

        let dirty: Vec<Arc<str>> = self.dirty.iter().cloned().collect();
        for name in dirty {
            let is_requested = self.requested.contains(&name);
            let known_version = self.known.get(&name).map(|known| known.version);

            if let Some(wanted) = snapshot.table.of(kind).get(&name)
                && self.subscription.wants(&name)
            {
                if self.retained.remove(&name).is_some() && kind == ResourceType::Cluster {
                    self.revived.insert(Arc::clone(&name));
                }
                let is_rejected = self
                    .rejected
                    .get(&name)
                    .is_some_and(|rejected| rejected.blocks(wanted.version));
                if is_rejected {
                    self.settle(&name);
                } else if !is_requested && known_version == Some(wanted.version) {
                    self.rejected.remove(&name);
                    self.settle(&name);
                } else if let Some(hold) = gate.holds_update(snapshot, kind, wanted, self.known.get(&name)) {
                    self.held.insert(name, hold);
                } else {
                    changes.updates.push(Arc::clone(wanted));
                }
            } else if known_version.is_some() {
                // The proxy has a resource that the snapshot doesn't.
                if gate.retains && !is_requested && self.retained.get(&name) != Some(&RetentionPhase::Expired) {
                    self.rejected.remove(&name);
                    self.settle(&name);
                    self.retained.entry(name).or_insert(RetentionPhase::InUse);
                } else {
                    changes.removals.push(name);
                }
            } else {
                self.rejected.remove(&name);
                self.retained.remove(&name);
                if is_requested && variant == XdsVariant::Delta {
                    // Report that the resource doesn't exist, so that the proxy doesn't wait for it until its timeout.
                    changes.removals.push(name);
                } else {
                    self.settle(&name);
                }
            }
        }
        changes
    }

    /// The accepted endpoints that rebuilt clusters wait for, if they have to go ahead of endpoints that may be rejected.
    /// After any rejection, Envoy replaces each cluster that is still waiting by one without endpoints.
    fn endpoints_to_warm_with(&self, table: &ResourcesOfType) -> Vec<Arc<Resource>> {
        let mut accepted = Vec::new();
        for name in &self.requested {
            if let Some(known) = self.known.get(name)
                && let Some(wanted) = table.get(name)
                && !known.body.is_empty()
                // Without a hash in the name, the new cluster may need the new endpoints.
                && (known.version == wanted.version || name.contains(HASH_MARK))
            {
                accepted.push(Arc::clone(known));
            }
        }
        let is_changed = |name: &Arc<str>| {
            let version_in = |resources: &ResourcesOfType| resources.get(name).map(|resource| resource.version);
            self.subscription.wants(name) && version_in(table).is_some() && version_in(table) != version_in(&self.known)
        };
        if accepted.is_empty() || !self.dirty.iter().any(is_changed) {
            return Vec::new();
        }
        let in_flight: BTreeSet<&str> = self.changes_in_flight().map(|change| &*change.name).collect();
        accepted.retain(|known| !in_flight.contains(&*known.name));
        accepted
    }

    fn has_held_update(&self) -> bool {
        self.held.values().any(|hold| !hold.removal)
    }

    /// Holds the removals of listeners while an update is held. One listener may take over another's address, so the
    /// removal and the addition go in one response.
    fn hold_listener_removals(&mut self, changes: &mut ReadyChanges) {
        if changes.removals.is_empty() || !self.has_held_update() {
            return;
        }
        let until = self.held.values().filter_map(|hold| hold.until).min();

        // A listener from an earlier stream may have any address, so all updates wait for its removal.
        let is_from_earlier_stream = |name: &str| self.known.get(name).is_some_and(|known| known.body.is_empty());
        if let Some(holder) = changes.removals.iter().find(|name| is_from_earlier_stream(name)) {
            let hold = Hold::on_update(HoldReason::AddressInUse(Arc::clone(holder)), until);
            for update in changes.updates.drain(..) {
                self.held.insert(Arc::clone(&update.name), hold.clone());
            }
        }

        for name in changes.removals.drain(..) {
            self.held
                .insert(name, Hold::on_removal(HoldReason::AdditionsWait, until));
        }
    }

    /// Turns the updates of listeners whose addresses others take into removals, and returns their names. Listeners
    /// whose address isn't free yet are held.
    fn clear_addresses(&mut self, changes: &mut ReadyChanges) -> Vec<Arc<str>> {
        let ReadyChanges { updates, removals } = changes;
        let AddressConflicts { remove_first, wait } = address_conflicts(&self.known, updates, removals);

        for (name, holder) in wait {
            let until = self.held.get(&holder).and_then(|hold| hold.until);
            updates.retain(|update| update.name != name);
            self.held
                .insert(name, Hold::on_update(HoldReason::AddressInUse(holder), until));
        }

        updates.retain(|update| !remove_first.contains(&update.name));
        removals.extend(remove_first.iter().cloned());
        remove_first
    }

    /// Keeps suspects out of the updates while there is anything else to send, then lets one group through, so that a
    /// second rejection can only be about that group.
    fn isolate_suspects(&mut self, changes: &mut ReadyChanges, variant: XdsVariant) {
        self.suspects
            .retain(|group| group.names.iter().any(|name| self.dirty.contains(name)));
        if self.suspects.is_empty() {
            return;
        }

        let ReadyChanges { updates, removals } = changes;
        let has_other_changes =
            !removals.is_empty() || updates.iter().any(|update| self.suspect_group(update).is_none());
        // A SotW client answers only the latest response, so two groups must not be in flight together.
        let awaits_reply = variant == XdsVariant::Sotw && !self.in_flight.is_empty();
        if has_other_changes || awaits_reply {
            updates.retain(|update| self.suspect_group(update).is_none());
        } else {
            let first_group = updates.iter().filter_map(|update| self.suspect_group(update)).min();
            updates.retain(|update| self.suspect_group(update) == first_group);
        }
    }

    /// The index of the group of suspects that `resource` is in, if any.
    fn suspect_group(&self, resource: &Resource) -> Option<usize> {
        self.suspects
            .iter()
            .position(|group| group.names.contains(&resource.name))
    }

    /// Updates `known` as if the proxy had accepted `changes`. Returns what is needed to undo that after a NACK.
    fn apply_changes(&mut self, ReadyChanges { updates, removals }: &ReadyChanges) -> Vec<SentChange> {
        let mut items = Vec::with_capacity(updates.len().saturating_add(removals.len()));

        for resource in updates {
            let name = Arc::clone(&resource.name);
            self.settle(&name);
            let rejections = match self.rejected.remove(&name) {
                Some(rejected) if rejected.version == resource.version => rejected.times,
                _ => 0,
            };
            let before = self.known.get(&name).cloned();
            self.known.insert(Arc::clone(resource));
            items.push(SentChange {
                name,
                before,
                after: Some(Arc::clone(resource)),
                rejections,
            });
        }

        for name in removals {
            self.settle(name);
            self.rejected.remove(name);
            self.retained.remove(name);
            let before = self.known.get(name).cloned();
            self.known.remove(name);
            items.push(SentChange {
                name: Arc::clone(name),
                before,
                after: None,
                rejections: 0,
            });
        }
        items
    }

    /// Records that `push`, which makes the changes `items`, waits for its ACK or NACK.
    fn record_in_flight(&mut self, push: &Push, items: Vec<SentChange>, now: Instant) {
        self.owes_response = false;
        self.last_nonce.clone_from(&push.nonce);
        self.in_flight.push_back(InFlightResponse {
            nonce: push.nonce.clone(),
            version: push.version_info.clone(),
            sent_at: now,
            items,
        });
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
