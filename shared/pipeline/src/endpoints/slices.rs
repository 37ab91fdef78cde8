//! Decides which changes of EndpointSlices may go ahead of their translation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::backend::Backend;
use gateway_api::config::Config;
use gateway_api::kubernetes::endpoint_slice::{EndpointSlice, SERVICE_IMPORT_NAME_LABEL, SERVICE_NAME_LABEL};
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::kubernetes::service::Service;
use gateway_api::kubernetes::service_import::ServiceImport;
use gateway_ir::destination::{DestinationAddressType, DestinationEndpoint};
use gateway_resources::{Resources, ServiceOwner};
use gateway_translate::backends::endpoints::{PortName, endpoints};
use gateway_translate::decision::FaultCondition;
use gateway_translate::engine::view::{Attachments, TrackedResources};
use gateway_xds::served_endpoints::{EndpointChange, LocalityBackend};

/// The Service or ServiceImport that EndpointSlices belong to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SliceOwner {
    kind: ServiceOwner,
    key: ObjectKey,
}

/// The owners of the EndpointSlices that differ between `old` and `new`.
pub fn changed_owners(old: &Resources, new: &Resources) -> BTreeSet<SliceOwner> {
    let mut owners = BTreeSet::new();
    for change in old.endpoint_slices().changes(new.endpoint_slices()) {
        for slice in change.old.into_iter().chain(change.new) {
            owners.extend(owners_of(slice));
        }
    }
    owners
}

/// A slice can belong to both a Service and a ServiceImport.
fn owners_of(slice: &EndpointSlice) -> impl Iterator<Item = SliceOwner> {
    let labels = [
        (ServiceOwner::Service, SERVICE_NAME_LABEL),
        (ServiceOwner::ServiceImport, SERVICE_IMPORT_NAME_LABEL),
    ];
    labels.into_iter().filter_map(move |(kind, label)| {
        let name = slice.metadata.labels.get(label)?;
        let key = ObjectKey::new(&slice.key().namespace, name);
        Some(SliceOwner { kind, key })
    })
}

/// The objects of one translation, and the newest EndpointSlices that fit its clusters.
#[derive(Clone, Debug, Default)]
pub struct FollowedSlices {
    translated: Resources,
    /// The same objects with the newest EndpointSlices.
    followed: Resources,
    stopped: BTreeSet<SliceOwner>,
}

impl FollowedSlices {
    /// Begins with the slices that are `translated`.
    pub fn new(translated: &Resources) -> Self {
        Self {
            translated: translated.clone(),
            followed: translated.clone(),
            stopped: BTreeSet::new(),
        }
    }

    /// Takes the `latest` slices of `owner` if it has any, and they only change endpoints. Returns whether it did.
    pub fn follow(&mut self, owner: &SliceOwner, latest: &Resources, config: &Config) -> bool {
        let mut concerned = BTreeSet::new();
        for slice in latest.slices_of(owner.kind, &owner.key) {
            concerned.extend(owners_of(slice).filter(|other| !other.ports(&self.translated).is_empty()));
        }
        let fits = concerned.contains(owner) && concerned.iter().all(|other| self.fits(other, latest, config));
        if fits {
            self.take_slices(owner, latest);
        }
        fits
    }

    /// Follows no further slices of `owner` until [`Self::resume`].
    pub fn stop(&mut self, owner: &SliceOwner) {
        self.stopped.insert(owner.clone());
    }

    /// Follows the stopped owners again whose edit the `later` translation has. Returns those whose slices it took from that.
    pub fn resume(&mut self, later: &Self, config: &Config) -> BTreeSet<SliceOwner> {
        let mut resumed: BTreeSet<SliceOwner> = self.stopped.difference(&later.stopped).cloned().collect();
        self.stopped.retain(|owner| !resumed.contains(owner));
        resumed.retain(|owner| self.follow(owner, &later.followed, config));
        resumed
    }

