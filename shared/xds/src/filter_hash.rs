//! Ties each route configuration to the HTTP filters and client settings of its listener.
//!
//! Per-route filter config only takes effect if the connection manager has that filter. A proxy receives listeners and
//! routes separately, and old connections keep the old manager for a while. If the listener has dropped the old auth
//! filter and the routes don't configure the new one yet, requests would pass unprotected. So a route configuration's
//! name includes a hash of the filters it was built for. A manager with different filters requests a different
//! configuration, waits for it, and only then takes over; the old manager keeps its routes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use prost::Message as _;
use rustc_hash::FxHashMap;
use xxhash_rust::xxh3::Xxh3;

use super::listener::client_settings;
use super::listener::sockets::MAX_KEPT_CHAIN_BYTES;
use super::message::edit::encode_edited;
use super::message::encode::encode;
use super::message::pb::accesslog::AccessLog;
use super::message::pb::hcm::http_connection_manager::RouteSpecifier;
use super::message::pb::hcm::{HttpConnectionManager, HttpFilter};
use super::message::pb::listener::filter::ConfigType;
use super::message::pb::listener::{Filter, Listener};
use super::table::{Resource, ResourceType, ResourcesOfType, XdsResourceChange, XdsResources};
use super::telemetry::request_log::{add_request_logs, connection_log, request_log, short_request_logs};
use crate::table::hashed_name::{HASH_SEPARATOR, PlainName};

/// What connection managers get after patches and extension servers, which expect those of Envoy Gateway.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct ListenerAdditions {
    /// More access logs.
    logs: Vec<AccessLog>,
    /// More access logs for the TCP listeners that serve routes.
    listener_logs: Vec<AccessLog>,
    /// By route configuration: a filter that runs before all others.
    pub(super) first_filters: BTreeMap<Arc<str>, Arc<HttpFilter>>,
    /// By route configuration: a filter that runs just before the router.
    pub(super) last_filters: BTreeMap<Arc<str>, Arc<HttpFilter>>,
}

impl ListenerAdditions {
    /// Adds the access logs that report requests and connections to the agent.
    pub(super) fn add_request_log(&mut self, is_envoy_outdated: bool, cluster: &str, flush_interval: Duration) {
        if is_envoy_outdated {
            self.logs.extend(short_request_logs(cluster));
        } else {
            self.logs.push(request_log(cluster, flush_interval));
            self.listener_logs.push(connection_log(cluster, flush_interval));
        }
    }

    /// Adds to `filters` those for the connection manager of `route_config`.
    fn insert_filters(&self, route_config: &str, filters: &mut Vec<HttpFilter>) {
        if let Some(first) = self.first_filters.get(route_config) {
            filters.insert(0, HttpFilter::clone(first));
        }
        if let Some(last) = self.last_filters.get(route_config) {
            let router_index = filters.len().saturating_sub(1);
            filters.insert(router_index, HttpFilter::clone(last));
        }
    }

    /// Whether `other` adds the same filters to the connection manager of `route_config`.
    fn has_same_filters(&self, other: &Self, route_config: &str) -> bool {
        self.first_filters.get(route_config) == other.first_filters.get(route_config)
            && self.last_filters.get(route_config) == other.last_filters.get(route_config)
    }

    /// The access logs for the connections of `listener`.
    fn connection_logs(&self, listener: &Listener, serves_http: bool) -> &[AccessLog] {
        if listener.udp_listener_config.is_none() && (serves_http || proxies_tcp(listener)) {
            &self.listener_logs
        } else {
            &[]
        }
    }
}

/// Adds the filter hash to the names of the route configurations in `table`, and to the listeners' references to them.
/// The connection managers that are rewritten for this also get `additions`.
pub(super) fn add_filter_hashes(table: &mut XdsResources, additions: ListenerAdditions, cache: &mut FilterHashCache) {
    cache.rename(table, additions, name_with_filter_hash);
}

fn name_with_filter_hash(name: &str, manager: &HttpConnectionManager, chain_settings: &[u8]) -> String {
    let mut hash = Xxh3::new();
    for filter in &manager.http_filters {
        hash.update(&encode(filter));
    }
    hash.update(&client_settings::of_manager(manager));
    hash.update(chain_settings);
    format!("{name}{HASH_SEPARATOR}{:08x}", hash.digest() >> 32)
}

/// `table` for display, with the route configuration names that EnvoyPatchPolicies and extension servers see.
pub fn with_plain_names(table: &XdsResources) -> XdsResources {
    let mut table = table.clone();
    FilterHashCache::default().rename(&mut table, ListenerAdditions::default(), |name, _, _| {
        PlainName::of(name).as_str().to_owned()
    });
    table
}

