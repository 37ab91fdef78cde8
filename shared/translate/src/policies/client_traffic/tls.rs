//! Downstream TLS: versions, ciphers, ALPN protocols and client certificate validation.

use gateway_api::backend::tls::TlsVersion;
use gateway_api::client_traffic_policy::tls::{
    ClientTlsSettings, ClientValidationContext, ClientValidationModeType as Mode, CrlContext, SubjectAltNames,
};
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawKind;
use gateway_ir::tls::{TlsCaCertificate, TlsConfig, TlsCrl};

use crate::engine::view::TrackedResources;
use crate::policies::attachment::spec::INVALID;
use crate::policies::string_match::{string_match, string_matches};
use crate::reference_grants::ReferenceFrom;
use crate::secrets::ca_certificates::{self, Trusted};
use crate::secrets::policy_refs::{self, CA_KEY};
use crate::tls_parameters;

/// The data key that holds a CRL.
const CRL_KEY: &str = "ca.crl";

/// Applies the TLS settings to a listener that terminates TLS. `owner` is the policy.
pub(super) fn apply(
    view: &TrackedResources<'_>,
    owner: &ObjectKey,
    settings: Option<&ClientTlsSettings>,
    config: &mut TlsConfig,
    faults: &mut Vec<Diagnostic>,
    warnings: &mut Vec<Diagnostic>,
) {
    config.min_version = Some(TlsVersion::V1_2);
    config.max_version = Some(TlsVersion::V1_3);
    let Some(settings) = settings else { return };
    let ClientTlsSettings {
        client_validation,
        min_version,
        max_version,
        ciphers,
        ecdh_curves,
        signature_algorithms,
        alpn_protocols,
        fingerprints,
        session,
    } = settings;
    let in_tls = |fault: Diagnostic| fault.within("tls").within("spec");

    if let Some(protocols) = alpn_protocols {
        config.alpn_protocols = Some(protocols.iter().map(ToString::to_string).collect());
    }
    if let Some(version) = min_version {
        config.min_version = Some(version.clone());
    }
    if let Some(version) = max_version {
        config.max_version = Some(version.clone());
    }

    if let Some(fault) = tls_parameters::fault(ciphers, ecdh_curves, signature_algorithms, INVALID) {
        faults.push(in_tls(fault));
        return;
    }
    config.ciphers.clone_from(ciphers);
    config.ecdh_curves.clone_from(ecdh_curves);
    config.signature_algorithms.clone_from(signature_algorithms);
    config.fingerprints.clone_from(fingerprints);

    if let Some(validation) = client_validation {
        let in_validation = |fault: Diagnostic| in_tls(fault.within("clientValidation"));
        match apply_client_validation(view, owner, validation, config) {
            Ok(warning) => warnings.extend(warning.map(in_validation)),
            Err(fault) => {
                faults.push(in_validation(fault));
                return;
            }
        }
    }

    let resumption = session.as_ref().and_then(|session| session.resumption.as_ref());
    config.stateless_session_resumption = resumption.is_some_and(|resumption| resumption.stateless.is_some());
    config.stateful_session_resumption = resumption.is_some_and(|resumption| resumption.stateful.is_some());
}

/// Configures client certificate validation. Returns the warning for invalid CA references beside a valid one.
fn apply_client_validation(
    view: &TrackedResources<'_>,
    owner: &ObjectKey,
    settings: &ClientValidationContext,
    config: &mut TlsConfig,
) -> Result<Option<Diagnostic>, Diagnostic> {
    let ClientValidationContext {
        optional,
        mode,
        ca_certificate_refs,
        spki_hashes,
        certificate_hashes,
        subject_alt_names,
        crl,
        allow_expired_certificate,
    } = settings;
    let mode = match mode {
        Some(mode) => *mode,
        None if *optional => Mode::VerifyIfGiven,
        None => Mode::RequireAndVerify,
    };
    config.client_validation_enabled = true;
    config.require_client_certificate = matches!(mode, Mode::RequireAny | Mode::RequireAndVerify);
    config.accept_untrusted = matches!(mode, Mode::Request | Mode::RequireAny);

    let names = RawKind::ClientTrafficPolicy.names();
    let from = ReferenceFrom {
        group: names.group,
        kind: names.kind,
        namespace: &owner.namespace,
    };
    let Trusted { ca: ca_pem, unresolved } = ca_bundle(view, from, ca_certificate_refs)?;
    let has_gateways_ca = ca_pem.is_empty() && config.ca_certificate.is_some();
    if !ca_pem.is_empty() {
        let name = format!("{owner}/{CA_KEY}");
        config.ca_certificate = Some(TlsCaCertificate {
            name,
            certificate: ca_pem.into(),
            ..TlsCaCertificate::default()
        });
    } else if matches!(mode, Mode::VerifyIfGiven | Mode::RequireAndVerify) {
        let message = format!("must refer to the CA certificates that verify clients in mode {mode}");
        return Err(Diagnostic::new(FieldPath::field("caCertificateRefs"), INVALID, message));
    }
    config.verify_certificate_spki.clone_from(spki_hashes);
    config.verify_certificate_hash.clone_from(certificate_hashes);
    config.allow_expired_certificate = *allow_expired_certificate == Some(true);
    if let Some(names) = subject_alt_names {
        add_san_matchers(names, config).map_err(|fault| fault.within("subjectAltNames"))?;
    }
    config.crl = match crl {
        Some(crl) => revocation_list(view, from, owner, crl)?,
        None => None,
    };
    // Envoy gets a CRL as a part of its CA, which other listeners share here. A mode without a CA ignores the CRL.
    if has_gateways_ca {
        config.crl = None;
    }
    Ok(unresolved.map(ca_certificates::ignored))
}

