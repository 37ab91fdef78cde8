//! Serving certificates from Secrets: the whole chain must parse and be valid now, and the key must match it.
//!
//! A chain is rejected as a whole: with one certificate missing, Envoy would reject it and everything pushed along with
//! it.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::kubernetes::metadata::Timestamp;
use gateway_api::kubernetes::secret::Secret;
use gateway_ir::serialization::bytes::{Bytes, PrivateBytes};
use gateway_ir::tls::TlsCertificate;
use pem::Pem;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::FromDer;
use x509_parser::public_key::PublicKey;
use x509_parser::x509::SubjectPublicKeyInfo;

use super::{leaf_usage, ocsp_response, pem_blocks, private_key};

/// The key of a Secret with the chain.
pub(crate) const CERTIFICATE: &str = "tls.crt";
/// The key of a Secret with the private key.
pub(crate) const PRIVATE_KEY: &str = "tls.key";
/// The key of a Secret with an OCSP response to staple.
const OCSP_STAPLE: &str = "tls.ocsp-staple";

/// OIDs of key types: `rsaEncryption`, `id-ecPublicKey`, `id-Ed25519`.
const RSA: &str = "1.2.840.113549.1.1.1";
const EC: &str = "1.2.840.10045.2.1";
const ED25519: &str = "1.3.101.112";
const P256: &str = "1.2.840.10045.3.1.7";
/// P-256, P-384 and P-521.
const CURVES: [&str; 3] = [P256, "1.3.132.0.34", "1.3.132.0.35"];

/// How long before its `notBefore` a certificate is accepted. An issuer's clock may be ahead of ours, and not all
/// issuers backdate. Peers check the time themselves.
pub const CLOCK_SKEW_SECONDS: i64 = 5 * 60;

/// Whether clock skew can't explain that a certificate is only valid from `not_before`. Times are Unix seconds.
pub const fn starts_too_late(not_before: i64, now: i64) -> bool {
    not_before.saturating_sub(now) > CLOCK_SKEW_SECONDS
}

/// A certificate that can be served.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ServingCertificate {
    /// The certificate in IR form.
    pub(crate) certificate: TlsCertificate,
    /// The DNS names among the leaf's alternative names, in order.
    pub(crate) dns_names: Arc<[String]>,
    /// The leaf's domains: its DNS names, or else its common name.
    pub(crate) domains: Vec<String>,
    /// The leaf's key algorithm.
    pub(crate) algorithm: &'static str,
    /// When this result may change (Unix seconds): a certificate in the chain expires.
    pub(crate) expires_at: Option<i64>,
}

/// A certificate that can't be served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CertificateError {
    /// The key of the Secret that is at fault, and what is wrong with it.
    pub(crate) message: String,
    /// When this result may change (Unix seconds): a certificate in the chain is no longer too early.
    pub(crate) valid_from: Option<i64>,
}

impl From<String> for CertificateError {
    fn from(message: String) -> Self {
        Self {
            message,
            valid_from: None,
        }
    }
}

/// Reads the certificate of a Secret, which must be one that Envoy accepts for a listener. Without `now`, validity periods aren't
/// checked.
///
/// # Errors
/// Why it can't be served.
pub(crate) fn serving(
    secret: &Secret,
    name: &str,
    now: Option<Timestamp>,
) -> Result<ServingCertificate, CertificateError> {
    read(secret, name, now, leaf_usage::check_for_listener)
}

/// Checks that Envoy accepts the certificate of a Secret as its client certificate.
///
/// # Errors
/// Why it doesn't.
pub(crate) fn check_for_client(secret: &Secret) -> Result<(), CertificateError> {
    read(secret, "", None, |_, _| Ok(())).map(drop)
}