/// The new name of a route configuration, from its current name, a connection manager that uses it, and the client
/// settings of that manager's filter chain.
type NewName = fn(&str, &HttpConnectionManager, &[u8]) -> String;

/// The new names of each route configuration, by its old name. Connection managers with different filters give it
/// different names.
type NewNames = BTreeMap<Arc<str>, BTreeSet<Arc<str>>>;

/// What is kept from one table of a fleet to the next, so that only what has changed is renamed.
#[derive(Clone, Debug, Default)]
pub(super) struct FilterHashCache {
    additions: ListenerAdditions,
    /// By name.
    listeners: BTreeMap<Arc<str>, RenamedListener>,
    new_names: NewNames,
    /// The route configurations with their old names, and with their new ones.
    source_routes: ResourcesOfType,
    routes: ResourcesOfType,
}

#[derive(Clone, Debug)]
struct RenamedListener {
    source: Arc<Resource>,
    result: Arc<Resource>,
    references: Vec<RenamedReference>,
    managers: RenamedManagers,
}

/// The name by which a connection manager refers to its route configuration.
#[derive(Clone, Debug)]
struct RenamedReference {
    old: Arc<str>,
    new: Arc<str>,
}

/// Renamed connection managers in their encoded form, by what they were made from.
type RenamedManagers = FxHashMap<ManagerSource, (RenamedReference, Vec<u8>)>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ManagerSource {
    /// The encoded connection manager.
    config: Vec<u8>,
    /// The client settings of its listener and its filter chain.
    settings: Vec<u8>,
}

impl FilterHashCache {
    /// Renames the route configurations in `table`, and the listeners' references to them.
    fn rename(&mut self, table: &mut XdsResources, additions: ListenerAdditions, new_name: NewName) {
        let has_new_listeners = self.update_listeners(table.of(ResourceType::Listener), additions, new_name);
        for listener in self.listeners.values() {
            table
                .of_mut(ResourceType::Listener)
                .insert(Arc::clone(&listener.result));
        }

        if has_new_listeners {
            self.new_names.clear();
            for RenamedReference { old, new } in self.listeners.values().flat_map(|listener| &listener.references) {
                let names = self.new_names.entry(Arc::clone(old)).or_default();
                names.insert(Arc::clone(new));
            }
        }

        let source_routes = table.of(ResourceType::Route).clone();
        if has_new_listeners || !self.follow_edits(&source_routes) {
            self.routes = renamed_route_configurations(&source_routes, &self.new_names);
        }
        self.source_routes = source_routes;
        *table.of_mut(ResourceType::Route) = self.routes.clone();
    }

    /// Brings the renamed listeners up to date with `sources`. Returns whether any has changed.
    fn update_listeners(&mut self, sources: &ResourcesOfType, additions: ListenerAdditions, new_name: NewName) -> bool {
        let old_additions = std::mem::replace(&mut self.additions, additions);
        let additions = &self.additions;
        let same_logs = old_additions.logs == additions.logs && old_additions.listener_logs == additions.listener_logs;
        let is_valid = |reference: &RenamedReference| additions.has_same_filters(&old_additions, &reference.old);
        let is_outdated = |name: &Arc<str>, listener: &mut RenamedListener| {
            !same_logs || sources.get(name) != Some(&listener.source) || !listener.references.iter().all(is_valid)
        };

        // A listener that is renamed has the managers of the one that it replaces.
        let mut has_changed = false;
        let mut reusable = RenamedManagers::default();
        for (_, outdated) in self.listeners.extract_if(.., is_outdated) {
            has_changed = true;
            if reusable.is_empty() {
                reusable = outdated.managers;
            } else {
                reusable.extend(outdated.managers);
            }
        }
        reusable.retain(|_, (reference, _)| same_logs && is_valid(reference));

        for source in sources.iter() {
            if !self.listeners.contains_key(&source.name) {
                has_changed = true;
                let listener = RenamedListener::new(source, additions, new_name, &mut reusable);
                self.listeners.insert(Arc::clone(&source.name), listener);
            }
        }
        has_changed
    }

    /// Copies the route configurations that differ in `source_routes`. Returns `false` at one that was removed or keeps
    /// its name. Then all have to be renamed again.
    fn follow_edits(&mut self, source_routes: &ResourcesOfType) -> bool {
        for change in self.source_routes.changes(source_routes) {
            let XdsResourceChange::Updated(configuration) = change else {
                return false;
            };
            let Some(names) = self.new_names.get(&configuration.name) else {
                return false;
            };
            insert_copies(configuration, names, &mut self.routes);
        }
        true
    }
}

