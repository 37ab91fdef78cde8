//! Certificates and TLS options, towards clients and upstreams.

use crate::api::backend::tls::TlsFingerprintType;
use crate::api::backend::tls::TlsVersion;
use crate::ir::form::absence::is_default;
use crate::ir::form::bytes::Bytes;
use crate::ir::form::bytes::PrivateBytes;
use crate::ir::route::string_match::StringMatch;
use serde::Deserialize;
use serde::Serialize;

/// TLS options: server-side on a listener, client-side on an upstream.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TlsConfig {
    /// Certificates a listener serves.
    pub certificates: Vec<TlsCertificate>,
    /// Certificates to present to an upstream.
    pub client_certificates: Vec<TlsCertificate>,
    /// The CA that signs the peer's certificates.
    #[serde(alias = "CACertificate")]
    pub ca_certificate: Option<TlsCaCertificate>,
    /// Whether clients must present a certificate.
    #[serde(default, skip_serializing_if = "is_default")]
    pub require_client_certificate: bool,
    /// Whether client certificates are validated at all.
    #[serde(default, skip_serializing_if = "is_default")]
    pub client_validation_enabled: bool,
    /// Whether unverifiable client certificates are accepted.
    #[serde(default, skip_serializing_if = "is_default")]
    pub accept_untrusted: bool,
    /// Whether expired peer certificates are accepted.
    #[serde(default, skip_serializing_if = "is_default")]
    pub allow_expired_certificate: bool,
    /// Accepted public key hashes.
    pub verify_certificate_spki: Vec<String>,
    /// Accepted certificate hashes.
    pub verify_certificate_hash: Vec<String>,
    /// Revoked certificates.
    pub crl: Option<TlsCrl>,
    /// Accepted subject alternative names; the match's name is the type.
    pub match_typed_subject_alt_names: Vec<StringMatch>,
    /// Lowest TLS version.
    pub min_version: Option<TlsVersion>,
    /// Highest TLS version.
    pub max_version: Option<TlsVersion>,
    /// Cipher suites in order of preference.
    pub ciphers: Vec<String>,
    /// Curves in order of preference.
    pub ecdh_curves: Vec<String>,
    /// Accepted signature algorithms.
    pub signature_algorithms: Vec<String>,
    /// Protocols offered by ALPN: the listener's defaults when not set, no ALPN at all when empty.
    #[serde(default)]
    #[serde_with(skip_apply)]
    pub alpn_protocols: Option<Vec<String>>,
    /// Whether session tickets are issued.
    #[serde(default, skip_serializing_if = "is_default")]
    pub stateless_session_resumption: bool,
    /// Whether sessions are resumed by id.
    #[serde(default, skip_serializing_if = "is_default")]
    pub stateful_session_resumption: bool,
    /// The ClientHello fingerprints to compute.
    pub fingerprints: Vec<TlsFingerprintType>,
}

/// A certificate with its key, or where to get it from.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TlsCertificate {
    /// The SDS name it is served under.
    #[serde(alias = "Name", default)]
    pub name: String,
    /// The external SDS server that provides it; if set, the fields below are empty.
    pub sds: Option<SdsConfig>,
    /// PEM chain.
    #[serde(alias = "Certificate", default, skip_serializing_if = "Bytes::is_empty")]
    pub certificate: Bytes,
    /// PEM key.
    #[serde(alias = "PrivateKey", default, skip_serializing_if = "PrivateBytes::is_empty")]
    pub private_key: PrivateBytes,
    /// DER OCSP response.
    #[serde(default, skip_serializing_if = "Bytes::is_empty")]
    pub ocsp_staple: Bytes,
}

/// A secret on an external SDS server.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SdsConfig {
    /// Its name there.
    #[serde(default)]
    pub secret_name: String,
    /// The scheme of the server's URL.
    #[serde(default)]
    pub scheme: String,
    /// The server's address.
    #[serde(default)]
    pub address: String,
}

/// A list of revoked certificates.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TlsCrl {
    /// The SDS name it is served under.
    #[serde(default)]
    pub name: String,
    /// PEM list.
    #[serde(default, skip_serializing_if = "Bytes::is_empty")]
    pub data: Bytes,
    /// Whether only the leaf is checked against it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub only_verify_leaf_certificate: bool,
}

/// A CA certificate bundle.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TlsCaCertificate {
    /// The SDS name they are served under.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// PEM bundle.
    #[serde(default, skip_serializing_if = "Bytes::is_empty")]
    pub certificate: Bytes,
    /// The external SDS server that provides them.
    pub sds: Option<SdsConfig>,
}

/// An accepted subject alternative name of an upstream.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SubjectAltName {
    /// A DNS name.
    pub hostname: Option<String>,
    /// A URI.
    pub uri: Option<String>,
}

/// TLS towards an upstream.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TlsUpstreamConfig {
    /// The server name to send.
    #[serde(alias = "SNI")]
    pub sni: Option<String>,
    /// Whether the endpoint's hostname is the server name.
    #[serde(rename = "autoSNIFromEndpointHostname", default, skip_serializing_if = "is_default")]
    pub auto_sni_from_endpoint_hostname: bool,
    /// Whether the system trust store is used.
    #[serde(default, skip_serializing_if = "is_default")]
    pub use_system_trust_store: bool,
    /// The options shared with listeners.
    #[serde(flatten)]
    pub tls: TlsConfig,
    /// Accepted subject alternative names of the upstream.
    pub subject_alt_names: Vec<SubjectAltName>,
    /// Whether the upstream's certificate goes unchecked.
    #[serde(default, skip_serializing_if = "is_default")]
    pub insecure_skip_verify: bool,
}

impl SdsConfig {
    /// The address of the server with its scheme, if it has one.
    #[must_use]
    pub fn url(&self) -> String {
        if self.scheme.is_empty() { self.address.clone() } else { format!("{}://{}", self.scheme, self.address) }
    }
}