/// `check_leaf` gets the leaf, and whether the Secret has an OCSP response.
fn read(
    secret: &Secret,
    name: &str,
    now: Option<Timestamp>,
    check_leaf: fn(&X509Certificate<'_>, bool) -> Result<(), String>,
) -> Result<ServingCertificate, CertificateError> {
    if let Some(rejection) = &secret.metadata.refused {
        return Err(format!("{CERTIFICATE} was {}", rejection.message).into());
    }
    let chain = pem_blocks::blocks(secret.value(CERTIFICATE).unwrap_or_default());
    let Some(leaf_block) = chain.first() else {
        return Err(format!("{CERTIFICATE} contains no PEM certificate").into());
    };
    let mut first_expiry = i64::MAX;
    for block in &chain {
        let expiry = check_certificate_block(CERTIFICATE, block.contents(), now)?;
        first_expiry = first_expiry.min(expiry);
    }
    let (_, leaf) = X509Certificate::from_der(leaf_block.contents())
        .map_err(|error| format!("{CERTIFICATE} can't be read: {error}"))?;

    let key = matching_private_key(secret, &leaf)?;
    check_key(leaf.public_key())?;
    private_key::check_values(&key).map_err(|fault| format!("{PRIVATE_KEY} {fault}"))?;

    let staple = secret.value(OCSP_STAPLE).unwrap_or_default();
    leaf_usage::check_for_signing(&leaf)
        .and_then(|()| check_leaf(&leaf, !staple.is_empty()))
        .map_err(|fault| format!("{CERTIFICATE} {fault}"))?;
    if !staple.is_empty() {
        ocsp_response::check(staple, leaf.raw_serial()).map_err(|fault| format!("{OCSP_STAPLE} {fault}"))?;
    }

    let dns_names = dns_names(&leaf);
    let domains = if dns_names.is_empty() {
        common_name(&leaf).into_iter().collect()
    } else {
        dns_names.clone()
    };
    Ok(ServingCertificate {
        certificate: TlsCertificate {
            name: name.to_owned(),
            sds: None,
            extension: None,
            certificate: Bytes::from(pem_blocks::encode(&chain).into_bytes()),
            private_key: PrivateBytes::from(pem_blocks::encode(&[key]).into_bytes()),
            ocsp_staple: Bytes::from(staple),
        },
        dns_names: dns_names.into(),
        domains,
        algorithm: algorithm(&leaf),
        expires_at: Some(first_expiry),
    })
}

/// The private key of a Secret, which must belong to the certificate `leaf`.
fn matching_private_key(secret: &Secret, leaf: &X509Certificate<'_>) -> Result<Pem, String> {
    let blocks = pem_blocks::blocks(secret.value(PRIVATE_KEY).unwrap_or_default());
    let Some(key) = private_key::key_block(blocks) else {
        return Err(format!("{PRIVATE_KEY} contains no PEM private key"));
    };
    if key.tag() == private_key::REDACTED && !secret.redacted {
        return Err(format!(
            "{PRIVATE_KEY} was redacted for a support bundle; restore the key"
        ));
    }

    let public_half = private_key::parse(&key).map_err(|fault| format!("{PRIVATE_KEY} {fault}"))?;
    if !private_key::belongs_to(&public_half, leaf.public_key()) {
        return Err(format!(
            "{PRIVATE_KEY} does not match the first certificate in {CERTIFICATE}"
        ));
    }
    Ok(key)
}

/// Checks a certificate's key type: BoringSSL supports more types than Envoy accepts (tested with Envoy 1.39).
fn check_key(key: &SubjectPublicKeyInfo<'_>) -> Result<(), String> {
    const SMALLEST: usize = 2_048;
    let has_supported_curve = curve_oid(key).is_some_and(|curve| CURVES.contains(&curve.as_str()));
    match (key.algorithm.algorithm.to_id_string().as_str(), key.parsed()) {
        (RSA, Ok(PublicKey::RSA(key))) if key.key_size() < SMALLEST => Err(format!(
            "{CERTIFICATE} has an RSA key of {} bits; Envoy requires {SMALLEST} or more",
            key.key_size()
        )),
        (EC, _) if !has_supported_curve => Err(format!(
            "{CERTIFICATE} has a key on a curve that Envoy does not support; use P-256, P-384 or P-521"
        )),
        (RSA | EC | ED25519, _) => Ok(()),
        _ => Err(format!(
            "{CERTIFICATE} has a key type that Envoy does not support; use RSA, P-256 or Ed25519"
        )),
    }
}

/// The OID of a key's curve, if it names one.
fn curve_oid(key: &SubjectPublicKeyInfo<'_>) -> Option<String> {
    let parameters = key.algorithm.parameters.as_ref()?;
    Some(parameters.as_oid().ok()?.to_id_string())
}

/// How well QUIC listeners support the key of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QuicKeySupport {
    /// RSA and P-256.
    Always,
    /// P-384 and P-521.
    LargerCurve,
    /// Ed25519.
    Never,
}

