//! Finds objects by their labels, and ReferenceGrants by what they permit.

use std::hash::{BuildHasher as _, Hash};

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::label_selector::{LabelSelector, LabelSelectorOperator};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::names::{OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE};
use imbl::OrdSet;
use rustc_hash::FxBuildHasher;

/// The kinds that policies can select by any label.
const SELECTABLE: [ObjectKind; 8] = [
    ObjectKind::GatewayClass,
    ObjectKind::Gateway,
    ObjectKind::ListenerSet,
    ObjectKind::HttpRoute,
    ObjectKind::GrpcRoute,
    ObjectKind::TlsRoute,
    ObjectKind::TcpRoute,
    ObjectKind::UdpRoute,
];

/// The labels by which the Service of a fleet is found.
const SERVICE_LABELS: [&str; 3] = [OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE, OWNING_GATEWAY_CLASS];

/// The hash of something that an object is found by. Hashes can collide, so a caller checks each object that it finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SearchTerm(u64);

impl SearchTerm {
    pub(super) fn new(parts: impl Hash) -> Self {
        Self(FxBuildHasher.hash_one(parts))
    }

    fn label(kind: ObjectKind, label: &str, value: &str) -> Self {
        Self::new((kind, label, value))
    }

    /// `to_name` is empty for a grant that covers all names.
    fn grant(from_namespace: &str, to_name: &str) -> Self {
        Self::new((ObjectKind::ReferenceGrant, from_namespace, to_name))
    }
}

/// The keys of objects, by their search terms.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct ObjectIndex(OrdSet<(SearchTerm, ObjectKey)>);

impl ObjectIndex {
    /// Whether objects of `kind` can have entries.
    pub(super) fn covers(kind: ObjectKind) -> bool {
        SELECTABLE.contains(&kind) || kind == ObjectKind::Service || kind == ObjectKind::ReferenceGrant
    }

    pub(super) fn insert(&mut self, object: &AnyObject) {
        for entry in entries(object) {
            self.0.insert(entry);
        }
    }

    pub(super) fn remove(&mut self, object: &AnyObject) {
        for entry in entries(object) {
            self.0.remove(&entry);
        }
    }

    /// The ReferenceGrants in the namespace of `to` that may let objects in `from_namespace` refer to it.
    pub(super) fn grants(&self, from_namespace: &str, to: &ObjectKey) -> Vec<&ObjectKey> {
        let mut keys = Vec::new();
        for name in ["", &*to.name] {
            keys.extend(self.find(SearchTerm::grant(from_namespace, name), Some(&*to.namespace)));
        }
        keys
    }

    /// The sorted keys of the objects with the rarest label that `selector` requires. `None` if it requires no label
    /// that is indexed.
    pub(super) fn candidates(
        &self,
        kind: ObjectKind,
        namespace: Option<&str>,
        selector: &LabelSelector,
    ) -> Option<Vec<ObjectKey>> {
        let mut searches = Vec::new();
        for (label, values) in required_labels(selector) {
            if is_indexed(kind, label) {
                let terms = values.iter().map(move |value| SearchTerm::label(kind, label, value));
                searches.push((terms.flat_map(move |term| self.find(term, namespace)), Vec::new()));
            }
        }
        if searches.is_empty() {
            return None;
        }

        // All searches advance together, and the first to end has the fewest results.
        loop {
            for (rest, found) in &mut searches {
                let Some(key) = rest.next() else {
                    let mut keys: Vec<ObjectKey> = std::mem::take(found);
                    keys.sort_unstable();
                    keys.dedup();
                    return Some(keys);
                };
                found.push(ObjectKey::clone(key));
            }
        }
    }

    /// The keys under `term`, in one namespace or in all.
    fn find<'a, 'n>(
        &'a self,
        term: SearchTerm,
        namespace: Option<&'n str>,
    ) -> impl Iterator<Item = &'a ObjectKey> + use<'a, 'n> {
        let first = (term, ObjectKey::new(namespace.unwrap_or_default(), ""));
        self.0
            .range(first..)
            .take_while(move |(found, key)| *found == term && namespace.is_none_or(|name| *key.namespace == *name))
            .map(|(_, key)| key)
    }
}

/// The labels that an object needs to match `selector`, each with the values that it may have.
pub(super) fn required_labels(selector: &LabelSelector) -> Vec<(&str, &[String])> {
    let mut required = Vec::new();
    for (label, value) in &selector.match_labels {
        required.push((label.as_str(), std::slice::from_ref(value)));
    }
    for requirement in &selector.match_expressions {
        if requirement.operator == LabelSelectorOperator::In {
            required.push((requirement.key.as_str(), requirement.values.as_slice()));
        }
    }
    required
}

fn is_indexed(kind: ObjectKind, label: &str) -> bool {
    SELECTABLE.contains(&kind) || (kind == ObjectKind::Service && SERVICE_LABELS.contains(&label))
}

fn entries(object: &AnyObject) -> Vec<(SearchTerm, ObjectKey)> {
    let kind = object.row();
    let mut terms = Vec::new();
    for (label, value) in object.metadata().labels.iter() {
        if is_indexed(kind, label) {
            terms.push(SearchTerm::label(kind, label, value));
        }
    }
    if let AnyObject::ReferenceGrant(grant) = object {
        for from in &grant.spec.from {
            for to in &grant.spec.to {
                terms.push(SearchTerm::grant(
                    &from.namespace,
                    to.name.as_deref().unwrap_or_default(),
                ));
            }
        }
    }

    if terms.is_empty() {
        return Vec::new();
    }
    let key = object.key();
    terms.into_iter().map(|term| (term, key.clone())).collect()
}
