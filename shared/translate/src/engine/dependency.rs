//! What a result depends on, where a `LookupKey` is too wide.

use std::hash::{BuildHasher as _, Hash};

use gateway_api::gateway_api::reference_grant::ReferenceGrant;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use rustc_hash::FxBuildHasher;

use crate::parent::Parent;

/// A 64-bit hash of a look-up or of a [`Dependency`]. A collision only causes a needless recomputation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Fingerprint(u64);

impl Fingerprint {
    pub(crate) fn new(read: &impl Hash) -> Self {
        Self(FxBuildHasher.hash_one(read))
    }
}

/// A narrow look-up. Only its fingerprint is kept.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) enum Dependency<'d> {
    /// The listeners that a Gateway has from itself, or from one ListenerSet.
    Listeners { gateway: &'d ObjectKey, parent: &'d Parent },
    /// The listeners on one port of a fleet whose hostnames have this key.
    Hostnames { ir_key: &'d str, port: i32, key: &'d str },
    /// The ReferenceGrants between two namespaces for one name. The empty name stands for those that cover all.
    Grants {
        from_namespace: &'d str,
        to_namespace: &'d str,
        to_name: &'d str,
    },
    /// The Services in `namespace` that are labeled with this Gateway's or GatewayClass's name, and with its namespace
    /// if one is given.
    ProxyServices {
        namespace: &'d str,
        owner: &'d str,
        owner_namespace: Option<&'d str>,
    },
}

impl Dependency<'_> {
    pub(crate) fn fingerprint(self) -> Fingerprint {
        Fingerprint::new(&self)
    }
}

/// The dependencies of the references that `grant` may permit.
pub(crate) fn of_grant(grant: &ReferenceGrant) -> Vec<Fingerprint> {
    let key = grant.key();
    let mut fingerprints = Vec::new();
    for from in &grant.spec.from {
        for to in &grant.spec.to {
            let dependency = Dependency::Grants {
                from_namespace: &from.namespace,
                to_namespace: &key.namespace,
                to_name: to.name.as_deref().unwrap_or_default(),
            };
            fingerprints.push(dependency.fingerprint());
        }
    }
    fingerprints
}
