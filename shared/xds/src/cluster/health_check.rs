//! Active health checks.

use std::borrow::Cow;
use std::fmt::Write as _;

use gateway_api::backend::health_check::HttpHealthCheckProtocol as Protocol;
use gateway_api::duration::Duration;
use gateway_ir::destination::{AppProtocol, DestinationSetting};
use gateway_ir::traffic::health_check::{
    ActiveHealthCheck, GrpcHealthChecker, HealthCheckPayload, HttpHealthChecker, ProxyHealthCheckLog, TcpHealthChecker,
};

use super::protocol_options::{ProtocolRequirements, alpn_decides};
use super::source::ClusterSource;
use crate::message::pb::core::health_check::HealthChecker;
use crate::message::pb::core::{self, health_check};
use crate::message::pb::extensions::health_check::event_sinks::file::v3::HealthCheckEventFileSink;
use crate::message::pb::types::{CodecClientType, Int64Range};
use crate::message::values::{boolean, duration, extension, uint32};

/// The API's defaults, for objects that were stored without them.
const TIMEOUT: Duration = Duration::from_secs(1);
const INTERVAL: Duration = Duration::from_secs(3);
const UNHEALTHY: u32 = 3;
const HEALTHY: u32 = 1;

/// The active health check of `cluster`.
pub(super) fn health_check(
    source: &ActiveHealthCheck,
    cluster: &ClusterSource<'_>,
    requirements: ProtocolRequirements,
) -> core::HealthCheck {
    // Overrides are set on the endpoints.
    let ActiveHealthCheck {
        timeout,
        interval,
        initial_jitter,
        unhealthy_threshold,
        healthy_threshold,
        disable_connection_reuse,
        http,
        tcp,
        grpc,
        overrides: _,
        backend_health_check_log,
    } = source;
    let version = check_version(source, cluster, requirements);

    let checker = if let Some(http) = http {
        let default_host = checked_host(cluster.hostname, cluster.settings);
        Some(HealthChecker::HttpHealthCheck(http_check(
            http,
            &default_host,
            version.codec,
        )))
    } else if let Some(tcp) = tcp {
        Some(HealthChecker::TcpHealthCheck(tcp_check(tcp)))
    } else {
        grpc.as_ref()
            .map(|grpc| HealthChecker::GrpcHealthCheck(grpc_check(grpc, cluster)))
    };

    let interval = interval.unwrap_or(INTERVAL);
    let mut check = core::HealthCheck {
        // Envoy requires the timeout, the interval and both thresholds.
        timeout: Some(duration(timeout.unwrap_or(TIMEOUT))),
        interval: Some(duration(interval)),
        // By default, a probe before the cluster's first request delays the next by a minute, even if traffic begins.
        no_traffic_interval: Some(duration(interval)),
        unhealthy_threshold: Some(uint32(unhealthy_threshold.unwrap_or(UNHEALTHY))),
        healthy_threshold: Some(uint32(healthy_threshold.unwrap_or(HEALTHY))),
        initial_jitter: initial_jitter.map(duration),
        reuse_connection: disable_connection_reuse.map(|disabled| boolean(!disabled)),
        tls_options: tls_options(cluster, version.alpn),
        health_checker: checker,
        ..core::HealthCheck::default()
    };
    if let Some(log) = backend_health_check_log.as_ref().or(cluster.health_check_log) {
        set_event_log(&mut check, log);
    }
    check
}

/// Makes a check over TLS offer the protocols in `alpn`, if there are any.
fn tls_options(cluster: &ClusterSource<'_>, alpn: &[&str]) -> Option<health_check::TlsOptions> {
    let has_tls = cluster.transport_socket.is_some() || cluster.settings.iter().any(|setting| setting.tls.is_some());
    if !has_tls || alpn.is_empty() {
        return None;
    }
    Some(health_check::TlsOptions {
        alpn_protocols: alpn.iter().map(|&name| name.to_owned()).collect(),
    })
}

/// Sets which results of `check` are logged, and to which files.
fn set_event_log(check: &mut core::HealthCheck, log: &ProxyHealthCheckLog) {
    let ProxyHealthCheckLog {
        file_sinks,
        always_log_health_check_failures,
        always_log_health_check_success,
    } = log;
    check.always_log_health_check_failures = *always_log_health_check_failures;
    check.always_log_health_check_success = *always_log_health_check_success;
    for sink in file_sinks {
        let config = HealthCheckEventFileSink {
            event_log_path: sink.path.clone(),
        };
        check
            .event_logger
            .push(extension("envoy.health_check.event_sinks.file", &config));
    }
}

