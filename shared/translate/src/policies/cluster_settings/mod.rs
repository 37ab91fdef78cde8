//! Cluster settings, from a BackendTrafficPolicy for routes, or from the `backendSettings` of a telemetry collector,
//! token issuer, ext auth or ext proc service.

mod circuit_breaker;
mod connection;
mod health_check;
mod http1;
mod http2;
mod load_balancer;
mod retry;
mod timeout;

use std::sync::Arc;

pub(in crate::policies) use connection::keepalive;
use gateway_api::backend::cluster_settings::ClusterSettings;
use gateway_api::backend::health_check::ActiveHealthCheckerType;
use gateway_api::diagnostic::Diagnostic;
use gateway_ir::destination::{AppProtocol, DestinationSetting, RouteDestination};
use gateway_ir::traffic::{ClusterTrafficFeatures, TrafficFeatures};
pub(in crate::policies) use health_check::{choose_protocol, grpc_check_fault, grpc_check_path};
pub(in crate::policies) use http2::http2;

use crate::policies::setting_fault::{FaultCollector, SettingFault, field_path};

/// Translates `settings` to the IR. Faults are added to `faults`, with paths relative to the settings; if there are
/// any, callers must not use the result.
pub(in crate::policies) fn features(settings: &ClusterSettings, faults: &mut FaultCollector) -> TrafficFeatures {
    let ClusterSettings {
        load_balancer,
        retry,
        proxy_protocol,
        tcp_keepalive,
        health_check,
        circuit_breaker,
        timeout,
        connection,
        dns,
        http1,
        http2,
    } = settings;
    if http1.is_some() && has_grpc_health_check(settings) {
        let check = field_path(&["healthCheck", "active"]);
        let in_conflict = vec![check.clone(), field_path(&["http1"])];
        let message = "a gRPC health check needs HTTP/2, so it can't be used with http1";
        faults.push(SettingFault::leaving_out(in_conflict, check, message));
    }
    let cluster = ClusterTrafficFeatures {
        load_balancer: load_balancer
            .as_ref()
            .and_then(|spec| load_balancer::load_balancer(spec, faults)),
        proxy_protocol: proxy_protocol.as_ref().map(connection::proxy_protocol),
        health_check: health_check
            .as_ref()
            .map(|spec| health_check::health_check(spec, faults)),
        admission_control: None,
        circuit_breaker: circuit_breaker
            .as_ref()
            .map(|spec| circuit_breaker::circuit_breaker(spec, faults)),
        timeout: timeout.as_ref().map(|spec| timeout::timeout(spec, faults)),
        tcp_keepalive: tcp_keepalive.as_ref().map(keepalive),
        backend_connection: connection.as_ref().map(|spec| connection::connection(spec, faults)),
        http1: http1.as_ref().map(http1::http1),
        http2: http2.as_ref().and_then(|spec| self::http2(spec, faults)),
        http3: None,
        dns: dns.as_ref().map(|spec| connection::dns(spec, faults)),
    };
    TrafficFeatures {
        cluster,
        retry: retry.as_ref().map(|spec| Box::new(retry::retry(spec, faults))),
        ..TrafficFeatures::default()
    }
}

/// Translates the `backendSettings` of a service reference; `None` if there are none.
///
/// # Errors
/// The first invalid setting. Its path starts with `backendSettings`.
pub(crate) fn backend_settings_features(
    settings: Option<&ClusterSettings>,
) -> Result<Option<Arc<TrafficFeatures>>, Diagnostic> {
    let mut faults = FaultCollector::default();
    let features = settings.map(|settings| features(settings, &mut faults));
    match faults.into_diagnostics().next() {
        Some(fault) => Err(fault.within("backendSettings")),
        None => Ok(features.map(Arc::new)),
    }
}

/// Checks that the cluster of a service can have the health check of its `backendSettings`.
///
/// # Errors
/// It is a gRPC check, and the cluster uses HTTP/1.1. The path starts with `backendSettings`.
pub(crate) fn check_service_health_check(
    settings: Option<&ClusterSettings>,
    destination: Option<&RouteDestination>,
) -> Result<(), Diagnostic> {
    if !settings.is_some_and(has_grpc_health_check) {
        return Ok(());
    }
    // A server that is given only by its URL gets HTTP/1.1.
    let Some(destination) = destination else {
        return Err(grpc_check_fault(None).within("backendSettings"));
    };
    if destination.settings.iter().any(DestinationSetting::speaks_http2) {
        return Ok(());
    }

    for backend in &destination.settings {
        if backend.protocol == Some(AppProtocol::Tcp) || !backend.can_use_http2() {
            return Err(grpc_check_fault(Some(backend)).within("backendSettings"));
        }
    }
    Ok(())
}

