//! The objects that are kept as written (policies, and objects for extension servers), indexed by their targets.

use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::labels::Labels;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::policy::target::{TargetNamespaceFrom, TargetSelectorNamespaces};
use gateway_api::raw_object::{PolicyTarget, RawId, RawKind, RawObject, TargetKind};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;

use super::index::{SearchTerm, required_labels};
use super::lookup::{LookupKey, LookupKind};

/// How many policies under one label are counted, to choose the label of another.
const MAX_COUNTED: usize = 64;

/// All objects that are kept as written.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RawObjects {
    by_id: OrdMap<RawId, Arc<RawObject>>,
    /// Indexed by the look-up for each of their targets.
    by_target: OrdMap<(LookupKey, RawId), Arc<RawObject>>,
    by_selector: SelectorIndex,
}

/// Policies by one label that each of their selectors requires: the one that had the fewest policies.
#[derive(Clone, Debug, Default)]
struct SelectorIndex(OrdMap<(SearchTerm, RawId), Arc<RawObject>>);

/// Its entries depend on the order of insertion, which makes no difference to what it finds.
impl PartialEq for SelectorIndex {
    fn eq(&self, _: &Self) -> bool {
        true
    }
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
        for target in &object.targets {
            let choices = selector_terms(target, &object.id.key.namespace);
            let rarest = choices.into_iter().min_by_key(|terms| {
                let policies = terms.iter().flat_map(|term| self.with_term(*term));
                policies.take(MAX_COUNTED).count()
            });
            for term in rarest.unwrap_or_default() {
                self.by_selector
                    .0
                    .insert((term, object.id.clone()), Arc::clone(&object));
            }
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
        for target in &object.targets {
            for term in selector_terms(target, &object.id.key.namespace).into_iter().flatten() {
                self.by_selector.0.remove(&(term, object.id.clone()));
            }
        }
    }

    /// The policies whose selectors may select an object of `kind` in `namespace` with these labels. They have no
    /// order, and may repeat. The caller checks each.
    #[doc(hidden)]
    pub fn maybe_selecting(&self, kind: TargetKind, namespace: &str, labels: &Labels) -> Vec<&Arc<RawObject>> {
        let mut policies = Vec::new();
        if self.by_selector.0.is_empty() {
            return policies;
        }
        for namespace in [Some(namespace), None] {
            policies.extend(self.with_term(selector_term(kind, namespace, None)));
            for label in labels.iter() {
                policies.extend(self.with_term(selector_term(kind, namespace, Some(label))));
            }
        }
        policies
    }

    fn with_term(&self, term: SearchTerm) -> impl Iterator<Item = &Arc<RawObject>> {
        self.by_selector
            .0
            .range((term, smallest_id())..)
            .take_while(move |((found, _), _)| *found == term)
            .map(|(_, object)| object)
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
        RawKind::named(kind).into_iter().flat_map(move |kind| {
            let first = RawId {
                kind,
                key: ObjectKey::new("", ""),
            };
            let rest = self.by_id.range(first..);
            rest.take_while(move |(id, _)| id.kind == kind)
                .map(|(_, object)| object)
        })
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
        self.by_target
            .range((lookup.clone(), smallest_id())..)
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
        // A diff of `by_target` would compare a policy once for each of its targets.
        self.changed(newer)
            .flat_map(|id| self.by_id.get(id).into_iter().chain(newer.by_id.get(id)))
            .flat_map(|object| lookups_for(object))
    }
}

fn smallest_id() -> RawId {
    RawId {
        kind: RawKind::ALL.first().copied().unwrap_or(RawKind::SecurityPolicy),
        key: ObjectKey::new("", ""),
    }
}

/// The only namespace in which a selector of a policy in `policy_namespace` selects; `None` if there may be others.
pub(super) fn selector_namespace<'n>(
    kind: TargetKind,
    namespaces: Option<&TargetSelectorNamespaces>,
    policy_namespace: &'n str,
) -> Option<&'n str> {
    let from = namespaces.and_then(|namespaces| namespaces.from);
    let stays_in_namespace = kind.is_namespaced() && matches!(from, None | Some(TargetNamespaceFrom::Same));
    stays_in_namespace.then_some(policy_namespace)
}

/// The term of the selectors that require a `label` with its value, or that require none.
fn selector_term(kind: TargetKind, namespace: Option<&str>, label: Option<(&str, &str)>) -> SearchTerm {
    SearchTerm::new((kind, namespace, label))
}

/// The lists of terms under which a selector can be indexed. An object that it selects has a term of each list.
fn selector_terms(target: &PolicyTarget, policy_namespace: &str) -> Vec<Vec<SearchTerm>> {
    let PolicyTarget::Selected {
        kind,
        labels,
        namespaces,
    } = target
    else {
        return Vec::new();
    };
    let namespace = selector_namespace(*kind, namespaces.as_ref(), policy_namespace);

    let mut choices: Vec<Vec<SearchTerm>> = Vec::new();
    for (label, values) in required_labels(labels) {
        let term = |value: &String| selector_term(*kind, namespace, Some((label, value.as_str())));
        choices.push(values.iter().map(term).collect());
    }
    if choices.is_empty() {
        choices.push(vec![selector_term(*kind, namespace, None)]);
    }
    choices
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
            let namespace = selector_namespace(*kind, namespaces.as_ref(), policy_namespace);
            LookupKey::named(LookupKind::Selecting(*kind), namespace.unwrap_or_default())
        }
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::raw_object::Document;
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

    #[test]
    fn selectors_that_share_a_label_are_found_by_their_rare_label() {
        let mut objects = RawObjects::default();
        for team in 0..100 {
            let selector = json!({"kind": "HTTPRoute", "matchLabels": {"app": "web", "team": team.to_string()}});
            let metadata = json!({"name": team.to_string(), "namespace": "shop"});
            let object = json!({"metadata": metadata, "spec": {"targetSelectors": [selector]}});
            let document = Document::deserialize(object).unwrap();
            objects.insert(Arc::new(document.into_object(RawKind::SecurityPolicy)));
        }
        let found = |objects: &RawObjects, namespace: &str| -> Vec<String> {
            let labels: Labels = [("app", "web"), ("team", "7")].into_iter().collect();
            let policies = objects.maybe_selecting(TargetKind::HttpRoute, namespace, &labels);
            policies.iter().map(|policy| policy.id.key.name.to_string()).collect()
        };
        // Both labels of the first policy were unused.
        assert_eq!(found(&objects, "shop"), ["0", "7"]);
        assert_eq!(found(&objects, "till"), [""; 0]);
        assert!(objects.remove("SecurityPolicy", &ObjectKey::new("shop", "7")));
        assert_eq!(found(&objects, "shop"), ["0"]);
    }
}
