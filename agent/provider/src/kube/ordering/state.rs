//! Decides which changes are held, and when they are released: a synchronous state machine.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::Value;

use crate::ObjectIdentity;
use crate::kube::source::WatchScope;

/// The kinds of policies that can authenticate or authorize requests.
const POLICIES: [ObjectKind; 3] = [
    ObjectKind::SecurityPolicy,
    ObjectKind::ClientTrafficPolicy,
    ObjectKind::EnvoyExtensionPolicy,
];

/// The kinds that these policies protect.
const TARGETS: [ObjectKind; 7] = [
    ObjectKind::Gateway,
    ObjectKind::ListenerSet,
    ObjectKind::HttpRoute,
    ObjectKind::GrpcRoute,
    ObjectKind::TlsRoute,
    ObjectKind::TcpRoute,
    ObjectKind::UdpRoute,
];

/// The fields that decide which policies apply to which targets, besides the names of rules and listeners.
const ATTACHING_FIELDS: [&str; 7] = [
    "/metadata/uid",
    "/metadata/labels",
    "/spec/parentRef",
    "/spec/parentRefs",
    "/spec/targetRef",
    "/spec/targetRefs",
    "/spec/targetSelectors",
];

fn is_one_of(kinds: &[ObjectKind], kind: &str) -> bool {
    kinds.iter().any(|candidate| candidate.names().kind == kind)
}

/// One version of an object, as a list of metadata identifies it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Revision {
    pub(super) uid: Box<str>,
    pub(super) generation: i64,
}

/// One version of a policy or a target, and how it is attached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Attachment {
    revision: Revision,
    fingerprint: u64,
}

impl Attachment {
    /// `None` for a kind that is neither a policy nor a target.
    pub(crate) fn read(kind: ObjectKind, object: &Value) -> Option<Self> {
        if !POLICIES.contains(&kind) && !TARGETS.contains(&kind) {
            return None;
        }
        let uid = object.pointer("/metadata/uid").and_then(Value::as_str);
        let generation = object.pointer("/metadata/generation").and_then(Value::as_i64);
        Some(Self {
            revision: Revision {
                uid: uid.unwrap_or_default().into(),
                generation: generation.unwrap_or_default(),
            },
            fingerprint: fingerprint(object),
        })
    }
}

/// A hash of everything in `object` that decides which policies apply to which targets.
fn fingerprint(object: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    for field in ATTACHING_FIELDS {
        object.pointer(field).hash(&mut hasher);
    }
    for list in ["/spec/rules", "/spec/listeners"] {
        if let Some(Value::Array(sections)) = object.pointer(list) {
            for section in sections {
                section.get("name").hash(&mut hasher);
            }
        }
    }
    hasher.finish()
}

/// What a held change waits for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Condition {
    /// Each policy that the API server has is in effect.
    PoliciesKnown,
    /// Each known target in this namespace still exists, and none remains if the namespace is being deleted.
    /// Kubernetes deletes the objects of a namespace in any order.
    TargetsExist(Arc<str>),
}

impl Condition {
    /// The part of a watch's scope that this condition is about, if any.
    pub(in crate::kube) fn narrow(&self, watched: &WatchScope) -> Option<WatchScope> {
        match self {
            Self::PoliciesKnown => Some(watched.clone()),
            Self::TargetsExist(namespace) => watched.covers(&ObjectKey::new(namespace, "")).then(|| WatchScope {
                namespace: Some(Arc::clone(namespace)),
                ..watched.clone()
            }),
        }
    }
}

/// A request for the lists that decide a condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListRequest {
    pub(crate) condition: Condition,
    /// The kinds to list.
    pub(crate) kinds: Vec<&'static str>,
    /// How many requests before this one did not meet the condition.
    pub(crate) attempt: u32,
}

/// What the API server has.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    pub(super) objects: BTreeMap<ObjectIdentity, Revision>,
    pub(super) namespace_is_terminating: bool,
}

