//! Copies encoded resources with their names on the wire, and without our metadata if nothing reads it.
//!
//! Nothing is decoded, so unknown fields and types pass unchanged.

use std::sync::Arc;

use memchr::memmem::Finder;
use prost::encoding::{encode_varint, encoded_len_varint};

use super::items::EarlierItems;
use super::names::{ClusterNaming, WireNames, route_config_hash};
use super::shapes::{
    self, FieldContent, NAME, Shape, ShapedField, VALUE, content_at, packed_part, shaped_fields, text,
};
use crate::cluster::LOAD_ASSIGNMENT;
use crate::cluster::endpoints::ENDPOINTS;
use crate::message::encode::{put_field, put_field_head};
use crate::message::metadata::other_namespaces;
use crate::table::hashed_name::NameHash;

/// Spare bytes, so that the result rarely outgrows its buffer.
const SPARE_CAPACITY: usize = 1024;
/// How many texts are searched for. With more changed names, similar ones are found by their common beginning.
const MAX_SEARCHES: usize = 8;
/// The field number of `JwksAsyncFetch.fast_listener`.
const FAST_LISTENER: u32 = 1;
/// The field numbers of `http_health_check.host` and `grpc_health_check.authority`.
const CHECKED_HOSTS: [(u32, u32); 2] = [(8, 1), (11, 2)];

/// The usual names whose references have to be written again.
#[derive(Debug, Default)]
pub(super) struct RenamedResources {
    /// Each name begins with one of these. They are sorted.
    prefixes: Vec<Finder<'static>>,
    is_everything: bool,
}

impl RenamedResources {
    pub(super) fn add(&mut self, name: &str) {
        let name = name.as_bytes();
        if self.prefixes.iter().any(|prefix| name.starts_with(prefix.needle())) {
            return;
        }
        self.insert(name);
        if self.prefixes.len() <= MAX_SEARCHES {
            return;
        }
        let neighbors = self.prefixes.iter().zip(self.prefixes.iter().skip(1));
        let common = neighbors.map(|(one, next)| common_prefix(one.needle(), next.needle()));
        let longest = common.max_by_key(Vec::len).unwrap_or_default();
        self.insert(&longest);
    }

    /// Adds `new` in the place of the prefixes that begin with it.
    fn insert(&mut self, new: &[u8]) {
        self.prefixes.retain(|prefix| !prefix.needle().starts_with(new));
        let index = self.prefixes.partition_point(|prefix| prefix.needle() < new);
        self.prefixes.insert(index, Finder::new(new).into_owned());
    }

    pub(super) const fn add_everything(&mut self) {
        self.is_everything = true;
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.prefixes.is_empty() && !self.is_everything
    }

    pub(super) fn may_be_in(&self, encoded: &[u8]) -> bool {
        self.is_everything || self.prefixes.iter().any(|prefix| prefix.find(encoded).is_some())
    }
}

/// The name of the CA in this `part` of a transport socket, whose shape lists no other secret.
fn client_ca_in(content: &[u8], part: FieldContent) -> Option<&str> {
    let shape = match part {
        FieldContent::Secret => return content_at(content, &[NAME]).map(text),
        FieldContent::Any(known) => return client_ca_in(content_at(content, &[VALUE])?, packed_part(content, known)?),
        FieldContent::Message(shape) => shape,
        FieldContent::ClientChecks => shapes::CLIENT_CHECKS,
        _ => return None,
    };
    shaped_fields(content, shape).find_map(|field| client_ca_in(field.content, field.part?))
}

fn common_prefix(one: &[u8], other: &[u8]) -> Vec<u8> {
    let equal = one
        .iter()
        .zip(other)
        .take_while(|(byte, other_byte)| byte == other_byte);
    equal.map(|(byte, _)| *byte).collect()
}

/// An earlier version of a message, and how it was sent. Both are empty if there is none.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct EarlierMessage<'m> {
    pub(super) source: &'m [u8],
    pub(super) sent: &'m [u8],
}

/// The route configurations that a listener refers to, each with the hash in its name.
pub(super) type RouteConfigHashes = Vec<(Arc<str>, Option<NameHash>)>;

/// Writes one resource.
pub(super) struct WireRewriter<'n> {
    names: &'n WireNames,
    keeps_metadata: bool,
    out: Vec<u8>,
    /// The hash of the CA of the filter chain that is being written.
    client_ca: Option<NameHash>,
    /// The hash for the route configuration of the connection manager that is being written.
    route_config: Option<NameHash>,
    route_configs: RouteConfigHashes,
}

