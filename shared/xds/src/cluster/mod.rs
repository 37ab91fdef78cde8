//! Clusters: one destination, or one backend of it, with its endpoints and the secrets they need.

pub(super) mod circuit_breaker;
pub(super) mod control_plane;
pub(super) mod destination;
pub(super) mod dns;
pub(crate) mod empty;
pub(super) mod endpoints;
pub(super) mod external_service;
pub(super) mod health_check;
mod http3;
pub(super) mod load_balancing;
pub(super) mod outlier_detection;
pub(super) mod protocol_options;
pub(super) mod proxy_protocol;
mod shared_addresses;
pub(super) mod source;

use std::borrow::Cow;

use circuit_breaker::circuit_breakers;
use destination::EndpointType;
use endpoints::{load_assignment, transport_socket_name};
use gateway_ir::destination::{AppProtocol, DestinationSetting};
use gateway_ir::listener::client_connection::TcpKeepalive;
use gateway_ir::route::credential_injection::CredentialInjection;
use gateway_ir::stat_name::without_dots;
use gateway_ir::telemetry::metrics::Metrics;
use gateway_ir::tls::TlsUpstreamConfig;
use gateway_ir::traffic::connection::Preconnect;
use health_check::{check_negotiates_alpn, health_check, only_check_needs_http2};
use load_balancing::{cluster_provided, load_balancing};
use outlier_detection::outlier_detection;
use protocol_options::ProtocolRequirements;
use proxy_protocol::with_proxy_header;
use source::{ClusterSource, ClusterTraffic};

use super::http_filters::admission_control;
use super::message::encode::{encode, insert_field, pack};
use super::message::metadata::{MetadataOwner, with_metadata};
use super::message::newer_fields::with_use_alpn_protocol;
use super::message::pb::cluster::cluster::{ClusterDiscoveryType, TransportSocketMatch};
use super::message::pb::cluster::{Cluster, TrackClusterStats, UpstreamConnectionOptions, cluster};
use super::message::pb::core::{TcpKeepalive as EnvoyKeepalive, TransportSocket};
use super::message::pb::extensions::filters::http::upstream_codec::v3::UpstreamCodec;
use super::message::pb::hcm::{HttpFilter, http_filter};
use super::message::pb::wkt;
use super::message::values::{ads_with_default_wait, duration, percent, seconds, string_value, structure, uint32};
use super::problem::BuildError;
use super::table::ResourceType;
use super::table::resources::ResourceCollector;
use super::tls::upstream::{placeholder_socket, upstream_socket};
use super::tls::{sds, secrets};
use crate::http_filters::security::credential_injector;

const BUFFER_LIMIT: u32 = 32 * 1024;
const CONNECT_SECONDS: i64 = 10;
/// Envoy's default panic threshold, which needn't be sent.
const DEFAULT_PANIC_THRESHOLD: u32 = 50;
/// The field number of `Cluster.load_assignment`.
pub(crate) const LOAD_ASSIGNMENT: u32 = 33;

/// Adds the cluster, its endpoints and its secrets. If any of them is invalid, adds an empty cluster instead, so
/// that references to it still resolve.
pub(super) fn add_cluster(source: &ClusterSource<'_>, resources: &mut ResourceCollector) -> Result<(), BuildError> {
    let mut source = *source;
    if source.endpoint_type == EndpointType::Static && shared_addresses::need_inline_endpoints(source.settings) {
        source.endpoint_type = EndpointType::Inline;
    }
    let result = try_add_cluster(&source, resources);
    if !source.name.is_empty() && !resources.has(ResourceType::Cluster, source.name) {
        resources.cluster(&empty::cluster(source.name));
    }
    result
}

/// Like `add_cluster`, without the placeholder. A cluster whose endpoints never arrive would block Envoy's warming.
fn try_add_cluster(source: &ClusterSource<'_>, resources: &mut ResourceCollector) -> Result<(), BuildError> {
    let assignment = load_assignment(
        source.name,
        source.settings,
        source.traffic.health_check,
        source.traffic.load_balancer,
        source.request_host,
    )?;
    let mut cluster = encode_cluster(source)?;
    for tls in source.settings.iter().filter_map(|setting| setting.tls.as_deref()) {
        add_secrets(tls, resources)?;
    }

    match source.endpoint_type {
        EndpointType::Static => {
            resources.add_encoded(ResourceType::Endpoints, source.name, assignment);
            let are_endpoints_valid = resources.has(ResourceType::Endpoints, source.name);
            if !are_endpoints_valid {
                return Ok(());
            }
        }
        EndpointType::Dns | EndpointType::Inline => {
            insert_field(&mut cluster, LOAD_ASSIGNMENT, &assignment, |number| {
                number < LOAD_ASSIGNMENT
            });
        }
        EndpointType::DynamicResolver => {}
    }

    resources.add_encoded(ResourceType::Cluster, source.name, cluster);
    if let Some(injection) = credential_injection(source) {
        resources.secret(secrets::credential(injection));
    }
    Ok(())
}

