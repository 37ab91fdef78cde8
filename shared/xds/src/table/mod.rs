//! What one fleet is served: encoded resources by type and name, each with the hash of its content.
//!
//! A [`XdsResources`] is persistent: a copy shares everything that did not change, and two versions of a table are compared
//! in time proportional to their difference.

pub(super) mod cache;
pub(super) mod changes;
pub(super) mod fragment;
pub(super) mod hashed_name;
pub(super) mod layer4;
pub(super) mod listeners;
pub(super) mod metadata_scope;
pub(super) mod ports;
pub(super) mod registry;
pub(super) mod resources;
pub mod route_configuration;
pub(super) mod shared_clusters;
pub(super) mod slot_plan;
pub(super) mod slots;
pub(super) mod virtual_hosts;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use gateway_api::kubernetes::metadata::ObjectKey;
use hashed_name::{HASH_MARK, UsualName};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use metadata_scope::MetadataScope;
use serde::{Deserialize, Serialize};
use slot_plan::{SlotInputs, SlotPlan};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// The kinds of resource a fleet is served, in the order they are pushed (make before break: what is referred to first).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ResourceType {
    /// `envoy.config.cluster.v3.Cluster` (CDS).
    Cluster,
    /// `envoy.config.endpoint.v3.ClusterLoadAssignment` (EDS).
    Endpoints,
    /// `envoy.extensions.transport_sockets.tls.v3.Secret` (SDS).
    Secret,
    /// `envoy.config.listener.v3.Listener` (LDS).
    Listener,
    /// `envoy.config.route.v3.RouteConfiguration` (RDS).
    Route,
    /// `envoy.service.runtime.v3.Runtime` (RTDS).
    Runtime,
}

impl ResourceType {
    /// Every type, in push order.
    pub const ALL: [Self; 6] = [
        Self::Cluster,
        Self::Endpoints,
        Self::Secret,
        Self::Listener,
        Self::Route,
        Self::Runtime,
    ];

    /// The type URL on the wire.
    pub const fn type_url(self) -> &'static str {
        match self {
            Self::Cluster => "type.googleapis.com/envoy.config.cluster.v3.Cluster",
            Self::Endpoints => "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
            Self::Secret => "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret",
            Self::Listener => "type.googleapis.com/envoy.config.listener.v3.Listener",
            Self::Route => "type.googleapis.com/envoy.config.route.v3.RouteConfiguration",
            Self::Runtime => "type.googleapis.com/envoy.service.runtime.v3.Runtime",
        }
    }

    /// The name of the message.
    pub fn message(self) -> &'static str {
        self.type_url().strip_prefix("type.googleapis.com/").unwrap_or_default()
    }

    /// The type with this URL, if it is one we serve.
    pub fn from_type_url(url: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.type_url() == url)
    }

    /// Its human-readable name.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::Endpoints => "endpoints",
            Self::Secret => "secret",
            Self::Listener => "listener",
            Self::Route => "route configuration",
            Self::Runtime => "runtime",
        }
    }

    /// Whether an Envoy that asks for this type without names wants all of it (xDS wildcard types, LDS and CDS).
    pub const fn is_wildcard_by_default(self) -> bool {
        matches!(self, Self::Cluster | Self::Listener)
    }
}

/// One encoded resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resource {
    /// The name Envoy knows it by.
    pub name: Arc<str>,
    /// A hash of `body`: equal content has an equal version, across restarts and replicas.
    pub version: u64,
    /// The protobuf message, ready to be the value of an `Any`.
    pub body: Bytes,
}

impl Resource {
    /// The resource `name` with the encoded message `body`.
    pub fn new(name: impl Into<Arc<str>>, body: impl Into<Bytes>) -> Self {
        let body = body.into();
        Self {
            name: name.into(),
            version: xxh3_64(&body),
            body,
        }
    }

    /// The version in wire format.
    pub fn version_info(&self) -> String {
        format!("{:016x}", self.version)
    }
}

/// All resources of one type.
#[derive(Clone, Debug, Default)]
pub struct ResourcesOfType {
    resources: OrdMap<Arc<str>, Arc<Resource>>,
    /// Sum of the hashes of all (name, version) pairs: independent of order, kept up to date on each change.
    digest: u128,
}

