//! Certificates and TLS options, towards clients and upstreams.

use gateway_api::backend::tls::{TlsFingerprintType, TlsVersion};

use crate::route::extension_ref::UnstructuredRef;
use crate::route::string_match::StringMatch;
use crate::serialization::absence::is_default;
use crate::serialization::bytes::{Bytes, PrivateBytes};

/// TLS options: server-side on a listener, client-side on an upstream.
#[apply(ir_struct!)]
pub struct TlsConfig {
    /// Certificates a listener serves.
    pub certificates: Vec<TlsCertificate>,
    /// Certificates to present to an upstream.
    pub client_certificates: Vec<TlsCertificate>,
    /// The CA that signs the peer's certificates.
    #[serde(alias = "CACertificate")]
    pub ca_certificate: Option<TlsCaCertificate>,
    /// Whether clients must present a certificate.
    #[serde(skip_serializing_if = "is_default")]
    pub require_client_certificate: bool,
    /// Whether client certificates are validated at all.
    #[serde(skip_serializing_if = "is_default")]
    pub client_validation_enabled: bool,
    /// Whether unverifiable client certificates are accepted.
    #[serde(skip_serializing_if = "is_default")]
    pub accept_untrusted: bool,
    /// Whether expired peer certificates are accepted.
    #[serde(skip_serializing_if = "is_default")]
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
    #[serde_with(skip_apply)]
    pub alpn_protocols: Option<Vec<String>>,
    /// Whether session tickets are issued.
    #[serde(skip_serializing_if = "is_default")]
    pub stateless_session_resumption: bool,
    /// Whether sessions are resumed by id.
    #[serde(skip_serializing_if = "is_default")]
    pub stateful_session_resumption: bool,
    /// The ClientHello fingerprints to compute.
    pub fingerprints: Vec<TlsFingerprintType>,
}

/// A certificate with its key, or where to get it from.
#[apply(ir_struct!)]
pub struct TlsCertificate {
    /// The SDS name it is served under.
    #[serde(alias = "Name")]
    pub name: String,
    /// The external SDS server that provides it; if set, the fields below are empty.
    pub sds: Option<SdsConfig>,
    /// PEM chain.
    #[serde(alias = "Certificate", skip_serializing_if = "Bytes::is_empty")]
    pub certificate: Bytes,
    /// PEM key.
    #[serde(alias = "PrivateKey", skip_serializing_if = "PrivateBytes::is_empty")]
    pub private_key: PrivateBytes,
    /// DER OCSP response.
    #[serde(skip_serializing_if = "Bytes::is_empty")]
    pub ocsp_staple: Bytes,
    /// Set if an extension server resolves it. The name is then a placeholder, and the other fields are empty.
    #[serde(skip)]
    pub extension: Option<ExtensionCertificate>,
}

/// An object of an extension server's kind that one listener uses as a certificate.
#[apply(ir_struct!)]
pub struct ExtensionCertificate {
    /// The object's API group.
    pub group: String,
    /// The object's kind.
    pub kind: String,
    /// The object's `namespace/name`.
    pub key: String,
    /// The object.
    pub object: UnstructuredRef,
    /// The namespace of the listener's Gateway.
    pub gateway_namespace: String,
    /// The name of the listener's Gateway.
    pub gateway_name: String,
    /// The listener's name within its Gateway or ListenerSet.
    pub listener_name: String,
    /// The listener's hostname.
    pub listener_hostname: Option<String>,
}

/// A secret on an external SDS server.
#[apply(ir_struct!)]
pub struct SdsConfig {
    /// Its name there.
    pub secret_name: String,
    /// The scheme of the server's URL.
    pub scheme: String,
    /// The server's address.
    pub address: String,
}

/// A list of revoked certificates.
#[apply(ir_struct!)]
pub struct TlsCrl {
    /// The SDS name it is served under.
    pub name: String,
    /// PEM list.
    #[serde(skip_serializing_if = "Bytes::is_empty")]
    pub data: Bytes,
    /// Whether only the leaf is checked against it.
    #[serde(skip_serializing_if = "is_default")]
    pub only_verify_leaf_certificate: bool,
}

/// A CA certificate bundle.
#[apply(ir_struct!)]
pub struct TlsCaCertificate {
    /// The SDS name they are served under.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// PEM bundle.
    #[serde(skip_serializing_if = "Bytes::is_empty")]
    pub certificate: Bytes,
    /// The external SDS server that provides them.
    pub sds: Option<SdsConfig>,
}

/// An accepted subject alternative name of an upstream.
#[apply(ir_struct!)]
pub struct SubjectAltName {
    /// A DNS name.
    pub hostname: Option<String>,
    /// A URI.
    pub uri: Option<String>,
}

/// TLS towards an upstream.
#[apply(ir_struct!)]
pub struct TlsUpstreamConfig {
    /// The server name to send.
    #[serde(alias = "SNI")]
    pub sni: Option<String>,
    /// Whether the endpoint's hostname is the server name.
    #[serde(rename = "autoSNIFromEndpointHostname", skip_serializing_if = "is_default")]
    pub auto_sni_from_endpoint_hostname: bool,
    /// Whether the system trust store is used.
    #[serde(skip_serializing_if = "is_default")]
    pub use_system_trust_store: bool,
    /// The options shared with listeners.
    #[serde(flatten)]
    pub tls: TlsConfig,
    /// Accepted subject alternative names of the upstream.
    pub subject_alt_names: Vec<SubjectAltName>,
    /// Whether the upstream's certificate goes unchecked.
    #[serde(skip_serializing_if = "is_default")]
    pub insecure_skip_verify: bool,
}

impl SdsConfig {
    /// The address of the server with its scheme, if it has one.
    pub fn url(&self) -> String {
        if self.scheme.is_empty() {
            self.address.clone()
        } else {
            format!("{}://{}", self.scheme, self.address)
        }
    }
}
