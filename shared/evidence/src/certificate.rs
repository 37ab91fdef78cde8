//! The public details of a certificate: its names, issuer and validity period.

use gateway_api::kubernetes::metadata::Timestamp;
use ring::digest::{SHA256, digest};
use x509_parser::prelude::{FromDer as _, GeneralName, Pem, X509Certificate};

/// A certificate, without its key.
#[apply(output_struct!)]
pub struct Certificate {
    /// The names it is for.
    pub names: Vec<String>,
    /// Its issuer.
    pub issuer: String,
    /// The start of its validity period.
    pub not_before: String,
    /// The end of its validity period.
    pub not_after: String,
    /// Its SHA-256 fingerprint, as `openssl x509 -fingerprint -sha256` prints it.
    pub fingerprint: String,
}

/// The certificates among the blocks of a PEM file; those that can't be read are left out.
pub fn in_pem(text: &[u8]) -> Vec<Certificate> {
    certificate_blocks(text)
        .filter_map(|block| certificate(&block.contents))
        .collect()
}

/// The readable `CERTIFICATE` blocks of a PEM file.
fn certificate_blocks(text: &[u8]) -> impl Iterator<Item = Pem> {
    Pem::iter_from_buffer(text)
        .filter_map(Result::ok)
        .filter(|block| block.label == "CERTIFICATE")
}

/// Whether the first certificate of a PEM file is its own issuer.
pub fn is_self_signed(text: &[u8]) -> bool {
    let Some(first) = certificate_blocks(text).next() else {
        return false;
    };
    first
        .parse_x509()
        .is_ok_and(|certificate| certificate.subject() == certificate.issuer())
}

/// The certificate in `der`.
pub fn certificate(der: &[u8]) -> Option<Certificate> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let validity = certificate.validity();
    Some(Certificate {
        names: subject_names(&certificate),
        issuer: certificate.issuer().to_string(),
        not_before: format_time(validity.not_before.timestamp()),
        not_after: format_time(validity.not_after.timestamp()),
        fingerprint: fingerprint(der),
    })
}

/// The DNS names among the subject alternative names, or else the common names.
fn subject_names(certificate: &X509Certificate<'_>) -> Vec<String> {
    let mut names = Vec::new();
    if let Ok(Some(alternatives)) = certificate.subject_alternative_name() {
        for name in &alternatives.value.general_names {
            if let GeneralName::DNSName(name) = name {
                names.push((*name).to_owned());
            }
        }
    }

    if names.is_empty() {
        for common_name in certificate.subject().iter_common_name() {
            if let Ok(name) = common_name.as_str() {
                names.push(name.to_owned());
            }
        }
    }
    names
}

/// A time in RFC 3339 format; empty if it is out of range.
fn format_time(unix_seconds: i64) -> String {
    Timestamp::from_unix_seconds(unix_seconds)
        .map(|time| time.to_string())
        .unwrap_or_default()
}

/// The SHA-256 hash of `der`, as `AB:CD:…`.
fn fingerprint(der: &[u8]) -> String {
    let hash = digest(&SHA256, der);
    let bytes: Vec<String> = hash.as_ref().iter().map(|byte| format!("{byte:02X}")).collect();
    bytes.join(":")
}

/// Whether a certificate for `name` is valid for `hostname`, or for some host that the wildcard `hostname` matches. A
/// certificate's wildcard stands for one label, and that of the Gateway API for several.
pub fn covers(name: &str, hostname: &str) -> bool {
    let name = name.to_ascii_lowercase();
    match (name.strip_prefix("*."), hostname.strip_prefix('*')) {
        (_, Some(suffix)) => name.ends_with(suffix),
        (Some(domain), None) => hostname.split_once('.').is_some_and(|(_, rest)| rest == domain),
        (None, None) => name == hostname,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificate_wildcard_matches_exactly_one_dns_label() {
        for (name, hostname, fits) in [
            ("*.a.test", "www.a.test", true),
            ("*.a.test", "a.test", false),
            ("*.a.test", "x.y.a.test", false),
            ("*.a.test", "*.a.test", true),
            ("*.a.test", "*.b.a.test", false),
            ("WWW.a.test", "*.a.test", true),
            ("www.b.test", "*.a.test", false),
            ("www.b.test", "*", true),
        ] {
            assert_eq!(covers(name, hostname), fits, "{name} {hostname}");
        }
    }
}
