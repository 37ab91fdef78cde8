//! Validates JSON Web Key Sets (RFC 7517). Envoy rejects a listener whose JWT provider has no usable key.

use std::ops::RangeInclusive;

use base64::Engine as _;
use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use ring::agreement::{self, Algorithm, ECDH_P256, ECDH_P384, EphemeralPrivateKey, UnparsedPublicKey};
use ring::rand::SystemRandom;
use serde_json::Value;

/// Base64url, with or without padding.
const BASE64_URL: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Checks that a set has a key Envoy can use. The rules were tested against Envoy 1.39, with a set for each fault.
///
/// # Errors
/// The first key's fault, if no key is usable.
pub fn check(set: &Value) -> Result<(), String> {
    let keys = set
        .get("keys")
        .and_then(Value::as_array)
        .map(Vec::as_slice)
        .unwrap_or_default();
    let mut first = None;
    for key in keys {
        match check_key(key) {
            Ok(()) => return Ok(()),
            Err(fault) => drop(first.get_or_insert(fault)),
        }
    }
    let fault = first.unwrap_or_else(|| "it is empty".to_owned());
    Err(format!("the JWKS has no key that Envoy can use: {fault}"))
}

/// Checks that the JSON of a set has no duplicate field, which most parsers accept but Envoy's doesn't.
///
/// # Errors
/// Which field is duplicated.
pub fn check_text(set: &str) -> Result<(), String> {
    // Unlike the JSON value type, the YAML one rejects duplicate keys.
    serde_json::from_str::<serde_yaml::Value>(set)
        .map(drop)
        .map_err(|error| format!("Envoy can't read the JWKS: {error}"))
}

fn check_key(key: &Value) -> Result<(), String> {
    let kind = text(key, "kty")?;
    let alg = key.get("alg").and_then(Value::as_str);
    // For some key types, Envoy checks only the first two letters of `alg`.
    let check_alg = |known: &[&str]| match alg {
        Some(alg) if !known.iter().any(|known| alg == *known || alg.get(..2) == Some(known)) => {
            Err(format!("alg {alg} is not valid for kty {kind}"))
        }
        _ => Ok(()),
    };
    match kind {
        "RSA" => {
            check_alg(&["RS", "PS"])?;
            let modulus = decoded_field(key, "n")?;
            let exponent = decoded_field(key, "e")?;
            check_rsa(&modulus, &exponent).ok_or_else(|| "n and e are not a valid RSA modulus and exponent".to_owned())
        }
        "EC" => {
            check_alg(&["ES"])?;
            let curve = key.get("crv").and_then(Value::as_str).unwrap_or("P-256");
            let (algorithm, length, signature) = match curve {
                "P-256" => (Some(&ECDH_P256), 32, "ES256"),
                "P-384" => (Some(&ECDH_P384), 48, "ES384"),
                "P-521" => (None, 66, "ES512"),
                _ => return Err(format!("crv {curve} must be P-256, P-384 or P-521")),
            };
            if alg.is_some_and(|alg| alg != signature) {
                return Err(format!("alg of a key on {curve} must be {signature}"));
            }
            let point = [decoded_field(key, "x")?, decoded_field(key, "y")?];
            is_on_curve(algorithm, length, &point)
                .then_some(())
                .ok_or_else(|| format!("x and y are not a point on {curve}"))
        }
        "oct" => {
            check_alg(&["HS256", "HS384", "HS512"])?;
            decoded_field(key, "k").map(drop)
        }
        "OKP" => {
            check_alg(&["EdDSA"])?;
            if text(key, "crv")? != "Ed25519" {
                return Err("crv of a key with kty OKP must be Ed25519".to_owned());
            }
            (decoded_field(key, "x")?.len() == 32)
                .then_some(())
                .ok_or_else(|| "x isn't 32 bytes long".to_owned())
        }
        _ => Err(format!("kty {kind} must be RSA, EC, OKP or oct")),
    }
}

fn text<'k>(key: &'k Value, field: &str) -> Result<&'k str, String> {
    key.get(field)
        .and_then(Value::as_str)
        .ok_or_else(|| format!("it has no {field}"))
}

/// The base64url-decoded bytes of `field`.
fn decoded_field(key: &Value, field: &str) -> Result<Vec<u8>, String> {
    let bytes = BASE64_URL
        .decode(text(key, field)?)
        .ok()
        .filter(|bytes| !bytes.is_empty());
    bytes.ok_or_else(|| format!("{field} must be base64url"))
}