impl RenamedListener {
    /// Renames the route configurations that `source` refers to. It takes what it can from `reusable`.
    fn new(
        source: &Arc<Resource>,
        additions: &ListenerAdditions,
        new_name: NewName,
        reusable: &mut RenamedManagers,
    ) -> Self {
        let mut renamed = Self {
            source: Arc::clone(source),
            result: Arc::clone(source),
            references: Vec::new(),
            managers: RenamedManagers::default(),
        };
        let Ok(mut listener) = Listener::decode(source.body.as_ref()) else {
            return renamed;
        };

        let listener_settings = client_settings::of_listener(&listener);
        for chain in listener
            .filter_chains
            .iter_mut()
            .chain(&mut listener.default_filter_chain)
        {
            let settings = [listener_settings.as_slice(), &client_settings::of_chain(chain)].concat();
            for config in chain.filters.iter_mut().filter_map(manager_config) {
                let manager = ManagerSource {
                    config: std::mem::take(config),
                    settings: settings.clone(),
                };
                *config = renamed.add_manager(manager, additions, new_name, reusable);
            }
        }

        let has_references = !renamed.references.is_empty();
        let logs = additions.connection_logs(&listener, has_references);
        listener.access_log.extend_from_slice(logs);
        if has_references || !logs.is_empty() {
            let body = encode_edited(&source.body, &listener);
            renamed.result = Arc::new(Resource::new(Arc::clone(&source.name), body));
        }
        renamed
    }

    /// Records the reference of one connection manager, and returns its new config.
    fn add_manager(
        &mut self,
        source: ManagerSource,
        additions: &ListenerAdditions,
        new_name: NewName,
        reusable: &mut RenamedManagers,
    ) -> Vec<u8> {
        let reused = reusable.remove(&source);
        let Some((reference, config)) = reused.or_else(|| renamed_manager(&source, additions, new_name)) else {
            return source.config;
        };
        self.references.push(reference.clone());
        if config.len() <= MAX_KEPT_CHAIN_BYTES {
            self.managers.insert(source, (reference, config.clone()));
        }
        config
    }
}

/// `source` with a copy of each route configuration for each of its new names, in place of the original.
fn renamed_route_configurations(source: &ResourcesOfType, new_names: &NewNames) -> ResourcesOfType {
    let mut configurations = source.clone();
    for (old_name, names) in new_names {
        if let Some(configuration) = source.get(old_name) {
            configurations.remove(old_name);
            insert_copies(configuration, names, &mut configurations);
        }
    }
    configurations
}

fn insert_copies(configuration: &Resource, names: &BTreeSet<Arc<str>>, configurations: &mut ResourcesOfType) {
    for name in names {
        // The body is shared and keeps the plain name. The sender appends the hashed name, and in protobuf the last
        // value wins.
        configurations.insert(Arc::new(Resource {
            name: Arc::clone(name),
            ..configuration.clone()
        }));
    }
}

fn proxies_tcp(listener: &Listener) -> bool {
    let mut filters = listener.filter_chains.iter().flat_map(|chain| &chain.filters);
    filters.any(|filter| filter.name == "envoy.filters.network.tcp_proxy")
}

/// The encoded config of `filter`, if it is a connection manager.
fn manager_config(filter: &mut Filter) -> Option<&mut Vec<u8>> {
    match &mut filter.config_type {
        Some(ConfigType::TypedConfig(config)) if config.type_url.ends_with(".HttpConnectionManager") => {
            Some(&mut config.value)
        }
        _ => None,
    }
}

/// Renames the route configuration that a connection manager refers to, and encodes it; `None` if it refers to none.
fn renamed_manager(
    source: &ManagerSource,
    additions: &ListenerAdditions,
    new_name: NewName,
) -> Option<(RenamedReference, Vec<u8>)> {
    let mut manager = HttpConnectionManager::decode(source.config.as_slice()).ok()?;
    let Some(RouteSpecifier::Rds(mut rds)) = manager.route_specifier.take() else {
        return None;
    };

    additions.insert_filters(&rds.route_config_name, &mut manager.http_filters);
    let new = new_name(&rds.route_config_name, &manager, &source.settings);
    let reference = RenamedReference {
        old: Arc::from(rds.route_config_name.as_str()),
        new: Arc::from(new.as_str()),
    };
    rds.route_config_name = new;
    manager.route_specifier = Some(RouteSpecifier::Rds(rds));
    add_request_logs(&mut manager, &additions.logs);

    Some((reference, encode_edited(&source.config, &manager)))
}
