//! What protects a listener, and whether two listeners are protected alike.

use gateway_api::backend::tls::TlsVersion;
use gateway_api::client_traffic_policy::requests::WithUnderscoresAction;

use super::kind::ProtectionStrength;
use crate::listener::client_settings::HeaderSettings;
use crate::listener::http::HttpListener;
use crate::tls::TlsConfig;

/// A listener that isn't ready. It has no filter chain, so a listener with a wider hostname gets its connections.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct UnreadyListener {
    /// `namespace/gateway/section` of the listener.
    pub name: String,
    /// The port clients use.
    pub external_port: u32,
    /// Its hostname.
    pub hostname: String,
    /// Whether it would have a protection, or a protected route.
    pub is_protected: bool,
}

impl UnreadyListener {
    /// Whether its hostname matches the `host` of a request.
    pub fn matches(&self, host: &str) -> bool {
        let host = host.to_ascii_lowercase();
        host == self.hostname || wildcard_covers(&self.hostname, &host)
    }
}

/// Whether `hostname` is a wildcard that matches `name`.
fn wildcard_covers(hostname: &str, name: &str) -> bool {
    hostname.strip_prefix('*').is_some_and(|suffix| name.ends_with(suffix))
}

/// What a listener requires of a client's certificate, from the weakest to the strongest.
///
/// Anyone can make a certificate that passes [`Self::Any`]. So it is a protection that can be lost or bypassed, but only
/// [`Self::Verified`] authenticates a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CertificateRequirement {
    /// A client needs no certificate.
    Optional,
    /// A client needs a certificate, which may be untrusted.
    Any,
    /// A client needs a trusted certificate.
    Verified,
}

impl CertificateRequirement {
    /// The requirement of a listener that terminates `tls`.
    pub const fn from_tls(tls: Option<&TlsConfig>) -> Self {
        match client_validation(tls) {
            Some(ProtectionStrength::Strict) => Self::Verified,
            Some(ProtectionStrength::Lenient) => Self::Any,
            Some(ProtectionStrength::Optional | ProtectionStrength::Inert) | None => Self::Optional,
        }
    }
}

/// The strength of the client validation of a listener that terminates `tls`; `None` if it has none.
pub const fn client_validation(tls: Option<&TlsConfig>) -> Option<ProtectionStrength> {
    let Some(tls) = tls else { return None };
    // With any of these, Envoy rejects a client without a certificate.
    let accepts_any_name = tls.verify_certificate_spki.is_empty()
        && tls.verify_certificate_hash.is_empty()
        && tls.match_typed_subject_alt_names.is_empty();
    match (tls.require_client_certificate, tls.accept_untrusted) {
        (true, false) => Some(ProtectionStrength::Strict),
        (true, true) => Some(ProtectionStrength::Lenient),
        (false, _) if !tls.client_validation_enabled => None,
        (false, false) => Some(ProtectionStrength::strict_unless(
            accepts_any_name,
            ProtectionStrength::Optional,
        )),
        (false, true) => Some(ProtectionStrength::Inert),
    }
}

impl HttpListener {
    /// What it requires of a client's certificate.
    pub const fn certificate_requirement(&self) -> CertificateRequirement {
        CertificateRequirement::from_tls(self.tls.as_ref())
    }

    /// Whether a client needs a certificate, trusted or not.
    pub fn requires_client_certificate(&self) -> bool {
        self.certificate_requirement() != CertificateRequirement::Optional
    }

    /// Whether one of its wildcard hostnames matches `name`.
    pub fn covers(&self, name: &str) -> bool {
        self.hostnames.iter().any(|hostname| wildcard_covers(hostname, name))
    }

    /// Whether both listeners accept the same TLS handshakes, apart from the server name.
    pub fn accepts_clients_like(&self, other: &Self) -> bool {
        self.tls.as_ref().map(client_requirements) == other.tls.as_ref().map(client_requirements)
    }

    /// Whether a policy sees the same client address, path and headers at both listeners.
    pub fn reads_requests_like(&self, other: &Self) -> bool {
        self.client_ip_detection == other.client_ip_detection
            && self.path == other.path
            && request_header_settings(self) == request_header_settings(other)
    }
}

/// The TLS settings that decide which clients may connect.
fn client_requirements(tls: &TlsConfig) -> TlsConfig {
    let mut requirements = TlsConfig {
        certificates: Vec::new(),
        alpn_protocols: None,
        stateless_session_resumption: false,
        stateful_session_resumption: false,
        fingerprints: Vec::new(),
        ..tls.clone()
    };
    // Envoy's default, which a policy writes out.
    requirements.min_version.get_or_insert(TlsVersion::V1_2);
    requirements.max_version = None;
    if let Some(ca) = &mut requirements.ca_certificate {
        ca.name.clear();
    }
    if let Some(crl) = &mut requirements.crl {
        crl.name.clear();
    }
    requirements
}

/// The settings that change a request's headers before the filters see them.
fn request_header_settings(listener: &HttpListener) -> HeaderSettings {
    let Some(headers) = &listener.headers else {
        return HeaderSettings::default();
    };
    // Rejecting is also the default without a policy.
    let underscores = headers
        .with_underscores_action
        .filter(|action| *action != WithUnderscoresAction::RejectRequest);
    HeaderSettings {
        x_forwarded_client_cert: headers.x_forwarded_client_cert.clone(),
        with_underscores_action: underscores,
        early_request_header_mutations: headers.early_request_header_mutations.clone(),
        early_add_request_headers: headers.early_add_request_headers.clone(),
        early_remove_request_headers: headers.early_remove_request_headers.clone(),
        early_remove_request_headers_on_match: headers.early_remove_request_headers_on_match.clone(),
        ..HeaderSettings::default()
    }
}
