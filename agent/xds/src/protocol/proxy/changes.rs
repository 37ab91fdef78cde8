//! Which of the changes of one type go into the next response.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_xds::HASH_MARK;
use gateway_xds::table::{Resource, ResourceType, ResourcesOfType};

use super::known::KnownResource;
use super::type_state::{RetentionPhase, SentChange, TypeState, XdsVariant};
use crate::cache::ServedSnapshot;
use crate::protocol::addresses::{AddressConflicts, address_conflicts};
use crate::protocol::gate::PushGate;
use crate::protocol::hold::{Hold, HoldReason};

/// The changes of one type that can be sent now.
#[derive(Default)]
pub(crate) struct ReadyChanges {
    pub(crate) updates: Vec<Arc<Resource>>,
    pub(crate) removals: Vec<Arc<str>>,
}

impl TypeState {
    /// Splits the dirty resources into updates and removals that can be sent now, and changes that are held. Clears
    /// those that need no change.
    pub(crate) fn classify_dirty(
        &mut self,
        kind: ResourceType,
        snapshot: &ServedSnapshot,
        gate: &PushGate,
        variant: XdsVariant,
    ) -> ReadyChanges {
        let mut changes = ReadyChanges::default();
        self.held.clear();

        let dirty: Vec<Arc<str>> = self.dirty.iter().cloned().collect();
        for name in dirty {
            let needs_response = self.requested.contains(&name) || self.uncertain.contains(&name);
            let known_version = self.known.version(&name);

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
                } else if !needs_response && known_version == Some(wanted.version) {
                    self.rejected.remove(&name);
                    self.settle(&name);
                } else if let Some(hold) = gate.holds_update(snapshot, kind, wanted, self.known.get(&name).as_ref()) {
                    self.held.insert(name, hold);
                } else {
                    changes.updates.push(Arc::clone(wanted));
                }
            } else {
                self.classify_unwanted(kind, name, gate, variant, &mut changes);
            }
        }
        changes
    }

    /// Decides about the dirty resource `name`, which the snapshot doesn't have for this proxy.
    fn classify_unwanted(
        &mut self,
        kind: ResourceType,
        name: Arc<str>,
        gate: &PushGate,
        variant: XdsVariant,
        changes: &mut ReadyChanges,
    ) {
        self.rejected.remove(&name);
        let is_requested = self.requested.contains(&name);
        let is_known = self.known.has(&name);
        let is_uncertain = self.uncertain.contains(&name);
        let is_kept = gate.retains && self.retained.get(&name) != Some(&RetentionPhase::Expired);

        if is_kept
            && is_requested
            && (is_uncertain || matches!(kind, ResourceType::Endpoints | ResourceType::Secret))
            && let Some(last) = self.known.sent(&name).or_else(|| gate.departed.get(&name))
        {
            // A cluster, listener or filter that the proxy was sent earlier waits for it, or the proxy has yet to record it.
            changes.updates.push(Arc::clone(last));
            self.retained.insert(name, RetentionPhase::InUse);
        } else if is_kept && is_known && (!is_requested || kind == ResourceType::Route) {
            // Envoy would keep serving removed routes, and nothing would keep their clusters.
            self.settle(&name);
            self.retained.entry(name).or_insert(RetentionPhase::InUse);
        } else if is_known || (is_requested && variant == XdsVariant::Delta) {
            // A proxy that isn't told that a resource doesn't exist waits for it until its timeout.
            changes.removals.push(name);
        } else if is_uncertain && (variant == XdsVariant::Delta || !is_kept) {
            // The proxy may have it. In SotW, one that routes may use goes with the next response.
            changes.removals.push(name);
        } else {
            self.uncertain.remove(&name);
            self.retained.remove(&name);
            self.settle(&name);
        }
    }

    /// The accepted endpoints that rebuilt clusters wait for, if they have to go ahead of endpoints that may be rejected.
    /// After any rejection, Envoy replaces each cluster that is still waiting by one without endpoints.
    pub(crate) fn endpoints_to_warm_with(&self, table: &ResourcesOfType) -> Vec<Arc<Resource>> {
        let mut accepted = Vec::new();
        for name in &self.requested {
            if let Some(known) = self.known.sent(name)
                && let Some(wanted) = table.get(name)
                // Without a hash in the name, the new cluster may need the new endpoints.
                && (known.version == wanted.version || name.contains(HASH_MARK))
            {
                accepted.push(Arc::clone(known));
            }
        }
        let is_changed = |name: &Arc<str>| {
            let wanted = table.get(name).map(|resource| resource.version);
            self.subscription.wants(name) && wanted.is_some() && wanted != self.known.version(name)
        };
        if accepted.is_empty() || !self.dirty.iter().any(is_changed) {
            return Vec::new();
        }
        let in_flight: BTreeSet<&str> = self.changes_in_flight().map(|change| &*change.name).collect();
        accepted.retain(|known| !in_flight.contains(&*known.name));
        accepted
    }

    pub(crate) fn has_held_update(&self) -> bool {
        self.held.values().any(|hold| !hold.removal)
    }

    /// Holds the removals of listeners while an update is held. One listener may take over another's address, so the
    /// removal and the addition go in one response.
    pub(crate) fn hold_listener_removals(&mut self, changes: &mut ReadyChanges) {
        if changes.removals.is_empty() || !self.has_held_update() {
            return;
        }
        let until = self.held.values().filter_map(|hold| hold.until).min();

        // A listener from an earlier stream may have any address, so all updates wait for its removal.
        if let Some(holder) = changes.removals.iter().find(|name| self.known.is_reported(name)) {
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
    pub(crate) fn clear_addresses(&mut self, changes: &mut ReadyChanges) -> Vec<Arc<str>> {
        let ReadyChanges { updates, removals } = changes;
        let AddressConflicts { remove_first, wait } = address_conflicts(self.known.all(), updates, removals);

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
    pub(crate) fn isolate_suspects(&mut self, changes: &mut ReadyChanges, variant: XdsVariant) {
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
    pub(crate) fn apply_changes(&mut self, ReadyChanges { updates, removals }: &ReadyChanges) -> Vec<SentChange> {
        let mut items = Vec::with_capacity(updates.len().saturating_add(removals.len()));

        for resource in updates {
            let name = Arc::clone(&resource.name);
            self.settle(&name);
            let rejections = match self.rejected.remove(&name) {
                Some(rejected) if rejected.version == resource.version => rejected.times,
                _ => 0,
            };
            let before = self.known.get(&name);
            self.known
                .insert(Arc::clone(&name), KnownResource::Sent(Arc::clone(resource)));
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
            let before = self.known.get(name);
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

    /// Nothing has to be done about `name` any more.
    fn settle(&mut self, name: &Arc<str>) {
        self.dirty.remove(name);
        self.requested.remove(name);
        for group in &mut self.suspects {
            group.names.remove(name);
        }
    }
}