/// The objects that wait for one condition.
#[derive(Debug, Default)]
struct Queue {
    /// Those that the lists in flight can release; `None` if there are no such lists.
    requested: Option<BTreeSet<ObjectIdentity>>,
    /// Those that changed after these lists were requested.
    next: BTreeSet<ObjectIdentity>,
    attempt: u32,
}

/// A change of an object: its new version `T`, or its deletion.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Change<T> {
    Put(T),
    Delete,
}

/// The changes that are held.
#[derive(Debug)]
pub(crate) struct Ordering<T> {
    /// Nothing is held before the first publication: a missing route would look deleted.
    started: bool,
    /// The latest version of each policy and target that the watches have delivered.
    seen: BTreeMap<ObjectIdentity, Attachment>,
    held: BTreeMap<ObjectIdentity, Change<T>>,
    queues: BTreeMap<Condition, Queue>,
    /// Whether any kind of policy is watched.
    has_policies: bool,
}

impl<T> Ordering<T> {
    pub(crate) const fn new() -> Self {
        Self {
            started: false,
            seen: BTreeMap::new(),
            held: BTreeMap::new(),
            queues: BTreeMap::new(),
            has_policies: false,
        }
    }

    pub(crate) const fn is_started(&self) -> bool {
        self.started
    }

    /// Holds changes from now on.
    pub(crate) const fn start(&mut self) {
        self.started = true;
    }

