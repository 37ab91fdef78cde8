//! The rules for names on the wire. A request that has chosen an old route must still find what that route meant.
//!
//! | Resource | Its name has a hash of |
//! |---|---|
//! | A cluster that routes refer to | Its backends, settings and secrets, the addresses in a Backend, and whether its routes read its metadata. Not weights, or the endpoints of a Service |
//! | A cluster that a listener's HTTP filter calls | The same without addresses, since a new name replaces the filter |
//! | The cluster of a TCP, TLS or UDP route | The filter chains that forward to it. It changes in place unless those change anyway |
//! | Endpoints | The above and the cluster's settings, so that the two change together |
//! | The endpoints of a TCP or TLS route that only uses checked ones | Also its backends and the addresses in a Backend. Envoy then warms the cluster again, and keeps the old endpoints until it has checked the new ones |
//! | An injected credential | Its header, and the backends that get it. It rotates in place, and no backend gets that of another |
//! | An OIDC client secret | The client and its provider, likewise |
//! | A CA for clients | Whether it has a CRL, and its listeners' other checks of a client. So no client passes with the old checks and the new CA. The CA and the CRL are renewed in place |
//! | A certificate, or another CA | Nothing. Tools renew it unattended, so that must replace no cluster or listener |
//! | A route configuration | The names that its listener's HTTP filters refer to, and that of its CA for clients |
//! | A cluster or secret whose name is read | Nothing. It changes in place |
//!
//! A name depends on no earlier version. So every replica chooses the same, also after a restart.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use rustc_hash::FxHashMap;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::owners::{ClusterOwner, can_be_rebuilt, cluster_owner, injecting_filter, is_client_ca, is_credential};
use super::shapes::{self, FieldContent, NAME, VALUE, content_at, shaped_fields, text};
use super::survey::secrets_of;
use super::uses::{ALL_DESTINATIONS, NameUse, ResourceUses};
use crate::cluster::LOAD_ASSIGNMENT;
use crate::cluster::endpoints::ENDPOINTS;
use crate::message::decode::contents;
use crate::message::metadata::{NAMESPACE, other_namespaces};
use crate::table::hashed_name::NameHash;
use crate::table::{CredentialRecipients, Resource};

/// The field number of the entries of `Metadata` and of `Struct`.
const ENTRIES: u32 = 1;
/// The path from our entry in `Metadata` to the `Struct` of its object.
const METADATA_OBJECT: [u32; 6] = [VALUE, ENTRIES, VALUE, 6, 1, 5];

/// The path from an entry of a `Struct` to its text.
const STRING_VALUE: [u32; 2] = [VALUE, 3];

/// The path from a `Cluster` to `common_lb_config.healthy_panic_threshold`.
const PANIC_THRESHOLD: [u32; 2] = [27, 1];

/// How one cluster is sent. The default changes nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ClusterNaming {
    pub(super) cluster: Option<NameHash>,
    pub(super) endpoints: Option<NameHash>,
    /// Whether it has its metadata in every scope: because its routes read that, or because it must not change for a reader.
    pub(super) keeps_metadata: bool,
}

/// How the resources of a fleet are sent, by their usual names.
#[derive(Clone, Debug, Default)]
pub(super) struct WireNames {
    pub(super) clusters: FxHashMap<Arc<str>, ClusterNaming>,
    pub(super) secrets: FxHashMap<Arc<str>, NameHash>,
    /// The Backends whose addresses are those of a Service.
    pub(super) service_backends: BTreeSet<ObjectKey>,
    pub(super) credential_recipients: Arc<CredentialRecipients>,
    /// Whether nothing gets a hash.
    pub(super) keeps_all: bool,
}

/// A hash of several values in their order.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Meaning(u64);

impl Meaning {
    fn add(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }

    fn add_hash(&mut self, hash: u64) {
        self.add(&hash.to_le_bytes());
    }
}

pub(super) fn secret_hash(secret: &Resource, uses: &ResourceUses, names: &WireNames) -> Option<NameHash> {
    if names.keeps_all || uses.is_read(&secret.name) {
        None
    } else if is_credential(&secret.name) {
        Some(credential_hash(secret, uses, names))
    } else if is_client_ca(&secret.name) {
        client_ca_hash(secret, uses)
    } else {
        None
    }
}

/// `None` if the secret is no CA. One without other checks has a hash too: an older agent gave any CA the usual name.
fn client_ca_hash(ca: &Resource, uses: &ResourceUses) -> Option<NameHash> {
    let mut checks = Meaning::default();
    let validation = content_at(&ca.body, &[shapes::VALIDATION_CONTEXT])?;
    for field in shaped_fields(validation, &[]) {
        match field.number {
            shapes::TRUSTED_CA => {}
            shapes::CRL => checks.add_hash(shapes::CRL.into()),
            _ => checks.add(field.whole),
        }
    }
    for how in uses.of(&ca.name) {
        if let NameUse::ClientChecks(hash) = how {
            checks.add_hash(hash);
        }
    }
    Some(NameHash(checks.0))
}

