//! A state machine that decides which Secrets to fetch. Most of a cluster's Secrets are irrelevant, so only metadata is
//! watched, and data is fetched only for the Secrets that our objects refer to.

use std::collections::{BTreeSet, HashMap};

use gateway_shared::api::kubernetes::metadata::ObjectKey;

use crate::provider::ObjectIdentity;

/// An object's `resourceVersion`.
pub(super) type ResourceVersion = Box<str>;

/// Which Secrets exist, which objects refer to them, and which were fetched.
#[derive(Debug, Default)]
pub(super) struct SecretTracker {
    /// The Secrets each object refers to; objects without references are omitted.
    named: HashMap<ObjectIdentity, BTreeSet<ObjectKey>>,
    /// The reference count of each Secret, whether it exists or not.
    references: HashMap<ObjectKey, usize>,
    /// The Secrets that exist.
    existing: HashMap<ObjectKey, SecretState>,
    /// The Secrets whose latest version has to be fetched.
    due: BTreeSet<ObjectKey>,
}

/// What is known of a Secret.
#[derive(Debug)]
struct SecretState {
    /// Its latest version.
    version: ResourceVersion,
    /// The version whose content we have.
    read: Option<ResourceVersion>,
    /// The version that is being read.
    requested: Option<ResourceVersion>,
}

impl SecretTracker {
    /// Sets the Secrets an object refers to. Returns the existing Secrets that are no longer referenced at all.
    pub(super) fn refer(&mut self, object: ObjectIdentity, names: BTreeSet<ObjectKey>) -> Vec<ObjectKey> {
        if self
            .named
            .get(&object)
            .map_or(names.is_empty(), |before| *before == names)
        {
            return Vec::new();
        }
        for key in &names {
            let count = self.references.entry(key.clone()).or_default();
            *count = count.saturating_add(1);
            self.update_due(key);
        }
        let before = if names.is_empty() {
            self.named.remove(&object)
        } else {
            self.named.insert(object, names)
        };
        let mut unreferenced = Vec::new();
        for key in before.into_iter().flatten() {
            if let Some(count) = self.references.get_mut(&key) {
                *count = count.saturating_sub(1);
                if *count > 0 {
                    continue;
                }
            }
            self.references.remove(&key);
            self.update_due(&key);
            if let Some(existing) = self.existing.get_mut(&key) {
                existing.read = None;
                unreferenced.push(key);
            }
        }
        unreferenced
    }

    /// Notes that an object refers to these Secrets as well.
    pub(super) fn refer_also(&mut self, object: &ObjectIdentity, names: &BTreeSet<ObjectKey>) {
        let before = self.named.get(object).into_iter().flatten();
        let all = before.chain(names).cloned().collect();
        self.refer(object.clone(), all);
    }

    /// Records that a Secret exists at this version. Returns whether it is referenced, so that its data is or will be
    /// fetched.
    pub(super) fn exists(&mut self, key: &ObjectKey, version: ResourceVersion) -> bool {
        let existing = self.existing.entry(key.clone()).or_insert_with(|| SecretState {
            version: ResourceVersion::default(),
            read: None,
            requested: None,
        });
        existing.version = version;
        self.update_due(key);
        self.references.contains_key(key)
    }

    /// A Secret is gone.
    pub(super) fn remove(&mut self, key: &ObjectKey) {
        self.existing.remove(key);
        self.due.remove(key);
    }

    /// The Secrets to fetch now, each with its latest known version, except those already being fetched.
    pub(super) fn start_due_reads(&mut self) -> Vec<(ObjectKey, ResourceVersion)> {
        let mut keys = Vec::new();
        for key in &self.due {
            if let Some(existing) = self
                .existing
                .get_mut(key)
                .filter(|existing| existing.requested.is_none())
            {
                existing.requested = Some(existing.version.clone());
                keys.push((key.clone(), existing.version.clone()));
            }
        }
        keys
    }

    /// Records the result of a fetch started at version `requested`: the `version` it returned, or `None`. Returns
    /// whether to use the data.
    pub(super) fn finish_read(
        &mut self,
        key: &ObjectKey,
        requested: &ResourceVersion,
        version: Option<ResourceVersion>,
    ) -> bool {
        // Ignore the result if the Secret was deleted and recreated meanwhile.
        let existing = self
            .existing
            .get_mut(key)
            .filter(|existing| existing.requested.as_ref() == Some(requested));
        let Some(existing) = existing else { return false };
        existing.requested = None;
        let Some(version) = version.filter(|_| self.references.contains_key(key)) else {
            return false;
        };
        // The result may be newer than the watch. If the watch advanced meanwhile it may be older, and is fetched
        // again.
        if existing.version == *requested {
            existing.version.clone_from(&version);
        }
        existing.read = Some(version);
        self.update_due(key);
        true
    }

    /// Whether each of these Secrets was fetched or doesn't exist. One that isn't fetched yet is unknown, not missing.
    pub(super) fn are_read(&self, names: &BTreeSet<ObjectKey>) -> bool {
        names
            .iter()
            .all(|key| self.existing.get(key).is_none_or(|existing| existing.read.is_some()))
    }

    /// Whether a referenced Secret exists and hasn't been fetched yet.
    pub(super) fn any_unread(&self) -> bool {
        self.due
            .iter()
            .any(|key| self.existing.get(key).is_some_and(|existing| existing.read.is_none()))
    }

    /// The Secrets that exist.
    pub(super) fn keys(&self) -> impl Iterator<Item = &ObjectKey> {
        self.existing.keys()
    }

    /// Updates whether a Secret is due to be fetched.
    fn update_due(&mut self, key: &ObjectKey) {
        let existing = self.existing.get(key).filter(|_| self.references.contains_key(key));
        if existing.is_some_and(|existing| existing.read.as_ref() != Some(&existing.version)) {
            self.due.insert(key.clone());
        } else {
            self.due.remove(key);
        }
    }
}