impl<'n> WireRewriter<'n> {
    pub(super) const fn new(names: &'n WireNames, keeps_metadata: bool) -> Self {
        Self {
            names,
            keeps_metadata,
            out: Vec::new(),
            client_ca: None,
            route_config: None,
            route_configs: Vec::new(),
        }
    }

    pub(super) fn listener(mut self, listener: &[u8]) -> (Vec<u8>, RouteConfigHashes) {
        self.message(listener, shapes::LISTENER);
        (self.out, self.route_configs)
    }

    /// A virtual host or route that `earlier` has too is copied from there, unless it refers to something `renamed`.
    pub(super) fn route_config(
        mut self,
        config: &[u8],
        earlier: EarlierMessage<'_>,
        renamed: &RenamedResources,
    ) -> Vec<u8> {
        let growth = config.len().saturating_sub(earlier.source.len());
        self.out.reserve_exact(earlier.sent.len() + growth + SPARE_CAPACITY);
        self.message_with_items(config, shapes::ROUTE_CONFIGURATION, earlier, renamed);
        self.out
    }

    pub(super) fn secret(mut self, secret: &[u8], hash: Option<NameHash>) -> Vec<u8> {
        self.named_message(secret, NAME, hash);
        self.out
    }

    pub(super) fn cluster(mut self, cluster: &[u8], naming: ClusterNaming) -> Vec<u8> {
        let usual_name = content_at(cluster, &[NAME]).unwrap_or_default();
        self.out.reserve(cluster.len());
        for field in shaped_fields(cluster, shapes::CLUSTER) {
            match field.number {
                NAME => self.name(field, naming.cluster),
                shapes::EDS_CONFIG => self.nested(field, |this| {
                    this.named_message(field.content, shapes::SERVICE_NAME, naming.endpoints);
                }),
                LOAD_ASSIGNMENT => self.nested(field, |this| this.assignment(field.content, None)),
                shapes::HEALTH_CHECKS if naming.cluster.is_some() => {
                    self.nested(field, |this| this.health_check(field.content, usual_name));
                }
                _ => self.field(field),
            }
        }

        // Statistics and `%UPSTREAM_CLUSTER%` keep the usual name.
        if naming.cluster.is_some() && content_at(cluster, &[shapes::STAT_NAME]).is_none() {
            put_field(&mut self.out, shapes::STAT_NAME, usual_name);
        }
        self.out
    }

    pub(super) fn endpoints(mut self, assignment: &[u8], naming: ClusterNaming) -> Vec<u8> {
        self.out.reserve(assignment.len());
        self.assignment(assignment, naming.endpoints);
        self.out
    }

    /// Without a host, Envoy would send the cluster's real name.
    fn health_check(&mut self, check: &[u8], usual_name: &[u8]) {
        for field in shaped_fields(check, &[]) {
            match CHECKED_HOSTS.iter().find(|(checker, _)| *checker == field.number) {
                Some(&(_, host)) if content_at(field.content, &[host]).is_none() => self.nested(field, |this| {
                    this.out.extend_from_slice(field.content);
                    put_field(&mut this.out, host, usual_name);
                }),
                _ => self.copy(field),
            }
        }
    }

    fn assignment(&mut self, assignment: &[u8], hash: Option<NameHash>) {
        for field in shaped_fields(assignment, &[]) {
            match field.number {
                NAME => self.name(field, hash),
                ENDPOINTS => self.nested(field, |this| this.locality(field.content)),
                _ => self.copy(field),
            }
        }
    }

    fn locality(&mut self, locality: &[u8]) {
        for field in shaped_fields(locality, shapes::LOCALITY) {
            match field.number {
                shapes::LOCALITY_METADATA => self.metadata(field, &[]),
                _ => self.copy(field),
            }
        }
    }

    fn message_with_items(
        &mut self,
        message: &[u8],
        shape: Shape,
        earlier: EarlierMessage<'_>,
        renamed: &RenamedResources,
    ) {
        let mut earlier_items = None;
        for field in shaped_fields(message, shape) {
            let Some(FieldContent::Items(item_shape)) = field.part else {
                self.field(field);
                continue;
            };
            let items_of = |message| EarlierItems::new(message, field.number);
            let (sources, sent) =
                earlier_items.get_or_insert_with(|| (items_of(earlier.source), items_of(earlier.sent)));

            let replaced = match take_unchanged(field.content, sources, sent) {
                Some(unchanged) if !renamed.may_be_in(unchanged) => {
                    put_field(&mut self.out, field.number, unchanged);
                    continue;
                }
                Some(sent) => EarlierMessage {
                    source: field.content,
                    sent,
                },
                None => EarlierMessage {
                    source: sources.peek(),
                    sent: sent.peek(),
                },
            };
            self.nested(field, |this| {
                this.message_with_items(field.content, item_shape, replaced, renamed);
            });
        }
    }

