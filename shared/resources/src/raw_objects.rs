//! The objects that are kept as written (policies, and objects for extension servers), indexed by their targets.

use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::policy::target::TargetNamespaceFrom;
use gateway_api::raw_object::{PolicyTarget, RawId, RawKind, RawObject};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;

use super::lookup::{LookupKey, LookupKind};

/// All objects that are kept as written.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RawObjects {
    by_id: OrdMap<RawId, Arc<RawObject>>,
    /// Indexed by the look-up for each of their targets.
    by_target: OrdMap<(LookupKey, RawId), Arc<RawObject>>,
}

impl RawObjects {
    /// Inserts `object`, replacing any with the same kind and key.
    pub(super) fn insert(&mut self, object: Arc<RawObject>) {
        if let Some(old) = self.by_id.insert(object.id.clone(), Arc::clone(&object)) {
            self.forget_targets(&old);
        }
        for lookup in lookups_for(&object) {
            self.by_target.insert((lookup, object.id.clone()), Arc::clone(&object));
        }
    }

    /// Removes the object of `kind` (as in a manifest) under `key`, and returns whether it existed.
    pub(super) fn remove(&mut self, kind: &str, key: &ObjectKey) -> bool {
        let Some(kind) = RawKind::named(kind) else {
            return false;
        };
        let Some(old) = self.by_id.remove(&RawId { kind, key: key.clone() }) else {
            return false;
        };
        self.forget_targets(&old);
        true
    }

    fn forget_targets(&mut self, object: &RawObject) {
        for lookup in lookups_for(object) {
            self.by_target.remove(&(lookup, object.id.clone()));
        }
    }

    /// The object of `kind` (as in a manifest) under `key`.
    pub fn get(&self, kind: &str, key: &ObjectKey) -> Option<&Arc<RawObject>> {
        self.by_id.get(&RawId {
            kind: RawKind::named(kind)?,
            key: key.clone(),
        })
    }

    /// The object with this identity.
    pub fn with_id(&self, id: &RawId) -> Option<&Arc<RawObject>> {
        self.by_id.get(id)
    }

    /// All of them, by kind, namespace and name.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<RawObject>> {
        self.by_id.values()
    }

    /// The objects of `kind` (as in a manifest), by namespace and name.
    pub fn of_kind<'a>(&'a self, kind: &str) -> impl Iterator<Item = &'a Arc<RawObject>> + use<'a> {
        let kind = RawKind::named(kind);
        self.iter().filter(move |object| Some(object.id.kind) == kind)
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// The policies that a look-up returns, by kind and key.
    pub fn looked_up(&self, lookup: LookupKey) -> impl Iterator<Item = &Arc<RawObject>> {
        let smallest_id = RawId {
            kind: RawKind::ALL.first().copied().unwrap_or(RawKind::SecurityPolicy),
            key: ObjectKey::new("", ""),
        };
        self.by_target
            .range((lookup.clone(), smallest_id)..)
            .take_while(move |((found, _), _)| *found == lookup)
            .map(|(_, object)| object)
    }

    /// The objects that differ between `self` and `newer`.
    pub fn changed<'a>(&'a self, newer: &'a Self) -> impl Iterator<Item = &'a RawId> {
        self.by_id.diff(&newer.by_id).map(|item| match item {
            DiffItem::Add(id, _) | DiffItem::Remove(id, _) | DiffItem::Update { new: (id, _), .. } => id,
        })
    }

    /// The look-ups whose result differs between `self` and `newer`.
    pub(super) fn changed_lookups<'a>(&'a self, newer: &'a Self) -> impl Iterator<Item = LookupKey> {
        self.by_target.diff(&newer.by_target).map(|item| match item {
            DiffItem::Add((lookup, _), _)
            | DiffItem::Remove((lookup, _), _)
            | DiffItem::Update {
                new: ((lookup, _), _), ..
            } => lookup.clone(),
        })
    }
}

/// The look-ups that return this policy.
fn lookups_for(object: &RawObject) -> impl Iterator<Item = LookupKey> {
    let RawId { kind, key } = &object.id;
    // Routes and listeners refer to an object of an extension server's kind by its key.
    let by_key = if *kind == RawKind::Extension {
        Some(LookupKey::new(LookupKind::Object(ObjectKind::Extension), key.clone()))
    } else {
        None
    };
    let by_target = object
        .targets
        .iter()
        .map(|target| lookup_for_target(target, &key.namespace));
    by_key.into_iter().chain(by_target)
}

/// The look-up that returns the policies in `policy_namespace` that have this target.
fn lookup_for_target(target: &PolicyTarget, policy_namespace: &Arc<str>) -> LookupKey {
    match target {
        PolicyTarget::Named { kind, name, section: _ } => {
            let namespace = if kind.is_namespaced() {
                Arc::clone(policy_namespace)
            } else {
                Arc::from("")
            };
            let key = ObjectKey {
                namespace,
                name: Arc::clone(name),
            };
            LookupKey::new(LookupKind::AttachedTo(*kind), key)
        }
        PolicyTarget::Selected {
            kind,
            labels: _,
            namespaces,
        } => {
            let from = namespaces.as_ref().and_then(|namespaces| namespaces.from);
            let stays_in_namespace = kind.is_namespaced() && matches!(from, None | Some(TargetNamespaceFrom::Same));
            let namespace: &str = if stays_in_namespace { policy_namespace } else { "" };
            LookupKey::named(LookupKind::Selecting(*kind), namespace)
        }
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::raw_object::{Document, TargetKind};
    use serde::Deserialize as _;
    use serde_json::json;

    use super::*;

    fn policy(target: &str) -> Arc<RawObject> {
        let target = json!({"kind": "HTTPRoute", "name": target});
        let object = json!({"metadata": {"name": "p", "namespace": "shop"}, "spec": {"targetRefs": [target]}});
        Arc::new(
            Document::deserialize(object)
                .unwrap()
                .into_object(RawKind::SecurityPolicy),
        )
    }

    #[test]
    fn retargeted_policy_is_removed_from_the_index_of_its_old_target() {
        let lookup = |name| {
            LookupKey::new(
                LookupKind::AttachedTo(TargetKind::HttpRoute),
                ObjectKey::new("shop", name),
            )
        };
        let mut objects = RawObjects::default();
        objects.insert(policy("a"));
        let before = objects.clone();
        objects.insert(policy("b"));
        let attached = |name| objects.looked_up(lookup(name)).count();
        assert_eq!((attached("a"), attached("b"), objects.len()), (0, 1, 1));
        let changed: Vec<LookupKey> = before.changed_lookups(&objects).collect();
        assert_eq!(changed, [lookup("a"), lookup("b")]);
        assert!(objects.remove("SecurityPolicy", &ObjectKey::new("shop", "p")));
        assert_eq!(objects, RawObjects::default());
    }
}
