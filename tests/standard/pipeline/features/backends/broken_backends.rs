//! Unusable backends: an invalid reference returns 500, and a backend without endpoints 503.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::{Pipeline, proxy_config_for};
use gateway_xds::table::ResourceType;

use crate::serve_route;

#[test]
fn route_to_a_missing_service_returns_500() {
    let proxy = serve_route("  rules: [{backendRefs: [{name: nowhere, port: 80}]}]");
    proxy.expect_route("*", "{directResponse: {status: 500}, route: null}");
    assert_eq!(proxy.names(ResourceType::Cluster), [] as [&str; 0]);
}

#[test]
fn route_to_a_missing_service_port_returns_500() {
    let proxy = serve_route("  rules: [{backendRefs: [{name: cart, port: 81}]}]");
    proxy.expect_route("*", "{directResponse: {status: 500}, route: null}");
}

#[test]
fn route_to_a_service_without_endpoints_returns_503() {
    let checkout = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let proxy = proxy_config_for(&[GATEWAY, &service("shop", "cart", &[]), &checkout]);
    proxy.expect_route("*", "{route: {cluster: invalid-backend-cluster}}");
}

#[test]
fn route_to_an_endpoint_with_an_invalid_address_returns_500() {
    let checkout = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let pipeline = Pipeline::new(&[GATEWAY, &service("shop", "cart", &[("cart-1", 80)]), &checkout]);
    pipeline
        .proxy("infra/edge")
        .expect_route("*", "{directResponse: {status: 500}, route: null}");
    let refused = "parents: [{conditions: [{}, {type: ResolvedRefs, status: 'False', reason: InvalidAddress}]}]";
    pipeline.expect_status("HTTPRoute", "shop/checkout", refused);
}

#[test]
fn route_to_an_external_name_service_returns_500() {
    let external = "
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec: {type: ExternalName, externalName: elsewhere.example.com, ports: [{port: 80}]}
";
    let checkout = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let pipeline = Pipeline::new(&[GATEWAY, external, &checkout]);
    pipeline
        .proxy("infra/edge")
        .expect_route("*", "{directResponse: {status: 500}, route: null}");
    pipeline.expect_status(
        "HTTPRoute",
        "shop/checkout",
        "
parents:
- conditions:
  - {type: Accepted, status: 'True'}
  - {type: ResolvedRefs, status: 'False', reason: UnsupportedValue}",
    );
}

#[test]
fn invalid_backend_returns_500_for_its_weighted_share() {
    let proxy = serve_route(
        "
  rules:
  - backendRefs:
    - {name: cart, port: 80, weight: 3}
    - {name: nowhere, port: 80, weight: 1}",
    );
    proxy.expect_route(
        "*",
        "
route:
  clusterNotFoundResponseCode: INTERNAL_SERVER_ERROR
  weightedClusters:
    clusters:
    - {name: invalid-backend-cluster, weight: 1}
    - {name: httproute/shop/checkout/rule/0/backend/0, weight: 3}",
    );
}