/// The encoded cluster with its metadata, but without endpoints.
fn encode_cluster(source: &ClusterSource<'_>) -> Result<Vec<u8>, BuildError> {
    if source.name.is_empty() {
        return Err(BuildError::new(
            "destination",
            "it has no name, which its cluster requires",
        ));
    }
    let requirements = protocol_requirements(source);
    let cluster = build(source, requirements);
    let encoded = with_metadata(encode(&cluster), MetadataOwner::Cluster, source.metadata);
    if check_negotiates_alpn(source, requirements) {
        return Ok(with_use_alpn_protocol(&encoded));
    }
    Ok(encoded)
}

/// Adds what upstream TLS refers to: client certificates, the CA, and clusters for the external SDS servers that
/// provide them.
fn add_secrets(upstream: &TlsUpstreamConfig, resources: &mut ResourceCollector) -> Result<(), BuildError> {
    let certificates = &upstream.tls.client_certificates;
    let ca = upstream.tls.ca_certificate.as_ref();
    for url in sds::servers(certificates, ca) {
        resources.cluster(&sds::server_cluster(&url)?);
    }
    for certificate in certificates {
        resources.optional_secret(secrets::certificate(certificate));
    }

    if let Some(ca) = ca
        && !upstream.insecure_skip_verify
    {
        if upstream.use_system_trust_store {
            resources.secret(secrets::system_ca_bundle(&ca.name));
        } else {
            resources.optional_secret(secrets::ca_certificate(ca, None));
        }
    }
    Ok(())
}

/// The cluster without metadata and endpoints.
fn build(source: &ClusterSource<'_>, requirements: ProtocolRequirements) -> Cluster {
    let (transport_socket, transport_socket_matches) = transport_sockets(source, requirements);
    let load_balancing_policy = if source.endpoint_type == EndpointType::DynamicResolver {
        Some(cluster_provided())
    } else {
        load_balancing(source.traffic.load_balancer, source.settings)
    };
    let tracks_remaining = source
        .metrics
        .is_some_and(|metrics| metrics.enable_circuit_breaker_remaining_stats);
    let alt_stat_name = match source.stat_name {
        Some(chosen) => chosen.to_owned(),
        None if source.name.contains('.') => without_dots(source.name),
        None => String::new(),
    };
    let mut cluster = Cluster {
        name: source.name.to_owned(),
        alt_stat_name,
        track_cluster_stats: source.metrics.and_then(track_stats),
        transport_socket,
        transport_socket_matches,
        load_balancing_policy,
        circuit_breakers: Some(circuit_breakers(source.traffic.circuit_breaker, tracks_remaining)),
        ..Cluster::default()
    };

    set_discovery(&mut cluster, source, requirements);
    set_connection_options(&mut cluster, &source.traffic);
    set_health_checks(&mut cluster, source, requirements);
    if let Some(options) = protocol_options::upstream_options(source, requirements, upstream_filters(source)) {
        cluster
            .typed_extension_protocol_options
            .insert(protocol_options::KEY.to_owned(), options);
    }
    cluster
}

/// Sets how Envoy finds the endpoints of `cluster`.
fn set_discovery(cluster: &mut Cluster, source: &ClusterSource<'_>, requirements: ProtocolRequirements) {
    let dns_settings = source.traffic.dns;
    let family = dns::lookup_family(source.ip_family, dns_settings);
    cluster.dns_lookup_family = family.into();

    let discovery = match source.endpoint_type {
        EndpointType::DynamicResolver => dns::dynamic_resolver(
            source.ip_family,
            dns_settings,
            source.dynamic_resolver_protection,
            requirements.skips_verification,
        ),
        EndpointType::Dns => dns::dns_cluster(family, dns_settings),
        EndpointType::Inline => ClusterDiscoveryType::Type(cluster::DiscoveryType::Static.into()),
        EndpointType::Static => ClusterDiscoveryType::Type(cluster::DiscoveryType::Eds.into()),
    };
    cluster.cluster_discovery_type = Some(discovery);

    if source.endpoint_type == EndpointType::Static {
        cluster.eds_cluster_config = Some(cluster::EdsClusterConfig {
            service_name: source.name.to_owned(),
            eds_config: Some(ads_with_default_wait()),
        });
    }
}