    fn message(&mut self, message: &[u8], shape: Shape) {
        for field in shaped_fields(message, shape) {
            self.field(field);
        }
    }

    fn field(&mut self, field: ShapedField<'_>) {
        let Some(part) = field.part else {
            return self.copy(field);
        };
        let content = field.content;
        match part {
            FieldContent::Message(shape) | FieldContent::Items(shape) => {
                self.nested(field, |this| this.message(content, shape));
            }
            FieldContent::Proxy(shape) => {
                self.client_ca = self.client_ca_of(content, shape);
                self.nested(field, |this| this.message(content, shape));
            }
            FieldContent::ConnectionManager => self.nested(field, |this| this.connection_manager(content)),
            FieldContent::HttpFilter => self.nested(field, |this| this.message(content, shapes::HTTP_FILTER)),
            FieldContent::EnvoyGrpc => self.nested(field, |this| this.message(content, shapes::ENVOY_GRPC)),
            FieldContent::Oidc => self.nested(field, |this| this.message(content, shapes::OIDC)),
            FieldContent::ClientChecks => self.nested(field, |this| this.message(content, shapes::CLIENT_CHECKS)),
            // No listener waits for one policy's key server. A request that comes before the keys downloads them itself.
            FieldContent::KeyFetch => self.nested(field, |this| {
                prost::encoding::bool::encode(FAST_LISTENER, &true, &mut this.out);
                this.out.extend_from_slice(content);
            }),
            FieldContent::Any(known) => self.nested(field, |this| this.any(content, packed_part(content, known))),
            FieldContent::Metadata => self.metadata(field, shapes::METADATA),
            FieldContent::Cluster(_) => {
                let naming = self.names.clusters.get(text(content));
                self.name(field, naming.and_then(|naming| naming.cluster));
            }
            FieldContent::Secret => {
                let name = text(content_at(content, &[NAME]).unwrap_or_default());
                let hash = self.names.secrets.get(name).copied();
                self.nested(field, |this| this.named_message(content, NAME, hash));
            }
            FieldContent::RouteConfig => {
                self.route_configs.push((text(content).into(), self.route_config));
                self.name(field, self.route_config);
            }
            FieldContent::AccessLog
            | FieldContent::Tracing
            | FieldContent::Endpoints
            | FieldContent::FilterKey
            | FieldContent::Label
            | FieldContent::ReadsCluster
            | FieldContent::ChoosesCluster => self.copy(field),
        }
    }

    fn any(&mut self, any: &[u8], value: Option<FieldContent>) {
        for mut field in shaped_fields(any, &[]) {
            if field.number == VALUE {
                field.part = value;
            }
            self.field(field);
        }
    }

    /// The hash of the CA of `chain`.
    fn client_ca_of(&self, chain: &[u8], shape: Shape) -> Option<NameHash> {
        let socket = shaped_fields(chain, shape).find(|field| field.number == shapes::CHAIN_SOCKET)?;
        let name = client_ca_in(socket.content, socket.part?)?;
        self.names.secrets.get(name).copied()
    }

    fn connection_manager(&mut self, manager: &[u8]) {
        let mut filters = Vec::new();
        let mut sent_filters = Self::new(self.names, self.keeps_metadata);
        for field in shaped_fields(manager, shapes::CONNECTION_MANAGER) {
            if field.number == shapes::HTTP_FILTERS {
                filters.extend_from_slice(field.whole);
                sent_filters.field(field);
            }
        }
        self.route_config = route_config_hash(&filters, &sent_filters.out, self.client_ca);
        self.message(manager, shapes::CONNECTION_MANAGER);
    }

    fn metadata(&mut self, field: ShapedField<'_>, shape: Shape) {
        if self.keeps_metadata {
            return self.nested(field, |this| this.message(field.content, shape));
        }
        let others = other_namespaces(field.content);
        if !others.is_empty() {
            self.nested(field, |this| this.message(&others, shape));
        }
    }

    /// Copies `message`, with `hash` in the name that its field `number` has.
    fn named_message(&mut self, message: &[u8], number: u32, hash: Option<NameHash>) {
        for field in shaped_fields(message, &[]) {
            if field.number == number {
                self.name(field, hash);
            } else {
                self.copy(field);
            }
        }
    }

    fn name(&mut self, field: ShapedField<'_>, hash: Option<NameHash>) {
        match hash {
            Some(hash) => {
                let name = format!("{}{hash}", text(field.content));
                put_field(&mut self.out, field.number, name.as_bytes());
            }
            None => self.copy(field),
        }
    }

