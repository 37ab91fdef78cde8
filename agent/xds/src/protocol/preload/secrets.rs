//! Finds the OIDC secrets that a route configuration begins to use.

use std::collections::BTreeMap;
use std::sync::Arc;

use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::SdsSecretConfig;
use gateway_xds::OIDC_SECRET_PREFIX;
use gateway_xds::message::decode::{WireValue, contents, is_message, values};
use gateway_xds::table::{Resource, ResourcesOfType};
use memchr::memmem::Finder;
use prost::Message as _;

use crate::protocol::references::MAX_DEPTH;

/// The field numbers of `SdsSecretConfig`.
const NAME: u32 = 1;
const SDS_CONFIG: u32 = 2;

/// By the name of the secret. Envoy shares a secret only between equal references, so they are copied from the routes.
pub(super) type SecretReferences = BTreeMap<Arc<str>, SdsSecretConfig>;

/// The references in `routes` to those OIDC `secrets` that their `older` version doesn't use.
pub(super) fn added_secrets(routes: &Resource, older: &[u8], secrets: &ResourcesOfType) -> SecretReferences {
    let used = references_in(&routes.body, secrets);
    let mut added = SecretReferences::new();
    if used.is_empty() {
        return added;
    }
    let inherited = references_in(older, secrets);
    for (name, encoded) in used {
        if !inherited.contains_key(&name)
            && let Ok(reference) = SdsSecretConfig::decode(encoded)
        {
            added.insert(name, reference);
        }
    }
    added
}

/// The encoded references in `routes` to OIDC `secrets`.
fn references_in<'r>(routes: &'r [u8], secrets: &ResourcesOfType) -> BTreeMap<Arc<str>, &'r [u8]> {
    let prefix = Finder::new(OIDC_SECRET_PREFIX);
    let mut found = BTreeMap::new();
    let mut unread = vec![(routes, 0)];
    while let Some((message, depth)) = unread.pop() {
        if depth == MAX_DEPTH || prefix.find(message).is_none() || !is_message(message) {
            continue;
        }
        if let Some(secret) = referenced_secret(message, secrets) {
            found.insert(Arc::clone(&secret.name), message);
            continue;
        }
        for (_, value) in values(message) {
            if let WireValue::Bytes(content) = value {
                unread.push((content, depth + 1));
            }
        }
    }
    found
}

/// The OIDC secret that `message` refers to, if that has the form of an `SdsSecretConfig`.
fn referenced_secret<'s>(message: &[u8], secrets: &'s ResourcesOfType) -> Option<&'s Arc<Resource>> {
    let name = contents(message, NAME).next()?;
    if !name.starts_with(OIDC_SECRET_PREFIX.as_bytes()) || contents(message, SDS_CONFIG).next().is_none() {
        return None;
    }
    secrets.get(str::from_utf8(name).ok()?)
}