    /// Records which kinds are watched.
    pub(crate) fn plan<'a>(&mut self, mut kinds: impl Iterator<Item = &'a str>) {
        self.has_policies = kinds.any(|kind| is_one_of(&POLICIES, kind));
    }

    /// The objects of this kind with a held change.
    pub(crate) fn held_keys(&self, kind: &str) -> impl Iterator<Item = ObjectKey> {
        self.held
            .keys()
            .filter(move |(found, _)| *found == kind)
            .map(|(_, key)| key.clone())
    }

    /// Returns the new version of an object, unless it is held.
    pub(crate) fn put(&mut self, identity: ObjectIdentity, attachment: Attachment, object: T) -> Option<T> {
        let condition = self.condition_for(&identity, &attachment);
        self.seen.insert(identity.clone(), attachment);
        match condition {
            Some(condition) => self.enqueue(condition, &identity),
            // This version replaces the held one, and waits for the same condition.
            None if self.held.contains_key(&identity) => {}
            None => return Some(object),
        }
        self.held.insert(identity, Change::Put(object));
        None
    }

    /// What a new version of an object has to wait for, if anything.
    fn condition_for(&self, identity: &ObjectIdentity, attachment: &Attachment) -> Option<Condition> {
        let before = self.seen.get(identity);
        let is_attached_as_before = before.is_some_and(|before| before.fingerprint == attachment.fingerprint);
        if !self.started || is_attached_as_before {
            return None;
        }

        let (kind, key) = identity;
        if is_one_of(&TARGETS, kind) {
            return self.has_policies.then_some(Condition::PoliciesKnown);
        }
        // A new policy takes no protection away.
        if before.is_none() && !self.held.contains_key(identity) {
            return None;
        }
        Some(Condition::TargetsExist(Arc::clone(&key.namespace)))
    }

    /// Returns whether the deletion applies now.
    pub(crate) fn delete(&mut self, identity: &ObjectIdentity) -> bool {
        let namespace = &identity.1.namespace;
        if !self.started || !is_one_of(&POLICIES, identity.0) || self.targets_in(namespace).next().is_none() {
            return true;
        }
        self.seen.remove(identity);
        self.enqueue(Condition::TargetsExist(Arc::clone(namespace)), identity);
        self.held.insert(identity.clone(), Change::Delete);
        false
    }

    /// Forgets an object that is gone, and its held change.
    pub(crate) fn forget(&mut self, identity: &ObjectIdentity) {
        self.seen.remove(identity);
        if self.held.remove(identity).is_some() {
            for queue in self.queues.values_mut() {
                queue.remove(identity);
            }
        }
    }

    fn enqueue(&mut self, condition: Condition, identity: &ObjectIdentity) {
        let queue = self.queues.entry(condition).or_default();
        queue.remove(identity);
        queue.next.insert(identity.clone());
    }

    /// The lists to fetch now. Each condition has one request in flight, so a burst of changes shares its lists.
    pub(crate) fn start_due_lists(&mut self) -> Vec<ListRequest> {
        self.queues
            .retain(|_, queue| queue.requested.is_some() || !queue.next.is_empty());
        let mut requests = Vec::new();
        for (condition, queue) in &self.queues {
            if queue.requested.is_none() {
                requests.push(ListRequest {
                    condition: condition.clone(),
                    kinds: self.kinds_to_list(condition),
                    attempt: queue.attempt,
                });
            }
        }
        for queue in self.queues.values_mut() {
            if queue.requested.is_none() {
                queue.requested = Some(std::mem::take(&mut queue.next));
            }
        }
        requests
    }

    /// The kinds whose lists decide `condition`, sorted.
    fn kinds_to_list(&self, condition: &Condition) -> Vec<&'static str> {
        let kinds: BTreeSet<&'static str> = match condition {
            Condition::PoliciesKnown => POLICIES.iter().map(|kind| kind.names().kind).collect(),
            Condition::TargetsExist(namespace) => self.targets_in(namespace).map(|((kind, _), _)| *kind).collect(),
        };
        kinds.into_iter().collect()
    }

    /// Returns the changes that `listing` releases; it is `None` if a request failed. `is_waiting` says whether a
    /// policy is not in effect yet for another reason.
    pub(crate) fn finish_lists(
        &mut self,
        condition: &Condition,
        listing: Option<&Listing>,
        is_waiting: impl Fn(&ObjectIdentity) -> bool,
    ) -> Vec<(ObjectIdentity, Change<T>)> {
        let is_met = listing.is_some_and(|listing| self.is_met(condition, listing, is_waiting));
        let Some(queue) = self.queues.get_mut(condition) else {
            return Vec::new();
        };
        let requested = queue.requested.take().unwrap_or_default();
        if !is_met {
            queue.attempt = queue.attempt.saturating_add(1);
            queue.next.extend(requested);
            return Vec::new();
        }
        queue.attempt = 0;
        requested
            .iter()
            .filter_map(|identity| self.held.remove_entry(identity))
            .collect()
    }

    fn is_met(&self, condition: &Condition, listing: &Listing, is_waiting: impl Fn(&ObjectIdentity) -> bool) -> bool {
        let Listing {
            objects,
            namespace_is_terminating,
        } = listing;
        match condition {
            Condition::PoliciesKnown => objects
                .iter()
                .all(|(policy, listed)| self.has_released(policy, listed) && !is_waiting(policy)),
            Condition::TargetsExist(namespace) if *namespace_is_terminating => {
                self.targets_in(namespace).next().is_none()
            }
            Condition::TargetsExist(namespace) => self.targets_in(namespace).all(|(target, seen)| {
                let listed = objects.get(target);
                listed.is_some_and(|listed| listed.uid == seen.revision.uid)
            }),
        }
    }

    /// Whether the watch has delivered the `listed` version of an object or a later one, and it isn't held.
    fn has_released(&self, identity: &ObjectIdentity, listed: &Revision) -> bool {
        let Some(Attachment { revision: seen, .. }) = self.seen.get(identity) else {
            return false;
        };
        seen.uid == listed.uid && seen.generation >= listed.generation && !self.held.contains_key(identity)
    }

    /// The targets in `namespace` that the watches have delivered.
    fn targets_in(&self, namespace: &str) -> impl Iterator<Item = (&ObjectIdentity, &Attachment)> {
        TARGETS.iter().map(|kind| kind.names().kind).flat_map(move |kind| {
            let rest = self.seen.range((kind, ObjectKey::new(namespace, ""))..);
            rest.take_while(move |((found, key), _)| *found == kind && *key.namespace == *namespace)
        })
    }
}

impl Queue {
    fn remove(&mut self, identity: &ObjectIdentity) {
        self.next.remove(identity);
        if let Some(requested) = &mut self.requested {
            requested.remove(identity);
        }
    }
}
