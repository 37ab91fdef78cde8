//! A set of resource names, stored as its difference from a table. A proxy subscribes to nearly all names of its
//! fleet's snapshot, so streams share their thousands of names.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_xds::table::{ResourcesOfType, XdsResourceChange};

/// The names of `table`, with `more` and without `fewer`.
#[derive(Clone, Debug, Default)]
pub(super) struct NameSet {
    table: ResourcesOfType,
    more: BTreeSet<Arc<str>>,
    fewer: BTreeSet<Arc<str>>,
}

impl NameSet {
    pub(super) fn contains(&self, name: &str) -> bool {
        if self.table.get(name).is_some() {
            !self.fewer.contains(name)
        } else {
            self.more.contains(name)
        }
    }

    pub(super) fn len(&self) -> usize {
        self.table.len() + self.more.len() - self.fewer.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Arc<str>> {
        self.table
            .iter()
            .map(|resource| &resource.name)
            .filter(|name| !self.fewer.contains(*name))
            .chain(&self.more)
    }

    /// Adds `name`, and returns it in its shared form.
    pub(super) fn insert(&mut self, name: &str) -> Arc<str> {
        if let Some(resource) = self.table.get(name) {
            self.fewer.remove(name);
            return Arc::clone(&resource.name);
        }
        let name: Arc<str> = Arc::from(name);
        self.more.insert(Arc::clone(&name));
        name
    }

    /// Removes `name`, and returns it if it was there.
    pub(super) fn take(&mut self, name: &str) -> Option<Arc<str>> {
        let Some(resource) = self.table.get(name) else {
            return self.more.take(name);
        };
        let was_in_set = self.fewer.insert(Arc::clone(&resource.name));
        was_in_set.then(|| Arc::clone(&resource.name))
    }

    /// Stores the same set as its difference from `newer`. The cost is proportional to the changes of the table.
    pub(super) fn rebase(&mut self, newer: &ResourcesOfType) {
        for change in self.table.changes(newer) {
            match change {
                XdsResourceChange::Updated(resource) => {
                    if self.table.get(&resource.name).is_some() {
                        // Only its content has changed.
                        continue;
                    }
                    let is_in_set = self.more.remove(&resource.name);
                    if !is_in_set {
                        self.fewer.insert(Arc::clone(&resource.name));
                    }
                }
                XdsResourceChange::Removed(name) => {
                    let is_in_set = !self.fewer.remove(name);
                    if is_in_set {
                        self.more.insert(Arc::clone(name));
                    }
                }
            }
        }
        self.table = newer.clone();
    }
}

#[cfg(test)]
mod tests {
    use gateway_xds::table::Resource;
    use proptest::prelude::{any, proptest};

    use super::*;

    proptest! {
        #[test]
        fn name_set_behaves_like_a_plain_set_across_rebases(steps: Vec<(u8, u8)>, content in any::<u8>()) {
            let mut names = NameSet::default();
            let mut plain = BTreeSet::new();
            let mut table = ResourcesOfType::default();
            for (step, number) in steps {
                let name = (number % 6).to_string();
                match step % 5 {
                    0 => drop((names.insert(&name), plain.insert(name))),
                    1 => assert_eq!(names.take(&name).is_some(), plain.remove(&name)),
                    2 => table.insert(Arc::new(Resource::new(name, vec![content, number]))),
                    3 => table.remove(&name),
                    _ => names.rebase(&table),
                }
                assert_eq!(names.iter().map(ToString::to_string).collect::<BTreeSet<_>>(), plain);
                assert_eq!(names.len(), plain.len());
                assert!((0..6).map(|n| n.to_string()).all(|name| names.contains(&name) == plain.contains(&name)));
            }
        }
    }
}