fn credential_hash(secret: &Resource, uses: &ResourceUses, names: &WireNames) -> NameHash {
    let mut recipients: Option<Meaning> = None;
    for how in uses.of(&secret.name) {
        if let NameUse::OidcClient(client) = how {
            recipients.get_or_insert_default().add_hash(client);
        }
    }
    if let Some(backends) = injecting_filter(&secret.name).and_then(|filter| names.credential_recipients.get(&filter)) {
        let recipients = recipients.get_or_insert_default();
        for backend in backends {
            recipients.add(backend.as_bytes());
        }
    }
    // If the recipients are unknown, other content may be for another server.
    NameHash(recipients.map_or(secret.version, |recipients| recipients.0))
}

/// The hash for the route configuration of a connection manager, from its HTTP filters in the table and on the wire,
/// and from the CA of its filter chain.
pub(super) fn route_config_hash(filters: &[u8], sent_filters: &[u8], client_ca: Option<NameHash>) -> Option<NameHash> {
    match client_ca {
        Some(NameHash(ca)) => Some(NameHash(xxh3_64_with_seed(sent_filters, ca))),
        None => (filters != sent_filters).then(|| NameHash(xxh3_64(sent_filters))),
    }
}

/// How `cluster` and its `endpoints` are sent. `names` must have the secrets already.
pub(super) fn cluster_naming(
    cluster: &Resource,
    endpoints: Option<&Resource>,
    uses: &ResourceUses,
    names: &WireNames,
) -> ClusterNaming {
    let name = &*cluster.name;
    let has_metadata_reader = uses.has_reader(name, NameUse::MetadataRead);
    let mut naming = ClusterNaming {
        keeps_metadata: has_metadata_reader,
        ..ClusterNaming::default()
    };
    let Some(owner) = cluster_owner(name) else {
        return naming;
    };
    let is_called_by_listener = uses.of(name).any(|how| how == NameUse::CalledByListener);
    let is_immutable = is_called_by_listener || !can_be_rebuilt(name, &cluster.body);
    naming.keeps_metadata |= is_immutable || uses.of(name).any(|how| matches!(how, NameUse::Datagrams(_)));

    let proxies = forwarding_proxies(name, uses);
    if names.keeps_all || is_read(name, owner, uses) {
        naming.keeps_metadata |= proxies.is_none();
        return naming;
    }

    let mut checked_backends = None;
    if proxies.is_some() && !is_immutable && uses_only_checked_endpoints(&cluster.body) {
        let mut meaning = backends(cluster, endpoints);
        add_written_addresses(&mut meaning, cluster, endpoints, &names.service_backends);
        checked_backends = Some(meaning.0);
    }
    // The usual name of a shared cluster can't come to mean another backend.
    if owner == ClusterOwner::Backend && proxies.is_some() {
        naming.endpoints = checked_backends.map(NameHash);
        return naming;
    }

    let mut whole = proxies.unwrap_or_else(|| backends(cluster, endpoints));
    if let Some(hash) = checked_backends {
        whole.add_hash(hash);
    }
    add_settings(&mut whole, &cluster.body, is_immutable);
    if has_metadata_reader {
        whole.add(NAMESPACE.as_bytes());
    }
    for secret in secrets_of(&cluster.name, &cluster.body) {
        if let Some(NameHash(hash)) = names.secrets.get(secret.as_str()) {
            whole.add_hash(*hash);
        }
    }
    if proxies.is_none() && !is_called_by_listener {
        add_written_addresses(&mut whole, cluster, endpoints, &names.service_backends);
    }
    naming.cluster = Some(NameHash(proxies.unwrap_or(whole).0));
    naming.endpoints = Some(NameHash(whole.0));
    naming
}

/// Whether the encoded `cluster` has an active health check, and no panic mode in which it would use unchecked endpoints.
fn uses_only_checked_endpoints(cluster: &[u8]) -> bool {
    // A percentage of 0 is an empty message.
    let never_panics = content_at(cluster, &PANIC_THRESHOLD).is_some_and(<[u8]>::is_empty);
    never_panics && content_at(cluster, &[shapes::HEALTH_CHECKS]).is_some()
}

fn is_read(cluster: &str, owner: ClusterOwner, uses: &ResourceUses) -> bool {
    let is_destination = matches!(owner, ClusterOwner::Rule | ClusterOwner::Backend);
    uses.is_read(cluster)
        || uses.has_prefix_of(cluster)
        || uses.is_traced(cluster)
        || (is_destination && uses.is_read(ALL_DESTINATIONS))
}