    /// Changes to a translation of `translated`, which has the objects of `namespaces` from the `earlier` one.
    pub fn keep_namespaces(&mut self, namespaces: &BTreeSet<Arc<str>>, earlier: &Self, translated: &Resources) {
        let is_kept = |owner: &&SliceOwner| namespaces.contains(&owner.key.namespace);
        for owner in changed_owners(&self.followed, &earlier.followed).iter().filter(is_kept) {
            self.take_slices(owner, &earlier.followed);
        }
        self.stopped.extend(earlier.stopped.iter().filter(is_kept).cloned());
        self.translated = translated.clone();

        // The translated Services choose the IP family of the followed slices.
        let slices = std::mem::replace(&mut self.followed, translated.clone());
        for owner in changed_owners(translated, &slices) {
            self.take_slices(&owner, &slices);
        }
    }

    /// The owners whose slices are no longer those that were translated.
    pub fn owners_ahead(&self) -> BTreeSet<SliceOwner> {
        changed_owners(&self.translated, &self.followed)
    }

    /// The keys of the objects through which a cluster can have the endpoints of `owners`.
    pub(super) fn backends_of(&self, owners: &BTreeSet<SliceOwner>) -> Vec<ObjectKey> {
        let mut keys = Vec::new();
        let mut by_namespace: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for SliceOwner { key, kind: _ } in owners {
            keys.push(key.clone());
            by_namespace.entry(&key.namespace).or_default().insert(&key.name);
        }
        for (namespace, names) in by_namespace {
            for backend in self.translated.backends().in_namespace(namespace) {
                if let Some(service) = &backend.spec.kubernetes_service
                    && names.contains(&*service.name)
                {
                    keys.push(backend.key());
                }
            }
        }
        keys
    }

    /// The endpoints behind each port that `backend` may mean. A TCP and a UDP port can have one number.
    pub(super) fn changes_of(&self, backend: &LocalityBackend<'_>, config: &Config) -> Vec<EndpointChange> {
        let mut changes = Vec::new();
        let Some((owner, number)) = self.owner_and_port(backend) else {
            return changes;
        };
        for port in owner.ports(&self.translated) {
            if port.number == number
                && let Some(before) = owner.ip_endpoints(&port, &self.translated, config)
                && let Some(after) = owner.ip_endpoints(&port, &self.followed, config)
            {
                changes.push(EndpointChange { before, after });
            }
        }
        changes
    }

    fn owner_and_port(&self, backend: &LocalityBackend<'_>) -> Option<(SliceOwner, i32)> {
        if backend.kind == Backend::KIND {
            let object = self.translated.backends().get(&backend.key)?;
            let service = object.spec.kubernetes_service.as_ref()?;
            let owner = SliceOwner {
                kind: ServiceOwner::Service,
                key: ObjectKey::new(&backend.key.namespace, &service.name),
            };
            return Some((owner, service.port));
        }
        let kind = [ServiceOwner::Service, ServiceOwner::ServiceImport]
            .into_iter()
            .find(|kind| kind_name(*kind) == backend.kind)?;
        let key = backend.key.clone();
        Some((SliceOwner { kind, key }, backend.section.parse().ok()?))
    }

    /// Whether the `latest` slices of `owner` are right for the clusters that were translated. They aren't if the owner
    /// is being deleted or its ports change: the old endpoints may serve until the routes have changed too.
    fn fits(&self, owner: &SliceOwner, latest: &Resources, config: &Config) -> bool {
        if self.stopped.contains(owner) || !owner.keeps_ports(&self.translated, latest) {
            return false;
        }

        let slices = latest.slices_of(owner.kind, &owner.key);
        let has_endpoints = slices.iter().any(|slice| !slice.endpoints.is_empty());
        for port in &owner.ports(&self.translated) {
            let Some(after) = owner.ip_endpoints(port, latest, config) else {
                return false;
            };
            // The slices of a renamed port can arrive before its Service.
            if has_endpoints && after.is_empty() {
                let before = owner.ip_endpoints(port, &self.translated, config);
                if before.is_some_and(|before| !before.is_empty()) {
                    return false;
                }
            }
        }
        true
    }

