//! The resources of one type that a proxy has, and whether the stream knows their content.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use gateway_xds::table::{Resource, ResourcesOfType};

/// A resource that a proxy has.
#[derive(Clone, Debug)]
pub(crate) enum KnownResource {
    /// This stream sent it, or a snapshot has the version that the proxy reported.
    Sent(Arc<Resource>),
    /// The proxy got it on an earlier stream, and reported only this version. It may refer to anything.
    Reported(u64),
}

impl KnownResource {
    pub(crate) fn version(&self) -> u64 {
        match self {
            Self::Sent(resource) => resource.version,
            Self::Reported(version) => *version,
        }
    }

    pub(crate) const fn is_reported(&self) -> bool {
        matches!(self, Self::Reported(_))
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct KnownResources {
    /// A table, so that it can share its memory with a snapshot, and be compared with one quickly.
    table: ResourcesOfType,
    /// The entries of `table` that have no content.
    reported: BTreeSet<Arc<str>>,
}

impl KnownResources {
    pub(crate) fn get(&self, name: &str) -> Option<KnownResource> {
        let resource = self.table.get(name)?;
        Some(if self.is_reported(name) {
            KnownResource::Reported(resource.version)
        } else {
            KnownResource::Sent(Arc::clone(resource))
        })
    }

    /// The resource `name`, if its content is known.
    pub(crate) fn sent(&self, name: &str) -> Option<&Arc<Resource>> {
        if self.is_reported(name) {
            None
        } else {
            self.table.get(name)
        }
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.table.get(name).is_some()
    }

    pub(crate) fn version(&self, name: &str) -> Option<u64> {
        Some(self.table.get(name)?.version)
    }

    /// `name` in its shared form, if the proxy has that resource.
    pub(crate) fn shared_name(&self, name: &str) -> Option<Arc<str>> {
        Some(Arc::clone(&self.table.get(name)?.name))
    }

    pub(crate) fn is_reported(&self, name: &str) -> bool {
        self.reported.contains(name)
    }

    pub(crate) fn has_reported(&self) -> bool {
        !self.reported.is_empty()
    }

    /// All names and versions. A reported resource decodes as an empty message; only Delta clients have such.
    pub(crate) const fn all(&self) -> &ResourcesOfType {
        &self.table
    }

    pub(crate) fn insert(&mut self, name: Arc<str>, known: KnownResource) {
        match known {
            KnownResource::Sent(resource) => {
                self.reported.remove(&name);
                self.table.insert(resource);
            }
            KnownResource::Reported(version) => {
                self.reported.insert(Arc::clone(&name));
                let body = Bytes::new();
                self.table.insert(Arc::new(Resource { name, version, body }));
            }
        }
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.reported.remove(name);
        self.table.remove(name);
    }

    /// Fills in the content of the reported resources that `table` has in the same version.
    pub(crate) fn recognise(&mut self, table: &ResourcesOfType) {
        self.reported.retain(|name| match table.get(name) {
            Some(resource)
                if self
                    .table
                    .get(name)
                    .is_some_and(|known| known.version == resource.version) =>
            {
                self.table.insert(Arc::clone(resource));
                false
            }
            _ => true,
        });
    }

    /// Shares the memory and the content of `table` from now on, if it has the same names and versions.
    pub(crate) fn share(&mut self, table: &ResourcesOfType) {
        if self.has_reported() && self.table.version_info() == table.version_info() {
            self.reported.clear();
        }
        self.table.share(table);
    }
}

impl From<ResourcesOfType> for KnownResources {
    fn from(table: ResourcesOfType) -> Self {
        let reported = BTreeSet::new();
        Self { table, reported }
    }
}