/// The filter chains and listener filters that forward to `cluster`, if there are any.
fn forwarding_proxies(cluster: &str, uses: &ResourceUses) -> Option<Meaning> {
    let mut proxies: Option<Meaning> = None;
    for how in uses.of(cluster) {
        if let NameUse::Connections(proxy) | NameUse::Datagrams(proxy) = how {
            proxies.get_or_insert_default().add_hash(proxy);
        }
    }
    proxies
}

fn localities<'r>(cluster: &'r Resource, endpoints: Option<&'r Resource>) -> impl Iterator<Item = &'r [u8]> {
    let inline = content_at(&cluster.body, &[LOAD_ASSIGNMENT]);
    let assignments = inline.into_iter().chain(endpoints.map(|endpoints| &*endpoints.body));
    assignments.flat_map(|assignment| contents(assignment, ENDPOINTS))
}

/// Which backends `cluster` sends to.
fn backends(cluster: &Resource, endpoints: Option<&Resource>) -> Meaning {
    let mut backends = Meaning::default();
    let mut previous = None;
    for locality in localities(cluster, endpoints) {
        // A backend may have a locality for each zone.
        let backend = backend(locality);
        if previous.replace(backend) != Some(backend) {
            backends.add_hash(backend.0);
        }
    }
    backends
}

/// The object, port and priority of `locality`. Without an object, as after a patch, its addresses identify it.
fn backend(locality: &[u8]) -> Meaning {
    let object = backend_object(locality);
    let mut backend = Meaning::default();
    for entry in contents(object.unwrap_or_default(), ENTRIES) {
        if content_at(entry, &[NAME]) != Some(b"annotations") {
            backend.add(entry);
        }
    }
    for field in shaped_fields(locality, shapes::LOCALITY) {
        if field.number == shapes::PRIORITY || (field.number == shapes::LB_ENDPOINTS && object.is_none()) {
            backend.add(field.whole);
        }
    }
    backend
}

fn backend_object(locality: &[u8]) -> Option<&[u8]> {
    let metadata = content_at(locality, &[shapes::LOCALITY_METADATA])?;
    let ours = contents(metadata, ENTRIES).find(|entry| content_at(entry, &[NAME]) == Some(NAMESPACE.as_bytes()))?;
    content_at(ours, &METADATA_OBJECT)
}

/// Adds the endpoints of `cluster` that a user wrote into a Backend.
fn add_written_addresses(
    meaning: &mut Meaning,
    cluster: &Resource,
    endpoints: Option<&Resource>,
    service_backends: &BTreeSet<ObjectKey>,
) {
    for locality in localities(cluster, endpoints) {
        if has_written_addresses(locality, service_backends) {
            for endpoint in contents(locality, shapes::LB_ENDPOINTS) {
                meaning.add(endpoint);
            }
        }
    }
}

fn has_written_addresses(locality: &[u8], service_backends: &BTreeSet<ObjectKey>) -> bool {
    let object = backend_object(locality).unwrap_or_default();
    let member = |key: &str| {
        let entry = contents(object, ENTRIES).find(|entry| content_at(entry, &[NAME]) == Some(key.as_bytes()));
        text(content_at(entry.unwrap_or_default(), &STRING_VALUE).unwrap_or_default())
    };
    member("kind") == "Backend" && !service_backends.contains(&ObjectKey::new(member("namespace"), member("name")))
}

/// Adds `cluster` without our metadata and its endpoints. One that `is_immutable` must never change in place, so all of it counts.
fn add_settings(meaning: &mut Meaning, cluster: &[u8], is_immutable: bool) {
    for field in shaped_fields(cluster, shapes::CLUSTER) {
        match field.part {
            Some(FieldContent::Metadata) if !is_immutable => meaning.add(&other_namespaces(field.content)),
            Some(FieldContent::Endpoints) if !is_immutable => {}
            _ => meaning.add(field.whole),
        }
    }
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::config::cluster::v3::Cluster;
    use envoy_types::pb::envoy::extensions::transport_sockets::quic::v3::QuicUpstreamTransport;
    use prost::Message as _;

    use super::*;
    use crate::message::values::packed_socket;
    use crate::wire::owners::can_be_rebuilt;

    #[test]
    fn http3_cluster_is_replaced_neither_for_metadata_nor_for_gauges() {
        let quic = packed_socket("quic", &QuicUpstreamTransport::default());
        for (transport_socket, is_kept) in [(Some(quic), true), (None, false)] {
            let cluster = Cluster {
                transport_socket,
                ..Cluster::default()
            };
            let cluster = Resource::new("httproute/shop/web/rule/0", cluster.encode_to_vec());
            let naming = cluster_naming(&cluster, None, &ResourceUses::default(), &WireNames::default());
            assert_eq!(naming.keeps_metadata, is_kept);
            assert_eq!(can_be_rebuilt(&cluster.name, &cluster.body), !is_kept);
        }
    }
}
