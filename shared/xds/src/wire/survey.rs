//! Finds the uses of names and metadata that a change adds to a fleet's resources, and those that it removes.

use std::sync::Arc;

use rustc_hash::FxHashSet;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::items::EarlierItems;
use super::owners::{is_client_ca, is_extension_backend, is_owned_name, name_words, texts_with_names};
use super::search::{has_unlisted_extension, metadata_access, reads_cluster_metadata, reads_cluster_name};
use super::shapes::{
    self, ClusterRole, FieldContent, NAME, Shape, VALUE, content_at, packed_part, shaped_fields, text,
};
use super::uses::{ALL_DESTINATIONS, NameUse, ResourceUse};
use crate::listener::TLS_INSPECTOR;
use crate::message::decode::{contents, fields, may_mention};
use crate::message::metadata::other_namespaces;
use crate::table::route_configuration::route_name;
use crate::table::{Resource, ResourceType};
use crate::telemetry::request_log::is_request_log;

/// The path from an `EdsClusterConfig` to `ConfigSource.ads`.
const ADS_SOURCE: [u32; 2] = [1, 3];
/// The same from an `SdsSecretConfig`.
const ADS_SECRET_SOURCE: [u32; 2] = [2, 3];

/// The uses in the parts that have changed.
#[derive(Debug, Default)]
pub(super) struct UseChanges {
    pub(super) added: Vec<ResourceUse>,
    pub(super) removed: Vec<ResourceUse>,
}

/// The resource that is being searched.
#[derive(Clone, Copy)]
struct Site<'n> {
    kind: ResourceType,
    name: &'n Arc<str>,
    /// What tells the filter chains of a listener from equal ones of another.
    seed: u64,
}

impl UseChanges {
    /// Compares two bodies of a cluster. One that doesn't exist is empty.
    pub(super) fn compare_clusters(&mut self, name: &Arc<str>, old: &[u8], new: &[u8]) {
        let kind = ResourceType::Cluster;
        self.compare_messages(Site { kind, name, seed: 0 }, shapes::CLUSTER, old, new);
    }

    /// The same for a route configuration.
    pub(super) fn compare_routes(&mut self, name: &Arc<str>, old: &[u8], new: &[u8]) {
        let kind = ResourceType::Route;
        self.compare_messages(Site { kind, name, seed: 0 }, shapes::ROUTE_CONFIGURATION, old, new);
    }

    /// Searches each field on its own, so that a filter chain which both versions have is skipped. All uses get the name
    /// of the `new` version, if there is one.
    pub(super) fn compare_listeners(&mut self, old: Option<&Resource>, new: Option<&Resource>) {
        let Some(Resource { name, .. }) = new.or(old) else {
            return;
        };
        let old_fields = old.map(listener_fields).unwrap_or_default();
        let new_fields = new.map(listener_fields).unwrap_or_default();
        let uses_in = |&(seed, field): &(u64, &[u8])| {
            let kind = ResourceType::Listener;
            own_uses(Site { kind, name, seed }, shapes::LISTENER, false, field)
        };
        self.removed
            .extend(old_fields.difference(&new_fields).flat_map(uses_in));
        self.added.extend(new_fields.difference(&old_fields).flat_map(uses_in));
    }

    /// Compares two versions of the text that changes the proxies' bootstrap.
    pub(super) fn compare_bootstraps(&mut self, old: &str, new: &str) {
        let read = |name: &str| ResourceUse::Name(name.to_owned(), NameUse::Read);
        self.removed.extend(name_words(old).map(read));
        self.added.extend(name_words(new).map(read));
    }