fn tcp_check(source: &TcpHealthChecker) -> health_check::TcpHealthCheck {
    let TcpHealthChecker { send, receive } = source;
    health_check::TcpHealthCheck {
        send: send.as_ref().map(payload),
        receive: expected_payloads(receive.as_ref()),
        ..health_check::TcpHealthCheck::default()
    }
}

fn grpc_check(source: &GrpcHealthChecker, cluster: &ClusterSource<'_>) -> health_check::GrpcHealthCheck {
    let GrpcHealthChecker { service, authority } = source;
    health_check::GrpcHealthCheck {
        service_name: service.clone().unwrap_or_default(),
        authority: authority.clone().unwrap_or_else(|| default_authority(cluster)),
        ..health_check::GrpcHealthCheck::default()
    }
}

/// Whether the cluster's HTTP check negotiates its version by ALPN, as the cluster's requests do.
pub(super) fn check_negotiates_alpn(cluster: &ClusterSource<'_>, requirements: ProtocolRequirements) -> bool {
    let http = cluster
        .traffic
        .health_check
        .and_then(|check| check.active.as_ref()?.http.as_ref());
    http.is_some_and(|http| http.may_negotiate) && alpn_decides(cluster, requirements)
}

/// Whether the cluster has a gRPC check, but gets no HTTP requests. Envoy rejects it unless it is set to HTTP/2.
pub(super) fn only_check_needs_http2(cluster: &ClusterSource<'_>) -> bool {
    let active = cluster.traffic.health_check.and_then(|check| check.active.as_ref());
    let gets_no_requests =
        |setting: &DestinationSetting| !setting.is_usable() || setting.protocol == Some(AppProtocol::Tcp);
    active.is_some_and(|active| active.grpc.is_some()) && cluster.settings.iter().all(gets_no_requests)
}

/// The HTTP version of a check.
struct CheckVersion {
    codec: CodecClientType,
    /// The ALPN protocols that it offers. If this is empty, it offers the backend's.
    alpn: &'static [&'static str],
}

impl CheckVersion {
    const HTTP1: Self = Self {
        codec: CodecClientType::Http1,
        alpn: &["http/1.1"],
    };
    const HTTP2: Self = Self {
        codec: CodecClientType::Http2,
        alpn: &["h2"],
    };
    const NEGOTIATED: Self = Self {
        codec: CodecClientType::Http1,
        alpn: &["h2", "http/1.1"],
    };
    const AS_CONFIGURED: Self = Self {
        codec: CodecClientType::Http1,
        alpn: &[],
    };
}

/// Chooses the HTTP version of a check. By itself, Envoy sends HTTP checks as HTTP/1.1 whatever the cluster's protocol.
fn check_version(
    source: &ActiveHealthCheck,
    cluster: &ClusterSource<'_>,
    requirements: ProtocolRequirements,
) -> CheckVersion {
    let Some(http) = &source.http else {
        return if source.grpc.is_some() {
            CheckVersion::HTTP2
        } else {
            CheckVersion::AS_CONFIGURED
        };
    };

    let speaks_http2 = requirements.http2 && !requirements.http1_only;
    // Another port may speak another protocol.
    let is_same_port = source.overrides.as_ref().is_none_or(|overrides| overrides.port == 0);
    match http.protocol {
        None if speaks_http2 && is_same_port => CheckVersion::HTTP2,
        None => CheckVersion::AS_CONFIGURED,
        Some(Protocol::Http2) => CheckVersion::HTTP2,
        Some(Protocol::Auto) if speaks_http2 => CheckVersion::HTTP2,
        Some(Protocol::Auto) if check_negotiates_alpn(cluster, requirements) => {
            if requirements.http3.is_none() && any_backend_sets_alpn(cluster) {
                CheckVersion::AS_CONFIGURED
            } else {
                CheckVersion::NEGOTIATED
            }
        }
        Some(Protocol::Auto | Protocol::Http1) => CheckVersion::HTTP1,
    }
}

fn any_backend_sets_alpn(cluster: &ClusterSource<'_>) -> bool {
    let mut upstreams = cluster.settings.iter().filter_map(|setting| setting.tls.as_ref());
    upstreams.any(|upstream| upstream.tls.alpn_protocols.is_some())
}

/// The default `:authority` of a gRPC check. Without one Envoy sends the cluster's name, whose slashes servers reject.
fn default_authority(cluster: &ClusterSource<'_>) -> String {
    let hostname = if cluster.hostname.is_empty() {
        "*"
    } else {
        cluster.hostname
    };
    let host = checked_host(hostname, cluster.settings);
    if host.contains('*') {
        String::new()
    } else {
        host.into_owned()
    }
}

