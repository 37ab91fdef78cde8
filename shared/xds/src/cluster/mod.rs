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
use gateway_ir::telemetry::metrics::Metrics;
use gateway_ir::tls::TlsUpstreamConfig;
use gateway_ir::traffic::connection::Preconnect;
use health_check::{check_negotiates_alpn, health_check, only_check_needs_http2};
use load_balancing::{cluster_provided, load_balancing};
use outlier_detection::outlier_detection;
use protocol_options::ProtocolRequirements;
use proxy_protocol::with_proxy_header;
use source::ClusterSource;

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
use super::message::values::{ads_with_default_wait, duration, percent, seconds, structure, text, uint32};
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
const LOAD_ASSIGNMENT: u32 = 33;

/// Adds the cluster, its endpoints and its secrets. If any of them is invalid, adds an empty cluster instead, so
/// that references to it still resolve.
pub(super) fn add_cluster(source: &ClusterSource<'_>, resources: &mut ResourceCollector) -> Result<(), BuildError> {
    let mut source = *source;
    if source.endpoint_type == EndpointType::Static && shared_addresses::need_inline_endpoints(source.settings) {
        source.endpoint_type = EndpointType::Inline;
    }
    let made = try_add_cluster(&source, resources);
    if !source.name.is_empty() && !resources.has(ResourceType::Cluster, source.name) {
        resources.cluster(&empty::cluster(source.name));
    }
    made
}

/// Like `add_cluster`, without the placeholder. A cluster whose endpoints never arrive would block Envoy's warming.
fn try_add_cluster(source: &ClusterSource<'_>, resources: &mut ResourceCollector) -> Result<(), BuildError> {
    let assignment = load_assignment(
        source.name,
        source.settings,
        source.traffic.health_check,
        source.traffic.load_balancer,
    )?;
    let requirements = protocol_requirements(source);
    let (cluster, credential) = build(source, requirements)?;
    let mut cluster = with_metadata(encode(&cluster), MetadataOwner::Cluster, source.metadata);
    if check_negotiates_alpn(source, requirements) {
        cluster = with_use_alpn_protocol(&cluster);
    }
    for tls in source.settings.iter().filter_map(|setting| setting.tls.as_deref()) {
        add_secrets(tls, resources)?;
    }
    match source.endpoint_type {
        EndpointType::Static => {
            resources.add_encoded(ResourceType::Endpoints, source.name, assignment);
            if !resources.has(ResourceType::Endpoints, source.name) {
                return Ok(());
            }
        }
        EndpointType::Dns | EndpointType::Inline => {
            insert_field(&mut cluster, LOAD_ASSIGNMENT, &assignment, |other| {
                other < LOAD_ASSIGNMENT
            });
        }
        EndpointType::DynamicResolver => {}
    }
    resources.add_encoded(ResourceType::Cluster, source.name, cluster);
    resources.optional_secret(credential);
    Ok(())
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
    match ca.filter(|_| !upstream.insecure_skip_verify) {
        Some(system) if upstream.use_system_trust_store => resources.secret(secrets::system_ca_bundle(&system.name)),
        Some(ca) => resources.optional_secret(secrets::ca_certificate(ca, None)),
        None => {}
    }
    Ok(())
}

fn build(
    source: &ClusterSource<'_>,
    requirements: ProtocolRequirements,
) -> Result<(Cluster, Option<super::message::pb::tls::Secret>), BuildError> {
    if source.name.is_empty() {
        return Err(BuildError::new(
            "destination",
            "it has no name, which its cluster requires",
        ));
    }
    let traffic = source.traffic;
    let (transport_socket, transport_socket_matches) = transport_sockets(source, requirements);
    let (filters, credential) = upstream_filters(source);
    let protocol_options = protocol_options::upstream_options(source, requirements, filters)
        .map(|options| (protocol_options::KEY.to_owned(), options));
    let family = dns::lookup_family(source.ip_family, traffic.dns);
    let (discovery, eds_cluster_config) = match source.endpoint_type {
        EndpointType::DynamicResolver => (
            dns::dynamic_resolver(source.ip_family, traffic.dns, source.dynamic_resolver_protection),
            None,
        ),
        EndpointType::Dns => (dns::dns_cluster(family, traffic.dns), None),
        EndpointType::Inline => (ClusterDiscoveryType::Type(cluster::DiscoveryType::Static.into()), None),
        EndpointType::Static => (
            ClusterDiscoveryType::Type(cluster::DiscoveryType::Eds.into()),
            Some(cluster::EdsClusterConfig {
                service_name: source.name.to_owned(),
                eds_config: Some(ads_with_default_wait()),
            }),
        ),
    };
    let balancing = if source.endpoint_type == EndpointType::DynamicResolver {
        Some(cluster_provided())
    } else {
        load_balancing(traffic.load_balancer, source.settings)
    };
    let cluster = Cluster {
        name: source.name.to_owned(),
        alt_stat_name: source.stat_name.unwrap_or_default().to_owned(),
        dns_lookup_family: family.into(),
        common_lb_config: Some(cluster::CommonLbConfig {
            healthy_panic_threshold: traffic
                .health_check
                .and_then(|check| check.panic_threshold)
                .filter(|threshold| *threshold != DEFAULT_PANIC_THRESHOLD)
                .map(percent),
            ..cluster::CommonLbConfig::default()
        }),
        per_connection_buffer_limit_bytes: Some(uint32(
            traffic
                .backend_connection
                .and_then(|connection| connection.buffer_limit)
                .unwrap_or(BUFFER_LIMIT),
        )),
        preconnect_policy: traffic
            .backend_connection
            .and_then(|connection| connection.preconnect.as_ref())
            .and_then(preconnect),
        // Drop an endpoint that is removed from DNS or EDS, even if its health check still passes.
        ignore_health_on_host_removal: true,
        connect_timeout: Some(
            traffic
                .timeout
                .and_then(|timeout| timeout.tcp.as_ref()?.connect_timeout)
                .map_or(seconds(CONNECT_SECONDS), duration),
        ),
        track_cluster_stats: source.metrics.and_then(track_stats),
        transport_socket,
        transport_socket_matches,
        typed_extension_protocol_options: protocol_options.into_iter().collect(),
        load_balancing_policy: balancing,
        health_checks: traffic
            .health_check
            .and_then(|check| check.active.as_ref())
            .map(|active| health_check(active, source, requirements))
            .into_iter()
            .collect(),
        outlier_detection: traffic
            .health_check
            .and_then(|check| check.passive.as_ref())
            .map(outlier_detection),
        circuit_breakers: Some(circuit_breakers(
            traffic.circuit_breaker,
            source
                .metrics
                .is_some_and(|metrics| metrics.enable_circuit_breaker_remaining_stats),
        )),
        upstream_connection_options: traffic.tcp_keepalive.map(keepalive),
        cluster_discovery_type: Some(discovery),
        eds_cluster_config,
        ..Cluster::default()
    };
    Ok((cluster, credential))
}

