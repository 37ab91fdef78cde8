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
use x509_parser::num_bigint::BigUint;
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

const DAMAGED: &str = "is damaged: its private values don't match its public key";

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

/// The values of a key.
enum KeyValues<'k> {
    /// The version, the modulus, both exponents, two primes and three CRT values, without leading zeros.
    Rsa([&'k [u8]; 9]),
    Ec {
        scalar: &'k [u8],
        point: Option<&'k [u8]>,
    },
    Other(PublicHalf),
}

/// Parses a key.
///
/// # Errors
/// A message, phrased to follow "tls.key".
pub(crate) fn parse(block: &Pem) -> Result<PublicHalf, String> {
    Ok(match values(block)? {
        KeyValues::Rsa([_, modulus, exponent, ..]) => PublicHalf::Rsa {
            modulus: modulus.to_vec(),
            exponent: exponent.to_vec(),
        },
        KeyValues::Ec {
            scalar: _,
            point: Some(point),
        } => PublicHalf::Ec(point.to_vec()),
        KeyValues::Ec { scalar, point: None } => PublicHalf::EcNumber(PrivateBytes::from(scalar)),
        KeyValues::Other(half) => half,
    })
}

fn values(block: &Pem) -> Result<KeyValues<'_>, String> {
    let der = block.contents();
    let (values, form) = match block.tag() {
        "PRIVATE KEY" => (pkcs8(der), "PKCS#8"),
        "RSA PRIVATE KEY" => (pkcs1(der), "PKCS#1"),
        "EC PRIVATE KEY" => (sec1(der), "SEC 1"),
        REDACTED => (Some(KeyValues::Other(PublicHalf::Redacted(der.to_vec()))), ""),
        other => {
            return Err(format!(
                "contains {other:?}; a private key in PKCS#8, PKCS#1 or SEC 1 format is required"
            ));
        }
    };
    values.ok_or_else(|| format!("is labeled as a {form} key but can't be parsed as one"))
}

/// Checks that Envoy supports the values of a key, and that they fit each other. The curve must be a supported one.
///
/// # Errors
/// A message, phrased to follow "tls.key".
pub(super) fn check_values(block: &Pem) -> Result<(), String> {
    let fault = match values(block)? {
        KeyValues::Rsa(numbers) => rsa_fault(numbers.map(BigUint::from_bytes_be)),
        // `ring` has no P-521, so only Envoy finds the damage in such a key.
        KeyValues::Ec {
            scalar,
            point: Some(point),
        } if [P256_POINT, P384_POINT].contains(&point.len()) => {
            (!scalar_yields_point(scalar, point)).then_some(DAMAGED)
        }
        KeyValues::Ec { .. } | KeyValues::Other(_) => None,
    };
    fault.map_or(Ok(()), |fault| {
        Err(format!("{fault}; generate a new key, and reissue the certificate"))
    })
}

fn rsa_fault(numbers: [BigUint; 9]) -> Option<&'static str> {
    const MAX_EXPONENT_BITS: u64 = 33;
    let [version, modulus, public, private, p, q, for_p, for_q, inverse_of_q] = numbers;
    let one = BigUint::from(1_u8);
    if version != BigUint::ZERO {
        return Some("is an RSA key with more than two primes, which Envoy does not support");
    }
    if public.bits() > MAX_EXPONENT_BITS {
        return Some("is an RSA key with a public exponent of more than 33 bits, which Envoy does not support");
    }
    let fits_prime = |prime: &BigUint, exponent: &BigUint| {
        let is_inverse = |exponent: &BigUint| &public * exponent % (prime - &one) == one;
        *prime > one && is_inverse(&private) && is_inverse(exponent)
    };
    let is_consistent =
        &p * &q == modulus && fits_prime(&p, &for_p) && fits_prime(&q, &for_q) && inverse_of_q * q % p == one;
    (!is_consistent).then_some(DAMAGED)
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

fn pkcs8(der: &[u8]) -> Option<KeyValues<'_>> {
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
            Some(KeyValues::Other(PublicHalf::Ed25519(
                pair.public_key().as_ref().to_vec(),
            )))
        }
        _ => None,
    }
}

fn pkcs1(der: &[u8]) -> Option<KeyValues<'_>> {
    let (mut fields, _) = expect(SEQUENCE, der)?;
    let mut numbers: [&[u8]; 9] = Default::default();
    for number in &mut numbers {
        let (content, rest) = expect(INTEGER, fields)?;
        *number = significant(content);
        fields = rest;
    }
    Some(KeyValues::Rsa(numbers))
}

fn sec1(der: &[u8]) -> Option<KeyValues<'_>> {
    let (fields, _) = expect(SEQUENCE, der)?;
    let (_version, fields) = expect(INTEGER, fields)?;
    let (scalar, mut fields) = expect(OCTET_STRING, fields)?;
    while let Some((tag, content, rest)) = value(fields) {
        if tag == EC_PUBLIC_KEY {
            let (bits, _) = expect(BIT_STRING, content)?;
            let (_unused_bits, point) = bits.split_first()?;
            return Some(KeyValues::Ec {
                scalar,
                point: Some(point),
            });
        }
        fields = rest;
    }
    Some(KeyValues::Ec { scalar, point: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rsa_key_with_any_changed_value_has_a_fault() {
        let key = [0_u64, 3233, 17, 413, 61, 53, 53, 49, 38];
        assert_eq!(rsa_fault(key.map(BigUint::from)), None);
        for index in 0..key.len() {
            for value in [1, key[index] + 2] {
                let mut changed = key;
                changed[index] = value;
                assert!(rsa_fault(changed.map(BigUint::from)).is_some(), "{changed:?}");
            }
        }
        // It is congruent to 17, so only its size is wrong.
        let mut large_exponent = key;
        large_exponent[2] += 780 << 31;
        assert!(
            rsa_fault(large_exponent.map(BigUint::from))
                .unwrap()
                .contains("33 bits")
        );
    }

    #[test]
    fn ec_key_whose_scalar_does_not_yield_its_point_is_damaged() {
        let mut der = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
            .unwrap()
            .serialize_der();
        assert_eq!(check_values(&Pem::new("PRIVATE KEY", der.clone())), Ok(()));
        // The scalar ends before the 70 bytes of the point and its headers.
        let last_of_scalar = der.len() - 71;
        der[last_of_scalar] ^= 1;
        assert!(
            check_values(&Pem::new("PRIVATE KEY", der))
                .unwrap_err()
                .contains("is damaged")
        );
    }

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
