//! The environment variables of the rate limit service: Redis, TLS and telemetry.

use gateway_api::envoy_gateway::rate_limit::{
    EnvoyGatewayRateLimit, RateLimitMetrics, RateLimitRedisSettings, RateLimitTelemetry, RateLimitTracing,
    RedisTlsSettings,
};
use k8s_openapi::api::core::v1::{EnvVar, EnvVarSource};

use super::{CONFIGURATION_PORT, METRICS_PORT, NAME, redis};
use crate::pod::container::variable_from_field;

/// The folder of its certificate and of the CA that verifies proxies and the control plane.
pub(super) const CERTIFICATES: &str = "/certs";
/// The folder of its client certificate for Redis.
pub(super) const REDIS_CERTIFICATES: &str = "/redis-certs";
/// The folder of [`METRICS_FILE`].
pub(super) const METRICS_FOLDER: &str = "/etc/statsd-exporter";
/// The file with its metric name mappings.
pub(super) const METRICS_FILE: &str = "conf.yaml";
/// The ConfigMap with that file.
pub(super) const METRICS_CONFIG_MAP: &str = gateway_api::names::RATE_LIMIT_CONFIG_MAP;

/// Whether Prometheus can read its metrics.
pub(super) fn has_metrics(rate_limit: &EnvoyGatewayRateLimit) -> bool {
    let telemetry = rate_limit.telemetry.as_ref();
    let metrics = telemetry.and_then(|telemetry| telemetry.metrics.as_ref());
    let prometheus = metrics.and_then(|RateLimitMetrics { prometheus }| prometheus.as_ref());
    prometheus.is_none_or(|prometheus| !prometheus.disable)
}

/// The variables for every provider: its xDS configuration server, and the Redis URL if that is given literally.
pub fn common_variables(rate_limit: &EnvoyGatewayRateLimit, control_plane: &str) -> Vec<(&'static str, String)> {
    let mut entries = vec![
        ("RUNTIME_ROOT", "/data".to_owned()),
        ("RUNTIME_SUBDIRECTORY", "ratelimit".to_owned()),
        ("RUNTIME_IGNOREDOTFILES", "true".to_owned()),
        ("RUNTIME_WATCH_ROOT", "false".to_owned()),
        ("LOG_LEVEL", "info".to_owned()),
        ("USE_STATSD", "false".to_owned()),
        ("CONFIG_TYPE", "GRPC_XDS_SOTW".to_owned()),
        ("CONFIG_GRPC_XDS_SERVER_URL", control_plane.to_owned()),
        ("CONFIG_GRPC_XDS_NODE_ID", NAME.to_owned()),
        // All rules are in one message, and gRPC's default limit is 4 MiB. This is the most that Protobuf allows.
        ("XDS_CLIENT_MAX_MSG_SIZE_IN_BYTES", i32::MAX.to_string()),
        ("FORCE_START_WITHOUT_INITIAL_CONFIG", "true".to_owned()),
        ("REDIS_SOCKET_TYPE", "tcp".to_owned()),
    ];
    if let Some(RateLimitRedisSettings { url, url_ref: _, tls }) = &rate_limit.backend.redis {
        if let Some(url) = url {
            entries.extend(redis_variables(url));
        }
        if tls.is_some() {
            entries.push(("REDIS_TLS", "true".to_owned()));
        }
    }
    entries
}

/// The variables for the Redis at `url`.
pub fn redis_variables(url: &str) -> Vec<(&'static str, String)> {
    let mut entries = vec![("REDIS_URL", url.to_owned())];
    entries.extend(redis::variables(url));
    entries
}

/// The variables of its container in `namespace`.
pub(super) fn container_variables(rate_limit: &EnvoyGatewayRateLimit, namespace: &str) -> Vec<EnvVar> {
    let mut entries = common_variables(rate_limit, &format!("envoy-gateway:{CONFIGURATION_PORT}"));
    entries.extend(tls_variables(rate_limit));
    if has_metrics(rate_limit) {
        entries.push(("USE_PROMETHEUS", "true".to_owned()));
        entries.push(("PROMETHEUS_ADDR", format!(":{METRICS_PORT}")));
        entries.push(("PROMETHEUS_MAPPER_YAML", format!("{METRICS_FOLDER}/{METRICS_FILE}")));
    }
    let tracing = tracing_variables(rate_limit, namespace);
    let is_traced = !tracing.is_empty();
    entries.extend(tracing);

    let mut variables: Vec<EnvVar> = entries.into_iter().map(|(name, value)| literal(name, value)).collect();
    if let Some(url) = redis_url_from_secret(rate_limit) {
        variables.push(url);
    }
    if is_traced {
        variables.push(variable_from_field("TRACING_SERVICE_INSTANCE_ID", "metadata.name"));
    }
    variables
}

