//! GRPCRoute: matches on service, method and header, next to HTTPRoutes on the same listener.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::proxy_config_for;
use gateway_pipeline_tests::proxy_config::ProxyConfig;
use serde_json::Value;

/// What a proxy is sent for the GRPCRoute `shop/calls` with these rules, beside an HTTPRoute that takes every request.
fn serve_grpc_route(rules: &str) -> ProxyConfig {
    let route = format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {{name: calls, namespace: shop}}
spec:
  parentRefs: [{{name: edge, namespace: infra}}]
  rules:
{rules}"
    );
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let stock = service("shop", "stock", &[("10.0.0.2", 8080)]);
    let plain = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    proxy_config_for(&[GATEWAY, &cart, &stock, &plain, &route])
}

#[test]
fn grpc_method_matches_precede_a_catch_all_http_route() {
    let proxy = serve_grpc_route(
        "
  - matches:
    - method: {service: shop.Stock, method: Take}
    - method: {type: RegularExpression, service: 'shop\\.(Cart|Till)'}
    - method: {service: shop.Stock}
    - method: {method: Watch}
      headers: [{name: tenant, value: a}]
    backendRefs: [{name: stock, port: 80}]",
    );
    proxy.expect_routes(
        "*",
        r"
- match: {path: /shop.Stock/Take}
- match: {safeRegex: {regex: '/(?:shop\.(Cart|Till))/[A-Za-z_][A-Za-z_0-9]*'}}
- match: {pathSeparatedPrefix: /shop.Stock}
- match:
    prefix: /
    headers:
    - {name: tenant, stringMatch: {exact: a}}
    - {name: ':path', stringMatch: {suffix: /Watch}}
- {name: httproute/shop/checkout/rule/0/match/0/*, match: {prefix: /}}",
    );
    let cluster = proxy.cluster("grpcroute/shop/calls/rule/0").to_string();
    assert!(cluster.contains("http2ProtocolOptions"), "{cluster}");
}

#[test]
fn listener_with_a_grpc_route_gets_grpc_web_and_grpc_stats() {
    let proxy = serve_grpc_route("  - {backendRefs: [{name: stock, port: 80}]}");
    let listener = proxy.listener("infra/edge/http");
    let filters = listener
        .pointer("/defaultFilterChain/filters/0/typedConfig/httpFilters")
        .and_then(Value::as_array);
    let names: Vec<&str> = filters
        .into_iter()
        .flatten()
        .filter_map(|filter| filter.get("name")?.as_str())
        .collect();
    assert_eq!(
        names,
        [
            "envoy.filters.http.grpc_web",
            "envoy.filters.http.grpc_stats",
            "envoy.filters.http.router"
        ]
    );
}

#[test]
fn grpc_route_supports_header_filters_mirrors_and_session_persistence() {
    let proxy = serve_grpc_route(
        "
  - matches: [{method: {service: shop.Stock}}]
    filters:
    - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: from, value: edge}]}}
    - {type: RequestMirror, requestMirror: {backendRef: {name: cart, port: 80}}}
    sessionPersistence: {sessionName: s, type: Header}
    backendRefs: [{name: stock, port: 80, weight: 3}, {name: cart, port: 80, weight: 1}]",
    );
    let stock = proxy.routes("*").first().cloned().unwrap_or_default().to_string();
    for part in ["\"from\"", "grpcroute/shop/calls/rule/0-mirror-1", "stateful_session"] {
        assert!(stock.contains(part), "{part}: {stock}");
    }
    assert_eq!(
        proxy.endpoints("grpcroute/shop/calls/rule/0-mirror-1"),
        ["10.0.0.1:8080"]
    );
}