    fn compare_messages(&mut self, site: Site<'_>, shape: Shape, old: &[u8], new: &[u8]) {
        let items = shape.iter().find_map(|(number, _, part)| match part {
            FieldContent::Items(item_shape) => Some((*number, *item_shape)),
            _ => None,
        });
        let is_route = site.kind == ResourceType::Route && items.is_none();
        self.removed.extend(own_uses(site, shape, is_route, old));
        self.added.extend(own_uses(site, shape, is_route, new));

        let Some((number, item_shape)) = items else { return };
        let mut old_items = EarlierItems::new(old, number);
        for item in contents(new, number) {
            if old_items.pass(item) {
                continue;
            }
            if let Some(distance) = old_items.distance_to(item) {
                for removed in old_items.by_ref().take(distance) {
                    self.compare_messages(site, item_shape, removed, &[]);
                }
                old_items.next();
            } else {
                // The first field is the name of a host, or the match of a route.
                let is_edited = content_at(old_items.peek(), &[NAME]) == content_at(item, &[NAME]);
                let replaced = if is_edited { old_items.next() } else { None };
                self.compare_messages(site, item_shape, replaced.unwrap_or_default(), item);
            }
        }
        for removed in old_items {
            self.compare_messages(site, item_shape, removed, &[]);
        }
    }
}

/// The distinct fields of `listener`, each with the seed of its site.
fn listener_fields(listener: &Resource) -> FxHashSet<(u64, &[u8])> {
    let Resource { name, body, .. } = listener;
    // A listener that tells server names apart is shared, and has the name of whichever Gateway listener is first.
    let is_shared = contents(body, shapes::LISTENER_FILTERS).any(|filter| may_mention(filter, TLS_INSPECTOR));
    let seed = match shapes::socket(body) {
        Some(socket) if is_shared => socket,
        _ => xxh3_64(name.as_bytes()),
    };
    shaped_fields(body, &[]).map(|field| (seed, field.whole)).collect()
}

/// The secrets that the encoded `cluster` refers to in fields that are rewritten.
pub(super) fn secrets_of(name: &Arc<str>, cluster: &[u8]) -> Vec<String> {
    let kind = ResourceType::Cluster;
    let mut walk = Walk::new(Site { kind, name, seed: 0 });
    walk.message(cluster, shapes::CLUSTER);
    walk.secrets
}

/// The uses in `message`, without those in its virtual hosts or routes.
fn own_uses(site: Site<'_>, shape: Shape, is_route: bool, message: &[u8]) -> Vec<ResourceUse> {
    let mut walk = Walk::new(site);
    let mut access = None;
    for field in shaped_fields(message, shape) {
        if access.is_none()
            && !matches!(
                field.part,
                Some(FieldContent::Items(_) | FieldContent::Metadata | FieldContent::Endpoints)
            )
        {
            access = metadata_access(field.whole);
            walk.may_read_metadata = access.is_some();
        }
        walk.field(field.part, field.whole, field.content);
    }
    if let Some(access) = access {
        let route = is_route.then(|| route_name(message).to_owned());
        walk.uses
            .push(ResourceUse::Metadata(site.kind, Arc::clone(site.name), route, access));
    }

    if site.kind == ResourceType::Cluster {
        walk.endpoint_source(message);
        walk.destinations.push(site.name.to_string());
    } else if !is_route {
        walk.destinations.push(ALL_DESTINATIONS.to_owned());
    }
    walk.finish()
}

/// The search of one field of a listener, or of one cluster, virtual host or route.
struct Walk<'n> {
    site: Site<'n>,
    uses: Vec<ResourceUse>,
    secrets: Vec<String>,
    /// The clusters that its requests go to.
    destinations: Vec<String>,
    /// Whether it reads their names.
    reads_cluster: bool,
    /// Whether it reads any metadata, and whether theirs.
    may_read_metadata: bool,
    reads_metadata: bool,
    /// The hashes of the names of the HTTP filters that it configures.
    filters: Vec<u64>,
    /// The hash of the filter chain or listener filter that is being searched.
    proxy: u64,
}

impl<'n> Walk<'n> {
    const fn new(site: Site<'n>) -> Self {
        Self {
            site,
            uses: Vec::new(),
            secrets: Vec::new(),
            destinations: Vec::new(),
            reads_cluster: false,
            may_read_metadata: false,
            reads_metadata: false,
            filters: Vec::new(),
            proxy: 0,
        }
    }