fn has_grpc_health_check(settings: &ClusterSettings) -> bool {
    let active = settings.health_check.as_ref().and_then(|check| check.active.as_ref());
    active.is_some_and(|active| active.r#type == ActiveHealthCheckerType::Grpc)
}

/// Translates `rateLimit.serviceSettings` of the configuration.
///
/// # Errors
/// The first invalid setting, with its path in the configuration.
pub fn of_rate_limit_service(settings: &ClusterSettings) -> Result<ClusterTrafficFeatures, Diagnostic> {
    let mut faults = FaultCollector::default();
    let cluster = features(settings, &mut faults).cluster;
    match faults.into_diagnostics().next() {
        Some(fault) => Err(fault.within("serviceSettings").within("rateLimit")),
        None => Ok(cluster),
    }
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::{Value, json};

    use super::*;

    fn faults(settings: Value) -> Vec<String> {
        let settings: ClusterSettings = reading::read(&settings).unwrap();
        let mut faults = FaultCollector::default();
        let _ = features(&settings, &mut faults);
        faults.into_diagnostics().map(|fault| fault.path.to_string()).collect()
    }

    #[test]
    fn invalid_cluster_setting_is_reported_at_its_field() {
        let cases = [
            (
                json!({"timeout": {"tcp": {"connectTimeout": "0s"}}}),
                "timeout.tcp.connectTimeout",
            ),
            (
                json!({"circuitBreaker": {"maxConnections": -1}}),
                "circuitBreaker.maxConnections",
            ),
            (
                json!({"circuitBreaker": {"perEndpoint": {"maxConnections": 4_294_967_296_i64}}}),
                "circuitBreaker.perEndpoint.maxConnections",
            ),
            (json!({"connection": {"bufferLimit": "4Gi"}}), "connection.bufferLimit"),
            (
                json!({"connection": {"preconnect": {"predictivePercent": 1000}}}),
                "connection.preconnect.predictivePercent",
            ),
            (json!({"dns": {"dnsRefreshRate": "0s"}}), "dns.dnsRefreshRate"),
            (
                json!({"retry": {"perRetry": {"backOff": {"maxInterval": "1s"}}}}),
                "retry.perRetry.backOff.baseInterval",
            ),
            (json!({"retry": {"numRetries": -1}}), "retry.numRetries"),
            (
                json!({"healthCheck": {"active": {"type": "TCP", "tcp": {}, "timeout": "0s"}}}),
                "healthCheck.active.timeout",
            ),
            (
                json!({"healthCheck": {"active": {"type": "TCP", "tcp": {}, "overrides": {}}}}),
                "healthCheck.active.overrides.port",
            ),
            (
                json!({"healthCheck": {"passive": {"maxEjectionPercent": 101}}}),
                "healthCheck.passive.maxEjectionPercent",
            ),
            (
                json!({"http1": {}, "healthCheck": {"active": {"type": "GRPC"}}}),
                "healthCheck.active",
            ),
            (
                json!({"http2": {"initialStreamWindowSize": "1"}}),
                "http2.initialStreamWindowSize",
            ),
            (
                json!({"http2": {"connectionKeepalive": {"interval": "1s"}}}),
                "http2.connectionKeepalive.timeout",
            ),
            (
                json!({"loadBalancer": {"type": "ConsistentHash", "consistentHash": {"type": "SourceIP", "tableSize": 4}}}),
                "loadBalancer.consistentHash.tableSize",
            ),
        ];
        for (settings, path) in cases {
            assert_eq!(faults(settings), [path]);
        }
    }

    #[test]
    fn valid_cluster_settings_have_no_faults() {
        let settings = json!({
            "timeout": {"tcp": {"connectTimeout": "1s"}, "http": {"requestTimeout": "0s"}},
            "retry": {"numRetries": 0, "perRetry": {"backOff": {"baseInterval": "1s", "maxInterval": "1s"}}},
            "healthCheck": {"active": {"type": "HTTP", "http": {"path": "/"}}, "passive": {}},
            "loadBalancer": {"type": "ConsistentHash", "consistentHash": {"type": "SourceIP", "tableSize": 65537}},
        });
        assert_eq!(faults(settings), [""; 0]);
    }
}