/// The default host of a health check: the route's hostname, or the backend's name if the hostname is a wildcard.
fn checked_host<'a>(hostname: &'a str, settings: &[DestinationSetting]) -> Cow<'a, str> {
    let backend = settings.iter().find_map(|setting| setting.metadata.as_deref());
    match backend {
        Some(backend) if hostname.contains('*') && !backend.name.is_empty() => {
            format!("{}.{}", backend.name, backend.namespace).into()
        }
        _ => hostname.into(),
    }
}

/// Methods whose requests have a body.
const METHODS_WITH_BODY: [core::RequestMethod; 4] = [
    core::RequestMethod::Post,
    core::RequestMethod::Put,
    core::RequestMethod::Patch,
    core::RequestMethod::Options,
];

fn http_check(source: &HttpHealthChecker, hostname: &str, codec: CodecClientType) -> health_check::HttpHealthCheck {
    let HttpHealthChecker {
        host,
        path,
        method,
        protocol: _,
        may_negotiate: _,
        expected_statuses,
        retriable_statuses,
        expected_response,
        request_body,
    } = source;
    let method = method
        .as_deref()
        .and_then(core::RequestMethod::from_str_name)
        .unwrap_or_default();

    // Envoy refuses a body with any other method.
    let send = match request_body {
        Some(body) if METHODS_WITH_BODY.contains(&method) => Some(payload(body)),
        _ => None,
    };
    let host = if host.is_empty() { hostname } else { host };

    health_check::HttpHealthCheck {
        host: host.to_owned(),
        path: path.clone(),
        method: method.into(),
        codec_client_type: codec.into(),
        expected_statuses: ranges(expected_statuses),
        retriable_statuses: ranges(retriable_statuses),
        receive: expected_payloads(expected_response.as_ref()),
        send,
        ..health_check::HttpHealthCheck::default()
    }
}

/// Statuses as half-open ranges, with adjacent ones merged.
fn ranges(statuses: &[u16]) -> Vec<Int64Range> {
    let mut sorted: Vec<i64> = statuses.iter().copied().map(i64::from).collect();
    sorted.sort_unstable();
    let mut ranges: Vec<Int64Range> = Vec::new();
    for status in sorted {
        match ranges.last_mut() {
            Some(last) if last.end == status => last.end += 1,
            _ => ranges.push(Int64Range {
                start: status,
                end: status + 1,
            }),
        }
    }
    ranges
}

/// What the response must contain. An empty payload requires nothing.
fn expected_payloads(source: Option<&HealthCheckPayload>) -> Vec<health_check::Payload> {
    match source.map(payload) {
        Some(expected) if expected.payload.is_some() => vec![expected],
        _ => Vec::new(),
    }
}

/// Envoy takes text in hexadecimal.
fn payload(source: &HealthCheckPayload) -> health_check::Payload {
    use health_check::payload::Payload;
    let HealthCheckPayload { text, binary } = source;
    let payload = match text {
        _ if !binary.is_empty() => Some(Payload::Binary(binary.as_slice().to_vec())),
        Some(text) if !text.is_empty() => Some(Payload::Text(hexadecimal(text))),
        _ => None,
    };
    health_check::Payload { payload }
}

fn hexadecimal(text: &str) -> String {
    let mut digits = String::with_capacity(text.len() * 2);
    for byte in text.bytes() {
        // Writing to a `String` can't fail.
        let _ = write!(digits, "{byte:02x}");
    }
    digits
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gateway_ir::metadata::ResourceMetadata;

    use super::*;

    #[test]
    fn health_check_host_is_service_name_for_wildcard_hostname() {
        let name = "cart".to_owned();
        let namespace = "shop".to_owned();
        let metadata = Some(Arc::new(ResourceMetadata {
            name,
            namespace,
            ..ResourceMetadata::default()
        }));
        let settings = [DestinationSetting {
            metadata,
            ..DestinationSetting::default()
        }];
        let hosts = ["*", "*.example.com", "a.example.com"].map(|hostname| checked_host(hostname, &settings));
        assert_eq!(hosts, ["cart.shop", "cart.shop", "a.example.com"]);
    }

    #[test]
    fn adjacent_expected_statuses_merge_into_one_range() {
        let joined: Vec<(i64, i64)> = ranges(&[204, 200, 201, 300])
            .into_iter()
            .map(|range| (range.start, range.end))
            .collect();
        assert_eq!(joined, [(200, 202), (204, 205), (300, 301)]);
    }

    #[test]
    fn health_check_text_payload_is_hex_encoded() {
        let made = payload(&HealthCheckPayload {
            text: Some("ok".to_owned()),
            ..HealthCheckPayload::default()
        });
        assert_eq!(
            made.payload,
            Some(health_check::payload::Payload::Text("6f6b".to_owned()))
        );
    }
}
