//! The extensions and names of a leaf certificate that make Envoy reject it. Messages are phrased to follow "tls.crt".

use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::public_key::PublicKey;

/// The OID of the extension TLS Feature, and its value for `status_request` (RFC 7633).
const TLS_FEATURE: &str = "1.3.6.1.5.5.7.1.24";
const MUST_STAPLE: [u8; 5] = [0x30, 0x03, 0x02, 0x01, 0x05];

/// Checks that the key of `leaf` may sign a handshake.
pub(super) fn check_for_signing(leaf: &X509Certificate<'_>) -> Result<(), String> {
    let is_ecdsa = matches!(leaf.public_key().parsed(), Ok(PublicKey::EC(_)));
    match leaf.key_usage() {
        Ok(Some(usage)) if is_ecdsa && !usage.value.digital_signature() => {
            Err("has an ECDSA key, and its key usage lacks digitalSignature; reissue it with that key usage".to_owned())
        }
        _ => Ok(()),
    }
}

/// Checks what Envoy only requires of a listener's certificate.
pub(super) fn check_for_listener(leaf: &X509Certificate<'_>, has_staple: bool) -> Result<(), String> {
    let mut extensions = leaf.extensions().iter();
    if !has_staple && extensions.any(|found| found.value == MUST_STAPLE && found.oid.to_id_string() == TLS_FEATURE) {
        let advice = "reissue it without must-staple, or add an OCSP response to the Secret as tls.ocsp-staple";
        return Err(format!("requires OCSP stapling (must-staple); {advice}"));
    }

    let is_server_name = |name: &GeneralName<'_>| {
        matches!(
            name,
            GeneralName::DNSName(_) | GeneralName::IPAddress(_) | GeneralName::URI(_)
        )
    };
    let alternative_names = leaf.subject_alternative_name().ok().flatten();
    let has_alternative_name =
        alternative_names.is_some_and(|names| names.value.general_names.iter().any(is_server_name));
    if !has_alternative_name && leaf.subject().iter_common_name().next().is_none() {
        let advice = "reissue it with its hostnames as subject alternative names";
        return Err(format!(
            "has neither a common name nor a subject alternative name for a server; {advice}"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, CustomExtension, DistinguishedName, KeyPair, KeyUsagePurpose};
    use x509_parser::prelude::FromDer as _;

    use super::*;

    /// The result of both checks for a P-256 certificate that `edit` has changed.
    fn check(has_staple: bool, edit: impl Fn(&mut CertificateParams)) -> Result<(), String> {
        let mut params = CertificateParams::new(["a.example.com".to_owned()]).unwrap();
        edit(&mut params);
        let issued = params
            .self_signed(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap())
            .unwrap();
        let (_, leaf) = X509Certificate::from_der(issued.der()).unwrap();
        check_for_signing(&leaf).and_then(|()| check_for_listener(&leaf, has_staple))
    }

    #[test]
    fn ecdsa_certificate_with_a_key_usage_needs_digital_signature() {
        let with_usage = |usage| check(false, |params| params.key_usages = vec![usage]);
        assert_eq!(with_usage(KeyUsagePurpose::DigitalSignature), Ok(()));
        assert!(
            with_usage(KeyUsagePurpose::KeyEncipherment)
                .unwrap_err()
                .contains("digitalSignature")
        );
    }

    #[test]
    fn must_staple_certificate_needs_an_ocsp_response() {
        let must_staple = |params: &mut CertificateParams| {
            let extension = CustomExtension::from_oid_content(&[1, 3, 6, 1, 5, 5, 7, 1, 24], MUST_STAPLE.to_vec());
            params.custom_extensions.push(extension);
        };
        assert_eq!(check(true, must_staple), Ok(()));
        assert!(check(false, must_staple).unwrap_err().contains("must-staple"));
    }

    #[test]
    fn certificate_needs_a_common_name_or_an_alternative_name() {
        assert_eq!(check(false, |params| params.subject_alt_names.clear()), Ok(()));
        assert_eq!(
            check(false, |params| params.distinguished_name = DistinguishedName::new()),
            Ok(())
        );
        let nameless = check(false, |params| {
            params.subject_alt_names.clear();
            params.distinguished_name = DistinguishedName::new();
        });
        assert!(nameless.unwrap_err().contains("neither a common name"));
    }
}