/// How a resource differs between two tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum XdsResourceChange<'a> {
    /// New, or with new content.
    Updated(&'a Arc<Resource>),
    /// No longer there.
    Removed(&'a Arc<str>),
}

impl ResourcesOfType {
    /// Inserts `resource`, replacing any with the same name.
    pub fn insert(&mut self, resource: Arc<Resource>) {
        if let Some(old) = self.resources.get(&resource.name) {
            if Arc::ptr_eq(old, &resource) || **old == *resource {
                return;
            }
            self.digest = self.digest.wrapping_sub(fingerprint(old));
        }
        self.digest = self.digest.wrapping_add(fingerprint(&resource));
        self.resources.insert(Arc::clone(&resource.name), resource);
    }

    /// Takes the resource `name` out, if it is there.
    pub fn remove(&mut self, name: &str) {
        if let Some(old) = self.resources.remove(name) {
            self.digest = self.digest.wrapping_sub(fingerprint(&old));
        }
    }

    /// The resource with this name.
    pub fn get(&self, name: &str) -> Option<&Arc<Resource>> {
        self.resources.get(name)
    }

    /// The resources whose name is `usual`, with or without a hash. A proxy may have several, and a snapshot has one.
    pub fn with_usual_name(&self, usual: UsualName<'_>) -> impl Iterator<Item = &Arc<Resource>> + use<'_> {
        let hashed = self.starting_with(format!("{usual}{HASH_MARK}"));
        self.get(usual.as_str()).into_iter().chain(hashed)
    }

    /// Whether `name` has a hash, and no resource has its usual name.
    pub fn has_no_successor(&self, name: &str) -> bool {
        let usual = UsualName::of(name);
        usual.as_str() != name && self.get(name).is_none() && self.with_usual_name(usual).next().is_none()
    }

    /// The resources whose names begin with `prefix`.
    pub(crate) fn starting_with(&self, prefix: String) -> impl Iterator<Item = &Arc<Resource>> {
        let first: Arc<str> = prefix.as_str().into();
        let from_first = self.resources.range((Bound::Included(first), Bound::Unbounded));
        from_first.map_while(move |(name, resource)| name.starts_with(&prefix).then_some(resource))
    }

    /// All resources, by name.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Resource>> {
        self.resources.values()
    }

    /// How many resources there are.
    pub fn len(&self) -> usize {
        self.resources.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.resources.is_empty()
    }

    /// The version of the whole set in wire format (SotW). Equal sets have equal versions.
    pub fn version_info(&self) -> String {
        format!("{:032x}", self.digest)
    }

    /// Takes the version of the resources that proxies are `sent` for these, which may be more.
    #[doc(hidden)]
    pub const fn take_version_of(&mut self, sent: &Self) {
        self.digest = sent.digest;
    }

    /// Shares the memory of `other` from now on, if it has the same names and versions.
    pub fn share(&mut self, other: &Self) {
        if self.digest == other.digest && !self.resources.ptr_eq(&other.resources) {
            self.resources = other.resources.clone();
        }
    }

    /// The changes from `self` to `newer`.
    pub fn changes<'a>(&'a self, newer: &'a Self) -> impl Iterator<Item = XdsResourceChange<'a>> {
        self.resources.diff(&newer.resources).filter_map(|item| match item {
            DiffItem::Add(_, resource) => Some(XdsResourceChange::Updated(resource)),
            DiffItem::Update {
                old: (_, old),
                new: (_, new),
            } => (old.version != new.version).then_some(XdsResourceChange::Updated(new)),
            DiffItem::Remove(name, _) => Some(XdsResourceChange::Removed(name)),
        })
    }
}

impl PartialEq for ResourcesOfType {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest && self.resources == other.resources
    }
}

/// The hash of a resource's usual name and version, so that reports can compare a table of usual names with what proxies
/// acknowledge. The version covers the hash in a name.
fn fingerprint(resource: &Resource) -> u128 {
    let mut bytes = Vec::with_capacity(resource.name.len() + 8);
    bytes.extend_from_slice(&resource.version.to_le_bytes());
    bytes.extend_from_slice(UsualName::of(&resource.name).as_str().as_bytes());
    xxh3_128(&bytes)
}

/// Everything one fleet is served: one [`ResourcesOfType`] for each [`ResourceType`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct XdsResources {
    clusters: ResourcesOfType,
    endpoints: ResourcesOfType,
    secrets: ResourcesOfType,
    listeners: ResourcesOfType,
    routes: ResourcesOfType,
    runtimes: ResourcesOfType,
    /// These four are only set on the wire.
    pub(crate) must_have_usual_names: bool,
    pub(crate) credential_recipients: Arc<CredentialRecipients>,
    pub(crate) metadata_scope: MetadataScope,
    pub(crate) slots: Option<Arc<FleetSlots>>,
}

/// By HTTPRouteFilter: what the name of its injected credential has a hash of.
pub(crate) type CredentialRecipients = BTreeMap<ObjectKey, BTreeSet<String>>;

