//! Validates existing certificates, and reports their issuers and expiry.

use std::time::{Duration, SystemTime};

use gateway_agent_support::tls::generate::{CertificateOwner, SERVICE};
use gateway_agent_support::tls::server_config::{TlsFiles, certificates};
use gateway_tls_client::clock_skew;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::sign::CertifiedKey;
use x509_parser::prelude::{FromDer as _, GeneralName, X509Certificate};

/// A certificate that expires within this time counts as expiring soon.
pub const EXPIRY_WARNING: Duration = Duration::from_hours(24 * 30);

/// A certificate that can be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValidCertificate {
    /// The CAs in its `ca.crt` that signed it, in PEM.
    pub issuers: Vec<String>,
    /// When it expires.
    pub expires_at: SystemTime,
}

/// Validates the stored certificate, key and CAs of `holder`.
///
/// # Errors
/// Why they can't be used.
pub fn inspect(material: &TlsFiles, holder: CertificateOwner, now: SystemTime) -> Result<ValidCertificate, String> {
    let TlsFiles {
        certificate,
        key,
        authorities,
    } = material;
    let chain = certificates(certificate).map_err(|why| format!("tls.crt: {why}"))?;
    let Some((leaf, intermediates)) = chain.split_first() else {
        return Err("tls.crt is empty".to_owned());
    };
    let (_, parsed) = X509Certificate::from_der(leaf).map_err(|error| format!("tls.crt: {error}"))?;
    let expires_at = from_unix_seconds(parsed.validity().not_after.timestamp());
    if expires_at <= now {
        return Err(format!("tls.crt expired {} ago", days(now, expires_at)));
    }
    if let Some(why) = clock_skew::too_early(certificate, unix_time(now).as_secs().cast_signed()) {
        return Err(format!("tls.crt: {why}"));
    }
    if holder == CertificateOwner::Server && !has_dns_name(&parsed, SERVICE) {
        return Err(format!(
            "tls.crt is not valid for {SERVICE}, the DNS name that proxies verify"
        ));
    }
    // The parser's message could quote the key.
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| "tls.key: no PEM private key found")?;
    CertifiedKey::from_der(chain.clone(), key, &gateway_tls_client::crypto_provider())
        .map_err(|error| format!("tls.key does not match tls.crt: {error}"))?;
    let trusted = certificates(authorities).map_err(|why| format!("ca.crt: {why}"))?;
    let issuers: Vec<String> = trusted
        .iter()
        .filter(|authority| chains_to(authority, leaf, intermediates, now))
        .map(to_pem)
        .collect();
    if issuers.is_empty() {
        return Err("tls.crt is not signed by any CA in ca.crt".to_owned());
    }
    Ok(ValidCertificate { issuers, expires_at })
}

/// The whole days between two times, as text such as "3 days". It is 0 if they are in the wrong order.
pub fn days(later: SystemTime, earlier: SystemTime) -> String {
    let days = later.duration_since(earlier).unwrap_or_default().as_secs() / (24 * 3600);
    if days == 1 {
        "1 day".to_owned()
    } else {
        format!("{days} days")
    }
}

/// Whether `leaf` chains to `authority`. No certificate chains to a CA that can't be used.
fn chains_to(
    authority: &CertificateDer<'static>,
    leaf: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    now: SystemTime,
) -> bool {
    let mut roots = RootCertStore::empty();
    if roots.add(authority.clone()).is_err() {
        return false;
    }
    let provider = std::sync::Arc::new(gateway_tls_client::crypto_provider());
    let Ok(verifier) = WebPkiClientVerifier::builder_with_provider(roots.into(), provider).build() else {
        return false;
    };
    let time = clock_skew::verification_time(leaf, intermediates, unix_time(now));
    verifier.verify_client_cert(leaf, intermediates, time).is_ok()
}

/// A time before 1970 counts as 1970.
fn unix_time(time: SystemTime) -> UnixTime {
    UnixTime::since_unix_epoch(time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default())
}

/// Whether `wanted` is among the alternative names of `certificate`. An extension that can't be parsed has no names.
fn has_dns_name(certificate: &X509Certificate<'_>, wanted: &str) -> bool {
    let Ok(Some(extension)) = certificate.subject_alternative_name() else {
        return false;
    };
    let mut names = extension.value.general_names.iter();
    names.any(|name| matches!(name, GeneralName::DNSName(name) if *name == wanted))
}

/// A time before 1970 counts as 1970.
fn from_unix_seconds(seconds: i64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(u64::try_from(seconds).unwrap_or_default())
}

/// A certificate in PEM.
pub(super) fn to_pem(certificate: &CertificateDer<'_>) -> String {
    pem::encode_config(
        &pem::Pem::new("CERTIFICATE", certificate.as_ref()),
        pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF),
    )
}
