//! How a fleet's resources use names and metadata. Uses are counted, so a changed part only adds and removes its own.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use super::reader::{MetadataAccess, MetadataReader};
use crate::table::ResourceType;
use crate::table::metadata_scope::MetadataScope;

/// The most readers of metadata that are listed. One policy can add a reader to thousands of clusters.
const MAX_READERS: usize = 10;

/// In the place of a name: every cluster that a route or listener forwards to.
pub(super) const ALL_DESTINATIONS: &str = "";

/// One use.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ResourceUse {
    /// A reader of metadata: the resource, the route in it, and the way of reading.
    Metadata(ResourceType, Arc<str>, Option<String>, MetadataAccess),
    /// A use of the cluster or secret with this name.
    Name(String, NameUse),
    /// An HTTP filter that reads the clusters of the routes that enable it: the hash of its own name, and what it reads.
    ReadingFilter(u64, NameUse),
    /// An extension may call any cluster whose name begins like this.
    Prefix(String),
    /// A connection manager reports spans.
    Tracing,
}

/// How one name is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum NameUse {
    /// Something reads it, or has it in a field that isn't rewritten.
    Read,
    /// Something can read the metadata of the cluster or its endpoints.
    MetadataRead,
    /// A route to the cluster configures the HTTP filter whose name has this hash.
    BehindFilter(u64),
    /// An HTTP filter of a listener calls the cluster.
    CalledByListener,
    /// A filter sends HTTP requests to the cluster. Envoy names their spans after it.
    NamedInSpans,
    /// The filter chain with this hash forwards connections to the cluster.
    Connections(u64),
    /// The listener filter with this hash forwards datagrams to the cluster.
    Datagrams(u64),
    /// The secret belongs to the OIDC client and provider with this hash.
    OidcClient(u64),
    /// A filter chain verifies clients with the CA, and with the checks that have this hash.
    ClientChecks(u64),
}

/// All uses in a fleet.
#[derive(Clone, Debug, Default)]
pub(super) struct ResourceUses(BTreeMap<ResourceUse, usize>);

impl ResourceUses {
    /// Counts the changes, and returns the uses that have appeared or gone.
    pub(super) fn update(&mut self, added: Vec<ResourceUse>, removed: Vec<ResourceUse>) -> Vec<ResourceUse> {
        let mut changed = Vec::new();
        for one in added {
            let entry = self.0.entry(one);
            if let Entry::Vacant(first) = &entry {
                changed.push(first.key().clone());
            }
            *entry.or_default() += 1;
        }
        for one in removed {
            if let Entry::Occupied(mut entry) = self.0.entry(one) {
                *entry.get_mut() -= 1;
                if *entry.get() == 0 {
                    changed.push(entry.remove_entry().0);
                }
            }
        }
        changed
    }

    /// Moves the readers of metadata in the listener `old` to `new`, which has none.
    pub(super) fn rename_listener(&mut self, old: &Arc<str>, new: &Arc<str>) {
        let first_in = |name: &Arc<str>, route| {
            ResourceUse::Metadata(
                ResourceType::Listener,
                Arc::clone(name),
                route,
                MetadataAccess::FormatString,
            )
        };
        // No reader in a listener has a route.
        let of_old = first_in(old, None)..first_in(old, Some(String::new()));
        let readers: Vec<_> = self.0.extract_if(of_old, |_, _| true).collect();
        for (mut reader, count) in readers {
            if let ResourceUse::Metadata(_, name, ..) = &mut reader {
                *name = Arc::clone(new);
            }
            self.0.insert(reader, count);
        }
    }

    /// The uses of `name`, in order.
    pub(super) fn of(&self, name: &str) -> impl Iterator<Item = NameUse> {
        let from_first = self.0.range(ResourceUse::Name(name.to_owned(), NameUse::Read)..);
        from_first.map_while(move |(one, _)| match one {
            ResourceUse::Name(used, how) if used == name => Some(*how),
            _ => None,
        })
    }

    /// Whether something reads `name`.
    pub(super) fn is_read(&self, name: &str) -> bool {
        self.has_reader(name, NameUse::Read)
    }

    /// Whether spans are named after the cluster `name`.
    pub(super) fn is_traced(&self, name: &str) -> bool {
        self.0.contains_key(&ResourceUse::Tracing) && self.of(name).any(|how| how == NameUse::NamedInSpans)
    }

    /// Whether `name` has this `reading` use, itself or through a filter of its routes.
    pub(super) fn has_reader(&self, name: &str, reading: NameUse) -> bool {
        self.of(name).any(|how| match how {
            NameUse::BehindFilter(filter) => self.0.contains_key(&ResourceUse::ReadingFilter(filter, reading)),
            direct => direct == reading,
        })
    }

    /// The metadata that the readers need.
    pub(super) fn metadata_scope(&self) -> MetadataScope {
        if self.has_reader(ALL_DESTINATIONS, NameUse::MetadataRead) {
            MetadataScope::Everything
        } else if matches!(self.0.keys().next(), Some(ResourceUse::Metadata(..))) {
            MetadataScope::Routes
        } else {
            MetadataScope::None
        }
    }

    /// Whether an extension may call the cluster `name`.
    pub(super) fn has_prefix_of(&self, name: &str) -> bool {
        let mut rest = name.to_owned();
        // The nearest entry is a prefix, or no prefix is longer than what the two have in common.
        while let Some((ResourceUse::Prefix(nearest), _)) =
            self.0.range(..=ResourceUse::Prefix(rest.clone())).next_back()
        {
            if rest.starts_with(nearest) {
                return true;
            }
            while !nearest.starts_with(&rest) {
                rest.pop();
            }
        }
        false
    }

    /// One reader of metadata for each resource that has any, up to a limit.
    pub(super) fn metadata_readers(&self) -> Arc<[MetadataReader]> {
        let mut readers = Vec::new();
        let mut last_resource = None;
        for one in self.0.keys() {
            let ResourceUse::Metadata(kind, name, route, access) = one else {
                break;
            };
            if last_resource.replace((kind, name)) != Some((kind, name)) {
                readers.push(MetadataReader::Resource {
                    kind: *kind,
                    name: Arc::clone(name),
                    route: route.clone(),
                    access: access.clone(),
                });
            }
            if readers.len() == MAX_READERS {
                break;
            }
        }
        readers.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_applies_until_its_last_use_is_removed() {
        let prefixes = |texts: &[&str]| {
            texts
                .iter()
                .map(|text| ResourceUse::Prefix((*text).to_owned()))
                .collect()
        };
        let mut uses = ResourceUses::default();
        uses.update(prefixes(&["a/", "a/", "a/b/c", "a/c"]), Vec::new());
        assert_eq!(uses.update(Vec::new(), prefixes(&["a/"])), []);
        assert!(uses.has_prefix_of("a/b/d"));
        assert_eq!(uses.update(Vec::new(), prefixes(&["a/"])), prefixes(&["a/"]));
        assert!(!uses.has_prefix_of("a/b/d"));
    }
}
