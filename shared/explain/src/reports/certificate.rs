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
    let blocks = Pem::iter_from_buffer(text)
        .filter_map(Result::ok)
        .filter(|block| block.label == "CERTIFICATE");
    blocks.filter_map(|block| certificate(&block.contents)).collect()
}

/// Whether the first certificate of a PEM file is its own issuer.
pub fn is_self_signed(text: &[u8]) -> bool {
    let first = Pem::iter_from_buffer(text)
        .filter_map(Result::ok)
        .find(|block| block.label == "CERTIFICATE");
    first.is_some_and(|block| block.parse_x509().is_ok_and(|it| it.subject() == it.issuer()))
}

/// The certificate in `der`.
pub fn certificate(der: &[u8]) -> Option<Certificate> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let names = certificate.subject_alternative_name().ok().flatten();
    let names = names
        .map(|names| names.value.general_names.as_slice())
        .unwrap_or_default();
    let mut names: Vec<String> = names
        .iter()
        .filter_map(|name| match name {
            GeneralName::DNSName(name) => Some((*name).to_owned()),
            _ => None,
        })
        .collect();
    if names.is_empty() {
        names.extend(
            certificate
                .subject()
                .iter_common_name()
                .filter_map(|name| name.as_str().ok())
                .map(str::to_owned),
        );
    }
    let time = |seconds: i64| {
        Timestamp::from_unix_seconds(seconds)
            .map(|time| time.to_string())
            .unwrap_or_default()
    };
    let fingerprint: Vec<String> = digest(&SHA256, der)
        .as_ref()
        .iter()
        .map(|byte| format!("{byte:02X}"))
        .collect();
    Some(Certificate {
        names,
        issuer: certificate.issuer().to_string(),
        not_before: time(certificate.validity().not_before.timestamp()),
        not_after: time(certificate.validity().not_after.timestamp()),
        fingerprint: fingerprint.join(":"),
    })
}

/// Whether a certificate for `name` is valid for `hostname`, or for some host that the wildcard `hostname` matches. A
/// certificate's wildcard stands for one label, and that of the Gateway API for several.
pub(super) fn covers(name: &str, hostname: &str) -> bool {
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