/// Whether BoringSSL would take the numbers: an odd modulus of 512 to 16,384 bits, and an odd exponent from 3 to 33 bits long.
fn check_rsa(modulus: &[u8], exponent: &[u8]) -> Option<()> {
    const BYTES: RangeInclusive<usize> = 64..=2048;
    let zeros = modulus.iter().take_while(|digit| **digit == 0).count();
    let value = exponent
        .iter()
        .try_fold(0_u64, |value, digit| Some(value.checked_mul(256)? + u64::from(*digit)))?;
    let is_odd = |last: Option<&u8>| last.is_some_and(|last| last % 2 == 1);
    let fits = BYTES.contains(&(modulus.len() - zeros)) && is_odd(modulus.last());
    (fits && is_odd(exponent.last()) && (3..1 << 33).contains(&value)).then_some(())
}

/// Whether the point is on the curve. For P-521, where we can't check that, only the length is checked.
fn is_on_curve(algorithm: Option<&'static Algorithm>, length: usize, coordinates: &[Vec<u8>; 2]) -> bool {
    if coordinates.iter().any(|it| it.len() > length) {
        return false;
    }
    let Some(algorithm) = algorithm else { return true };
    let padded = coordinates
        .iter()
        .flat_map(|it| std::iter::repeat_n(0, length - it.len()).chain(it.iter().copied()));
    let point: Vec<u8> = std::iter::once(4).chain(padded).collect();
    // Key agreement only succeeds with a point on the curve, whatever our private key is.
    let private_key = EphemeralPrivateKey::generate(algorithm, &SystemRandom::new());
    private_key.is_ok_and(|private_key| {
        agreement::agree_ephemeral(private_key, &UnparsedPublicKey::new(algorithm, point), |_shared| ()).is_ok()
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The example of an EC key in RFC 7517, appendix A.1.
    fn ec_key() -> Value {
        json!({
            "kty": "EC", "crv": "P-256",
            "x": "MKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4",
            "y": "4Etl6SRW2YiLUrN5vfvVHuhp7x8PxltmWWlbbM4IFyM",
        })
    }

    fn with(mut key: Value, field: &str, value: Value) -> Value {
        key[field] = value;
        key
    }

    #[test]
    fn jwks_is_accepted_only_if_at_least_one_key_is_usable() {
        let rsa = json!({"kty": "RSA", "n": BASE64_URL.encode([0xc1; 64]), "e": "AQAB", "alg": "RS256"});
        let secret = json!({"kty": "oct", "k": "YWJj", "alg": "HS256"});
        let edwards = json!({"kty": "OKP", "crv": "Ed25519", "x": BASE64_URL.encode([7; 32])});
        for good in [
            ec_key(),
            with(ec_key(), "alg", json!("ES256")),
            rsa.clone(),
            secret,
            edwards,
        ] {
            assert_eq!(check(&json!({"keys": [{"kty": "RSA"}, good]})), Ok(()));
        }
        for (bad, expected) in [
            (json!({"n": "AQAB"}), "no kty"),
            (json!({"kty": "rsa"}), "kty rsa"),
            (with(rsa.clone(), "alg", json!("ES256")), "alg ES256"),
            (with(rsa.clone(), "n", json!("AQAB")), "n and e"),
            (with(rsa.clone(), "n", json!("a+/b")), "n must be base64url"),
            (with(rsa, "e", json!("Ag")), "n and e"),
            (
                with(ec_key(), "x", json!("NKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4")),
                "not a point",
            ),
            (with(ec_key(), "crv", json!("secp256k1")), "secp256k1"),
            (with(ec_key(), "alg", json!("ES384")), "ES256"),
            (json!({"kty": "oct", "k": ""}), "k must be base64url"),
            (json!({"kty": "OKP", "crv": "Ed25519", "x": "AQAB"}), "32 bytes"),
        ] {
            let error = check(&json!({"keys": [bad]})).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
        assert!(check(&json!({"keys": []})).is_err());
    }

    #[test]
    fn jwks_with_unknown_alg_oversized_modulus_or_duplicate_field_is_rejected() {
        let of = |key: Value| check(&serde_json::json!({"keys": [key]})).is_ok();
        let shared = |alg| of(serde_json::json!({"kty": "oct", "alg": alg, "k": "YQ"}));
        assert_eq!(["HS256", "HS56"].map(shared), [true, false]);
        let rsa =
            |bytes: usize| of(serde_json::json!({"kty": "RSA", "n": BASE64_URL.encode(vec![255; bytes]), "e": "AQAB"}));
        assert_eq!([2048, 2049].map(rsa), [true, false]);
        assert_eq!(check_text(r#"{"keys": [{"k": 1}, {"k": 2}]}"#), Ok(()));
        assert!(check_text(r#"{"keys": [{"k": 1, "k": 2}]}"#).is_err());
    }
}
