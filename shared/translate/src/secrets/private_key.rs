//! Private keys: the supported formats, and whether a key matches a certificate.
//!
//! A key is compared with the certificate by its public half: the modulus and exponent of an RSA key, the point of an
//! EC key. If the key doesn't include it (optional for EC, never present for Ed25519), it is derived from the private
//! part.

use gateway_ir::serialization::bytes::PrivateBytes;
use pem::Pem;
use ring::rand::SystemRandom;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, ECDSA_P384_SHA384_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair,
};
use x509_parser::public_key::PublicKey;
use x509_parser::x509::SubjectPublicKeyInfo;

use crate::secrets::der::{BIT_STRING, INTEGER, OBJECT_IDENTIFIER, OCTET_STRING, SEQUENCE, expect, significant, value};

/// `publicKey [1]` of an `ECPrivateKey`.
const EC_PUBLIC_KEY: u8 = 0xa1;
/// `rsaEncryption`.
const RSA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x01];
/// `id-ecPublicKey`.
const EC: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01];
/// `id-Ed25519`.
const ED25519: &[u8] = &[0x2b, 0x65, 0x70];

/// The length in bytes of an uncompressed point on P-256 and on P-384, including the prefix byte.
const P256_POINT: usize = 65;
const P384_POINT: usize = 97;

/// The public half of a private key, or the data to derive it from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PublicHalf {
    /// Modulus and exponent, without leading zeros.
    Rsa {
        /// The modulus.
        modulus: Vec<u8>,
        /// The exponent.
        exponent: Vec<u8>,
    },
    /// The point of an EC key.
    Ec(Vec<u8>),
    /// The private scalar of an EC key that omits its point. The certificate determines the curve.
    EcNumber(PrivateBytes),
    /// An Ed25519 key.
    Ed25519(Vec<u8>),
    /// The public key of a redacted private key, copied from its certificate.
    Redacted(Vec<u8>),
}

/// The PEM label that replaces a private key in a support bundle; the block holds its public half.
pub(super) const REDACTED: &str = "REDACTED PRIVATE KEY";

/// The first block with a key in a supported format (PKCS#8, PKCS#1, SEC 1), else the first block of any kind.
pub(super) fn key_block(blocks: Vec<Pem>) -> Option<Pem> {
    let position = blocks.iter().position(|block| is_key(block.tag())).unwrap_or(0);
    blocks.into_iter().nth(position)
}

fn is_key(tag: &str) -> bool {
    matches!(tag, "PRIVATE KEY" | "RSA PRIVATE KEY" | "EC PRIVATE KEY" | REDACTED)
}

/// Parses a key.
///
/// # Errors
/// A message, phrased to follow "tls.key".
pub(crate) fn parse(block: &Pem) -> Result<PublicHalf, String> {
    let der = block.contents();
    let (half, form) = match block.tag() {
        "PRIVATE KEY" => (pkcs8(der), "PKCS#8"),
        "RSA PRIVATE KEY" => (pkcs1(der), "PKCS#1"),
        "EC PRIVATE KEY" => (sec1(der), "SEC 1"),
        REDACTED => (Some(PublicHalf::Redacted(der.to_vec())), ""),
        other => {
            return Err(format!(
                "contains {other:?}; a private key in PKCS#8, PKCS#1 or SEC 1 format is required"
            ));
        }
    };
    half.ok_or_else(|| format!("is labeled as a {form} key but can't be parsed as one"))
}

/// Whether a key with this public half belongs to a certificate with that public key.
pub(super) fn belongs_to(half: &PublicHalf, certificate: &SubjectPublicKeyInfo<'_>) -> bool {
    match (half, certificate.parsed()) {
        (PublicHalf::Rsa { modulus, exponent }, Ok(PublicKey::RSA(key))) => {
            significant(key.modulus) == modulus.as_slice() && significant(key.exponent) == exponent.as_slice()
        }
        (PublicHalf::Ec(point), Ok(PublicKey::EC(key))) => point.as_slice() == key.data(),
        (PublicHalf::EcNumber(number), Ok(PublicKey::EC(key))) => scalar_yields_point(number.as_slice(), key.data()),
        (PublicHalf::Ed25519(key), _) => {
            certificate.algorithm.algorithm.as_bytes() == ED25519
                && certificate.subject_public_key.data.as_ref() == key.as_slice()
        }
        (PublicHalf::Redacted(half), _) => certificate.raw == half.as_slice(),
        _ => false,
    }
}

/// Whether this EC private scalar yields this point. False for an unsupported curve (P-521); such a key is accepted
/// only if it includes its point.
fn scalar_yields_point(number: &[u8], point: &[u8]) -> bool {
    let algorithm = match point.len() {
        P256_POINT => &ECDSA_P256_SHA256_FIXED_SIGNING,
        P384_POINT => &ECDSA_P384_SHA384_FIXED_SIGNING,
        _ => return false,
    };
    // Pad to the length of a coordinate; some encoders omit leading zeros.
    let number = significant(number);
    let zeros = (point.len() / 2).saturating_sub(number.len());
    let number: Vec<u8> = std::iter::repeat_n(0, zeros).chain(number.iter().copied()).collect();
    // The RNG is only used for signing, and nothing is signed here.
    EcdsaKeyPair::from_private_key_and_public_key(algorithm, &number, point, &SystemRandom::new()).is_ok()
}

