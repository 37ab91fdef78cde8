//! What reading a cluster yields beside its objects: what couldn't be read, and what the stored statuses say.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::report::{LayerName, UnreadItem};
use gateway_findings::words::list;

/// The kind and key of an object.
pub type ObjectId = (ObjectKind, ObjectKey);

/// What is known about a cluster beside its objects.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterRead {
    /// What couldn't be read.
    pub unread: UnreadObjects,
    /// The placeholders for unread objects, so that others can be translated. No answer shows
    /// their content.
    pub stand_ins: BTreeSet<ObjectId>,
    /// The stored statuses that describe the current generation of their objects.
    pub statuses: BTreeMap<ObjectId, Vec<StoredStatus>>,
}

/// What the running controller says about an object, or about one of its listeners or parents.
#[derive(Clone, Debug, PartialEq)]
pub struct StoredStatus {
    /// `listener https` or `infra/edge:https`; empty for the object as a whole.
    pub place: String,
    /// The condition that reports an error, if any does.
    pub error: Option<ErrorCondition>,
    /// Whether our own status is free of errors there; `None` if we would write none.
    pub ours_is_error_free: Option<bool>,
}

/// A condition that reports an error.
#[derive(Clone, Debug, PartialEq)]
pub struct ErrorCondition {
    /// The layer that it is about.
    pub layer: LayerName,
    /// `ResolvedRefs=False (BackendNotFound)`.
    pub condition: String,
    /// Its message.
    pub message: String,
}

/// What couldn't be read. Reasons are worded to follow `unknown, because`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnreadObjects {
    /// Why the control plane's configuration is unknown.
    pub configuration: Option<String>,
    /// The kinds that couldn't be listed in all namespaces.
    pub lists: BTreeMap<ObjectKind, UnlistedKind>,
    /// The objects that were requested by name, each with why that failed; `None` if it exists or is known not to.
    pub objects: BTreeMap<ObjectId, Option<String>>,
}

/// A kind that couldn't be listed in all namespaces.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnlistedKind {
    /// Why not.
    pub why: String,
    /// The namespaces in which it could be listed.
    pub except: BTreeSet<String>,
}

impl UnreadObjects {
    /// Why the objects of `kind` in `namespace`, or in all namespaces if that is empty, are unknown.
    pub fn list(&self, kind: ObjectKind, namespace: &str) -> Option<String> {
        let UnlistedKind { why, except } = self.lists.get(&kind)?;
        if except.contains(namespace) {
            None
        } else if !kind.names().namespaced || kind == ObjectKind::Extension {
            Some(why.clone())
        } else if namespace.is_empty() {
            Some(format!("{why} in all namespaces"))
        } else {
            Some(format!("{why} in namespace {namespace}"))
        }
    }

    /// Why it is unknown whether an object exists.
    pub fn object(&self, kind: ObjectKind, key: &ObjectKey) -> Option<String> {
        match self.objects.get(&(kind, key.clone())) {
            Some(why_request_failed) => why_request_failed.clone(),
            None => self.list(kind, &key.namespace),
        }
    }

    /// The objects whose request by name failed, each with the reason.
    pub fn failed(&self) -> impl Iterator<Item = (&ObjectId, &String)> {
        self.objects.iter().filter_map(|(id, why)| Some((id, why.as_ref()?)))
    }

    /// Why some Gateways, Routes or policies may be unknown.
    pub fn of_routing(&self) -> Option<String> {
        let is_routing_kind = |kind: &ObjectKind| kind.names().namespaced && kind.names().group.starts_with("gateway.");
        let mut kinds = self.lists.keys().copied().filter(is_routing_kind);
        kinds.find_map(|kind| self.list(kind, ""))
    }

    /// One of the reasons; `None` if everything was read.
    pub fn any(&self) -> Option<String> {
        if let Some(why) = self.of_routing() {
            return Some(why);
        }
        if let Some((_, why)) = self.failed().next() {
            return Some(why.clone());
        }
        if let Some(why) = &self.configuration {
            return Some(why.clone());
        }
        self.lists.keys().find_map(|kind| self.list(*kind, ""))
    }

    /// Everything, with the objects of each kind in one entry.
    pub fn missing(&self) -> Vec<UnreadItem> {
        let mut items = Vec::new();
        if let Some(why) = &self.configuration {
            items.push(UnreadItem {
                what: "the configuration".to_owned(),
                why: why.clone(),
            });
        }
        items.extend(self.failed_by_kind());

        for (kind, UnlistedKind { why, except }) in &self.lists {
            let plural = kind.names().plural;
            let what = if *kind == ObjectKind::Extension {
                "the objects of extension servers".to_owned()
            } else if except.is_empty() {
                plural.to_owned()
            } else {
                format!("{plural} outside of namespace {}", list(except, "and"))
            };
            items.push(UnreadItem { what, why: why.clone() });
        }
        items
    }

    /// One entry for the failed requests of each kind, with the reason of the first.
    fn failed_by_kind(&self) -> Vec<UnreadItem> {
        let mut by_kind: BTreeMap<ObjectKind, (Vec<String>, &String)> = BTreeMap::new();
        for ((kind, key), why) in self.failed() {
            let (keys, _first_reason) = by_kind.entry(*kind).or_insert((Vec::new(), why));
            keys.push(key.to_string());
        }

        let mut items = Vec::new();
        for (kind, (keys, why)) in by_kind {
            let what = format!("{} {}", kind.names().kind, list(keys, "and"));
            items.push(UnreadItem { what, why: why.clone() });
        }
        items
    }
}
