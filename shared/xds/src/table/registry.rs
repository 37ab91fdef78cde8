//! The table, built from reference-counted contributions. Several routes may contribute one resource (the matches of a
//! rule share a cluster; a route on two listeners contributes its clusters twice), so a resource is removed with its
//! last contributor. If contents differ, the caller decides which contributor takes precedence.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};

use super::resources::Contribution;
use super::{Resource, ResourceType, XdsResources};

type Key = (ResourceType, Arc<str>);

/// The table and its reference counts. Nearly all resources have one contributor, and those are only stored in the
/// table.
#[derive(Clone, Debug, Default)]
pub(crate) struct ResourceRegistry {
    table: XdsResources,
    /// Resources with several contributors: each content, and how many contribute it.
    shared: FxHashMap<Key, Vec<(Arc<Resource>, usize)>>,
    /// The shared resources whose contributors disagree on the content.
    conflicts: FxHashSet<Key>,
}

impl ResourceRegistry {
    /// The current table.
    pub(crate) const fn table(&self) -> &XdsResources {
        &self.table
    }

    /// Adds one contributor of a resource.
    pub(crate) fn add(&mut self, contribution: &Contribution) {
        let (kind, resource) = contribution;
        let key = (*kind, Arc::clone(&resource.name));

        // It has several contributors already.
        if let Some(contents) = self.shared.get_mut(&key) {
            match contents.iter_mut().find(|(content, _)| same(content, resource)) {
                Some((_, count)) => *count += 1,
                None => {
                    contents.push((Arc::clone(resource), 1));
                    self.conflicts.insert(key);
                }
            }
            return;
        }

        // This is its first contributor.
        let Some(existing) = self.table.of(*kind).get(&resource.name) else {
            self.table.of_mut(*kind).insert(Arc::clone(resource));
            return;
        };

        // This is its second contributor.
        if same(existing, resource) {
            self.shared.insert(key, vec![(Arc::clone(existing), 2)]);
        } else {
            let contents = vec![(Arc::clone(existing), 1), (Arc::clone(resource), 1)];
            self.conflicts.insert(key.clone());
            self.shared.insert(key, contents);
        }
    }

    /// Removes one contributor, which must have been added.
    pub(crate) fn remove(&mut self, contribution: &Contribution) {
        let (kind, resource) = contribution;
        let key = (*kind, Arc::clone(&resource.name));
        let Some(contents) = self.shared.get_mut(&key) else {
            // This was its only contributor.
            self.table.of_mut(*kind).remove(&resource.name);
            return;
        };

        if let Some((_, count)) = contents.iter_mut().find(|(content, _)| same(content, resource)) {
            *count = count.saturating_sub(1);
        }
        contents.retain(|(_, count)| *count > 0);

        // With one content left, there is no conflict.
        if let [(content, count)] = contents.as_slice() {
            self.table.of_mut(*kind).insert(Arc::clone(content));
            self.conflicts.remove(&key);
            if *count == 1 {
                self.shared.remove(&key);
            }
        }
    }

    /// Resolves each conflict in favor of the first contributor. `contributions` are all contributions, in order. Does
    /// no work if there are no conflicts.
    pub(crate) fn resolve_conflicts<'a>(&mut self, contributions: impl Iterator<Item = &'a Contribution>) {
        if self.conflicts.is_empty() {
            return;
        }
        let mut open = self.conflicts.clone();
        for (kind, resource) in contributions {
            if open.is_empty() {
                return;
            }
            if open.remove(&(*kind, Arc::clone(&resource.name))) {
                self.table.of_mut(*kind).insert(Arc::clone(resource));
            }
        }
    }
}

fn same(a: &Arc<Resource>, b: &Arc<Resource>) -> bool {
    Arc::ptr_eq(a, b) || a == b
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(body: &'static [u8]) -> Contribution {
        (ResourceType::Cluster, Arc::new(Resource::new("c", body)))
    }

    fn content(registry: &ResourceRegistry) -> Option<Vec<u8>> {
        registry
            .table()
            .of(ResourceType::Cluster)
            .get("c")
            .map(|resource| resource.body.to_vec())
    }

    #[test]
    fn resource_is_removed_with_its_last_contributor() {
        let mut registry = ResourceRegistry::default();
        for _ in 0..3 {
            registry.add(&cluster(b"1"));
        }
        registry.remove(&cluster(b"1"));
        registry.remove(&cluster(b"1"));
        assert_eq!(content(&registry), Some(b"1".to_vec()));
        registry.remove(&cluster(b"1"));
        assert_eq!(content(&registry), None);
    }

    #[test]
    fn conflicting_resource_has_the_content_of_its_first_contributor() {
        let mut registry = ResourceRegistry::default();
        let first = cluster(b"1");
        let second = cluster(b"2");
        registry.add(&second);
        registry.add(&first);
        registry.resolve_conflicts([&first, &second].into_iter());
        assert_eq!(content(&registry), Some(b"1".to_vec()));
        registry.remove(&first);
        registry.resolve_conflicts([&second].into_iter());
        assert_eq!(content(&registry), Some(b"2".to_vec()));
        registry.remove(&second);
        assert_eq!(content(&registry), None);
    }
}
