//! Resolves a policy's reference to a value of a Secret, ConfigMap or ClusterTrustBundle, and validates the content.

use std::collections::BTreeMap;

use gateway_api::diagnostic::{Diagnostic, FieldPath, Remedy};
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::kubernetes::metadata::ObjectKey;
use pem::Pem;
use x509_parser::prelude::{CertificateRevocationList, FromDer};

use super::certificates::check_certificate_block;
use super::{ca_certificates, pem_blocks};
use crate::engine::view::TrackedResources;
use crate::policies::attachment::spec::INVALID;
use crate::reference_grants::{ReferenceFrom, ReferenceTo, permitted};

/// The data key for CA certificates; it is the only key of a ClusterTrustBundle.
pub(crate) const CA_KEY: &str = "ca.crt";

/// The value under `key`, or else the object's only value.
///
/// # Errors
/// The value is missing, or the reference isn't permitted. Errors reveal nothing about an object that may not be
/// referenced.
pub(crate) fn value(
    view: &TrackedResources<'_>,
    from: ReferenceFrom<'_>,
    reference: &SecretObjectReference,
    key: &str,
) -> Result<Vec<u8>, Diagnostic> {
    let mut entries = entries(view, from, reference)?;
    let value = entries.remove(key);
    // A ClusterTrustBundle holds only CAs, so it never serves as the fallback for another key.
    let may_fall_back = entries.len() == 1 && reference.kind.as_deref() != Some("ClusterTrustBundle");
    let only = if may_fall_back {
        entries.pop_first().map(|(_, only)| only)
    } else {
        None
    };
    value
        .or(only)
        .filter(|value| !value.is_empty())
        .ok_or_else(|| missing_key_fault(from, reference, key))
}

/// [`value`] for a reference to CAs or CRLs.
///
/// # Errors
/// As for [`value`], or the kind or the group is unknown.
pub(crate) fn trust_value(
    view: &TrackedResources<'_>,
    from: ReferenceFrom<'_>,
    reference: &SecretObjectReference,
    key: &str,
) -> Result<Vec<u8>, Diagnostic> {
    let group = reference.group.as_deref().unwrap_or_default();
    let kind = reference.kind.as_deref().unwrap_or("Secret");
    ca_certificates::check_kind(group, kind).map_err(|fault| Diagnostic::new(fault.path, INVALID, fault.message))?;
    value(view, from, reference, key)
}

/// The value under `key` and no other.
///
/// # Errors
/// As for [`value`].
pub(crate) fn entry(
    view: &TrackedResources<'_>,
    from: ReferenceFrom<'_>,
    reference: &SecretObjectReference,
    key: &str,
) -> Result<Vec<u8>, Diagnostic> {
    let value = entries(view, from, reference)?.remove(key);
    value
        .filter(|value| !value.is_empty())
        .ok_or_else(|| missing_key_fault(from, reference, key))
}

/// The fault for an object that lacks `key`, attributed to that object.
fn missing_key_fault(from: ReferenceFrom<'_>, reference: &SecretObjectReference, key: &str) -> Diagnostic {
    let kind = match reference.kind.as_deref() {
        Some("ConfigMap") => "ConfigMap",
        Some("ClusterTrustBundle") => "ClusterTrustBundle",
        _ => "Secret",
    };
    let object = ObjectKey::new(
        reference.namespace.as_deref().unwrap_or(from.namespace),
        &reference.name,
    );
    let fault = Diagnostic::new(FieldPath::root(), INVALID, format!("{kind} {object} has no {key}"));
    fault.with_origin(kind, &object, FieldPath::root())
}

