//! What keeps a listener from serving HTTP/3. It then serves TCP only, and its policy gets a warning.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::envoy_version::{EnvoyFeature, EnvoyVersion};
use gateway_ir::tls::TlsConfig;

use crate::secrets::certificates::{QuicKeySupport, quic_key_support};

/// The warning for `listener` if it can't serve HTTP/3 with `tls`. `udp_listener` is a UDP listener with its port number.
pub(super) fn obstacle(
    listener: &str,
    tls: &TlsConfig,
    udp_listener: Option<&str>,
    envoy: impl Fn() -> EnvoyVersion,
) -> Option<Diagnostic> {
    let warning = |reason, cause: String| {
        let message = format!("HTTP/3 is disabled on listener {listener}: {cause}");
        Diagnostic::new(FieldPath::field("http3").within("spec"), reason, message)
    };
    if let Some(other) = udp_listener {
        let cause = format!("listener {other} uses the same UDP port; move one of them to another port");
        return Some(warning("HTTP3PortUnavailable", cause));
    }
    // Envoy 1.39 rejects a QUIC listener that requires a certificate, and never asks for an optional one.
    if tls.client_validation_enabled
        && let Err(message) = envoy().require(EnvoyFeature::QuicClientCertificates)
    {
        let cause = format!("client certificate validation over QUIC {message}");
        return Some(warning("UnsupportedHTTP3ClientValidation", cause));
    }
    // Envoy checks the hashes of untrusted certificates only without a CA, and QUIC can't require a certificate then.
    let has_hashes = !tls.verify_certificate_spki.is_empty() || !tls.verify_certificate_hash.is_empty();
    if tls.require_client_certificate && tls.accept_untrusted && has_hashes {
        let cause = "QUIC can't check certificate hashes in mode RequireAny; use mode RequireAndVerify".to_owned();
        return Some(warning("UnsupportedHTTP3ClientValidation", cause));
    }
    // Envoy rejects such a QUIC listener. The invalid reference to the CA closes the routes anyway.
    if tls.require_client_certificate && !tls.accept_untrusted && tls.ca_certificate.is_none() {
        let cause = "QUIC can't require a client certificate without a valid CA certificate".to_owned();
        return Some(warning("UnsupportedHTTP3ClientValidation", cause));
    }
    for certificate in &tls.certificates {
        let key = match quic_key_support(certificate) {
            None | Some(QuicKeySupport::Always) => continue,
            Some(QuicKeySupport::LargerCurve) if envoy().has(EnvoyFeature::QuicLargerCurves) => continue,
            Some(QuicKeySupport::LargerCurve) => "a P-384 or P-521 key, which QUIC supports since Envoy 1.40",
            Some(QuicKeySupport::Never) => "an Ed25519 key, which Envoy does not support over QUIC",
        };
        let cause = format!("Secret {} has {key}; use an RSA or P-256 key", certificate.name);
        return Some(warning("UnsupportedHTTP3Certificate", cause));
    }
    None
}
