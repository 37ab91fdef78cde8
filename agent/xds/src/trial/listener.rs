//! Trial listeners: for a listener, a route configuration with its filters, or the TLS settings that use a secret.

use std::collections::HashSet;
use std::net::{IpAddr, SocketAddrV4};

use envoy_types::pb::envoy::config::core::v3::socket_address::PortSpecifier;
use envoy_types::pb::envoy::config::core::v3::{Address, SocketAddress, address};
use envoy_types::pb::envoy::config::listener::v3::{FilterChain, FilterChainMatch, Listener};
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::HttpConnectionManager;
use gateway_xds::message::decode::may_mention;
use gateway_xds::message::decode::{contents, without_fields};
use gateway_xds::message::encode::{encode, put_field};
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use prost::Message as _;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::request::{NAME, TrialConfig};
use super::secrets;
use crate::protocol::filter_chain::{
    DEFAULT_FILTER_CHAIN, FILTER_CHAINS, encoded_chains, is_udp, manager_filter, manager_with_rds,
};

/// The field numbers of `Listener`.
const LISTENER_NAME: u32 = 1;
const ADDRESS: u32 = 2;
const BIND_TO_PORT: u32 = 21;
const FREEBIND: u32 = 11;
const INTERNAL_LISTENER: u32 = 27;
const STAT_PREFIX: u32 = 28;
const ADDITIONAL_ADDRESSES: u32 = 33;
/// That of `HttpConnectionManager.route_config`.
const ROUTE_CONFIG: u32 = 4;
/// Those of `RouteConfiguration`.
const VIRTUAL_HOSTS: u32 = 2;
const VALIDATE_CLUSTERS: u32 = 7;
/// That of `VirtualHost.routes`.
const ROUTES: u32 = 3;

/// All of `listener`, with the secrets of `table`, at the address `unbindable`.
pub(super) fn of_listener(listener: &Resource, table: &XdsResources, unbindable: SocketAddrV4) -> TrialConfig {
    let mut trial = empty_listener(unbindable);
    if let Some(own) = socket_address(listener)
        && let Some(address::Address::SocketAddress(used)) = trial.address.as_mut().and_then(|all| all.address.as_mut())
    {
        used.protocol = own.protocol;
        // A malformed address may be what Envoy rejects.
        if own.resolver_name.is_empty() && own.address.parse::<IpAddr>().is_err() {
            used.address = own.address;
        }
    }

    let with_secrets = |encoded: &[u8]| {
        // The agent encoded it, so it decodes.
        let mut chain = FilterChain::decode(encoded).ok()?;
        if let Some(socket) = &mut chain.transport_socket {
            secrets::inline(socket, table);
        }
        Some(chain)
    };
    trial.filter_chains = contents(&listener.body, FILTER_CHAINS)
        .filter_map(with_secrets)
        .collect();
    trial.default_filter_chain = contents(&listener.body, DEFAULT_FILTER_CHAIN).find_map(with_secrets);

    let replaced = [
        LISTENER_NAME,
        FILTER_CHAINS,
        DEFAULT_FILTER_CHAIN,
        ADDRESS,
        BIND_TO_PORT,
        FREEBIND,
        INTERNAL_LISTENER,
        STAT_PREFIX,
        ADDITIONAL_ADDRESSES,
    ];
    let mut body = without_fields(&listener.body, &replaced);
    body.extend(encode(&trial));
    TrialConfig::new(ResourceType::Listener, body)
}

