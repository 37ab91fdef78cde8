//! The CAs that verify backend certificates, as secrets that clusters share.

use super::ca_certificates::{self, Authorities};
use crate::api::gateway_api::references::{LocalObjectReference, ObjectReference};
use crate::api::kubernetes::metadata::ObjectKey;
use crate::diagnostic::Diagnostic;
use crate::gatewayapi::engine::view::View;
use crate::gatewayapi::reference_grants::ReferenceFrom;
use crate::ir::form::bytes::Bytes;
use crate::ir::tls::TlsCaCertificate;
use crate::names::SYSTEM_TRUST_STORE;

/// The system trust store, for the object `owner`.
pub(in crate::gatewayapi) fn of_system(view: &View<'_>, owner: &ObjectKey) -> TlsCaCertificate {
    let name = if view.config().per_resource_system_ca_secret { name(owner) } else { SYSTEM_TRUST_STORE.to_owned() };
    TlsCaCertificate { name, ..TlsCaCertificate::default() }
}

/// The CAs that `references` of the object `owner` resolve to, all in its own namespace.
///
/// # Errors
/// The first invalid reference; the path starts at the list.
pub(in crate::gatewayapi) fn referenced(
    view: &View<'_>,
    from: ReferenceFrom<'_>,
    owner: &ObjectKey,
    references: &[LocalObjectReference],
) -> Result<TlsCaCertificate, Diagnostic> {
    let references: Vec<ObjectReference> = references
        .iter()
        .map(|LocalObjectReference { group, kind, name }| ObjectReference {
            group: group.clone(),
            kind: kind.clone(),
            name: name.clone(),
            namespace: None,
        })
        .collect();
    let (certificate, sds) = match ca_certificates::read(view, from, &references)? {
        Authorities::Pem(pem) => (Bytes::from(pem), None),
        Authorities::Sds(sds) => (Bytes::default(), Some(sds)),
    };
    Ok(TlsCaCertificate { name: name(owner), certificate, sds })
}

fn name(owner: &ObjectKey) -> String {
    format!("{}/{}-ca", owner.name, owner.namespace)
}