/// All values of the referenced Secret or ConfigMap, by key.
///
/// # Errors
/// The object can't be found, or the reference isn't permitted. Errors reveal nothing about an object that may not be
/// referenced.
pub(crate) fn entries(
    view: &TrackedResources<'_>,
    from: ReferenceFrom<'_>,
    reference: &SecretObjectReference,
) -> Result<BTreeMap<String, Vec<u8>>, Diagnostic> {
    let SecretObjectReference {
        group,
        kind,
        name,
        namespace,
    } = reference;
    let kind = kind.as_deref().unwrap_or("Secret");
    let namespace = namespace.as_deref().unwrap_or(from.namespace);
    // The grant has to be for the object that is read, whatever group the reference names.
    let group = if matches!(kind, "Secret" | "ConfigMap") {
        ""
    } else {
        group.as_deref().unwrap_or_default()
    };
    let to = ReferenceTo {
        group,
        kind,
        namespace,
        name,
    };
    let fault = |message: String| Diagnostic::new(FieldPath::root(), INVALID, message);
    if !permitted(view, from, to) {
        return Err(fault(format!(
            "{kind} {namespace}/{name} is in another namespace; a ReferenceGrant in {namespace} must allow {} in {} \
             to refer to it",
            from.kind, from.namespace
        ))
        .with_remedy(Remedy::Grant));
    }
    let object = ObjectKey::new(namespace, name);
    let found = match kind {
        "Secret" => view.secret(&object).map(|secret| {
            let data = secret.data.iter().map(|(key, value)| (key.clone(), value.0.clone()));
            let text = secret
                .string_data
                .iter()
                .map(|(key, value)| (key.clone(), value.clone().into_bytes()));
            data.chain(text).collect()
        }),
        "ConfigMap" => view.config_map(&object).map(|map| {
            map.data
                .iter()
                .map(|(key, value)| (key.clone(), value.clone().into_bytes()))
                .collect()
        }),
        "ClusterTrustBundle" => view
            .cluster_trust_bundle(name)
            .map(|bundle| BTreeMap::from([(CA_KEY.to_owned(), bundle.spec.trust_bundle.clone().into_bytes())])),
        _ => {
            return Err(fault(format!(
                "kind {kind} is not supported here; refer to a Secret or a ConfigMap"
            )));
        }
    };
    found.ok_or_else(|| {
        fault(format!(
            "there is no {kind} {object}; create it or correct the reference"
        ))
    })
}

/// Adds a bundle's currently valid certificates, skipping duplicates. The CAs in a bundle are independent, so an
/// expired one doesn't affect the others.
///
/// # Errors
/// Why none of them can be used.
pub(crate) fn add_ca_certificates(
    view: &TrackedResources<'_>,
    bundle: &[u8],
    certificates: &mut Vec<Pem>,
) -> Result<(), String> {
    let blocks = pem_blocks::blocks(bundle);
    let mut refused = None;
    let mut usable = 0;
    for block in &blocks {
        match check_certificate_block("a CA certificate", block.contents(), view.now()) {
            Ok(expires) => {
                usable += 1;
                view.record_expiry(expires);
                if !certificates.iter().any(|it| it.contents() == block.contents()) {
                    certificates.push(block.clone());
                }
            }
            Err(refusal) => {
                refusal
                    .valid_from
                    .into_iter()
                    .for_each(|until| view.record_expiry(until));
                refused.get_or_insert(refusal.message);
            }
        }
    }
    match refused {
        _ if usable > 0 => Ok(()),
        Some(message) => Err(message),
        None => Err("it contains no PEM certificate".to_owned()),
    }
}

/// The certificates in PEM form, one after the other.
pub(crate) fn encode(certificates: &[Pem]) -> String {
    pem_blocks::encode(certificates)
}

/// Checks a certificate revocation list (CRL).
///
/// # Errors
/// Why it can't be used now.
pub(crate) fn check_crl(view: &TrackedResources<'_>, list: &[u8]) -> Result<(), String> {
    let blocks = pem_blocks::strict_blocks(list)?;
    let block = blocks
        .first()
        .ok_or("it contains no PEM certificate revocation list (CRL)")?;
    let (_, list) = CertificateRevocationList::from_der(block.contents())
        .map_err(|error| format!("the certificate revocation list (CRL) can't be read: {error}"))?;
    let Some(now) = view.now().map(|now| now.unix_seconds()) else {
        return Ok(());
    };
    if let Some(next) = list.next_update().map(|time| time.timestamp()) {
        if now > next {
            return Err("the certificate revocation list (CRL) has expired; renew it".to_owned());
        }
        view.record_expiry(next.saturating_add(1));
    }
    let since = list.last_update().timestamp();
    if now < since {
        view.record_expiry(since);
        return Err("the certificate revocation list (CRL) isn't valid yet".to_owned());
    }
    Ok(())
}
