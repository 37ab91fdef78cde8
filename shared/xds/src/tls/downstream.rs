//! TLS from clients.

use gateway_ir::route::string_match::StringMatch;
use gateway_ir::serialization::bytes::{Bytes, PrivateBytes};
use gateway_ir::tls::TlsConfig;

use super::parameters::parameters;
use super::sds::{certificate_references, secret_reference};
use crate::message::pb::core::TransportSocket;
use crate::message::pb::extensions::transport_sockets::quic::v3::QuicDownstreamTransport;
use crate::message::pb::tls::certificate_validation_context::TrustChainVerification;
use crate::message::pb::tls::common_tls_context::ValidationContextType;
use crate::message::pb::tls::downstream_tls_context::SessionTicketKeysType;
use crate::message::pb::tls::subject_alt_name_matcher::SanType;
use crate::message::pb::tls::{
    CertificateValidationContext, CommonTlsContext, DownstreamTlsContext, SubjectAltNameMatcher, common_tls_context,
};
use crate::message::string_match::string_matcher;
use crate::message::values::{boolean, inline_bytes, packed_socket};

/// Envoy ignores `require_client_certificate` unless it has a CA. This one's key was discarded, and it is only used where
/// untrusted certificates are accepted anyway.
const PLACEHOLDER_CA: &str = "\
-----BEGIN CERTIFICATE-----
MIIBgjCCASmgAwIBAgIURuDs8VKJ/3spulmqBSN6PnncT6EwCgYIKoZIzj0EAwIw
FjEUMBIGA1UEAwwLcGxhY2Vob2xkZXIwIBcNMjcwMTAxMDgxMDE1WhgPMjEyNjEy
MDgwODEwMTVaMBYxFDASBgNVBAMMC3BsYWNlaG9sZGVyMFkwEwYHKoZIzj0CAQYI
KoZIzj0DAQcDQgAEAeU+mDzz96e27Yp1R8Kvjems68uHjtEded9EVaUPdfm+QObK
Xl8Ccvc1dzXh7nw4z3+LjsHf0+jqn3Tdc5QQqaNTMFEwHQYDVR0OBBYEFKryAPNL
4yshlRnG+UEhwJ/lCUa6MB8GA1UdIwQYMBaAFKryAPNL4yshlRnG+UEhwJ/lCUa6
MA8GA1UdEwEB/wQFMAMBAf8wCgYIKoZIzj0EAwIDRwAwRAIgDEKVjofbCsLhXUcG
VylPKB4m88K9AbTqyexQg9HSjeUCIG9fToArtDkZ5D6YowsaU5d8ieBO9+6EML9c
RoG3j7xO
-----END CERTIFICATE-----
";

/// The transport socket of a TCP filter chain that offers these protocols by ALPN.
pub(crate) fn downstream_socket(source: &TlsConfig, alpn: Vec<String>) -> TransportSocket {
    packed_socket("envoy.transport_sockets.tls", &context(source, alpn))
}

/// The transport socket of a QUIC filter chain.
pub(crate) fn quic_socket(source: &TlsConfig) -> TransportSocket {
    let mut context = context(source, vec!["h3".to_owned()]);
    // Over QUIC, a requirement that only follows from other settings must be set explicitly.
    if requires_client_certificate(&context) {
        context.require_client_certificate = Some(boolean(true));
    }
    // QUIC doesn't validate the client's certificate again when it resumes a session.
    let checks_clients = context.require_client_certificate.is_some();
    let resumption = if checks_clients { Some(boolean(false)) } else { None };
    let config = QuicDownstreamTransport {
        downstream_tls_context: Some(context),
        enable_early_data: resumption,
        enable_resumption: resumption,
    };
    packed_socket("envoy.transport_sockets.quic", &config)
}

/// Whether both give the same transport socket. It only names its secrets, so a renewal doesn't change it.
pub(crate) fn have_same_socket(old: Option<&TlsConfig>, new: Option<&TlsConfig>) -> bool {
    old == new || old.map(without_secret_contents) == new.map(without_secret_contents)
}

fn without_secret_contents(source: &TlsConfig) -> TlsConfig {
    let mut tls = source.clone();
    for certificate in &mut tls.certificates {
        certificate.certificate = Bytes::default();
        certificate.private_key = PrivateBytes::default();
        certificate.ocsp_staple = Bytes::default();
    }
    if let Some(ca) = &mut tls.ca_certificate {
        ca.certificate = Bytes::default();
    }
    if let Some(crl) = &mut tls.crl {
        crl.data = Bytes::default();
    }
    tls
}