    fn finish(mut self) -> Vec<ResourceUse> {
        for cluster in self.destinations {
            for filter in &self.filters {
                self.uses
                    .push(ResourceUse::Name(cluster.clone(), NameUse::BehindFilter(*filter)));
            }
            if self.reads_metadata {
                self.uses
                    .push(ResourceUse::Name(cluster.clone(), NameUse::MetadataRead));
            }
            if self.reads_cluster {
                self.uses.push(ResourceUse::Name(cluster, NameUse::Read));
            }
        }
        self.uses
    }

    fn add(&mut self, name: &str, how: NameUse) {
        self.uses.push(ResourceUse::Name(name.to_owned(), how));
    }

    fn message(&mut self, message: &[u8], shape: Shape) {
        for field in shaped_fields(message, shape) {
            self.field(field.part, field.whole, field.content);
        }
    }

    fn field(&mut self, part: Option<FieldContent>, whole: &[u8], content: &[u8]) {
        match part {
            Some(FieldContent::Message(shape)) => self.message(content, shape),
            Some(FieldContent::Proxy(shape)) => {
                self.proxy = xxh3_64_with_seed(content, self.site.seed);
                self.message(content, shape);
            }
            Some(FieldContent::ConnectionManager) => self.message(content, shapes::CONNECTION_MANAGER),
            Some(FieldContent::HttpFilter) => self.http_filter(content),
            Some(FieldContent::EnvoyGrpc) => {
                self.message(content, shapes::ENVOY_GRPC);
                // Without an authority, Envoy sends the cluster's name to the service.
                if content_at(content, &[shapes::AUTHORITY]).is_none() {
                    self.unlisted(whole);
                }
            }
            Some(FieldContent::Oidc) => self.oidc(content),
            Some(FieldContent::ClientChecks) => self.client_checks(content),
            Some(FieldContent::Any(known)) => {
                let value = content_at(content, &[VALUE]).unwrap_or_default();
                self.field(packed_part(content, known), whole, value);
            }
            Some(FieldContent::Metadata) => self.message(&other_namespaces(content), shapes::METADATA),
            Some(FieldContent::Cluster(role)) => self.cluster(text(content), role),
            Some(FieldContent::Secret) => {
                let name = content_at(content, &[NAME]).unwrap_or_default();
                self.secrets.push(text(name).to_owned());
                // Another source doesn't know the name with a hash.
                if content_at(content, &ADS_SECRET_SOURCE).is_none() {
                    self.unlisted(whole);
                }
            }
            Some(FieldContent::FilterKey) => self.filters.push(xxh3_64(content)),
            Some(FieldContent::ReadsCluster) => self.reads_cluster = true,
            Some(FieldContent::Tracing) => {
                self.uses.push(ResourceUse::Tracing);
                self.unlisted(whole);
            }
            Some(FieldContent::ChoosesCluster) => self.uses.push(ResourceUse::Prefix(String::new())),
            Some(
                FieldContent::Items(_)
                | FieldContent::Endpoints
                | FieldContent::RouteConfig
                | FieldContent::Label
                | FieldContent::KeyFetch,
            ) => {}
            // The agent removes the hashes from its own log.
            Some(FieldContent::AccessLog) if is_request_log(content) => {}
            Some(FieldContent::AccessLog) | None => self.unlisted(whole),
        }
    }

    /// A disabled filter only reads the clusters of the routes that enable it.
    fn http_filter(&mut self, filter: &[u8]) {
        let was_reading = (self.reads_cluster, self.reads_metadata);
        self.reads_cluster = false;
        self.reads_metadata = self.may_read_metadata && reads_cluster_metadata(filter);
        self.message(filter, shapes::HTTP_FILTER);
        if fields(filter).any(|field| field.number == shapes::FILTER_DISABLED) {
            let name = xxh3_64(content_at(filter, &[NAME]).unwrap_or_default());
            for (reads, how) in [
                (&mut self.reads_cluster, NameUse::Read),
                (&mut self.reads_metadata, NameUse::MetadataRead),
            ] {
                if std::mem::take(reads) {
                    self.uses.push(ResourceUse::ReadingFilter(name, how));
                }
            }
        }
        self.reads_cluster |= was_reading.0;
        self.reads_metadata |= was_reading.1;
    }

