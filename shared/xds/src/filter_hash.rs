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
use xxhash_rust::xxh3::Xxh3;

use super::listener::client_settings;
use super::message::edit::encode_edited;
use super::message::encode::encode;
use super::message::pb::accesslog::AccessLog;
use super::message::pb::hcm::http_connection_manager::RouteSpecifier;
use super::message::pb::hcm::{HttpConnectionManager, HttpFilter};
use super::message::pb::listener::filter::ConfigType;
use super::message::pb::listener::{Filter, Listener};
use super::table::{Resource, ResourceType, XdsResources};
use super::telemetry::request_log::{connection_log, request_log, short_request_logs};

/// The separator between a route configuration's name and the filter hash. Object names can't contain it.
const HASH_SEPARATOR: char = '~';

/// What connection managers get after patches and extension servers, which expect those of Envoy Gateway.
#[derive(Debug, Default)]
pub(super) struct ListenerAdditions {
    /// More access logs.
    logs: Vec<AccessLog>,
    /// More access logs for the TCP listeners that serve routes.
    listener_logs: Vec<AccessLog>,
    /// By route configuration: a filter that runs before all others.
    pub(super) first_filters: BTreeMap<String, HttpFilter>,
    /// By route configuration: a filter that runs just before the router.
    pub(super) last_filters: BTreeMap<String, HttpFilter>,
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
            filters.insert(0, first.clone());
        }
        if let Some(last) = self.last_filters.get(route_config) {
            let router_index = filters.len().saturating_sub(1);
            filters.insert(router_index, last.clone());
        }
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

/// The *plain name* of a resource, as Envoy Gateway names it: without its content hash and, for a route configuration,
/// its filter hash.
pub fn without_hashes(name: &str) -> &str {
    name.split_once(HASH_SEPARATOR).map_or(name, |(plain, _)| plain)
}

/// Adds the filter hash to the names of the route configurations in `table`, and to the listeners' references to them.
/// The connection managers that are rewritten for this also get `additions`.
pub(super) fn add_filter_hashes(table: &mut XdsResources, additions: &ListenerAdditions) {
    rename(table, additions, name_with_filter_hash);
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
    rename(&mut table, &ListenerAdditions::default(), |name, _, _| {
        without_hashes(name).to_owned()
    });
    table
}

/// The new name of a route configuration, from its current name, a connection manager that uses it, and the client
/// settings of that manager's filter chain.
type NewName = fn(&str, &HttpConnectionManager, &[u8]) -> String;

/// The new names of each route configuration, by its old name. Connection managers with different filters give it
/// different names.
type NewNames = BTreeMap<String, BTreeSet<String>>;

/// Renames the route configurations in `table`, and the listeners' references to them.
fn rename(table: &mut XdsResources, additions: &ListenerAdditions, new_name: NewName) {
    let mut new_names = NewNames::new();
    let listeners: Vec<Arc<Resource>> = table.of(ResourceType::Listener).iter().cloned().collect();
    for resource in listeners {
        let Ok(mut listener) = Listener::decode(resource.body.as_ref()) else {
            continue;
        };

        let has_references = rename_references(&mut listener, additions, new_name, &mut new_names);
        let logs = additions.connection_logs(&listener, has_references);
        listener.access_log.extend_from_slice(logs);

        if has_references || !logs.is_empty() {
            let changed = Resource::new(Arc::clone(&resource.name), encode_edited(&resource.body, &listener));
            table.of_mut(ResourceType::Listener).insert(Arc::new(changed));
        }
    }

    rename_route_configurations(table, new_names);
}

/// Renames the route configurations that `listener` refers to, and records their `new_names`. Returns whether it refers
/// to any.
fn rename_references(
    listener: &mut Listener,
    additions: &ListenerAdditions,
    new_name: NewName,
    new_names: &mut NewNames,
) -> bool {
    let listener_settings = client_settings::of_listener(listener);
    let mut has_references = false;
    for chain in listener
        .filter_chains
        .iter_mut()
        .chain(&mut listener.default_filter_chain)
    {
        let settings = [listener_settings.as_slice(), &client_settings::of_chain(chain)].concat();
        for filter in &mut chain.filters {
            if let Some((old, new)) = rename_reference(filter, &settings, additions, new_name) {
                new_names.entry(old).or_default().insert(new);
                has_references = true;
            }
        }
    }
    has_references
}

/// Replaces each route configuration with a copy for each of its new names.
fn rename_route_configurations(table: &mut XdsResources, new_names: NewNames) {
    let configurations = table.of_mut(ResourceType::Route);
    for (old_name, names) in new_names {
        let Some(configuration) = configurations.get(&old_name).cloned() else {
            continue;
        };
        configurations.remove(&old_name);
        for name in names {
            // The body is shared and keeps the plain name. The sender appends the hashed name, and in protobuf the last
            // value wins.
            configurations.insert(Arc::new(Resource {
                name: name.into(),
                ..Resource::clone(&configuration)
            }));
        }
    }
}

fn proxies_tcp(listener: &Listener) -> bool {
    let mut filters = listener.filter_chains.iter().flat_map(|chain| &chain.filters);
    filters.any(|filter| filter.name == "envoy.filters.network.tcp_proxy")
}

/// Renames the route configuration that a connection manager refers to, and returns the old and new names; `None` for
/// other filters.
fn rename_reference(
    filter: &mut Filter,
    chain_settings: &[u8],
    additions: &ListenerAdditions,
    new_name: NewName,
) -> Option<(String, String)> {
    let Some(ConfigType::TypedConfig(config)) = &mut filter.config_type else {
        return None;
    };
    if !config.type_url.ends_with(".HttpConnectionManager") {
        return None;
    }
    let mut manager = HttpConnectionManager::decode(config.value.as_slice()).ok()?;
    let Some(RouteSpecifier::Rds(mut rds)) = manager.route_specifier.take() else {
        return None;
    };

    additions.insert_filters(&rds.route_config_name, &mut manager.http_filters);
    let new = new_name(&rds.route_config_name, &manager, chain_settings);
    let old = std::mem::replace(&mut rds.route_config_name, new.clone());
    manager.route_specifier = Some(RouteSpecifier::Rds(rds));
    manager.access_log.extend_from_slice(&additions.logs);

    config.value = encode_edited(&config.value, &manager);
    Some((old, new))
}
