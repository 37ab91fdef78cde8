//! A cache of the parts of objects that translation doesn't read: `resourceVersion` and current status.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard, Weak};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::status::generations::ObservedGenerations;
use serde_json::Value;
use tokio::sync::Notify;

use crate::ObjectIdentity;

/// The watched objects' current statuses in the cluster. The status writer compares with them, and finds other
/// controllers' entries in them. Clones share the same cache.
///
/// It holds only kinds whose status we write (see the registry). A status change updates only this cache: it causes no
/// new set of objects and no translation. The watches lag behind the API server, so an object that isn't here may still
/// exist. Query the API server before treating one as gone, and reread the object when a write conflicts.
#[derive(Clone, Debug, Default)]
pub struct StatusCache(Arc<RwLock<Objects>>);

#[derive(Debug, Default)]
struct Objects {
    by_kind: HashMap<&'static str, HashMap<ObjectKey, CachedStatus>>,
    /// The version each kind is watched in.
    versions: HashMap<&'static str, &'static str>,
    /// The version and plural of extension servers' kinds, by the prefix of their objects' keys.
    extensions: HashMap<&'static str, (&'static str, &'static str)>,
    /// The subscribers to changes.
    listeners: Vec<Weak<ChangedObjects>>,
}

/// The objects whose status changed since the subscriber last took them.
#[derive(Debug, Default)]
struct ChangedObjects {
    objects: Mutex<HashSet<ObjectIdentity>>,
    more: Notify,
}

/// A subscription to status changes, whoever made them.
#[derive(Debug)]
pub struct StatusChanges(Arc<ChangedObjects>);

impl StatusChanges {
    /// Waits for changed objects and takes them: each object once, however often it changed.
    pub async fn next(&mut self) -> HashSet<ObjectIdentity> {
        loop {
            let more = self.0.more.notified();
            let objects = std::mem::take(&mut *self.0.objects.lock().unwrap_or_else(PoisonError::into_inner));
            if !objects.is_empty() {
                return objects;
            }
            more.await;
        }
    }
}

/// One object as our watches saw it last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CachedStatus {
    /// Its `resourceVersion`.
    pub resource_version: Box<str>,
    /// Its status as JSON text, which takes a tenth of the memory of a parsed value;
    /// empty where it has none. [`CachedStatus::status`] reads it.
    status: Box<[u8]>,
}

impl CachedStatus {
    /// An object of this version and with this status.
    pub fn new(resource_version: &str, status: Option<&Value>) -> Self {
        // A JSON value always serializes.
        let status = status
            .and_then(|status| serde_json::to_vec(status).ok())
            .unwrap_or_default();
        Self {
            resource_version: resource_version.into(),
            status: status.into(),
        }
    }

    /// The status; `None` where the object has none.
    pub fn status(&self) -> Option<Value> {
        // Only the empty text of an object without a status doesn't parse.
        serde_json::from_slice(&self.status).ok()
    }

    /// The latest generation that `controller` has observed; `None` if the status doesn't show one.
    pub fn observed_by(&self, controller: &str) -> Option<i64> {
        serde_json::from_slice::<ObservedGenerations>(&self.status)
            .ok()?
            .by(controller)
    }
}

impl StatusCache {
    fn read(&self) -> RwLockReadGuard<'_, Objects> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Objects> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
    /// The object of `kind` (as in a manifest) under `key`; `None` if our watches don't know it.
    pub fn get(&self, kind: &str, key: &ObjectKey) -> Option<CachedStatus> {
        self.read().by_kind.get(kind)?.get(key).cloned()
    }

    /// The status the object has now; `None` if it has none, or our watches don't know the object.
    pub fn status(&self, kind: &str, key: &ObjectKey) -> Option<Value> {
        self.get(kind, key)?.status()
    }

    /// Whether our watches know the object.
    pub fn exists(&self, kind: &str, key: &ObjectKey) -> bool {
        let objects = self.read();
        objects.by_kind.get(kind).is_some_and(|kind| kind.contains_key(key))
    }