/// The support for the key of `certificate`; `None` if an SDS server provides it.
pub(crate) fn quic_key_support(certificate: &TlsCertificate) -> Option<QuicKeySupport> {
    let chain = pem_blocks::blocks(certificate.certificate.as_slice());
    let (_, leaf) = X509Certificate::from_der(chain.first()?.contents()).ok()?;
    let key_type = leaf.public_key().algorithm.algorithm.to_id_string();
    let curve = curve_oid(leaf.public_key());
    Some(match (key_type.as_str(), curve.as_deref()) {
        (RSA, _) | (EC, Some(P256)) => QuicKeySupport::Always,
        (EC, _) => QuicKeySupport::LargerCurve,
        _ => QuicKeySupport::Never,
    })
}

/// Checks that one PEM block of a chain holds certificates that are valid now. Returns the earliest expiry.
/// Messages call the block `what`.
pub(super) fn check_certificate_block(
    what: &str,
    mut der: &[u8],
    now: Option<Timestamp>,
) -> Result<i64, CertificateError> {
    let mut first_expiry = i64::MAX;
    loop {
        let (rest, certificate) =
            X509Certificate::from_der(der).map_err(|error| format!("{what} can't be read: {error}"))?;
        if let Some(now) = now {
            check_validity_period(&certificate, now.unix_seconds())?;
        }

        let last_valid_second = certificate.validity().not_after.timestamp();
        first_expiry = first_expiry.min(last_valid_second.saturating_add(1));

        if rest.is_empty() {
            return Ok(first_expiry);
        }
        der = rest;
    }
}

/// Checks that a certificate is valid at `now` (Unix seconds).
fn check_validity_period(certificate: &X509Certificate<'_>, now: i64) -> Result<(), CertificateError> {
    let from = certificate.validity().not_before.timestamp();
    let until = certificate.validity().not_after.timestamp();
    let subject = || common_name(certificate).unwrap_or_else(|| certificate.subject().to_string());
    if now > until {
        return Err(format!(
            "certificate {:?} expired at {}; renew it",
            subject(),
            format_time(until)
        )
        .into());
    }
    if starts_too_late(from, now) {
        return Err(CertificateError {
            message: format!(
                "certificate {:?} isn't valid before {}; check the clocks of its issuer and of the agent",
                subject(),
                format_time(from)
            ),
            valid_from: Some(from.saturating_sub(CLOCK_SKEW_SECONDS)),
        });
    }
    Ok(())
}

fn format_time(seconds: i64) -> String {
    match Timestamp::from_unix_seconds(seconds) {
        Some(time) => time.to_string(),
        None => format!("Unix time {seconds}"),
    }
}

fn dns_names(certificate: &X509Certificate<'_>) -> Vec<String> {
    let Ok(Some(extension)) = certificate.subject_alternative_name() else {
        return Vec::new();
    };
    let mut names = Vec::new();
    for name in &extension.value.general_names {
        if let GeneralName::DNSName(name) = name {
            names.push((*name).to_owned());
        }
    }
    names
}

