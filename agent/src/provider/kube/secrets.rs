//! A state machine that decides which Secrets to fetch. Most of a cluster's Secrets are irrelevant, so only metadata is
//! watched, and data is fetched only for the Secrets that our objects refer to.

use std::collections::{BTreeSet, HashMap};

use gateway_shared::api::kubernetes::metadata::ObjectKey;

use crate::provider::Identity;

/// An object's `resourceVersion`.
pub(super) type Version = Box<str>;

/// Which Secrets exist, which objects refer to them, and which were fetched.
#[derive(Debug, Default)]
pub(super) struct Secrets {
    /// The Secrets each object refers to; objects without references are omitted.
    named: HashMap<Identity, BTreeSet<ObjectKey>>,
    /// The reference count of each Secret, whether it exists or not.
    references: HashMap<ObjectKey, usize>,
    /// The Secrets that exist.
    existing: HashMap<ObjectKey, Existing>,
    /// The Secrets whose latest version has to be fetched.
    due: BTreeSet<ObjectKey>,
}

/// What is known of a Secret.
#[derive(Debug)]
struct Existing {
    /// Its latest version.
    version: Version,
    /// The version whose content we have.
    read: Option<Version>,
    /// The version that is being read.
    asked: Option<Version>,
}

impl Secrets {
    /// Sets the Secrets an object refers to. Returns the existing Secrets that are no longer referenced at all.
    pub(super) fn refer(&mut self, object: Identity, names: BTreeSet<ObjectKey>) -> Vec<ObjectKey> {
        if self.named.get(&object).map_or(names.is_empty(), |before| *before == names) {
            return Vec::new();
        }
        for key in &names {
            let count = self.references.entry(key.clone()).or_default();
            *count = count.saturating_add(1);
            self.look(key);
        }
        let before = if names.is_empty() { self.named.remove(&object) } else { self.named.insert(object, names) };
        let mut forsaken = Vec::new();
        for key in before.into_iter().flatten() {
            if let Some(count) = self.references.get_mut(&key) {
                *count = count.saturating_sub(1);
                if *count > 0 {
                    continue;
                }
            }
            self.references.remove(&key);
            self.look(&key);
            if let Some(existing) = self.existing.get_mut(&key) {
                existing.read = None;
                forsaken.push(key);
            }
        }
        forsaken
    }

    /// Notes that an object refers to these Secrets as well.
    pub(super) fn refer_also(&mut self, object: &Identity, names: &BTreeSet<ObjectKey>) {
        let before = self.named.get(object).into_iter().flatten();
        let all = before.chain(names).cloned().collect();
        self.refer(object.clone(), all);
    }

    /// Records that a Secret exists at this version. Returns whether it is referenced, so that its data is or will be
    /// fetched.
    pub(super) fn exists(&mut self, key: &ObjectKey, version: Version) -> bool {
        let existing = self.existing.entry(key.clone()).or_insert_with(|| Existing {
            version: Version::default(),
            read: None,
            asked: None,
        });
        existing.version = version;
        self.look(key);
        self.references.contains_key(key)
    }

    /// A Secret is gone.
    pub(super) fn gone(&mut self, key: &ObjectKey) {
        self.existing.remove(key);
        self.due.remove(key);
    }

    /// The Secrets to fetch now, each with its latest known version, except those already being fetched.
    pub(super) fn ask(&mut self) -> Vec<(ObjectKey, Version)> {
        let mut keys = Vec::new();
        for key in &self.due {
            if let Some(existing) = self.existing.get_mut(key).filter(|existing| existing.asked.is_none()) {
                existing.asked = Some(existing.version.clone());
                keys.push((key.clone(), existing.version.clone()));
            }
        }
        keys
    }

    /// Records the result of a fetch started at version `asked`: the `version` it returned, or `None`. Returns whether
    /// to use the data.
    pub(super) fn was_read(&mut self, key: &ObjectKey, asked: &Version, version: Option<Version>) -> bool {
        // Ignore the result if the Secret was deleted and recreated meanwhile.
        let existing = self.existing.get_mut(key).filter(|existing| existing.asked.as_ref() == Some(asked));
        let Some(existing) = existing else { return false };
        existing.asked = None;
        let Some(version) = version.filter(|_| self.references.contains_key(key)) else { return false };
        // The result may be newer than the watch. If the watch advanced meanwhile it may be older, and is fetched
        // again.
        if existing.version == *asked {
            existing.version.clone_from(&version);
        }
        existing.read = Some(version);
        self.look(key);
        true
    }

    /// Whether each of these Secrets was fetched or doesn't exist. One that isn't fetched yet is unknown, not missing.
    pub(super) fn are_read(&self, names: &BTreeSet<ObjectKey>) -> bool {
        names.iter().all(|key| self.existing.get(key).is_none_or(|existing| existing.read.is_some()))
    }

    /// Whether a referenced Secret exists and hasn't been fetched yet.
    pub(super) fn any_unread(&self) -> bool {
        self.due.iter().any(|key| self.existing.get(key).is_some_and(|existing| existing.read.is_none()))
    }

    /// The Secrets that exist.
    pub(super) fn keys(&self) -> impl Iterator<Item = &ObjectKey> {
        self.existing.keys()
    }

    /// Updates whether a Secret is due to be fetched.
    fn look(&mut self, key: &ObjectKey) {
        let existing = self.existing.get(key).filter(|_| self.references.contains_key(key));
        if existing.is_some_and(|existing| existing.read.as_ref() != Some(&existing.version)) {
            self.due.insert(key.clone());
        } else {
            self.due.remove(key);
        }
    }
}
