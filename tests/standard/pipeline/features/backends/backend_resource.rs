//! Backend (gateway.envoyproxy.io) as a backend: addresses and host names that are no Service.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route};
use gateway_pipeline_tests::pipeline::proxy_config_for;
use gateway_pipeline_tests::proxy_config::ProxyConfig;

const CLUSTER: &str = "httproute/shop/checkout/rule/0";

fn backend(endpoints: &str) -> ProxyConfig {
    let backend = format!(
        "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {{name: legacy, namespace: shop}}
spec: {{endpoints: {endpoints}}}
"
    );
    let route = http_route(
        "checkout",
        "  rules: [{backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: legacy}]}]",
    );
    proxy_config_for(&[GATEWAY, &backend, &route])
}

#[test]
fn backend_ip_addresses_become_endpoints() {
    let proxy = backend("[{ip: {address: 192.0.2.1, port: 9000}}, {ip: {address: 192.0.2.2, port: 9001}}]");
    assert_eq!(proxy.endpoints(CLUSTER), ["192.0.2.1:9000", "192.0.2.2:9001"]);
}

#[test]
fn backend_fqdn_is_resolved_by_envoy_instead_of_eds() {
    let proxy = backend("[{fqdn: {hostname: legacy.example.com, port: 9000}}]");
    assert_eq!(proxy.endpoints(CLUSTER), ["legacy.example.com:9000"]);
    assert_ne!(
        proxy.cluster(CLUSTER).get("type").and_then(serde_json::Value::as_str),
        Some("EDS")
    );
}

#[test]
fn route_to_a_unix_socket_backend_returns_500() {
    let proxy = backend("[{unix: {path: /run/legacy.sock}}]");
    proxy.expect_route("*", "{directResponse: {status: 500}, route: null}");
}