fn common_name(certificate: &X509Certificate<'_>) -> Option<String> {
    certificate
        .subject()
        .iter_common_name()
        .filter_map(|name| name.as_str().ok())
        .find(|name| !name.is_empty())
        .map(str::to_owned)
}

fn algorithm(certificate: &X509Certificate<'_>) -> &'static str {
    match certificate.public_key().parsed() {
        Ok(PublicKey::RSA(_)) => "RSA",
        Ok(PublicKey::EC(_)) => "ECDSA",
        Ok(PublicKey::DSA(_)) => "DSA",
        _ => "Ed25519",
    }
}

/// The first domain that an earlier certificate of the listener already serves with the same key algorithm: Envoy can't
/// choose between the two.
///
/// Adds this certificate's domains to `served`, up to the first conflict.
pub(crate) fn duplicate_domain<'s>(
    serving: &'s ServingCertificate,
    served: &mut BTreeSet<(&'static str, String)>,
) -> Option<&'s str> {
    let mut seen = BTreeSet::new();
    for domain in &serving.domains {
        // A certificate may list a domain twice.
        if !seen.insert(domain) {
            continue;
        }
        if !served.insert((serving.algorithm, domain.clone())) {
            return Some(domain);
        }
    }
    None
}

#[cfg(test)]
pub(crate) mod tests {
    use rcgen::{CertificateParams, DnType, KeyPair, date_time_ymd};

    use super::*;

    /// A Secret with a certificate for `names`, valid from 2020 to 2030.
    pub(crate) fn secret(name: &str, names: &[&str]) -> Secret {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        secret_with(name, &chain(names, &key), &key.serialize_pem())
    }

    /// A self-signed certificate for `name`, in PEM.
    pub(crate) fn pem(name: &str) -> String {
        chain(&[name], &KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap())
    }

    fn chain(names: &[&str], key: &KeyPair) -> String {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let mut params = CertificateParams::new(names).unwrap();
        params.distinguished_name.push(DnType::CommonName, "common.example.com");
        params.not_before = date_time_ymd(2020, 1, 1);
        params.not_after = date_time_ymd(2030, 1, 1);
        params.self_signed(key).unwrap().pem()
    }

    fn secret_with(name: &str, certificate: &str, key: &str) -> Secret {
        let mut secret = Secret::default();
        secret.metadata.name = name.to_owned();
        secret.metadata.namespace = Some("infra".to_owned());
        secret.r#type = Some("kubernetes.io/tls".to_owned());
        secret
            .string_data
            .insert(CERTIFICATE.to_owned(), certificate.to_owned());
        secret.string_data.insert(PRIVATE_KEY.to_owned(), key.to_owned());
        secret
    }

    fn at(time: &str) -> Option<Timestamp> {
        Some(time.parse().unwrap())
    }

    #[test]
    fn valid_tls_secret_yields_dns_names_algorithm_and_expiry() {
        let secret = secret("tls", &["a.example.com", "b.example.com"]);
        let serving = serving(&secret, "infra/tls", at("2025-01-01T00:00:00Z")).unwrap();
        assert_eq!(serving.certificate.name, "infra/tls");
        assert_eq!(*serving.dns_names, ["a.example.com", "b.example.com"]);
        assert_eq!(serving.algorithm, "ECDSA");
        assert_eq!(
            serving.expires_at,
            at("2030-01-01T00:00:01Z").map(|time| time.unix_seconds())
        );
    }

    #[test]
    fn certificate_without_sans_uses_its_common_name() {
        let serving = serving(&secret("tls", &[]), "infra/tls", None).unwrap();
        assert!(serving.dns_names.is_empty());
        assert_eq!(serving.domains, ["common.example.com"]);
    }

