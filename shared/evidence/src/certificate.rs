//! The public details of a certificate: its names, issuer and validity period.

use gateway_api::kubernetes::metadata::Timestamp;
use gateway_findings::problem::EvidenceKind;
use ring::digest::{SHA256, digest};
use x509_parser::prelude::{FromDer as _, GeneralName, Pem, X509Certificate};

/// The label of a finding's evidence that names the annotation that makes cert-manager issue a missing Secret.
pub const ISSUER_ANNOTATION: &str = EvidenceKind::IssuerAnnotation.label();

/// The label of a finding's evidence that says when a certificate becomes valid.
pub const VALID_FROM: &str = EvidenceKind::ValidFrom.label();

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

/// A certificate that is near the end of its validity, or past it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpiringCertificate {
    /// The certificate.
    pub certificate: Certificate,
    /// How long it stays valid; negative if it has expired.
    pub seconds_left: i64,
    /// Whether it is the first of its file.
    pub is_first: bool,
}

const HOUR: i64 = 3600;

/// The earliest that a certificate counts as expiring. The alert `GatewayListenerCertificateExpiring` has the same.
const EXPIRY_WARNING: i64 = 14 * 24 * HOUR;

/// Issuers renew a certificate when a third of its lifetime is left, so one in its last fifth is overdue.
const OVERDUE_DIVISOR: i64 = 5;

/// A certificate with a lifetime of about a day or more also counts as expiring on its last day.
const ABOUT_A_DAY: i64 = 20 * HOUR;

/// What decides whether one certificate of a file needs renewal. Times are seconds since 1970.
struct Lifetime {
    der: Vec<u8>,
    subject: String,
    issuer: String,
    start: i64,
    end: i64,
}

impl Lifetime {
    fn all_in(pem: &[u8]) -> Vec<Self> {
        let mut lifetimes = Vec::new();
        for block in certificate_blocks(pem) {
            if let Ok(parsed) = block.parse_x509() {
                lifetimes.push(Self {
                    der: block.contents.clone(),
                    subject: parsed.subject().to_string(),
                    issuer: parsed.issuer().to_string(),
                    start: parsed.validity().not_before.timestamp(),
                    end: parsed.validity().not_after.timestamp(),
                });
            }
        }
        lifetimes
    }

    const fn is_ending(&self, now: i64) -> bool {
        let length = self.end.saturating_sub(self.start);
        let left = self.end.saturating_sub(now);
        let is_overdue = left < EXPIRY_WARNING && left < length / OVERDUE_DIVISOR;
        is_overdue || (length >= ABOUT_A_DAY && left < 24 * HOUR)
    }

    /// Whether this CA takes the place of `old`: it has the same name, or is a newer one that doesn't depend on it.
    fn replaces(&self, old: &Self, now: i64) -> bool {
        let is_successor = self.subject == old.subject || (self.start >= old.start && self.issuer != old.subject);
        is_successor && self.end > old.end && !self.is_ending(now)
    }
}

/// The certificate of a chain that expires first, if it does so soon. `now` is in seconds since 1970.
pub fn expiring_in_chain(pem: &[u8], now: i64) -> Option<ExpiringCertificate> {
    first_to_expire(&Lifetime::all_in(pem), now, |lifetime| lifetime.is_ending(now))
}

/// The same for a bundle of CAs. A CA that another one of the bundle replaces doesn't count.
pub fn expiring_in_bundle(pem: &[u8], now: i64) -> Option<ExpiringCertificate> {
    let bundle = Lifetime::all_in(pem);
    first_to_expire(&bundle, now, |old| {
        old.is_ending(now) && !bundle.iter().any(|other| other.replaces(old, now))
    })
}

fn first_to_expire(file: &[Lifetime], now: i64, counts: impl Fn(&Lifetime) -> bool) -> Option<ExpiringCertificate> {
    let ending = file.iter().enumerate().filter(|(_, lifetime)| counts(lifetime));
    let (index, lifetime) = ending.min_by_key(|(_, lifetime)| lifetime.end)?;
    Some(ExpiringCertificate {
        certificate: certificate(&lifetime.der)?,
        seconds_left: lifetime.end.saturating_sub(now),
        is_first: index == 0,
    })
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

    /// A certificate that was issued `age` hours before 1970, and is valid for `left` more.
    fn lifetime(subject: &str, issuer: &str, age: i64, left: i64) -> Lifetime {
        Lifetime {
            der: Vec::new(),
            subject: subject.to_owned(),
            issuer: issuer.to_owned(),
            start: -age * HOUR,
            end: left * HOUR,
        }
    }

    #[test]
    fn certificate_is_ending_only_after_its_renewal_was_due() {
        for (age, left, is_ending) in [
            (60 * 24, 30 * 24, false),
            (77 * 24, 13 * 24, true),
            (3000 * 24, 15 * 24, false),
            (4 * 24, 2 * 24, false),
            (1, 23, true),
            (4, 2, false),
            (11, 1, true),
            (24, -1, true),
        ] {
            assert_eq!(lifetime("a", "ca", age, left).is_ending(0), is_ending, "{age} {left}");
        }
    }

    #[test]
    fn ca_is_replaced_by_a_newer_one_but_not_by_its_issuer_or_its_intermediate() {
        let old = lifetime("old", "root", 9000, 5);
        for (other, replaces) in [
            (lifetime("new", "new", 1, 9000), true),
            (lifetime("old", "root", 9999, 9000), true),
            (lifetime("root", "root", 9999, 9000), false),
            (lifetime("intermediate", "old", 1, 9000), false),
            (lifetime("new", "new", 8000, 6), false),
        ] {
            assert_eq!(other.replaces(&old, 0), replaces, "{}", other.subject);
        }
    }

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