/// Sets the buffer limit, preconnecting, connect timeout and keepalive of upstream connections.
fn set_connection_options(cluster: &mut Cluster, traffic: &ClusterTraffic<'_>) {
    let connection = traffic.backend_connection;
    let buffer_limit = connection.and_then(|connection| connection.buffer_limit);
    cluster.per_connection_buffer_limit_bytes = Some(uint32(buffer_limit.unwrap_or(BUFFER_LIMIT)));
    cluster.preconnect_policy = connection.and_then(|connection| preconnect(connection.preconnect.as_ref()?));

    let connect_timeout = traffic
        .timeout
        .and_then(|timeout| timeout.tcp.as_ref()?.connect_timeout);
    cluster.connect_timeout = Some(connect_timeout.map_or(seconds(CONNECT_SECONDS), duration));
    cluster.upstream_connection_options = traffic.tcp_keepalive.map(keepalive);
}

/// Sets the active and passive health checks, and the panic threshold.
fn set_health_checks(cluster: &mut Cluster, source: &ClusterSource<'_>, requirements: ProtocolRequirements) {
    // Drop an endpoint that is removed from DNS or EDS, even if its health check still passes.
    cluster.ignore_health_on_host_removal = true;
    let common_lb_config = cluster.common_lb_config.get_or_insert_default();

    let Some(checks) = source.traffic.health_check else {
        return;
    };
    if let Some(threshold) = checks.panic_threshold
        && threshold != DEFAULT_PANIC_THRESHOLD
    {
        common_lb_config.healthy_panic_threshold = Some(percent(threshold));
    }
    if let Some(active) = &checks.active {
        cluster.health_checks = vec![health_check(active, source, requirements)];
    }
    cluster.outlier_detection = checks.passive.as_ref().map(outlier_detection);
}

/// Cluster-wide protocol options derived from all settings. Auto SNI on the cluster would override the SNI of
/// individual backends, so it is enabled only if no backend has one.
fn protocol_requirements(source: &ClusterSource<'_>) -> ProtocolRequirements {
    let settings = source.settings;
    let tls_configs = || settings.iter().filter_map(|setting| setting.tls.as_deref());

    let is_https = |setting: &DestinationSetting| setting.tls.is_some() && setting.protocol != Some(AppProtocol::Tcp);
    let negotiation = !settings.is_empty() && settings.iter().all(is_https);
    let http2 = settings.iter().any(DestinationSetting::speaks_http2) || only_check_needs_http2(source);
    let http3 = http3::mode(source);

    // When Envoy negotiates the version, it treats an empty ALPN list as unset and offers both versions.
    let has_empty_alpn = |upstream: &TlsUpstreamConfig| upstream.tls.alpn_protocols.as_ref().is_some_and(Vec::is_empty);
    let disables_alpn = negotiation && tls_configs().any(has_empty_alpn);
    let prefers_http1 = !http2 && (disables_alpn || source.traffic.http1.is_some());
    let forces_http1 = settings.iter().any(|setting| setting.force_http1_upstream);

    let has_backend_sni = tls_configs().any(|tls| tls.sni.is_some() || tls.auto_sni_from_endpoint_hostname);
    ProtocolRequirements {
        negotiation,
        http2,
        http3,
        http1_only: forces_http1 || (prefers_http1 && http3.is_none()),
        auto_sni: negotiation && !has_backend_sni,
        skips_verification: negotiation && tls_configs().all(|tls| tls.insecure_skip_verify),
    }
}

/// The cluster's default transport socket, and a socket match for each TLS backend, which its endpoints select by name.
/// A dynamic resolver has no endpoints, so its backend's socket becomes the default.
fn transport_sockets(
    source: &ClusterSource<'_>,
    requirements: ProtocolRequirements,
) -> (Option<TransportSocket>, Vec<TransportSocketMatch>) {
    let mut default = default_socket(source, requirements);
    let mut matches = Vec::new();
    for (index, setting) in source.settings.iter().enumerate() {
        let Some(tls) = setting.tls.as_deref() else { continue };
        let socket = backend_socket(tls, source, requirements);
        if source.endpoint_type == EndpointType::DynamicResolver {
            default = Some(socket);
            continue;
        }
        let name = transport_socket_name(source.name, index);
        matches.push(TransportSocketMatch {
            r#match: Some(structure([("name", string_value(&name))])),
            name,
            transport_socket: Some(socket),
        });
    }

    if requirements.http3.is_some() {
        default = default.as_ref().map(http3::quic_socket);
        for entry in &mut matches {
            entry.transport_socket = entry.transport_socket.as_ref().map(http3::quic_socket);
        }
    }
    (default, matches)
}

