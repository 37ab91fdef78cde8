//! Tests of merging and validating EnvoyProxies.

use super::*;
use crate::test_json::read_json;

fn proxy(name: &str, spec: &str) -> Arc<EnvoyProxy> {
    Arc::new(
        read_json(&format!(
            r#"{{"metadata":{{"name":"{name}","namespace":"n"}},"spec":{spec}}}"#
        ))
        .unwrap(),
    )
}

fn fault_paths(spec: &str) -> Vec<String> {
    validate(&read_json(spec).unwrap(), &Config::default())
        .iter()
        .map(|fault| fault.path.to_string())
        .collect()
}

#[test]
fn gateway_envoy_proxy_replaces_that_of_class_without_merge_type() {
    let class = proxy("class", r#"{"concurrency":4,"ipFamily":"IPv6"}"#);
    let gateway = proxy("gateway", r#"{"concurrency":2}"#);
    let effective = effective(None, Some(&class), Some(&gateway)).unwrap().unwrap();
    assert_eq!(effective, gateway);
}

#[test]
fn json_merge_inherits_unset_fields_from_class_and_default() {
    let default: EnvoyProxySpec = read_json(r#"{"preserveRouteOrder":true,"concurrency":9}"#).unwrap();
    let class = proxy("class", r#"{"concurrency":4,"ipFamily":"IPv6"}"#);
    let gateway = proxy("gateway", r#"{"concurrency":2,"mergeType":"JSONMerge"}"#);
    let merged = effective(Some(&default), Some(&class), Some(&gateway))
        .unwrap()
        .unwrap();
    assert_eq!(merged.metadata.name, "gateway");
    assert_eq!(merged.spec.concurrency, Some(2));
    assert_eq!(merged.spec.ip_family, class.spec.ip_family);
    assert_eq!(merged.spec.preserve_route_order, Some(true));
}

#[test]
fn strategic_merge_joins_env_variables_by_name() {
    let spec = |env: &str, rest: &str| {
        format!(
            r#"{{"provider":{{"type":"Kubernetes","kubernetes":{{"envoyDeployment":{{"container":{{"env":{env}}}}}}}}}{rest}}}"#
        )
    };
    let class = proxy(
        "class",
        &spec(r#"[{"name":"A","value":"1"},{"name":"B","value":"1"}]"#, ""),
    );
    let over = r#","mergeType":"StrategicMerge""#;
    let gateway = proxy(
        "gateway",
        &spec(r#"[{"name":"B","value":"2"},{"name":"C","value":"2"}]"#, over),
    );
    let merged = effective(None, Some(&class), Some(&gateway)).unwrap().unwrap();
    let kubernetes = merged.spec.provider.clone().unwrap().kubernetes.unwrap();
    let env = kubernetes.envoy_deployment.unwrap().container.unwrap().env;
    let pairs: Vec<_> = env
        .iter()
        .map(|entry| (entry.name.as_str(), entry.value.as_deref().unwrap()))
        .collect();
    assert_eq!(pairs, [("A", "1"), ("B", "2"), ("C", "2")]);
}

#[test]
fn strategic_merge_preserves_directives_in_deployment_patch() {
    let gateway = proxy(
        "gateway",
        r#"{"mergeType":"StrategicMerge","provider":{"type":"Kubernetes","kubernetes":{"envoyDeployment":{"patch":
        {"value":{"spec":{"replicas":null,"strategy":{"$patch":"replace"},"template":{"spec":{"containers":
        [{"name":"shutdown-manager","$patch":"delete"}]}}}}}}}}}"#,
    );
    let merged = effective(None, Some(&proxy("class", "{}")), Some(&gateway))
        .unwrap()
        .unwrap();
    assert_eq!(merged.spec, gateway.spec);
}

#[test]
fn host_provider_without_host_field_is_rejected() {
    assert_eq!(fault_paths(r#"{"provider":{"type":"Host"}}"#), ["spec.provider.host"]);
    assert!(fault_paths(r#"{"provider":{"type":"Host","host":{}}}"#).is_empty());
}

#[test]
fn invalid_load_balancer_fields_on_cluster_ip_service_are_rejected() {
    let service = r#"{"type":"ClusterIP","loadBalancerIP":"::1","loadBalancerSourceRanges":["10.0.0.0/33"]}"#;
    let spec = format!(r#"{{"provider":{{"type":"Kubernetes","kubernetes":{{"envoyService":{service}}}}}}}"#);
    let base = "spec.provider.kubernetes.envoyService";
    assert_eq!(
        fault_paths(&spec),
        [
            format!("{base}.loadBalancerSourceRanges"),
            format!("{base}.loadBalancerIP"),
            format!("{base}.loadBalancerSourceRanges[0]"),
            format!("{base}.loadBalancerIP"),
        ]
    );
}

#[test]
fn incomplete_access_log_settings_are_rejected_and_metrics_settings_are_ignored() {
    let spec = r#"{"telemetry":{
        "accessLog":{"settings":[{"format":{"type":"Text"},"sinks":[{"type":"File"},{"type":"ALS"},{"type":"OpenTelemetry"}]}]},
        "metrics":{"sinks":[{"type":"OpenTelemetry"}],"clusterStatName":"%ROUTE_NAME%/%NOPE%"}}}"#;
    assert_eq!(
        fault_paths(spec),
        [
            "spec.telemetry.accessLog.settings[0].format.text",
            "spec.telemetry.accessLog.settings[0].sinks[0].file",
            "spec.telemetry.accessLog.settings[0].sinks[2].openTelemetry",
        ]
    );
    let ignored = warnings(&read_json(spec).unwrap(), &Config::default());
    let paths: Vec<String> = ignored.iter().map(|warning| warning.path.to_string()).collect();
    assert_eq!(
        paths,
        [
            "spec.telemetry.metrics.sinks[0].openTelemetry",
            "spec.telemetry.metrics.clusterStatName"
        ]
    );
}

#[test]
fn filter_order_with_a_cycle_is_rejected() {
    let order = |last: &str| {
        format!(
            r#"{{"filterOrder":[{{"name":"envoy.filters.http.wasm","before":"envoy.filters.http.cors"}},
            {{"name":"envoy.filters.http.fault","after":"envoy.filters.http.cors"}},{last}]}}"#
        )
    };
    let cycle = r#"{"name":"envoy.filters.http.fault","before":"envoy.filters.http.wasm"}"#;
    assert_eq!(fault_paths(&order(cycle)), ["spec.filterOrder[2]"]);
    let fine = r#"{"name":"envoy.filters.http.fault","after":"envoy.filters.http.wasm"}"#;
    assert!(fault_paths(&order(fine)).is_empty());
}

#[test]
fn backend_tls_fingerprints_are_listed_as_without_effect() {
    let spec: EnvoyProxySpec = read(&serde_json::json!({
        "concurrency": 2,
        "backendTLS": {"fingerprints": ["JA3"]},
    }))
    .unwrap();
    assert_eq!(without_effect(&spec), ["backendTLS.fingerprints"]);
    assert!(without_effect(&EnvoyProxySpec::default()).is_empty());
}

#[test]
fn zipkin_service_name_and_collector_socket_buffer_are_listed_as_without_effect() {
    let ignored = |kind: &str| {
        let settings = serde_json::json!({"connection": {"socketBufferLimit": "1Ki"}});
        let provider = serde_json::json!({"type": kind, "serviceName": "edge", "backendSettings": settings});
        let spec = serde_json::json!({"telemetry": {"tracing": {"provider": provider}}});
        without_effect(&read(&spec).unwrap())
    };
    let buffer = "telemetry.tracing.provider.backendSettings.connection.socketBufferLimit";
    assert_eq!(ignored("Datadog"), [buffer]);
    assert_eq!(ignored("Zipkin"), [buffer, "telemetry.tracing.provider.serviceName"]);
}