/// The filter slots of a fleet.
#[derive(Debug, PartialEq)]
pub(crate) struct FleetSlots {
    pub(crate) inputs: Arc<SlotInputs>,
    /// By route configuration.
    pub(crate) plans: BTreeMap<Arc<str>, Arc<SlotPlan>>,
    /// The resources with the filters in the listeners.
    pub(crate) listed: Arc<XdsResources>,
}

#[doc(hidden)]
impl XdsResources {
    /// How much metadata the resources have on the wire.
    pub const fn metadata_scope(&self) -> MetadataScope {
        self.metadata_scope
    }

    /// What the names of injected credentials were made from.
    pub const fn credential_recipients(&self) -> &Arc<CredentialRecipients> {
        &self.credential_recipients
    }

    /// What the slots were made from, if the listeners have any.
    pub fn slot_inputs(&self) -> Option<&Arc<SlotInputs>> {
        Some(&self.slots.as_ref()?.inputs)
    }

    /// The slots of the route configuration `name`. One that has any must be sent as [`SlotPlan::bind`] writes it.
    pub fn slot_plan(&self, name: &str) -> Option<&Arc<SlotPlan>> {
        self.slots.as_ref()?.plans.get(name)
    }

    /// The resources for a client that can't use slots.
    #[must_use]
    pub fn without_slots(&self) -> Self {
        let mut result = self.clone();
        if let Some(slots) = result.slots.take() {
            result.routes = slots.listed.routes.clone();
            for listener in slots.listed.listeners.iter() {
                if self.listeners.get(&listener.name).is_some() {
                    result.listeners.insert(Arc::clone(listener));
                }
            }
        }
        result
    }
}

impl XdsResources {
    /// The resources of one type.
    pub const fn of(&self, kind: ResourceType) -> &ResourcesOfType {
        match kind {
            ResourceType::Cluster => &self.clusters,
            ResourceType::Endpoints => &self.endpoints,
            ResourceType::Secret => &self.secrets,
            ResourceType::Listener => &self.listeners,
            ResourceType::Route => &self.routes,
            ResourceType::Runtime => &self.runtimes,
        }
    }

    /// The resources of one type, to change them.
    pub const fn of_mut(&mut self, kind: ResourceType) -> &mut ResourcesOfType {
        match kind {
            ResourceType::Cluster => &mut self.clusters,
            ResourceType::Endpoints => &mut self.endpoints,
            ResourceType::Secret => &mut self.secrets,
            ResourceType::Listener => &mut self.listeners,
            ResourceType::Route => &mut self.routes,
            ResourceType::Runtime => &mut self.runtimes,
        }
    }

    /// Whether both have the same names and versions.
    pub fn has_versions_of(&self, other: &Self) -> bool {
        ResourceType::ALL
            .into_iter()
            .all(|kind| self.of(kind).digest == other.of(kind).digest)
    }

    /// A short version hash of the whole table, for display.
    pub fn version(&self) -> String {
        let mut digest = 0u128;
        for kind in ResourceType::ALL {
            digest = digest.rotate_left(19).wrapping_add(self.of(kind).digest);
        }
        format!("{digest:032x}").chars().take(8).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resource(name: &str, body: &'static [u8]) -> Arc<Resource> {
        Arc::new(Resource::new(name, body))
    }

    #[test]
    fn resource_set_version_depends_on_content_not_on_history() {
        let mut a = ResourcesOfType::default();
        a.insert(resource("x", b"1"));
        a.insert(resource("y", b"2"));
        a.insert(resource("x", b"3"));
        let mut b = ResourcesOfType::default();
        b.insert(resource("y", b"2"));
        b.insert(resource("z", b"9"));
        b.insert(resource("x", b"3"));
        assert_ne!(a.version_info(), b.version_info());
        b.remove("z");
        assert_eq!(a.version_info(), b.version_info());
    }

    #[test]
    fn changes_list_only_added_updated_and_removed_resources() {
        let mut old = ResourcesOfType::default();
        for name in ["a", "b", "c"] {
            old.insert(resource(name, b"1"));
        }
        let mut new = old.clone();
        new.insert(resource("a", b"1"));
        new.insert(resource("b", b"2"));
        new.remove("c");
        new.insert(resource("d", b"1"));
        let changes: Vec<String> = old
            .changes(&new)
            .map(|change| match change {
                XdsResourceChange::Updated(resource) => format!("+{}", resource.name),
                XdsResourceChange::Removed(name) => format!("-{name}"),
            })
            .collect();
        assert_eq!(changes, ["+b", "-c", "+d"]);
    }
}
