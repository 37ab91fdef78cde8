//! The contributions that one translation removes from the table, and those that it adds.

use super::cache::{BuiltResources, XdsBuildCache};
use super::resources::Contribution;
use super::slots::RouteSlot;

/// The contributions removed and added in one run. Removals are applied first, so that content that only moved doesn't
/// look like a conflict.
#[derive(Debug, Default)]
pub(crate) struct ContributionChanges {
    pub(crate) removed: Vec<Contribution>,
    pub(crate) added: Vec<Contribution>,
}

impl ContributionChanges {
    /// Replaces `old` with `new`.
    pub(crate) fn replace(&mut self, old: BuiltResources, new: &BuiltResources) {
        self.removed.extend(old.contributions);
        self.added.extend(new.contributions.iter().cloned());
    }

    /// Removes what the routes of `slots` contribute.
    pub(crate) fn remove_slots(&mut self, slots: Vec<RouteSlot>) {
        for slot in slots {
            self.removed.extend(slot.fragment.contributions);
        }
    }

    /// Applies the changes to the table in `cache`.
    pub(crate) fn apply(self, cache: &mut XdsBuildCache) {
        for contribution in &self.removed {
            cache.registry.remove(contribution);
        }
        for contribution in &self.added {
            cache.registry.add(contribution);
        }

        // In a conflict, HTTP listeners take precedence. The registry is taken out, because the order borrows the cache.
        let mut registry = std::mem::take(&mut cache.registry);
        let from_listeners = cache.listeners.iter().flat_map(|listener| listener.contributions());
        let from_others = cache.other_resources().flat_map(|built| built.contributions.iter());
        registry.resolve_conflicts(from_listeners.chain(from_others));
        cache.registry = registry;
    }
}
