//! Tells from its usual name what a cluster or secret belongs to, and finds such names in encoded fields and in text.

use std::sync::LazyLock;

use gateway_api::kubernetes::metadata::ObjectKey;
use regex::bytes::Regex;

use super::shapes::text;
use crate::message::decode::fields;

/// Messages nest about a dozen levels deep. Deeper ones are text that happens to parse.
const MAX_DEPTH: u32 = 48;

/// What a cluster is named after.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClusterOwner {
    /// The position of a rule, or of a backend in it.
    Rule,
    /// The position of a mirror in a rule.
    Mirror,
    /// A policy or an ExternalAuth filter, whose HTTP filters call it.
    Policy,
    /// Its backend: rules share it.
    Backend,
}

const EXTENSION_POLICY: &str = "envoyextensionpolicy/";
pub(super) const INJECTED_CREDENTIAL: &str = "credential_injector/credential/";
const OIDC_CLIENT_SECRET: &str = "oauth2/client_secret/";
const CLIENT_CA_SUFFIX: &str = "/ca.crt";

const CLUSTER_PREFIXES: [(&str, ClusterOwner); 10] = [
    ("httproute/", ClusterOwner::Rule),
    ("grpcroute/", ClusterOwner::Rule),
    ("tcproute/", ClusterOwner::Rule),
    ("tlsroute/", ClusterOwner::Rule),
    ("udproute/", ClusterOwner::Rule),
    ("securitypolicy/", ClusterOwner::Policy),
    (EXTENSION_POLICY, ClusterOwner::Policy),
    ("service/", ClusterOwner::Backend),
    ("serviceimport/", ClusterOwner::Backend),
    ("backend/", ClusterOwner::Backend),
];

/// Matches a part of every such name, so that most fields need no walk.
static NAME_PARTS: LazyLock<Result<Regex, regex::Error>> = LazyLock::new(|| {
    let clusters = CLUSTER_PREFIXES.map(|(prefix, _)| prefix).join("|");
    let client_ca = regex::escape(CLIENT_CA_SUFFIX);
    Regex::new(&[&clusters, INJECTED_CREDENTIAL, OIDC_CLIENT_SECRET, &client_ca].join("|"))
});

/// What the cluster `name` is named after. `None` for a cluster of the fleet itself, of a URL, or from a patch or hook.
pub(super) fn cluster_owner(name: &str) -> Option<ClusterOwner> {
    // The cluster of the fleet's own proxies is `NAMESPACE/NAME`, and the namespace may be `backend`.
    let after_object = name.splitn(4, '/').nth(3)?;
    match owner_by_prefix(name)? {
        ClusterOwner::Rule if after_object.contains("-mirror-") => Some(ClusterOwner::Mirror),
        ClusterOwner::Rule if after_object.starts_with("external-auth/") => Some(ClusterOwner::Policy),
        owner => Some(owner),
    }
}

/// Whether Envoy can build the encoded `cluster` again without harm. That ends UDP sessions, and the calls of filters and mirrors.
pub fn can_be_rebuilt(name: &str, cluster: &[u8]) -> bool {
    matches!(cluster_owner(name), Some(ClusterOwner::Rule | ClusterOwner::Backend))
        && !name.starts_with("udproute/")
        && !uses_http3(cluster)
}

/// Whether the encoded `cluster` has a QUIC socket. Envoy can crash when it replaces such a cluster under traffic.
fn uses_http3(cluster: &[u8]) -> bool {
    memchr::memmem::find(cluster, b".quic.v3.QuicUpstreamTransport").is_some()
}

fn owner_by_prefix(name: &str) -> Option<ClusterOwner> {
    let (_, owner) = CLUSTER_PREFIXES.iter().find(|(prefix, _)| name.starts_with(prefix))?;
    Some(*owner)
}

pub(super) fn is_extension_backend(cluster: &str) -> bool {
    cluster.starts_with(EXTENSION_POLICY)
}

/// The HTTPRouteFilter that injects `secret`, if that is a credential.
pub(super) fn injecting_filter(secret: &str) -> Option<ObjectKey> {
    let filter = secret
        .strip_prefix(INJECTED_CREDENTIAL)?
        .strip_prefix("httproutefilter/")?;
    let (namespace, name) = filter.split_once('/')?;
    Some(ObjectKey::new(namespace, name))
}

/// Whether `secret` is one that Envoy sends to a server, which must be the server that it is meant for.
pub(super) fn is_credential(secret: &str) -> bool {
    secret.starts_with(INJECTED_CREDENTIAL) || secret.starts_with(OIDC_CLIENT_SECRET)
}

/// Whether `secret` is a CA that a listener verifies its clients with.
pub(super) fn is_client_ca(secret: &str) -> bool {
    secret.ends_with(CLIENT_CA_SUFFIX)
}

/// Whether `text` has the form of the name of a cluster or secret that can get a hash.
pub(super) fn is_owned_name(text: &str) -> bool {
    (cluster_owner(text).is_some() || is_credential(text) || is_client_ca(text)) && !text.contains(char::is_control)
}

/// The texts at any depth of the `encoded` fields that may contain such a name.
pub(super) fn texts_with_names(encoded: &[u8]) -> Vec<&str> {
    let mut texts = Vec::new();
    add_texts(encoded, MAX_DEPTH, &mut texts);
    texts
}

fn add_texts<'e>(encoded: &'e [u8], depth: u32, texts: &mut Vec<&'e str>) {
    for content in fields(encoded).filter_map(|field| field.content_in(encoded)) {
        let lacks_names = NAME_PARTS.as_ref().is_ok_and(|parts| !parts.is_match(content));
        if depth > 0 && !lacks_names {
            texts.push(text(content));
            add_texts(content, depth - 1, texts);
        }
    }
}

/// The words of a script or a configuration that are such a name, or the start of a cluster's.
pub(super) fn name_words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"/.-_".contains(letter));
    words.filter(|word| owner_by_prefix(word).is_some() || is_owned_name(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_clusters_without_calls_and_sessions_can_be_rebuilt() {
        assert!(can_be_rebuilt("httproute/shop/my-mirror-site/rule/0", &[]));
        for name in [
            "httproute/shop/web/rule/0-mirror-1",
            "httproute/shop/web/external-auth/1a2b/0",
            "securitypolicy/shop/web/extauth/0",
            "udproute/shop/dns/rule/-1",
        ] {
            assert!(!can_be_rebuilt(name, &[]), "{name}");
        }
    }
}
