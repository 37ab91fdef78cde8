//! A look-up made during translation: the unit of dependency tracking.

use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::names::{OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME};
use gateway_api::raw_object::TargetKind;

use super::fetch_requests::{Issuer, ModuleSource};

/// The table a look-up went to.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum LookupKind {
    /// One object as it was written, by its key.
    Object(ObjectKind),
    /// The ListenerSets of one Gateway.
    ListenerSetsOf,
    /// The Gateways of one class, by the class's name.
    GatewaysOfClass,
    /// One Gateway as routes see it: its listeners, after their own translation.
    Attachment,
    /// All Services of one namespace, by its name.
    ServicesOfNamespace,
    /// The EndpointSlices of one Service.
    ServiceEndpoints,
    /// The EndpointSlices of one ServiceImport.
    ServiceImportEndpoints,
    /// The ReferenceGrants of one namespace, by its name.
    Grants,
    /// The oldest connected Envoy of a fleet, by the key of its Gateway or GatewayClass.
    OlderProxies,
    /// The discovery document of an OpenID Connect issuer, by its URL.
    Issuer(Arc<Issuer>),
    /// A Wasm module, by its URL.
    Module(Arc<ModuleSource>),
    /// The policies attached to one object by its name.
    AttachedTo(TargetKind),
    /// The policies that select objects of a kind in one namespace by labels. Cross-namespace selectors are stored
    /// under the empty name.
    Selecting(TargetKind),
    /// The Services of one namespace that have a value in one of the [`OWNER_LABELS`], by the namespace and that value.
    ServicesOfOwner,
}

/// The labels that name the Gateway or GatewayClass of a fleet's objects.
pub const OWNER_LABELS: [&str; 2] = [OWNING_GATEWAY_NAME, OWNING_GATEWAY_CLASS];

/// One look-up, hit or miss: a miss is also a dependency, since a new object changes the result.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct LookupKey {
    /// The table.
    pub kind: LookupKind,
    /// The key in it.
    pub key: ObjectKey,
}

impl LookupKind {
    /// Whether the look-up is for external data rather than for an object.
    pub const fn is_external(&self) -> bool {
        matches!(self, Self::Issuer(_) | Self::Module(_))
    }
}

impl LookupKey {
    /// A look-up of `key` in the table `kind`.
    pub const fn new(kind: LookupKind, key: ObjectKey) -> Self {
        Self { kind, key }
    }

    /// A look-up by a bare name: a cluster-scoped object, or a namespace.
    pub fn named(kind: LookupKind, name: &str) -> Self {
        Self {
            kind,
            key: ObjectKey::new("", name),
        }
    }

    /// The look-up of an issuer's discovery document.
    pub fn issuer(issuer: &Arc<Issuer>) -> Self {
        Self::named(LookupKind::Issuer(Arc::clone(issuer)), &issuer.url)
    }

    /// The look-up of a Wasm module.
    pub fn module(source: &Arc<ModuleSource>) -> Self {
        Self::named(LookupKind::Module(Arc::clone(source)), &source.url)
    }
}