/// Whether Envoy refuses a TCP client without a certificate. Names and hashes imply that, unless it accepts untrusted ones.
#[doc(hidden)]
pub fn requires_client_certificate(context: &DownstreamTlsContext) -> bool {
    if context.require_client_certificate == Some(boolean(true)) {
        return true;
    }
    let common = context.common_tls_context.as_ref();
    let validation = match common.and_then(|common| common.validation_context_type.as_ref()) {
        Some(ValidationContextType::ValidationContext(validation)) => Some(validation),
        Some(ValidationContextType::CombinedValidationContext(combined)) => {
            combined.default_validation_context.as_ref()
        }
        _ => None,
    };
    let Some(validation) = validation else { return false };
    let has_restrictions = !validation.match_typed_subject_alt_names.is_empty()
        || !validation.verify_certificate_hash.is_empty()
        || !validation.verify_certificate_spki.is_empty();
    has_restrictions && validation.trust_chain_verification() != TrustChainVerification::AcceptUntrusted
}

/// The ALPN protocols. If the IR sets none, the default is h2 and HTTP/1.1.
pub(crate) fn alpn(source: &TlsConfig) -> Vec<String> {
    source
        .alpn_protocols
        .clone()
        .unwrap_or_else(|| vec!["h2".to_owned(), "http/1.1".to_owned()])
}

fn context(source: &TlsConfig, alpn_protocols: Vec<String>) -> DownstreamTlsContext {
    let mut common = CommonTlsContext {
        tls_params: parameters(source),
        alpn_protocols,
        tls_certificate_sds_secret_configs: certificate_references(&source.certificates),
        ..CommonTlsContext::default()
    };
    let mut context = DownstreamTlsContext {
        disable_stateful_session_resumption: !source.stateful_session_resumption,
        ..DownstreamTlsContext::default()
    };

    if !source.stateless_session_resumption {
        context.session_ticket_keys_type = Some(SessionTicketKeysType::DisableStatelessSessionResumption(true));
    }
    if source.ca_certificate.is_some() || source.client_validation_enabled {
        common.validation_context_type = Some(validation(source));
        context.require_client_certificate = Some(boolean(source.require_client_certificate));
    }

    context.common_tls_context = Some(common);
    context
}

fn validation(source: &TlsConfig) -> ValidationContextType {
    if source.accept_untrusted
        && let Some(context) = validation_without_ca(source)
    {
        return ValidationContextType::ValidationContext(context);
    }

    let trust = if source.accept_untrusted {
        TrustChainVerification::AcceptUntrusted
    } else {
        TrustChainVerification::VerifyTrustChain
    };
    let context = CertificateValidationContext {
        trust_chain_verification: trust.into(),
        allow_expired_certificate: source.allow_expired_certificate,
        verify_certificate_spki: source.verify_certificate_spki.clone(),
        verify_certificate_hash: source.verify_certificate_hash.clone(),
        match_typed_subject_alt_names: source.match_typed_subject_alt_names.iter().map(name_matcher).collect(),
        ..CertificateValidationContext::default()
    };
    let Some(ca) = &source.ca_certificate else {
        return ValidationContextType::ValidationContext(context);
    };
    let reference = secret_reference(&ca.name, ca.sds.as_ref());
    if context == CertificateValidationContext::default() {
        return ValidationContextType::ValidationContextSdsSecretConfig(reference);
    }
    ValidationContextType::CombinedValidationContext(common_tls_context::CombinedCertificateValidationContext {
        default_validation_context: Some(context),
        validation_context_sds_secret_config: Some(reference),
        ..common_tls_context::CombinedCertificateValidationContext::default()
    })
}

/// The validation of a listener that accepts untrusted certificates, unless it uses a CA of its own. It has no subject
/// alternative names, which anyone can put into such a certificate, and which Envoy rejects without a CA.
fn validation_without_ca(source: &TlsConfig) -> Option<CertificateValidationContext> {
    let mut context = CertificateValidationContext {
        verify_certificate_spki: source.verify_certificate_spki.clone(),
        verify_certificate_hash: source.verify_certificate_hash.clone(),
        ..CertificateValidationContext::default()
    };
    let has_hashes = context != CertificateValidationContext::default();
    if source.require_client_certificate && has_hashes {
        // `ACCEPT_UNTRUSTED` would also accept other hashes. Without it and without a CA, Envoy checks only the hashes.
        return Some(context);
    }
    if source.ca_certificate.is_some() {
        return None;
    }

    context.trust_chain_verification = TrustChainVerification::AcceptUntrusted.into();
    if source.require_client_certificate {
        context.trusted_ca = Some(inline_bytes(PLACEHOLDER_CA.as_bytes()));
        // Browsers and Go's client offer only a certificate of a CA that the server names.
        context.suppress_client_ca_list = true;
    }
    Some(context)
}

/// The match's name is the SAN type, or the OID of an `otherName`.
fn name_matcher(source: &StringMatch) -> SubjectAltNameMatcher {
    let (kind, oid) = match source.name.as_str() {
        "" => (SanType::Unspecified, ""),
        "EMAIL" => (SanType::Email, ""),
        "DNS" => (SanType::Dns, ""),
        "URI" => (SanType::Uri, ""),
        "IP_ADDRESS" => (SanType::IpAddress, ""),
        oid => (SanType::OtherName, oid),
    };
    SubjectAltNameMatcher {
        san_type: kind.into(),
        matcher: Some(string_matcher(source)),
        oid: oid.to_owned(),
    }
}