    /// The version in which objects of `kind` are watched, which is one in which they can be written; `None` if they
    /// aren't watched.
    pub fn version(&self, kind: &str) -> Option<&'static str> {
        self.read().versions.get(kind).copied()
    }

    /// Notes that objects of `kind` are watched in `version`. Tests of readers use it, too.
    pub fn watched_in(&self, kind: &'static str, version: &'static str) {
        self.write().versions.insert(kind, version);
    }

    /// The version and plural for writing an object of an extension server's kind; `None` if the kind isn't watched.
    pub fn extension(&self, key: &ObjectKey) -> Option<(&'static str, &'static str)> {
        let objects = self.read();
        objects
            .extensions
            .iter()
            .find(|(prefix, _)| key.name.starts_with(**prefix))
            .map(|(_, names)| *names)
    }

    /// Records the version and plural in which an extension server's kind is watched.
    pub fn extension_watched_in(&self, prefix: &'static str, version: &'static str, plural: &'static str) {
        let mut objects = self.write();
        objects.extensions.insert(prefix, (version, plural));
    }

    /// Subscribes to all status changes from now on.
    pub fn changes(&self) -> StatusChanges {
        let changed = Arc::<ChangedObjects>::default();
        let mut objects = self.write();
        objects.listeners.retain(|listener| listener.strong_count() > 0);
        objects.listeners.push(Arc::downgrade(&changed));
        StatusChanges(changed)
    }

    /// Stores an object's current version and status. Tests of readers use it, too.
    pub fn put(&self, kind: &'static str, key: ObjectKey, object: CachedStatus) {
        let mut objects = self.write();
        let of_kind = objects.by_kind.entry(kind).or_default();
        // A new object counts as a change. If it replaces an equal one, no translation reports it.
        let same = of_kind.get(&key).is_some_and(|known| known.status == object.status);
        of_kind.insert(key.clone(), object);
        if same {
            return;
        }
        for listener in objects.listeners.iter().filter_map(Weak::upgrade) {
            listener
                .objects
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .insert((kind, key.clone()));
            listener.more.notify_one();
        }
    }

    /// Forgets an object that is gone.
    pub fn remove(&self, kind: &str, key: &ObjectKey) {
        if let Some(kind) = self.write().by_kind.get_mut(kind) {
            kind.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn status_cache_clones_share_updates_and_removals() {
        let cache = StatusCache::default();
        let key = ObjectKey::new("shop", "cart");
        let reader = cache.clone();
        assert!(!reader.exists("HTTPRoute", &key));
        let status = json!({"parents": [{"controllerName": "other"}]});
        cache.put("HTTPRoute", key.clone(), CachedStatus::new("7", Some(&status)));
        assert_eq!(reader.status("HTTPRoute", &key), Some(status));
        cache.put("HTTPRoute", key.clone(), CachedStatus::new("8", None));
        assert_eq!(
            reader.get("HTTPRoute", &key).map(|cached| cached.resource_version),
            Some("8".into())
        );
        assert_eq!(reader.status("HTTPRoute", &key), None);
        cache.remove("HTTPRoute", &key);
        assert!(!reader.exists("HTTPRoute", &key));
    }

    #[tokio::test]
    async fn an_object_that_is_recreated_without_a_status_is_reported() {
        let cache = StatusCache::default();
        let key = ObjectKey::new("shop", "cart");
        cache.put(
            "HTTPRoute",
            key.clone(),
            CachedStatus::new("1", Some(&json!({"parents": []}))),
        );
        let mut changes = cache.changes();
        cache.remove("HTTPRoute", &key);
        cache.put("HTTPRoute", key.clone(), CachedStatus::new("3", None));
        cache.put("Gateway", key.clone(), CachedStatus::new("4", Some(&json!({}))));
        assert_eq!(
            changes.next().await,
            [("HTTPRoute", key.clone()), ("Gateway", key)].into()
        );
    }

    #[tokio::test]
    async fn subscriber_gets_status_changes_once_and_no_version_changes() {
        let cache = StatusCache::default();
        let key = ObjectKey::new("shop", "cart");
        cache.put("HTTPRoute", key.clone(), CachedStatus::new("1", None));
        let mut changes = cache.changes();
        cache.put("HTTPRoute", key.clone(), CachedStatus::new("2", None));
        for version in ["3", "4"] {
            cache.put(
                "Gateway",
                key.clone(),
                CachedStatus::new(version, Some(&json!({ "n": version }))),
            );
        }
        assert_eq!(changes.next().await, [("Gateway", key.clone())].into());
        cache.put("HTTPRoute", key.clone(), CachedStatus::new("5", Some(&json!({}))));
        assert_eq!(changes.next().await, [("HTTPRoute", key)].into());
    }
}