    #[test]
    fn expired_or_not_yet_valid_certificate_is_rejected() {
        let secret = secret("tls", &["a.example.com"]);
        let late = serving(&secret, "infra/tls", at("2030-01-01T00:00:01Z")).unwrap_err();
        assert!(
            late.message.contains("expired at 2030-01-01T00:00:00Z"),
            "{}",
            late.message
        );
        let early = serving(&secret, "infra/tls", at("2019-12-31T23:54:59Z")).unwrap_err();
        assert!(
            early.message.contains("isn't valid before 2020-01-01T00:00:00Z"),
            "{}",
            early.message
        );
        assert_eq!(
            early.valid_from,
            at("2019-12-31T23:55:00Z").map(|time| time.unix_seconds())
        );
        assert!(serving(&secret, "infra/tls", None).is_ok());
    }

    #[test]
    fn certificate_that_starts_within_the_clock_skew_is_served() {
        let secret = secret("tls", &["a.example.com"]);
        for now in ["2019-12-31T23:55:00Z", "2019-12-31T23:59:45Z"] {
            assert!(serving(&secret, "infra/tls", at(now)).is_ok(), "{now}");
        }
    }

    #[test]
    fn the_key_of_another_certificate_is_refused() {
        let one = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let two = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let secret = secret_with("tls", &chain(&["a.example.com"], &one), &two.serialize_pem());
        let refused = serving(&secret, "infra/tls", None).unwrap_err();
        assert_eq!(
            refused.message,
            "tls.key does not match the first certificate in tls.crt"
        );
    }

