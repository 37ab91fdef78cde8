//! What reading a cluster yields beside its objects: what couldn't be read, and what the stored statuses say.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;

use crate::reports::report::{LayerName, UnreadItem};
use crate::reports::words::list;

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
    pub(super) statuses: BTreeMap<ObjectId, Vec<StoredStatus>>,
}

/// What the running controller says about an object, or about one of its listeners or parents.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct StoredStatus {
    /// `listener https` or `infra/edge:https`; empty for the object as a whole.
    pub(super) place: String,
    /// The condition that reports an error, if any does.
    pub(super) error: Option<ErrorCondition>,
    /// Whether our own status is free of errors there; `None` if we would write none.
    pub(super) ours_is_error_free: Option<bool>,
}

/// A condition that reports an error.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ErrorCondition {
    /// The layer that it is about.
    pub(super) layer: LayerName,
    /// `ResolvedRefs=False (BackendNotFound)`.
    pub(super) condition: String,
    /// Its message.
    pub(super) message: String,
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
        match namespace {
            _ if except.contains(namespace) => None,
            _ if !kind.names().namespaced || kind == ObjectKind::Extension => Some(why.clone()),
            "" => Some(format!("{why} in all namespaces")),
            namespace => Some(format!("{why} in namespace {namespace}")),
        }
    }

    /// Why it is unknown whether an object exists.
    pub fn object(&self, kind: ObjectKind, key: &ObjectKey) -> Option<String> {
        self.objects
            .get(&(kind, key.clone()))
            .cloned()
            .unwrap_or_else(|| self.list(kind, &key.namespace))
    }

    /// The objects whose request by name failed, each with the reason.
    pub fn failed(&self) -> impl Iterator<Item = (&ObjectId, &String)> {
        self.objects.iter().filter_map(|(id, why)| Some((id, why.as_ref()?)))
    }

    /// Why some Gateways, Routes or policies may be unknown.
    pub fn of_routing(&self) -> Option<String> {
        let mut kinds = self
            .lists
            .keys()
            .filter(|kind| kind.names().group.starts_with("gateway."));
        kinds.find_map(|kind| self.list(*kind, "").filter(|_| kind.names().namespaced))
    }

    /// One of the reasons; `None` if everything was read.
    pub fn any(&self) -> Option<String> {
        let of_list = || self.lists.keys().find_map(|kind| self.list(*kind, ""));
        let of_object = || self.failed().next().map(|(_, why)| why.clone());
        self.of_routing()
            .or_else(of_object)
            .or_else(|| self.configuration.clone())
            .or_else(of_list)
    }

    /// Everything, with the objects of each kind in one entry.
    pub fn missing(&self) -> Vec<UnreadItem> {
        let missing = |what: String, why: &String| UnreadItem { what, why: why.clone() };
        let mut all: Vec<UnreadItem> = self
            .configuration
            .iter()
            .map(|why| missing("the configuration".to_owned(), why))
            .collect();
        let failed: Vec<_> = self.failed().collect();
        for of_kind in failed.chunk_by(|(one, _), (next, _)| one.0 == next.0) {
            let keys = list(of_kind.iter().map(|((_, key), _)| key.to_string()), "and");
            all.extend(
                of_kind
                    .first()
                    .map(|((kind, _), why)| missing(format!("{} {keys}", kind.names().kind), why)),
            );
        }
        for (kind, UnlistedKind { why, except }) in &self.lists {
            let what = match (kind, except.is_empty()) {
                (ObjectKind::Extension, _) => "the objects of extension servers".to_owned(),
                (kind, true) => kind.names().plural.to_owned(),
                (kind, false) => format!("{} outside of namespace {}", kind.names().plural, list(except, "and")),
            };
            all.push(missing(what, why));
        }
        all
    }
}
