//! Redacts Secrets so that translation treats them as it treated the originals.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::{Object as _, ObjectMeta};
use gateway_api::kubernetes::secret::Secret;
use k8s_openapi::ByteString;
use pem::Pem;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer as _;
use xxhash_rust::xxh3::xxh3_64;

use super::certificates::CERTIFICATE;
use super::private_key::{self, REDACTED};
use super::{pem_blocks, sds};

/// PEM block types that are public anyway.
const PUBLIC: [&str; 4] = ["CERTIFICATE", "TRUSTED CERTIFICATE", "X509 CRL", "PUBLIC KEY"];

/// A placeholder SHA-1 hash with no known password, in htpasswd format.
const NO_PASSWORD: &str = "{SHA}AAAAAAAAAAAAAAAAAAAAAAAAAAA=";

/// A redacted copy of `secret`. Certificates stay, each private key becomes its public half, and every other value
/// becomes a placeholder; equal values stay equal.
pub fn redacted(secret: &Secret) -> Secret {
    let mut keys: Vec<&String> = secret.data.keys().chain(secret.string_data.keys()).collect();
    keys.sort_unstable();
    keys.dedup();
    let mut placeholders = PlaceholderNumbers::default();
    let mut data = BTreeMap::new();
    for key in keys {
        let value = redacted_value(secret, key, &mut placeholders);
        data.insert(key.clone(), ByteString(value));
    }

    // Other metadata, such as the last applied configuration, can contain the values.
    let ObjectMeta {
        name,
        namespace,
        creation_timestamp,
        ..
    } = secret.metadata.clone();
    Secret {
        metadata: ObjectMeta {
            name,
            namespace,
            creation_timestamp,
            ..ObjectMeta::default()
        },
        r#type: secret.r#type.clone(),
        data,
        ..Secret::default()
    }
}

/// The certificates, revocation lists and public keys in `text`, without anything else; `None` if there are none.
pub fn public_blocks(text: &[u8]) -> Option<String> {
    let mut blocks = pem_blocks::blocks(text);
    blocks.retain(|block| PUBLIC.contains(&block.tag()));
    (!blocks.is_empty()).then(|| pem_blocks::encode(&blocks))
}

/// The values seen so far; a value's index is its placeholder number.
#[derive(Default)]
struct PlaceholderNumbers<'s>(Vec<&'s [u8]>);

impl<'s> PlaceholderNumbers<'s> {
    fn number_for(&mut self, value: &'s [u8]) -> usize {
        if let Some(number) = self.0.iter().position(|known| *known == value) {
            return number;
        }
        self.0.push(value);
        self.0.len() - 1
    }
}

/// The replacement for the value under `key`.
fn redacted_value<'s>(secret: &'s Secret, key: &str, placeholders: &mut PlaceholderNumbers<'s>) -> Vec<u8> {
    let value = secret.value(key).unwrap_or_default();
    // An SDS Secret holds only the location of a secret.
    let is_reference = secret.r#type.as_deref() == Some(sds::SDS_SECRET_TYPE);
    if value.is_empty() || is_reference || key == "tls.ocsp-staple" {
        return value.to_vec();
    }

    let blocks = pem_blocks::blocks(value);
    if !blocks.is_empty() && blocks.iter().all(|block| PUBLIC.contains(&block.tag())) {
        return pem_blocks::encode(&blocks).into_bytes();
    }
    if let Some(block) = private_key::key_block(blocks)
        && block.tag().ends_with("PRIVATE KEY")
    {
        // A key that doesn't match its certificate gets a public half that doesn't match either.
        let half = public_half(secret, &block).unwrap_or_else(|| vec![0]);
        return pem_blocks::encode(&[Pem::new(REDACTED, half)]).into_bytes();
    }

    if key.ends_with("htpasswd") {
        return anonymized_htpasswd(&String::from_utf8_lossy(value)).into_bytes();
    }

    // API keys of two Secrets mustn't become equal, and some values have to be base64.
    let secret_hash = xxh3_64(secret.key().to_string().as_bytes());
    format!("redacted{secret_hash:016x}{:08}", placeholders.number_for(value)).into_bytes()
}

/// The public half of `key`, from the certificate in the same Secret; `None` if the key is damaged or doesn't match it.
fn public_half(secret: &Secret, key: &Pem) -> Option<Vec<u8>> {
    let chain = pem_blocks::blocks(secret.value(CERTIFICATE)?);
    let (_, leaf) = X509Certificate::from_der(chain.first()?.contents()).ok()?;
    private_key::check_values(key).ok()?;
    let half = private_key::parse(key).ok()?;
    private_key::belongs_to(&half, leaf.public_key()).then(|| leaf.public_key().raw.to_vec())
}

/// Anonymizes an htpasswd file, keeping the number of users. Invalid lines stay invalid.
fn anonymized_htpasswd(file: &str) -> String {
    let mut names = PlaceholderNumbers::default();
    let mut anonymized = String::new();
    for line in file.lines().map(str::trim) {
        if line.is_empty() || line.starts_with('#') {
            anonymized.push('\n');
            continue;
        }
        let Some((name, password)) = line.split_once(':') else {
            anonymized.push_str("redacted\n");
            continue;
        };
        let number = names.number_for(name.as_bytes());
        let password = if password.starts_with("{SHA}") {
            NO_PASSWORD
        } else {
            "redacted"
        };
        anonymized.push_str(&format!("user-{number}:{password}\n"));
    }
    anonymized
}

#[cfg(test)]
mod tests {
    use super::super::certificates::{serving, tests as certificates};
    use super::*;

    #[test]
    fn redacted_tls_secret_has_no_private_key_but_validates_the_same() {
        let secret = certificates::secret("tls", &["a.example.com"]);
        let mut other = certificates::secret("tls", &["b.example.com"]);
        other
            .string_data
            .insert("tls.key".to_owned(), secret.string_data["tls.key"].clone());
        for (secret, is_good) in [(secret, true), (other, false)] {
            let key = secret.string_data["tls.key"].clone();
            let mut copy = redacted(&secret);
            let text = String::from_utf8(copy.data["tls.key"].0.clone()).unwrap();
            assert!(text.starts_with("-----BEGIN REDACTED PRIVATE KEY-----"), "{text}");
            assert!(key.lines().skip(1).take(1).all(|line| !text.contains(line)));
            assert!(
                serving(&copy, "n/tls", None)
                    .unwrap_err()
                    .message
                    .contains("was redacted")
            );
            copy.redacted = true;
            assert_eq!(serving(&copy, "n/tls", None).is_ok(), is_good);
        }
    }

    #[test]
    fn redacted_values_become_placeholders_that_preserve_equality() {
        let mut secret = Secret::default();
        for (key, value) in [
            ("a", "one"),
            ("b", "two"),
            ("c", "one"),
            (".htpasswd", "joe:{SHA}x\neve:$apr1$y\n\nz"),
        ] {
            secret.string_data.insert(key.to_owned(), value.to_owned());
        }
        secret.metadata.annotations = [("last-applied".to_owned(), "one".to_owned())].into_iter().collect();
        let copy = redacted(&secret);
        let of = |key: &str| String::from_utf8(copy.data[key].0.clone()).unwrap();
        assert!(
            of("a") == of("c") && of("a") != of("b") && of("a").starts_with("redacted"),
            "{}",
            of("a")
        );
        assert_eq!(
            of(".htpasswd"),
            format!("user-0:{NO_PASSWORD}\nuser-1:redacted\n\nredacted\n")
        );
        assert!(copy.metadata.annotations.is_empty());
    }
}
