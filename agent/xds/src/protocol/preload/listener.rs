//! Builds the preload listener.

use std::sync::Arc;

use envoy_types::pb::envoy::config::core::v3::config_source::ConfigSourceSpecifier;
use envoy_types::pb::envoy::config::core::v3::socket_address::PortSpecifier;
use envoy_types::pb::envoy::config::core::v3::{
    Address, AggregatedConfigSource, ApiVersion, ConfigSource, SocketAddress, TypedExtensionConfig, address,
};
use envoy_types::pb::envoy::config::listener::v3::{Filter, FilterChain, Listener};
use envoy_types::pb::envoy::extensions::filters::http::credential_injector::v3::CredentialInjector;
use envoy_types::pb::envoy::extensions::filters::http::router::v3::Router;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3 as hcm;
use envoy_types::pb::envoy::extensions::http::injected_credentials::generic::v3::Generic;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::SdsSecretConfig;
use envoy_types::pb::google::protobuf::{BoolValue, Duration as ProtoDuration};
use gateway_xds::message::encode::{encode, pack};
use gateway_xds::table::{Resource, ResourceType};
use hcm::http_connection_manager::RouteSpecifier;
use hcm::scoped_routes::scope_key_builder::{FragmentBuilder, fragment_builder};
use hcm::scoped_routes::{ConfigSpecifier, ScopeKeyBuilder};
use prost::Message as _;

use super::secrets::SecretReferences;
use crate::cache::ServedSnapshot;
use crate::protocol::filter_chain::{manager_filter, manager_with_rds, with_distinct_matches};
use crate::protocol::references::mentioned;

/// The name of the preload listener.
pub(in crate::protocol) const NAME: &str = "envoy-gateway-preload";

/// A filter chain of the preload listener, and what it makes Envoy request.
pub(super) struct PreloadChain {
    pub(super) chain: FilterChain,
    pub(super) requests: Vec<(ResourceType, Arc<str>)>,
}

/// The chain that requests what the `encoded` one does, if that is anything.
pub(super) fn preload_chain(encoded: &[u8], has_secrets: bool, snapshot: &ServedSnapshot) -> Option<PreloadChain> {
    // The agent encoded it, so it decodes.
    let source = FilterChain::decode(encoded).ok()?;
    let mut chain = FilterChain::default();
    let mut requests = Vec::new();

    if let Some((manager, name)) = manager_with_rds(&source)
        && let Some(routes) = snapshot.table.of(ResourceType::Route).get(&name)
    {
        let mut slots = manager.http_filters;
        slots.retain(|filter| {
            matches!(
                filter.config_type,
                Some(hcm::http_filter::ConfigType::ConfigDiscovery(_))
            )
        });
        // The statistics of a route configuration have the prefix of the first manager that requests it.
        chain.filters = vec![minimal_manager(manager.stat_prefix, manager.route_specifier, slots)];
        requests.push((ResourceType::Route, Arc::clone(&routes.name)));
    }

    if has_secrets && let Some(socket) = source.transport_socket {
        let secrets = snapshot.table.of(ResourceType::Secret);
        let secret_name = |name: &str| Some(Arc::clone(&secrets.get(name)?.name));
        for name in mentioned(&socket.encode_to_vec(), secret_name) {
            requests.push((ResourceType::Secret, name));
        }
        chain.transport_socket = Some(socket);
    }
    (!requests.is_empty()).then_some(PreloadChain { chain, requests })
}

/// The preload listener of a starting proxy.
pub(super) fn empty_preload_listener() -> Resource {
    preload_listener(Vec::new(), SecretReferences::new())
}

/// The preload listener that requests what the `chains` do, and the `secrets` of routes.
pub(super) fn preload_listener(chains: Vec<FilterChain>, secrets: SecretReferences) -> Resource {
    // An address for documentation (RFC 5737), which no real listener has.
    let unused_address = SocketAddress {
        address: "192.0.2.0".to_owned(),
        port_specifier: Some(PortSpecifier::PortValue(1)),
        ..SocketAddress::default()
    };
    let readers = secrets.into_values().map(secret_reader).collect();
    let never_warm = FilterChain {
        filters: vec![minimal_manager(NAME.to_owned(), Some(unanswered_routes()), readers)],
        ..FilterChain::default()
    };
    let listener = Listener {
        name: NAME.to_owned(),
        stat_prefix: NAME.to_owned(),
        address: Some(Address {
            address: Some(address::Address::SocketAddress(unused_address)),
        }),
        bind_to_port: Some(BoolValue { value: false }),
        filter_chains: with_distinct_matches(chains),
        default_filter_chain: Some(never_warm),
        ..Listener::default()
    };
    Resource::new(NAME, encode(&listener))
}

/// A filter that makes Envoy request a generic `secret`. Unlike an OIDC filter, it needs no cluster.
fn secret_reader(secret: SdsSecretConfig) -> hcm::HttpFilter {
    let name = secret.name.clone();
    let credential = Generic {
        credential: Some(secret),
        ..Generic::default()
    };
    let injector = CredentialInjector {
        credential: Some(TypedExtensionConfig {
            name: "envoy.http.injected_credentials.generic".to_owned(),
            typed_config: Some(pack(&credential)),
        }),
        ..CredentialInjector::default()
    };
    hcm::HttpFilter {
        name,
        config_type: Some(hcm::http_filter::ConfigType::TypedConfig(pack(&injector))),
        ..hcm::HttpFilter::default()
    }
}

/// A connection manager with only these `routes`, the `http_filters` and the router.
fn minimal_manager(
    stat_prefix: String,
    routes: Option<RouteSpecifier>,
    mut http_filters: Vec<hcm::HttpFilter>,
) -> Filter {
    http_filters.push(hcm::HttpFilter {
        name: "envoy.filters.http.router".to_owned(),
        config_type: Some(hcm::http_filter::ConfigType::TypedConfig(pack(&Router::default()))),
        ..hcm::HttpFilter::default()
    });
    manager_filter(encode(&hcm::HttpConnectionManager {
        stat_prefix,
        route_specifier: routes,
        http_filters,
        ..hcm::HttpConnectionManager::default()
    }))
}

/// Routes that Envoy waits for without a limit. The agent serves no scoped routes, so no NACK can end that wait.
fn unanswered_routes() -> RouteSpecifier {
    let ads = ConfigSource {
        resource_api_version: ApiVersion::V3.into(),
        initial_fetch_timeout: Some(ProtoDuration::default()),
        config_source_specifier: Some(ConfigSourceSpecifier::Ads(AggregatedConfigSource {})),
        ..ConfigSource::default()
    };
    let header = fragment_builder::HeaderValueExtractor {
        name: NAME.to_owned(),
        extract_type: Some(fragment_builder::header_value_extractor::ExtractType::Index(0)),
        ..fragment_builder::HeaderValueExtractor::default()
    };
    RouteSpecifier::ScopedRoutes(hcm::ScopedRoutes {
        name: NAME.to_owned(),
        scope_key_builder: Some(ScopeKeyBuilder {
            fragments: vec![FragmentBuilder {
                r#type: Some(fragment_builder::Type::HeaderValueExtractor(header)),
            }],
        }),
        rds_config_source: Some(ads.clone()),
        config_specifier: Some(ConfigSpecifier::ScopedRds(hcm::ScopedRds {
            scoped_rds_config_source: Some(ads),
            ..hcm::ScopedRds::default()
        })),
    })
}