    #[test]
    fn chain_with_one_unparsable_certificate_is_rejected() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let broken = "-----BEGIN CERTIFICATE-----\nAQID\n-----END CERTIFICATE-----\n";
        let secret = secret_with(
            "tls",
            &format!("{}{broken}", chain(&["a.example.com"], &key)),
            &key.serialize_pem(),
        );
        assert!(
            serving(&secret, "infra/tls", None)
                .unwrap_err()
                .message
                .starts_with("tls.crt can't be read")
        );
        let empty = secret_with("tls", "nothing", "nothing");
        assert!(
            serving(&empty, "infra/tls", None)
                .unwrap_err()
                .message
                .starts_with("tls.crt contains no PEM certificate")
        );
    }

    #[test]
    fn rsa_1024_and_p224_keys_are_rejected_and_p521_is_accepted() {
        let key_error = |certificate: &str| {
            let pem = format!("-----BEGIN CERTIFICATE-----\n{certificate}\n-----END CERTIFICATE-----\n");
            let block = pem::parse(pem).unwrap();
            check_key(X509Certificate::from_der(block.contents()).unwrap().1.public_key())
                .err()
                .unwrap_or_default()
        };
        assert!(key_error(RSA_1024).contains("1024 bits"), "{}", key_error(RSA_1024));
        assert!(key_error(P_224).contains("curve"), "{}", key_error(P_224));
        assert_eq!(key_error(P_521), "");
    }

    /// Certificates with such keys.
    const RSA_1024: &str = "MIIB9jCCAV+gAwIBAgIUJIh/ZFjAdFONy9eKwOJDWa1XU6UwDQYJKoZIhvcNAQELBQAwDDEKMAgGA1UEAwwBYTAgFw0yNjEyMjEwNTIyNDlaGA8yMTI2MTEyNzA1MjI0OVowDDEKMAgGA1UEAwwBYTCBnzANBgkqhkiG9w0BAQEFAAOBjQAwgYkCgYEA2zdOSD0xV3rgDkgnUbVBSjrMx9fyVTy5r3zw1Wz1e2ELhWw0/lCyB0++9rA6+9RPiMcdsCu/KyFYAURBevXqtK7nBt4MQbUxMrB3EkVNiaq8qutLZjGQkhXZsjhFgbg1niZnBAtOmpUdwywz8mfWiJwapiI4zNFDpQk/QUU+MlECAwEAAaNTMFEwHQYDVR0OBBYEFDttjZSZEznZHuJUq6/z3B8j6OFmMB8GA1UdIwQYMBaAFDttjZSZEznZHuJUq6/z3B8j6OFmMA8GA1UdEwEB/wQFMAMBAf8wDQYJKoZIhvcNAQELBQADgYEAU8mwmd+dvprxN6H4K619bn9dZYrULaPfGxM1fGiiszQ8oXMHf1FSeP7gTD4dOf7YtIsZ1YTS7KUEnUaTFIEUe+TJqWyV8ZBw+fyKOKOFHpC2zDWEt9FL46wbalhrdB3lfG2CgJgal+pHm985Zq6MFu44MGbyvr7GrHqHE6vKk90=";
    const P_224: &str = "MIIBWzCCAQqgAwIBAgIUcEgQKZGtycY2m/cYDUMB4GNDkjEwCgYIKoZIzj0EAwIwDDEKMAgGA1UEAwwBYTAgFw0yNjEyMjEwNTIyNTBaGA8yMTI2MTEyNzA1MjI1MFowDDEKMAgGA1UEAwwBYTBOMBAGByqGSM49AgEGBSuBBAAhAzoABNsSmUJDY4b4RQWajPtjppIXUdow5NIxz7+XARks6f8mewn4BLlzufbEya+H2ORL4NrNqS/WrWafo1MwUTAdBgNVHQ4EFgQUmJZ0c9lB+CruKH2gy+FwoIY5aBswHwYDVR0jBBgwFoAUmJZ0c9lB+CruKH2gy+FwoIY5aBswDwYDVR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgM/ADA8Ahw3nu+JwPyj3Life4/9/F7rABzsN9dvt6Rm1KwjAhw3xOnxiOTJ3aNBs2yAZjnLiqdxKZvaaULaaPA/";
    const P_521: &str = "MIIB9jCCAVigAwIBAgIUAVOBKE0rtn9ItEHxFYbX0VXq4MIwCgYIKoZIzj0EAwIwDDEKMAgGA1UEAwwBYTAgFw0yNjEyMjEwNTIyNTFaGA8yMTI2MTEyNzA1MjI1MVowDDEKMAgGA1UEAwwBYTCBmzAQBgcqhkjOPQIBBgUrgQQAIwOBhgAEARGFnsOjAXNQeP3ZQX9b8U2aUDps7o9G3mqFaurc6oxuJF2ygZLa7jdhsvdM/Y1UogaYPp6iE5tOhHFXlfLkY4vhAUtp4aXrKWbjtUAR3kWYDDvh/DAddpmU79LwuktqBLW19emkKAtYzINyVn4nAnKshOQn6Y04XFT1hkWAySyrznvSo1MwUTAdBgNVHQ4EFgQUAOq0AAZKGTBf9CVLUpB4gUu2SiQwHwYDVR0jBBgwFoAUAOq0AAZKGTBf9CVLUpB4gUu2SiQwDwYDVR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgOBiwAwgYcCQRXdMDEP7uaz2Go4aigdzrV9DP/qnQV2jkmEfxMx8jwJGmrRUTga2Wx7Oe8Qzy+s1kE/3tItkiFWP7e7VILcJxEsAkIBXCo0N6rjVbx17JR7a8n8b9RbYCt5ICSIR0N6zLUwgKR4iQ2ghafpuho8B9gzXxZ+aEefFakEDs1hm289sZyE9dM=";

    #[test]
    fn second_certificate_with_same_domain_and_key_type_is_a_duplicate() {
        let mut served = BTreeSet::new();
        let first = serving(&secret("one", &["a.example.com", "a.example.com"]), "infra/one", None).unwrap();
        let second = serving(&secret("two", &["b.example.com", "a.example.com"]), "infra/two", None).unwrap();
        assert_eq!(duplicate_domain(&first, &mut served), None);
        assert_eq!(duplicate_domain(&second, &mut served), Some("a.example.com"));
    }
}
