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

        // In a conflict, listeners take precedence over shared clusters, and those over fleet-wide resources.
        let from_listeners = cache.listeners.iter().flat_map(|listener| listener.contributions());
        let from_shared_clusters = cache
            .shared_clusters
            .values()
            .flat_map(|shared| shared.built.contributions.iter());
        let in_order = from_listeners
            .chain(from_shared_clusters)
            .chain(cache.global.contributions.iter());
        cache.registry.resolve_conflicts(in_order);
    }
}