    fn oidc(&mut self, config: &[u8]) {
        let [provider, client] = shapes::OIDC_CLIENT.map(|path| content_at(config, &path).unwrap_or_default());
        let other_secrets = self.secrets.len();
        self.message(config, shapes::OIDC);
        for secret in self.secrets.split_off(other_secrets) {
            self.add(
                &secret,
                NameUse::OidcClient(xxh3_64_with_seed(client, xxh3_64(provider))),
            );
        }
    }

    fn client_checks(&mut self, combined: &[u8]) {
        let other_secrets = self.secrets.len();
        self.message(combined, shapes::CLIENT_CHECKS);
        let checks = content_at(combined, &[shapes::OWN_CHECKS]).unwrap_or_default();
        // A chain that accepts untrusted clients admits the same ones with any CA.
        if fields(checks).any(|field| field.number == shapes::ACCEPTS_UNTRUSTED) {
            return;
        }
        for ca in self.secrets.split_off(other_secrets) {
            self.add(&ca, NameUse::ClientChecks(xxh3_64(checks)));
        }
    }

    fn cluster(&mut self, name: &str, role: ClusterRole) {
        match (role, self.site.kind) {
            (ClusterRole::Requests, _) => self.destinations.push(name.to_owned()),
            (ClusterRole::Connections, _) => self.add(name, NameUse::Connections(self.proxy)),
            (ClusterRole::Datagrams, _) => self.add(name, NameUse::Datagrams(self.proxy)),
            (ClusterRole::TracedCalls, _) => {
                self.add(name, NameUse::NamedInSpans);
                self.cluster(name, ClusterRole::Calls);
            }
            (ClusterRole::Calls, ResourceType::Listener) => self.add(name, NameUse::CalledByListener),
            (ClusterRole::Calls, ResourceType::Route) => {}
            (ClusterRole::ExtensionBackend, ResourceType::Route) if is_extension_backend(name) => {
                self.add(name, NameUse::NamedInSpans)
            }
            // This includes what a cluster refers to, so that the name of one cluster never depends on that of another.
            (ClusterRole::Calls | ClusterRole::ExtensionBackend, _) => self.mention(name),
        }
    }

    /// Keeps the names of a `cluster` and its endpoints, unless it asks the agent for those of its own name.
    fn endpoint_source(&mut self, cluster: &[u8]) {
        let Some(config) = content_at(cluster, &[shapes::EDS_CONFIG]) else {
            return;
        };
        let endpoints = text(content_at(config, &[shapes::SERVICE_NAME]).unwrap_or_default());
        if *endpoints != **self.site.name || content_at(config, &ADS_SOURCE).is_none() {
            self.reads_cluster = true;
            self.mention(endpoints);
        }
    }

    fn mention(&mut self, text: &str) {
        // A route can't refer to a CA. Its text must not rename one, which would drain the listener.
        let is_mere_text = self.site.kind == ResourceType::Route && is_client_ca(text);
        if is_owned_name(text) && !is_mere_text {
            self.add(text, NameUse::Read);
        }
    }

    /// Searches a `field` that is copied as it is.
    fn unlisted(&mut self, field: &[u8]) {
        self.reads_cluster |= reads_cluster_name(field);
        self.reads_metadata |= self.may_read_metadata && reads_cluster_metadata(field);
        let texts = texts_with_names(field);
        let may_compute_names = !texts.is_empty() && has_unlisted_extension(field);
        for text in texts {
            self.mention(text);
            if may_compute_names {
                self.uses
                    .extend(name_words(text).map(|word| ResourceUse::Prefix(word.to_owned())));
            }
        }
    }
}