/// The CA certificates of the valid references, deduplicated. Fails if there are only invalid ones.
fn ca_bundle(
    view: &TrackedResources<'_>,
    from: ReferenceFrom<'_>,
    references: &[SecretObjectReference],
) -> Result<Trusted<String>, Diagnostic> {
    let mut certificates = Vec::new();
    let mut faults = Vec::new();
    for (index, reference) in references.iter().enumerate() {
        let added = policy_refs::trust_value(view, from, reference, CA_KEY).and_then(|data| {
            policy_refs::add_ca_certificates(view, &data, &mut certificates)
                .map_err(|message| Diagnostic::new(FieldPath::root(), INVALID, message))
        });
        if let Err(fault) = added {
            faults.push(fault.within_item("caCertificateRefs", index));
        }
    }
    match ca_certificates::combined_fault(faults) {
        Some(fault) if certificates.is_empty() => Err(fault),
        unresolved => Ok(Trusted {
            ca: policy_refs::encode(&certificates),
            unresolved,
        }),
    }
}

fn revocation_list(
    view: &TrackedResources<'_>,
    from: ReferenceFrom<'_>,
    owner: &ObjectKey,
    settings: &CrlContext,
) -> Result<Option<TlsCrl>, Diagnostic> {
    let CrlContext {
        refs,
        only_verify_leaf_certificate,
    } = settings;
    let mut data = Vec::new();
    for (index, reference) in refs.iter().enumerate() {
        let at = |fault: Diagnostic| fault.within_item("refs", index).within("crl");
        let list = policy_refs::trust_value(view, from, reference, CRL_KEY).map_err(at)?;
        policy_refs::check_crl(view, &list)
            .map_err(|message| at(Diagnostic::new(FieldPath::root(), INVALID, message)))?;
        data.extend(list);
    }
    if data.is_empty() {
        return Ok(None);
    }
    Ok(Some(TlsCrl {
        name: format!("{owner}/{CRL_KEY}"),
        data: data.into(),
        only_verify_leaf_certificate: *only_verify_leaf_certificate == Some(true),
    }))
}

/// Adds the SAN matchers, of which a certificate must match one. Each matcher's `name` is its SAN type.
fn add_san_matchers(settings: &SubjectAltNames, config: &mut TlsConfig) -> Result<(), Diagnostic> {
    let SubjectAltNames {
        dns_names,
        email_addresses,
        ip_addresses,
        uris,
        other_names,
    } = settings;
    let matchers = &mut config.match_typed_subject_alt_names;
    let mut faults = Vec::new();
    let mut report = |fault| faults.push(fault);
    matchers.extend(string_matches("dnsNames", "DNS", dns_names, &mut report));
    matchers.extend(string_matches("emailAddresses", "EMAIL", email_addresses, &mut report));
    matchers.extend(string_matches("ipAddresses", "IP_ADDRESS", ip_addresses, &mut report));
    matchers.extend(string_matches("uris", "URI", uris, &mut report));

    for (index, other) in other_names.iter().enumerate() {
        let matcher =
            string_match(&other.oid, &other.string_match).map_err(|fault| fault.within_item("otherNames", index))?;
        matchers.push(matcher);
    }

    match faults.into_iter().next() {
        Some(fault) => Err(fault),
        None => Ok(()),
    }
}