    fn take_slices(&mut self, owner: &SliceOwner, source: &Resources) {
        let old_slices = self.followed.slices_of(owner.kind, &owner.key);
        let old_keys: Vec<ObjectKey> = old_slices.iter().map(|slice| slice.key()).collect();
        for key in &old_keys {
            self.followed.remove_key(EndpointSlice::KIND, key);
        }
        for slice in source.slices_of(owner.kind, &owner.key) {
            self.followed.insert(AnyObject::EndpointSlice(Arc::clone(slice)));
        }
    }
}

/// A port of a Service or ServiceImport.
struct OwnerPort<'r> {
    number: i32,
    in_slices: PortName<'r>,
}

impl<'r> OwnerPort<'r> {
    fn new(number: i32, name: Option<&'r str>, protocol: Option<&'r str>) -> Self {
        let in_slices = PortName {
            name: name.unwrap_or_default(),
            transport: protocol.filter(|protocol| !protocol.is_empty()).unwrap_or("TCP"),
        };
        Self { number, in_slices }
    }
}

impl SliceOwner {
    /// Its ports in `resources`; none if it doesn't exist.
    fn ports<'r>(&self, resources: &'r Resources) -> Vec<OwnerPort<'r>> {
        let mut ports = Vec::new();
        match self.kind {
            ServiceOwner::Service => {
                let service = resources.services().get(&self.key);
                for port in service.iter().flat_map(|&service| service.spec.ports.iter().flatten()) {
                    ports.push(OwnerPort::new(
                        port.port,
                        port.name.as_deref(),
                        port.protocol.as_deref(),
                    ));
                }
            }
            ServiceOwner::ServiceImport => {
                let import = resources.service_imports().get(&self.key);
                for port in import.iter().flat_map(|&import| &import.spec.ports) {
                    ports.push(OwnerPort::new(
                        port.port,
                        port.name.as_deref(),
                        port.protocol.as_deref(),
                    ));
                }
            }
        }
        ports
    }

    /// Whether it exists in both `old` and `new`, and each of its old ports is unchanged.
    fn keeps_ports(&self, old: &Resources, new: &Resources) -> bool {
        fn has_all<T: PartialEq>(old: Option<&[T]>, new: Option<&[T]>) -> bool {
            let (Some(old), Some(new)) = (old, new) else {
                return false;
            };
            old.iter().all(|port| new.contains(port))
        }
        match self.kind {
            ServiceOwner::Service => {
                let [old, new] = [old, new].map(|resources| resources.services().get(&self.key)?.spec.ports.as_deref());
                has_all(old, new)
            }
            ServiceOwner::ServiceImport => {
                let [old, new] = [old, new].map(|resources| resources.service_imports().get(&self.key));
                let [old, new] = [old, new].map(|import| Some(import?.spec.ports.as_slice()));
                has_all(old, new)
            }
        }
    }

    /// The endpoints behind `port`. `None` if EDS can't deliver them: they have DNS names, or are invalid.
    fn ip_endpoints(
        &self,
        port: &OwnerPort<'_>,
        resources: &Resources,
        config: &Config,
    ) -> Option<Vec<DestinationEndpoint>> {
        let attachments = Attachments::default();
        let view = TrackedResources::new(resources, &attachments, config);
        match endpoints(&view, self.kind, kind_name(self.kind), &self.key, port.in_slices) {
            Ok((found, Some(DestinationAddressType::Ip))) => Some(found),
            Err(fault) if fault.condition == FaultCondition::BackendsAvailable => Some(Vec::new()),
            // The translation reports the fault.
            Ok(_) | Err(_) => None,
        }
    }
}

const fn kind_name(kind: ServiceOwner) -> &'static str {
    match kind {
        ServiceOwner::Service => Service::KIND,
        ServiceOwner::ServiceImport => ServiceImport::KIND,
    }
}
