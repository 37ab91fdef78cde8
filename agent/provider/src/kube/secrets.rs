//! A state machine that decides which Secrets to fetch. Most of a cluster's Secrets are irrelevant, so only metadata is
//! watched, and data is fetched only for the Secrets that our objects refer to.

use std::collections::{BTreeSet, HashMap};

use gateway_api::kubernetes::metadata::ObjectKey;

use crate::ObjectIdentity;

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
    /// The Secrets that may have become due, or whose fetch ended, since fetches were last started.
    to_request: BTreeSet<ObjectKey>,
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
        let is_unchanged = match self.named.get(&object) {
            Some(before) => *before == names,
            None => names.is_empty(),
        };
        if is_unchanged {
            return Vec::new();
        }

        // The new references are added first, so that a Secret in both sets keeps its data.
        for key in &names {
            self.add_reference(key);
        }
        let before = if names.is_empty() {
            self.named.remove(&object)
        } else {
            self.named.insert(object, names)
        };

        let mut unreferenced = Vec::new();
        for key in before.unwrap_or_default() {
            let was_last = self.remove_reference(&key);
            if was_last && let Some(existing) = self.existing.get_mut(&key) {
                existing.read = None;
                unreferenced.push(key);
            }
        }
        unreferenced
    }

    fn add_reference(&mut self, key: &ObjectKey) {
        let count = self.references.entry(key.clone()).or_default();
        *count = count.saturating_add(1);
        self.update_due(key);
    }

    /// Removes one reference to a Secret. Returns whether it was the last.
    fn remove_reference(&mut self, key: &ObjectKey) -> bool {
        if let Some(count) = self.references.get_mut(key)
            && *count > 1
        {
            *count -= 1;
            return false;
        }
        self.references.remove(key);
        self.update_due(key);
        true
    }

    /// Notes that an object refers to these Secrets as well.
    pub(super) fn refer_also(&mut self, object: &ObjectIdentity, names: &BTreeSet<ObjectKey>) {
        let mut combined = self.named.get(object).cloned().unwrap_or_default();
        combined.extend(names.iter().cloned());
        self.refer(object.clone(), combined);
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
        for key in std::mem::take(&mut self.to_request) {
            if self.due.contains(&key)
                && let Some(existing) = self.existing.get_mut(&key)
                && existing.requested.is_none()
            {
                existing.requested = Some(existing.version.clone());
                keys.push((key, existing.version.clone()));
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
        // Ignore the result if the Secret was deleted or recreated meanwhile.
        let Some(existing) = self.existing.get_mut(key) else {
            return false;
        };
        if existing.requested.as_ref() != Some(requested) {
            return false;
        }
        existing.requested = None;
        self.to_request.insert(key.clone());

        let Some(version) = version else {
            return false;
        };
        if !self.references.contains_key(key) {
            return false;
        }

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
        if self.references.contains_key(key)
            && let Some(existing) = self.existing.get(key)
            && existing.read.as_ref() != Some(&existing.version)
        {
            self.due.insert(key.clone());
            self.to_request.insert(key.clone());
        } else {
            self.due.remove(key);
        }
    }
}