    fn copy(&mut self, field: ShapedField<'_>) {
        self.out.extend_from_slice(field.whole);
    }

    /// Writes `field` with the content that `put_content` appends.
    fn nested(&mut self, field: ShapedField<'_>, put_content: impl FnOnce(&mut Self)) {
        // The new length is only known afterwards. It mostly takes as many bytes as the old one.
        put_field_head(&mut self.out, field.number, field.content.len());
        let content_start = self.out.len();
        put_content(self);

        let mut length = [0; 10];
        let content_len = (self.out.len() - content_start) as u64;
        encode_varint(content_len, &mut length.as_mut_slice());
        let length_start = content_start - encoded_len_varint(field.content.len() as u64);
        let length_bytes = length.into_iter().take(encoded_len_varint(content_len));
        self.out.splice(length_start..content_start, length_bytes);
    }
}

/// How `item` was `sent`, if it is among the next few `sources`. The items up to it are then passed.
fn take_unchanged<'m>(item: &[u8], sources: &mut EarlierItems<'_>, sent: &mut EarlierItems<'m>) -> Option<&'m [u8]> {
    if sources.pass(item) {
        return sent.next();
    }
    let distance = sources.distance_to(item)?;
    sources.nth(distance);
    sent.nth(distance)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::encode::encode;
    use crate::message::metadata::NAMESPACE;
    use crate::message::pb::core::Metadata;
    use crate::message::pb::route::{Route, RouteConfiguration, VirtualHost};
    use crate::message::values::{string_value, structure};

    const OTHER: &str = "other";

    /// A route configuration with routes of these names in each host. Hosts and routes have these `namespaces`.
    fn configuration(hosts: &[&[&str]], namespaces: &[&str]) -> Vec<u8> {
        let mut metadata = None;
        for namespace in namespaces {
            let content = structure([("key", string_value(&namespace.repeat(10)))]);
            let Metadata { filter_metadata, .. } = metadata.get_or_insert_default();
            filter_metadata.insert((*namespace).to_owned(), content);
        }
        let route = |name: &&str| Route {
            name: (*name).to_owned(),
            metadata: metadata.clone(),
            ..Route::default()
        };
        let host = |names: &&[&str]| VirtualHost {
            name: "host".to_owned(),
            routes: names.iter().map(route).collect(),
            metadata: metadata.clone(),
            ..VirtualHost::default()
        };
        encode(&RouteConfiguration {
            name: "edge".to_owned(),
            virtual_hosts: hosts.iter().map(host).collect(),
            ignore_port_in_host_matching: true,
            ..RouteConfiguration::default()
        })
    }

    fn strip_after(message: &[u8], source: &[u8], sent: &[u8]) -> Vec<u8> {
        let earlier = EarlierMessage { source, sent };
        WireRewriter::new(&WireNames::default(), false).route_config(message, earlier, &RenamedResources::default())
    }

    #[test]
    fn many_renamed_resources_of_one_tenant_are_all_found_and_concern_no_other_tenant() {
        let mut names = vec!["securitypolicy/shop/login".to_owned()];
        names.extend((0..100).map(|route| format!("httproute/shop/t7-{route}/rule/0")));
        let mut renamed = RenamedResources::default();
        for name in &names {
            renamed.add(name);
        }
        assert!(renamed.prefixes.len() <= MAX_SEARCHES);
        assert!(names.iter().all(|name| renamed.may_be_in(name.as_bytes())));
        assert!(!renamed.may_be_in(b"httproute/shop/t8-1/rule/0"));
    }

    #[test]
    fn stripped_configuration_equals_one_encoded_without_our_namespace() {
        let hosts: &[&[&str]] = &[&["a", "b"], &[], &["c"; 200]];
        let ours = configuration(hosts, &[NAMESPACE]);
        assert_eq!(strip_after(&ours, &[], &[]), configuration(hosts, &[]));
        let both = configuration(hosts, &[NAMESPACE, OTHER]);
        assert_eq!(strip_after(&both, &[], &[]), configuration(hosts, &[OTHER]));
    }

    #[test]
    fn unchanged_hosts_and_routes_are_copied_from_the_earlier_result() {
        let source = configuration(&[&["a"], &["b", "c", "d"], &["e"], &["f"]], &[NAMESPACE]);
        // Capital letters mark what is copied.
        let marked = configuration(&[&["A"], &["B", "C", "D"], &["E"], &["F"]], &[]);
        let changed = configuration(&[&["new"], &["a"], &["b", "edited", "d"], &["f"]], &[NAMESPACE]);
        assert_eq!(
            strip_after(&changed, &source, &marked),
            configuration(&[&["new"], &["A"], &["B", "edited", "D"], &["F"]], &[])
        );
    }
}
