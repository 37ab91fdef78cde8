//! The quarantine: the objects that the proxies of a fleet reject. That fleet is served without the rejected part, so that
//! everything else on its listener can still be updated.
//!
//! A NACK starts a search, in which the proxy judges [trials](gateway_agent_xds::trial) of the configuration without some
//! objects. A search changes nothing that serves, so it is repeated without the quarantine whenever the objects change.

pub mod accepted_patches;
mod bisection;
mod candidates;
mod entry;
mod history;
mod schedule;
mod search;
mod selections;
pub mod store;
mod tls_objects;

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_agent_provider::LoadedObjects;
use gateway_agent_support::program::waiting::{changed, send_if_changed};
use gateway_agent_xds::ledger::Ledger;
use gateway_api::any_object::AnyObject;
use gateway_api::kubernetes::metadata::AdmissionError;
use gateway_pipeline::PipelineOutput;
use gateway_resources::Resources;
use tracing::{info, warn};

pub use self::entry::QuarantinedObject;
use self::entry::{EntryId, replacement, spec_of};
use self::schedule::SearchScheduler;
use self::search::QuarantineChange;
use self::store::QuarantineChannels;
use super::shared_cache::SharedCache;

/// The quarantined objects, and the searches for them.
#[derive(Debug)]
pub struct Quarantine {
    entries: BTreeMap<EntryId, QuarantinedObject>,
    store: QuarantineChannels,
    /// What the store had when it was last read.
    stored: Arc<[QuarantinedObject]>,
    searches: SearchScheduler,
}

impl Quarantine {
    /// The quarantine in `store`. Its searches ask the proxies in `ledger`, and translate with copies of `cache`.
    pub fn new(mut store: QuarantineChannels, ledger: Ledger, cache: SharedCache) -> Self {
        let patches = std::mem::take(&mut store.accepted_patches);
        let mut quarantine = Self {
            entries: BTreeMap::new(),
            store,
            stored: Arc::default(),
            searches: SearchScheduler::new(ledger, cache, patches),
        };
        quarantine.follow_store();
        quarantine
    }

    /// Runs the searches, and follows other replicas, until the objects need another translation.
    pub(super) async fn changed(&mut self) {
        loop {
            let has_changed = tokio::select! {
                change = self.searches.next_change() => self.follow(change),
                () = changed(&mut self.store.known) => self.follow_store(),
            };
            if has_changed {
                self.searches.wait_for_translation();
                return;
            }
        }
    }

    /// Returns whether `change` changes the quarantine.
    fn follow(&mut self, change: QuarantineChange) -> bool {
        let QuarantineChange { accepted, culprits } = change;
        let mut has_changed = false;
        for id in accepted {
            let (ir_key, kind, key) = &id;
            if self.entries.remove(&id).is_some() {
                info!(%ir_key, kind = kind.names().kind, %key, "Envoy no longer rejects this object: it is released from quarantine");
                has_changed = true;
            }
        }
        for culprit in culprits {
            if self.entries.get(&culprit.id()) == Some(&culprit) {
                continue;
            }
            let QuarantinedObject { ir_key, key, .. } = &culprit;
            let kind = culprit.kind.names().kind;
            let AdmissionError { path, message } = &culprit.refusal;
            warn!(%ir_key, kind, %key, path, message, "Envoy rejected this object: it is quarantined until it changes or Envoy accepts it");
            self.entries.insert(culprit.id(), culprit);
            has_changed = true;
        }
        has_changed
    }

    /// Adopts what an earlier agent or another replica has changed in the store. Returns whether that changes anything.
    fn follow_store(&mut self) -> bool {
        let stored = Arc::clone(&self.store.known.borrow_and_update());
        let previous = std::mem::replace(&mut self.stored, Arc::clone(&stored));
        let before = self.entries.clone();
        for removed in previous.iter().filter(|entry| !stored.contains(entry)) {
            if self
                .entries
                .get(&removed.id())
                .is_some_and(|own| own.spec == removed.spec)
            {
                self.entries.remove(&removed.id());
            }
        }
        for added in stored.iter().filter(|entry| !previous.contains(entry)) {
            self.entries.entry(added.id()).or_insert_with(|| added.clone());
        }
        self.entries != before
    }

    /// Applies the quarantine to `resources`, which are made from `loaded`. Releases objects that have changed, or that
    /// are gone if `loaded` is complete. Returns, by IR key, why a fleet is served the previous version of an object
    /// whose status can't report it.
    pub(super) fn apply(&mut self, loaded: &LoadedObjects, resources: &mut Resources) -> BTreeMap<Arc<str>, String> {
        let mut rolled_back = BTreeMap::new();
        self.entries.retain(|(ir_key, kind, key), entry| {
            let kind = kind.names().kind;
            let object = match entry.find_in(&loaded.resources) {
                Some(object) if spec_of(&object) == entry.spec => object,
                None if !loaded.complete => return true,
                _ => {
                    info!(%ir_key, kind, %key, "the object changed and is released from quarantine");
                    return false;
                }
            };

            let served = replacement(object, entry.last_acked.as_ref(), &entry.refusal);
            let is_marked = served.metadata().refused.is_some();
            if !is_marked {
                let why = format!(
                    "still serving the previous version of {kind} {key}: {}",
                    entry.refusal.message
                );
                rolled_back.entry(Arc::clone(ir_key)).or_insert(why);
            }
            match served {
                // These belong to one fleet, and statuses and reports must see the listeners that it has.
                AnyObject::Gateway(_) | AnyObject::ListenerSet(_) if !is_marked => resources.insert(served),
                _ => resources.insert_for_fleet(ir_key, served),
            }
            true
        });
        send_if_changed(&self.store.held, self.entries.values().cloned().collect());
        rolled_back
    }

    /// How many objects are quarantined, counted for each fleet.
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Lets the searches start from `outcome`, which was made from `loaded` after the last [`Self::apply`].
    pub(super) fn on_published(&mut self, outcome: &Arc<PipelineOutput>, loaded: &Arc<LoadedObjects>) {
        let entries = Arc::clone(&self.store.held.borrow());
        self.searches.on_published(outcome, loaded, entries);
    }
}

#[cfg(test)]
mod tests;