/// Cluster-wide protocol options derived from all settings. Auto SNI on the cluster would override the SNI of
/// individual backends, so it is enabled only if no backend has one.
fn protocol_requirements(source: &ClusterSource<'_>) -> ProtocolRequirements {
    let settings = source.settings;
    let negotiation = !settings.is_empty()
        && settings
            .iter()
            .all(|setting| setting.tls.is_some() && setting.protocol != Some(AppProtocol::Tcp));
    let names_server = settings
        .iter()
        .filter_map(|setting| setting.tls.as_ref())
        .any(|tls| tls.sni.is_some() || tls.auto_sni_from_endpoint_hostname);
    let http2 = settings.iter().any(DestinationSetting::speaks_http2) || only_check_needs_http2(source);
    // When Envoy negotiates the version, it treats an empty ALPN list as unset and offers both versions.
    let mut lists = settings
        .iter()
        .filter_map(|setting| setting.tls.as_ref()?.tls.alpn_protocols.as_ref());
    let without_alpn = negotiation && !http2 && lists.any(Vec::is_empty);
    let http3 = http3::mode(source);
    let prefers_http1 = without_alpn || (source.traffic.http1.is_some() && !http2);
    ProtocolRequirements {
        negotiation,
        http2,
        http3,
        http1_only: (prefers_http1 && http3.is_none()) || settings.iter().any(|setting| setting.force_http1_upstream),
        auto_sni: negotiation && !names_server,
    }
}

/// The cluster's default transport socket, and a socket match for each TLS backend, which its endpoints select by name.
/// A dynamic resolver has no endpoints, so its backend's socket becomes the default.
fn transport_sockets(
    source: &ClusterSource<'_>,
    requirements: ProtocolRequirements,
) -> (Option<TransportSocket>, Vec<TransportSocketMatch>) {
    let proxy_protocol = source.traffic.proxy_protocol;
    let given = source.transport_socket.cloned();
    let mut own = match proxy_protocol {
        Some(proxy) => Some(with_proxy_header(proxy, given, requirements.negotiation)),
        None => given,
    };
    let mut matches = Vec::new();
    for (index, setting) in source.settings.iter().enumerate() {
        let Some(tls) = setting.tls.as_deref() else { continue };
        let mut tls = Cow::Borrowed(tls);
        if requirements.http1_only && !source.use_client_protocol {
            // Don't offer h2: a backend that accepted it would still be sent HTTP/1.1.
            tls.to_mut()
                .tls
                .alpn_protocols
                .iter_mut()
                .for_each(|offered| offered.retain(|name| name != "h2"));
        }
        let plain = upstream_socket(&tls, requirements.auto_sni, source.endpoint_type);
        let socket = match proxy_protocol {
            Some(proxy) => with_proxy_header(proxy, Some(plain), requirements.negotiation),
            None => plain,
        };
        if source.endpoint_type == EndpointType::DynamicResolver {
            own = Some(socket);
            continue;
        }
        let name = transport_socket_name(source.name, index);
        matches.push(TransportSocketMatch {
            r#match: Some(structure([("name", text(&name))])),
            name,
            transport_socket: Some(socket),
        });
    }
    if requirements.negotiation && own.is_none() && proxy_protocol.is_none() {
        own = Some(placeholder_socket());
    }
    if requirements.http3.is_some() {
        for socket in own
            .iter_mut()
            .chain(matches.iter_mut().flat_map(|it| &mut it.transport_socket))
        {
            *socket = http3::quic_socket(socket);
        }
    }
    (own, matches)
}

/// The upstream HTTP filters, ending in the codec, and the secret for credential injection. A backend with filters
/// always has its own cluster.
fn upstream_filters(source: &ClusterSource<'_>) -> (Vec<HttpFilter>, Option<super::message::pb::tls::Secret>) {
    let mut filters = Vec::new();
    let injection = source
        .settings
        .first()
        .and_then(|setting| setting.filters.as_deref())
        .and_then(|filters| filters.credential_injection.as_deref());
    if let Some(injection) = injection {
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
    (filters, injection.map(secrets::credential))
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
    (*enable_per_endpoint_stats || *enable_request_response_sizes_stats).then(|| TrackClusterStats {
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
    let ratio = |percent: u32| wkt::DoubleValue {
        value: 0.01 * f64::from(percent),
    };
    (per_endpoint_percent.is_some() || predictive_percent.is_some()).then(|| cluster::PreconnectPolicy {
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
