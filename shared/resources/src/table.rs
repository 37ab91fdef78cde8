//! All objects of one kind, by key. A persistent map, so cloning is free and a diff takes time proportional to the
//! changes.

use std::sync::Arc;

use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;

/// All objects of one kind.
#[derive(Clone, Debug, PartialEq)]
pub struct Kind<T> {
    by_key: OrdMap<ObjectKey, PointerFirstEq<T>>,
}

/// An object that is compared by pointer first, because a map diff also compares the unchanged neighbours of a change.
#[derive(Debug)]
pub(super) struct PointerFirstEq<T>(pub(super) Arc<T>);

impl<T> Clone for PointerFirstEq<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T: PartialEq> PartialEq for PointerFirstEq<T> {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0 == other.0
    }
}

/// One key under which two versions hold different objects.
#[derive(Clone, Copy, Debug)]
pub struct TableChange<'a, T> {
    /// The key.
    pub key: &'a ObjectKey,
    /// The older object.
    pub old: Option<&'a Arc<T>>,
    /// The newer object.
    pub new: Option<&'a Arc<T>>,
}

impl<T> Default for Kind<T> {
    fn default() -> Self {
        Self { by_key: OrdMap::new() }
    }
}

impl<T: Object + PartialEq> Kind<T> {
    /// Inserts `object`, replacing any with the same key.
    pub fn insert(&mut self, object: Arc<T>) {
        self.by_key.insert(object.key(), PointerFirstEq(object));
    }

    /// Takes the object with this key out and returns it.
    pub fn remove(&mut self, key: &ObjectKey) -> Option<Arc<T>> {
        self.by_key.remove(key).map(|object| object.0)
    }

    /// The object with this key.
    pub fn get(&self, key: &ObjectKey) -> Option<&Arc<T>> {
        self.by_key.get(key).map(|object| &object.0)
    }

    /// All objects, by namespace and name.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<T>> {
        self.by_key.values().map(|object| &object.0)
    }

    /// All keys, in order.
    pub fn keys(&self) -> impl Iterator<Item = &ObjectKey> {
        self.by_key.keys()
    }

    /// All objects of one namespace, by name.
    pub fn in_namespace<'a, 'n>(&'a self, namespace: &'n str) -> impl Iterator<Item = &'a Arc<T>> + use<'a, 'n, T> {
        self.by_key
            .range(ObjectKey::new(namespace, "")..)
            .take_while(move |(key, _)| &*key.namespace == namespace)
            .map(|(_, object)| &object.0)
    }

    /// All objects from the oldest to the youngest, then by namespace and name: the canonical order.
    pub fn by_age(&self) -> Vec<&Arc<T>> {
        let mut objects: Vec<&Arc<T>> = self.iter().collect();
        // Keys are unique and already in order, so a stable sort by age alone gives the canonical order.
        objects.sort_by_key(|object| object.metadata().creation_timestamp);
        objects
    }

    /// How many objects there are.
    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.by_key.is_empty()
    }

    /// The differences between `self` and `newer`. Takes time proportional to the diff.
    pub fn changes<'a>(&'a self, newer: &'a Self) -> impl Iterator<Item = TableChange<'a, T>> {
        self.by_key.diff(&newer.by_key).map(|item| match item {
            DiffItem::Add(key, new) => TableChange {
                key,
                old: None,
                new: Some(&new.0),
            },
            DiffItem::Update {
                old: (_, old),
                new: (key, new),
            } => TableChange {
                key,
                old: Some(&old.0),
                new: Some(&new.0),
            },
            DiffItem::Remove(key, old) => TableChange {
                key,
                old: Some(&old.0),
                new: None,
            },
        })
    }

    /// Whether one is a clone of the other, and neither was modified since.
    pub(super) fn is_shared_with(&self, other: &Self) -> bool {
        self.by_key.ptr_eq(&other.by_key)
    }
}