/// The transport socket for endpoints that select no other.
fn default_socket(source: &ClusterSource<'_>, requirements: ProtocolRequirements) -> Option<TransportSocket> {
    let supplied = source.transport_socket.cloned();
    if let Some(proxy_protocol) = source.traffic.proxy_protocol {
        Some(with_proxy_header(proxy_protocol, supplied, requirements.negotiation))
    } else if supplied.is_none() && requirements.negotiation {
        Some(placeholder_socket())
    } else {
        supplied
    }
}

/// The transport socket for a backend with these TLS settings.
fn backend_socket(
    upstream: &TlsUpstreamConfig,
    source: &ClusterSource<'_>,
    requirements: ProtocolRequirements,
) -> TransportSocket {
    let mut upstream = Cow::Borrowed(upstream);
    // Don't offer h2: a backend that accepted it would still be sent HTTP/1.1.
    if requirements.http1_only
        && !source.use_client_protocol
        && let Some(offered) = &mut upstream.to_mut().tls.alpn_protocols
    {
        offered.retain(|name| name != "h2");
    }

    let socket = upstream_socket(&upstream, requirements.auto_sni, source.endpoint_type);
    match source.traffic.proxy_protocol {
        Some(proxy_protocol) => with_proxy_header(proxy_protocol, Some(socket), requirements.negotiation),
        None => socket,
    }
}

/// The credential that the cluster adds to requests. A backend with filters always has its own cluster.
fn credential_injection<'a>(source: &ClusterSource<'a>) -> Option<&'a CredentialInjection> {
    let filters = source.settings.first()?.filters.as_deref()?;
    filters.credential_injection.as_deref()
}

/// The upstream HTTP filters, ending in the codec.
fn upstream_filters(source: &ClusterSource<'_>) -> Vec<HttpFilter> {
    let mut filters = Vec::from_iter(source.upstream_filter.cloned());
    if let Some(injection) = credential_injection(source) {
        filters.push(HttpFilter {
            disabled: false,
            ..credential_injector::filter(injection)
        });
    }
    if let Some(control) = source.traffic.admission_control {
        filters.push(admission_control::upstream_filter(control));
    }
    if !filters.is_empty() {
        filters.push(upstream_codec());
    }
    filters
}

/// The end of every chain of upstream filters.
fn upstream_codec() -> HttpFilter {
    HttpFilter {
        name: "envoy.extensions.filters.http.upstream_codec.v3.UpstreamCodec".to_owned(),
        config_type: Some(http_filter::ConfigType::TypedConfig(pack(&UpstreamCodec {}))),
        ..HttpFilter::default()
    }
}

fn track_stats(source: &Metrics) -> Option<TrackClusterStats> {
    let Metrics {
        enable_virtual_host_stats: _,
        enable_per_endpoint_stats,
        enable_circuit_breaker_remaining_stats: _,
        enable_request_response_sizes_stats,
    } = source;
    if !enable_per_endpoint_stats && !enable_request_response_sizes_stats {
        return None;
    }
    Some(TrackClusterStats {
        per_endpoint_stats: *enable_per_endpoint_stats,
        request_response_sizes: *enable_request_response_sizes_stats,
        ..TrackClusterStats::default()
    })
}

fn preconnect(source: &Preconnect) -> Option<cluster::PreconnectPolicy> {
    let Preconnect {
        per_endpoint_percent,
        predictive_percent,
    } = source;
    if per_endpoint_percent.is_none() && predictive_percent.is_none() {
        return None;
    }
    let ratio = |percent: u32| wkt::DoubleValue {
        value: 0.01 * f64::from(percent),
    };
    Some(cluster::PreconnectPolicy {
        per_upstream_preconnect_ratio: per_endpoint_percent.map(ratio),
        predictive_preconnect_ratio: predictive_percent.map(ratio),
        ..cluster::PreconnectPolicy::default()
    })
}

fn keepalive(source: &TcpKeepalive) -> UpstreamConnectionOptions {
    let TcpKeepalive {
        probes,
        idle_time,
        interval,
    } = source;
    UpstreamConnectionOptions {
        tcp_keepalive: Some(EnvoyKeepalive {
            keepalive_probes: probes.map(uint32),
            keepalive_time: idle_time.map(uint32),
            keepalive_interval: interval.map(uint32),
        }),
        ..UpstreamConnectionOptions::default()
    }
}
