//! `backendRefs[].weight`: shares of the requests.

use gateway_xds::table::ResourceType;

use crate::serve_route;

#[test]
fn backend_weights_become_locality_weights_of_one_cluster() {
    let proxy = serve_route(
        "
  rules:
  - backendRefs:
    - {name: cart, port: 80, weight: 9}
    - {name: stock, port: 80, weight: 1}",
    );
    let cluster = "httproute/shop/checkout/rule/0";
    proxy.expect_route("*", &format!("route: {{cluster: {cluster}}}"));
    assert_eq!(proxy.endpoints(cluster), ["10.0.0.1:8080", "10.0.0.2:8080"]);
    gateway_pipeline_tests::contains::assert_contains(
        proxy.resource(ResourceType::Endpoints, cluster),
        "
endpoints:
- {loadBalancingWeight: 9, locality: {region: httproute/shop/checkout/rule/0/backend/0}}
- {loadBalancingWeight: 1, locality: {region: httproute/shop/checkout/rule/0/backend/1}}",
    );
}

#[test]
fn backend_with_weight_zero_gets_no_endpoints() {
    let proxy = serve_route(
        "
  rules:
  - backendRefs:
    - {name: cart, port: 80}
    - {name: stock, port: 80, weight: 0}",
    );
    assert_eq!(proxy.endpoints("httproute/shop/checkout/rule/0"), ["10.0.0.1:8080"]);
}

#[test]
fn rule_with_only_zero_weights_returns_500() {
    let proxy = serve_route("  rules: [{backendRefs: [{name: cart, port: 80, weight: 0}]}]");
    proxy.expect_route("*", "{directResponse: {status: 500}, route: null}");
}
