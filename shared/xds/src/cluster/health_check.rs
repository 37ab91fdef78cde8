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
    use health_check::HealthChecker;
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
    let (codec, alpn) = version(source, cluster, requirements);
    let has_tls = cluster.transport_socket.is_some() || cluster.settings.iter().any(|setting| setting.tls.is_some());
    let checker = if let Some(http) = http {
        Some(HealthChecker::HttpHealthCheck(http_check(
            http,
            &checked_host(cluster.hostname, cluster.settings),
            codec,
        )))
    } else if let Some(TcpHealthChecker { send, receive }) = tcp {
        Some(HealthChecker::TcpHealthCheck(health_check::TcpHealthCheck {
            send: send.as_ref().map(payload),
            receive: receive.iter().map(payload).filter(|it| it.payload.is_some()).collect(),
            ..health_check::TcpHealthCheck::default()
        }))
    } else {
        grpc.as_ref().map(|GrpcHealthChecker { service, authority }| {
            HealthChecker::GrpcHealthCheck(health_check::GrpcHealthCheck {
                service_name: service.clone().unwrap_or_default(),
                authority: authority.clone().unwrap_or_else(|| self::authority(cluster)),
                ..health_check::GrpcHealthCheck::default()
            })
        })
    };
    let mut check = core::HealthCheck {
        // Envoy needs all of these.
        timeout: Some(duration(timeout.unwrap_or(TIMEOUT))),
        interval: Some(duration(interval.unwrap_or(INTERVAL))),
        initial_jitter: initial_jitter.map(duration),
        unhealthy_threshold: Some(uint32(unhealthy_threshold.unwrap_or(UNHEALTHY))),
        healthy_threshold: Some(uint32(healthy_threshold.unwrap_or(HEALTHY))),
        reuse_connection: disable_connection_reuse.map(|disabled| boolean(!disabled)),
        tls_options: (has_tls && !alpn.is_empty()).then(|| health_check::TlsOptions {
            alpn_protocols: alpn.iter().map(|name| (*name).to_owned()).collect(),
        }),
        health_checker: checker,
        ..core::HealthCheck::default()
    };
    if let Some(log) = backend_health_check_log.as_ref().or(cluster.health_check_log) {
        let ProxyHealthCheckLog {
            file_sinks,
            always_log_health_check_failures,
            always_log_health_check_success,
        } = log;
        check.always_log_health_check_failures = *always_log_health_check_failures;
        check.always_log_health_check_success = *always_log_health_check_success;
        check.event_logger = file_sinks
            .iter()
            .map(|sink| {
                extension(
                    "envoy.health_check.event_sinks.file",
                    &HealthCheckEventFileSink {
                        event_log_path: sink.path.clone(),
                    },
                )
            })
            .collect();
    }
    check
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
    let gets_no_requests = |setting: &DestinationSetting| {
        let is_empty = setting.endpoints.is_empty() && !setting.is_dynamic_resolver && !setting.is_custom_backend;
        is_empty || setting.protocol == Some(AppProtocol::Tcp)
    };
    active.is_some_and(|active| active.grpc.is_some()) && cluster.settings.iter().all(gets_no_requests)
}

/// The HTTP version of a check, and the ALPN protocols that it offers instead of the backend's. By itself, Envoy sends
/// HTTP checks as HTTP/1.1 whatever the cluster's protocol.
fn version(
    source: &ActiveHealthCheck,
    cluster: &ClusterSource<'_>,
    requirements: ProtocolRequirements,
) -> (CodecClientType, &'static [&'static str]) {
    const HTTP1: (CodecClientType, &[&str]) = (CodecClientType::Http1, &["http/1.1"]);
    const HTTP2: (CodecClientType, &[&str]) = (CodecClientType::Http2, &["h2"]);
    const AS_CONFIGURED: (CodecClientType, &[&str]) = (CodecClientType::Http1, &[]);
    let Some(http) = &source.http else {
        return if source.grpc.is_some() { HTTP2 } else { AS_CONFIGURED };
    };
    let speaks_http2 = requirements.http2 && !requirements.http1_only;
    // Another port may speak another protocol.
    let is_same_port = source.overrides.as_ref().is_none_or(|overrides| overrides.port == 0);
    let has_own_alpn = || {
        cluster
            .settings
            .iter()
            .flat_map(|it| &it.tls)
            .any(|it| it.tls.alpn_protocols.is_some())
    };
    match http.protocol {
        None if speaks_http2 && is_same_port => HTTP2,
        None => AS_CONFIGURED,
        Some(Protocol::Http2) => HTTP2,
        Some(Protocol::Auto) if speaks_http2 => HTTP2,
        Some(Protocol::Auto) if check_negotiates_alpn(cluster, requirements) => {
            match requirements.http3.is_none() && has_own_alpn() {
                true => AS_CONFIGURED,
                false => (CodecClientType::Http1, &["h2", "http/1.1"]),
            }
        }
        Some(Protocol::Auto | Protocol::Http1) => HTTP1,
    }
}

/// The default `:authority` of a gRPC check. Without one Envoy sends the cluster's name, whose slashes servers reject.
fn authority(cluster: &ClusterSource<'_>) -> String {
    let host = checked_host(
        if cluster.hostname.is_empty() {
            "*"
        } else {
            cluster.hostname
        },
        cluster.settings,
    );
    if host.contains('*') {
        String::new()
    } else {
        host.into_owned()
    }
}

/// The default host of a health check: the route's hostname, or the backend's name if the hostname is a wildcard.
fn checked_host<'a>(hostname: &'a str, settings: &[DestinationSetting]) -> Cow<'a, str> {
    let backend = settings.iter().find_map(|setting| setting.metadata.as_deref());
    match backend.filter(|backend| hostname.contains('*') && !backend.name.is_empty()) {
        Some(backend) => format!("{}.{}", backend.name, backend.namespace).into(),
        None => hostname.into(),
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
    health_check::HttpHealthCheck {
        host: if host.is_empty() { hostname } else { host }.to_owned(),
        path: path.clone(),
        method: method.into(),
        codec_client_type: codec.into(),
        expected_statuses: ranges(expected_statuses),
        retriable_statuses: ranges(retriable_statuses),
        receive: expected_response
            .iter()
            .map(payload)
            .filter(|it| it.payload.is_some())
            .collect(),
        // Envoy refuses a body with any other method.
        send: request_body
            .as_ref()
            .filter(|_| METHODS_WITH_BODY.contains(&method))
            .map(payload),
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

/// Envoy takes text in hexadecimal.
fn payload(source: &HealthCheckPayload) -> health_check::Payload {
    use health_check::payload::Payload;
    let HealthCheckPayload { text, binary } = source;
    let payload = if binary.is_empty() {
        text.as_ref().filter(|text| !text.is_empty()).map(|text| {
            let mut hexadecimal = String::with_capacity(text.len() * 2);
            for byte in text.bytes() {
                let _ = write!(hexadecimal, "{byte:02x}");
            }
            Payload::Text(hexadecimal)
        })
    } else {
        Some(Payload::Binary(binary.as_slice().to_vec()))
    };
    health_check::Payload { payload }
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