fn pkcs8(der: &[u8]) -> Option<PublicHalf> {
    let (fields, _) = expect(SEQUENCE, der)?;
    let (_version, fields) = expect(INTEGER, fields)?;
    let (algorithm, fields) = expect(SEQUENCE, fields)?;
    let (algorithm, _) = expect(OBJECT_IDENTIFIER, algorithm)?;
    let (key, _) = expect(OCTET_STRING, fields)?;
    match algorithm {
        RSA => pkcs1(key),
        EC => sec1(key),
        ED25519 => {
            let (seed, _) = expect(OCTET_STRING, key)?;
            let pair = Ed25519KeyPair::from_seed_unchecked(seed).ok()?;
            Some(PublicHalf::Ed25519(pair.public_key().as_ref().to_vec()))
        }
        _ => None,
    }
}

fn pkcs1(der: &[u8]) -> Option<PublicHalf> {
    let (mut fields, _) = expect(SEQUENCE, der)?;
    let mut numbers = Vec::new();
    // Version, modulus, both exponents, two primes, three CRT values.
    while numbers.len() < 9 {
        let (number, rest) = expect(INTEGER, fields)?;
        numbers.push(significant(number));
        fields = rest;
    }
    match numbers.as_slice() {
        [_, modulus, exponent, ..] => Some(PublicHalf::Rsa {
            modulus: modulus.to_vec(),
            exponent: exponent.to_vec(),
        }),
        _ => None,
    }
}

fn sec1(der: &[u8]) -> Option<PublicHalf> {
    let (fields, _) = expect(SEQUENCE, der)?;
    let (_version, fields) = expect(INTEGER, fields)?;
    let (secret, mut fields) = expect(OCTET_STRING, fields)?;
    while let Some((tag, content, rest)) = value(fields) {
        if tag == EC_PUBLIC_KEY {
            let (bits, _) = expect(BIT_STRING, content)?;
            let (_unused_bits, point) = bits.split_first()?;
            return Some(PublicHalf::Ec(point.to_vec()));
        }
        fields = rest;
    }
    Some(PublicHalf::EcNumber(PrivateBytes::from(secret)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_key_block_is_found_after_ec_parameters() {
        let blocks = vec![
            Pem::new("EC PARAMETERS", vec![6, 1, 1]),
            Pem::new("EC PRIVATE KEY", vec![1]),
        ];
        assert_eq!(key_block(blocks).unwrap().tag(), "EC PRIVATE KEY");
        assert_eq!(
            key_block(vec![Pem::new("CERTIFICATE", vec![1])]).unwrap().tag(),
            "CERTIFICATE"
        );
        assert_eq!(key_block(Vec::new()), None);
    }

    #[test]
    fn unparsable_private_key_error_names_the_pem_format() {
        assert!(
            parse(&Pem::new("CERTIFICATE", vec![1]))
                .unwrap_err()
                .contains("CERTIFICATE")
        );
        assert!(
            parse(&Pem::new("RSA PRIVATE KEY", vec![0x30, 0x82, 0xff, 0xff, 1]))
                .unwrap_err()
                .contains("PKCS#1")
        );
    }

    /// Whether the key, as `written`, belongs to the certificate of `owner`.
    fn belongs(written: &Pem, owner: &rcgen::KeyPair) -> bool {
        let certificate = rcgen::CertificateParams::new(Vec::new())
            .unwrap()
            .self_signed(owner)
            .unwrap();
        let (_, certificate) = x509_parser::parse_x509_certificate(certificate.der()).unwrap();
        belongs_to(&parse(written).unwrap(), certificate.public_key())
    }

    #[test]
    fn ec_key_without_public_point_matches_only_its_own_certificate() {
        for algorithm in [&rcgen::PKCS_ECDSA_P256_SHA256, &rcgen::PKCS_ECDSA_P384_SHA384] {
            let [key, other] = [0, 1].map(|_| rcgen::KeyPair::generate_for(algorithm).unwrap());
            // The secret number out of PKCS#8, and nothing else of it.
            let der = key.serialize_der();
            let (fields, _) = expect(SEQUENCE, &der).unwrap();
            let (_, fields) = expect(INTEGER, fields).unwrap();
            let (_, fields) = expect(SEQUENCE, fields).unwrap();
            let (inner, _) = expect(OCTET_STRING, fields).unwrap();
            let (fields, _) = expect(SEQUENCE, inner).unwrap();
            let (_, fields) = expect(INTEGER, fields).unwrap();
            let (number, _) = expect(OCTET_STRING, fields).unwrap();
            let length = |length: usize| u8::try_from(length).unwrap();
            let mut bare = vec![
                SEQUENCE,
                length(number.len() + 5),
                INTEGER,
                1,
                1,
                OCTET_STRING,
                length(number.len()),
            ];
            bare.extend(number);
            let bare = Pem::new("EC PRIVATE KEY", bare);
            assert!(matches!(parse(&bare), Ok(PublicHalf::EcNumber(_))));
            assert!(belongs(&bare, &key) && !belongs(&bare, &other));
        }
    }

    #[test]
    fn ed25519_key_matches_only_its_own_certificate() {
        let [key, other] = [0, 1].map(|_| rcgen::KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap());
        let written = Pem::new("PRIVATE KEY", key.serialize_der());
        assert!(belongs(&written, &key) && !belongs(&written, &other));
    }
}