/// The variables for mutual TLS with proxies, with the control plane and with Redis.
fn tls_variables(rate_limit: &EnvoyGatewayRateLimit) -> Vec<(&'static str, String)> {
    let file = |folder: &str, file: &str| format!("{folder}/{file}");
    let mut entries = vec![
        ("GRPC_SERVER_USE_TLS", "true".to_owned()),
        ("GRPC_SERVER_TLS_CERT", file(CERTIFICATES, "tls.crt")),
        ("GRPC_SERVER_TLS_KEY", file(CERTIFICATES, "tls.key")),
        // Without client certificates, anyone who can reach the port could use up others' rate limits.
        ("GRPC_CLIENT_TLS_CACERT", file(CERTIFICATES, "ca.crt")),
        ("CONFIG_GRPC_XDS_SERVER_USE_TLS", "true".to_owned()),
        ("CONFIG_GRPC_XDS_CLIENT_TLS_CERT", file(CERTIFICATES, "tls.crt")),
        ("CONFIG_GRPC_XDS_CLIENT_TLS_KEY", file(CERTIFICATES, "tls.key")),
        ("CONFIG_GRPC_XDS_SERVER_TLS_CACERT", file(CERTIFICATES, "ca.crt")),
    ];
    if has_redis_client_certificate(rate_limit) {
        entries.push(("REDIS_TLS_CLIENT_CERT", file(REDIS_CERTIFICATES, "tls.crt")));
        entries.push(("REDIS_TLS_CLIENT_KEY", file(REDIS_CERTIFICATES, "tls.key")));
    }
    entries
}

fn literal(name: &str, value: String) -> EnvVar {
    EnvVar {
        name: name.to_owned(),
        value: Some(value),
        value_from: None,
    }
}

/// `REDIS_URL`, if `urlRef` names a Secret for it.
fn redis_url_from_secret(rate_limit: &EnvoyGatewayRateLimit) -> Option<EnvVar> {
    let url_ref = rate_limit.backend.redis.as_ref()?.url_ref.as_ref()?;
    let source = EnvVarSource {
        secret_key_ref: Some(url_ref.secret_key_ref.clone()?),
        ..EnvVarSource::default()
    };
    Some(EnvVar {
        name: "REDIS_URL".to_owned(),
        value: None,
        value_from: Some(source),
    })
}

/// Whether it presents a client certificate to Redis.
pub(super) fn has_redis_client_certificate(rate_limit: &EnvoyGatewayRateLimit) -> bool {
    let tls = rate_limit.backend.redis.as_ref().and_then(|redis| redis.tls.as_ref());
    tls.is_some_and(|RedisTlsSettings { certificate_ref }| certificate_ref.is_some())
}

/// The tracing variables; empty if no collector is configured.
fn tracing_variables(rate_limit: &EnvoyGatewayRateLimit, namespace: &str) -> Vec<(&'static str, String)> {
    let telemetry = rate_limit.telemetry.as_ref();
    let tracing = telemetry.and_then(|RateLimitTelemetry { metrics: _, tracing }| tracing.as_ref());
    let Some(RateLimitTracing {
        sampling_rate,
        provider: Some(provider),
    }) = tracing
    else {
        return Vec::new();
    };
    if provider.url.is_empty() {
        return Vec::new();
    }
    let url = if provider.url.contains("://") {
        provider.url.clone()
    } else {
        format!("http://{}", provider.url)
    };
    let share = f64::from(sampling_rate.unwrap_or(100)) / 100.0;
    vec![
        ("TRACING_ENABLED", "true".to_owned()),
        ("TRACING_SERVICE_NAME", NAME.to_owned()),
        ("TRACING_SERVICE_NAMESPACE", namespace.to_owned()),
        ("TRACING_SAMPLING_RATE", share.to_string()),
        ("OTEL_EXPORTER_OTLP_ENDPOINT", url),
    ]
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::json;

    use super::*;

    #[test]
    fn tracing_url_without_a_scheme_defaults_to_http() {
        for (url, endpoint) in [
            ("otel:4318", "http://otel:4318"),
            ("https://otel:4318", "https://otel:4318"),
        ] {
            let rate_limit =
                json!({"backend": {"type": "Redis"}, "telemetry": {"tracing": {"provider": {"url": url}}}});
            let variables = tracing_variables(&reading::read(&rate_limit).unwrap(), "system");
            assert!(
                variables.contains(&("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint.to_owned())),
                "{variables:?}"
            );
        }
    }
}