/// `routes` with the HTTP filters of its listener in `table`, because a filter in a slot is rejected as its routes are.
/// The routes that are known to be `accepted` are left out.
pub(super) fn of_routes(
    routes: &Resource,
    table: &XdsResources,
    accepted: &HashSet<u64>,
    unbindable: SocketAddrV4,
) -> Option<TrialConfig> {
    let mut managers = chains_mentioning(table, &routes.name).filter_map(|(_, chain)| manager_with_rds(&chain));
    let (source, _) = managers.find(|(_, name)| **name == *routes.name)?;
    let mut manager = encode(&HttpConnectionManager {
        stat_prefix: NAME.to_owned(),
        http_filters: source.http_filters,
        ..HttpConnectionManager::default()
    });
    let identity = xxh3_64_with_seed(&manager, routes.version);

    // Envoy checks the clusters of inline routes unless this is false. A value that the routes set comes later, and wins.
    let mut config = Vec::new();
    put_field(&mut config, VALIDATE_CLUSTERS, &[]);
    config.extend(without_fields(&routes.body, &[VIRTUAL_HOSTS]));
    let mut tried = Vec::new();
    for host in contents(&routes.body, VIRTUAL_HOSTS) {
        let mut shorter = without_fields(host, &[ROUTES]);
        for route in contents(host, ROUTES) {
            let hash = xxh3_64(route);
            if !accepted.contains(&hash) {
                put_field(&mut shorter, ROUTES, route);
                tried.push(hash);
            }
        }
        put_field(&mut config, VIRTUAL_HOSTS, &shorter);
    }
    put_field(&mut manager, ROUTE_CONFIG, &config);

    let chain = FilterChain {
        filters: vec![manager_filter(manager)],
        ..FilterChain::default()
    };
    Some(TrialConfig {
        identity,
        routes: tried,
        ..with_chain(chain, unbindable)
    })
}

/// The TLS settings of each filter chain in `table` that uses `secret`. Envoy validates a secret together with them.
pub(super) fn of_secret(secret: &Resource, table: &XdsResources, unbindable: SocketAddrV4) -> Vec<TrialConfig> {
    let mut configs = Vec::new();
    for (listener, chain) in chains_mentioning(table, &secret.name) {
        // The TCP listener beside a QUIC listener has the same secrets.
        if !is_udp(&listener.body)
            && let Some(mut socket) = chain.transport_socket
        {
            secrets::inline(&mut socket, table);
            let chain = FilterChain {
                transport_socket: Some(socket),
                ..FilterChain::default()
            };
            configs.push(with_chain(chain, unbindable));
        }
    }
    configs
}

/// One filter chain with default settings for each certificate among `secrets`, if there is any.
pub(super) fn of_certificates(secrets: &[&Resource], unbindable: SocketAddrV4) -> Option<TrialConfig> {
    let mut listener = empty_listener(unbindable);
    for (index, socket) in secrets.iter().filter_map(|secret| secrets::serving(secret)).enumerate() {
        // No two chains may have the same match.
        let matching = FilterChainMatch {
            application_protocols: vec![index.to_string()],
            ..FilterChainMatch::default()
        };
        listener.filter_chains.push(FilterChain {
            filter_chain_match: Some(matching),
            transport_socket: Some(socket),
            ..FilterChain::default()
        });
    }
    let has_chains = !listener.filter_chains.is_empty();
    has_chains.then(|| TrialConfig::new(ResourceType::Listener, encode(&listener)))
}

/// The filter chains of `table` that may mention `name`, each with its listener.
fn chains_mentioning<'t>(table: &'t XdsResources, name: &'t str) -> impl Iterator<Item = (&'t Resource, FilterChain)> {
    table.of(ResourceType::Listener).iter().flat_map(move |listener| {
        let mentioning = encoded_chains(&listener.body).filter(move |chain| may_mention(chain, name));
        // The agent encoded them, so they decode.
        mentioning.filter_map(|chain| Some((&**listener, FilterChain::decode(chain).ok()?)))
    })
}

fn socket_address(listener: &Resource) -> Option<SocketAddress> {
    let encoded = contents(&listener.body, ADDRESS).next()?;
    match Address::decode(encoded).ok()?.address? {
        address::Address::SocketAddress(socket) => Some(socket),
        address::Address::Pipe(_) | address::Address::EnvoyInternalAddress(_) => None,
    }
}

fn with_chain(chain: FilterChain, unbindable: SocketAddrV4) -> TrialConfig {
    let listener = Listener {
        filter_chains: vec![chain],
        ..empty_listener(unbindable)
    };
    TrialConfig::new(ResourceType::Listener, encode(&listener))
}

fn empty_listener(unbindable: SocketAddrV4) -> Listener {
    let socket = SocketAddress {
        address: unbindable.ip().to_string(),
        port_specifier: Some(PortSpecifier::PortValue(unbindable.port().into())),
        ..SocketAddress::default()
    };
    Listener {
        address: Some(Address {
            address: Some(address::Address::SocketAddress(socket)),
        }),
        stat_prefix: NAME.to_owned(),
        ..Listener::default()
    }
}
