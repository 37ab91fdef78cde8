//! `RequestMirror`: a copy of all or some requests goes to another backend.

use gateway_tests::agent::Agent;
use gateway_tests::manifests::{GATEWAY, http_route, service};

use crate::features::serve_route;

#[tokio::test]
async fn request_mirror_gets_its_own_cluster() {
    let proxy = serve_route(
        "
  rules:
  - filters: [{type: RequestMirror, requestMirror: {backendRef: {name: stock, port: 80}}}]
    backendRefs: [{name: cart, port: 80}]",
    )
    .await;
    let copy = "httproute/shop/checkout/rule/0-mirror-0";
    proxy.expect_route("*", &format!("route: {{requestMirrorPolicies: [{{cluster: {copy}}}]}}"));
    assert_eq!(proxy.endpoints(copy), ["10.0.0.2:8080"]);
}

#[tokio::test]
async fn mirror_percent_and_fraction_become_runtime_fractions() {
    let proxy = serve_route(
        "
  rules:
  - filters:
    - {type: RequestMirror, requestMirror: {percent: 20, backendRef: {name: stock, port: 80}}}
    - {type: RequestMirror, requestMirror: {fraction: {numerator: 1, denominator: 8}, backendRef: {name: cart, port: 80}}}
    backendRefs: [{name: cart, port: 80}]",
    )
    .await;
    proxy.expect_route(
        "*",
        "
route:
  requestMirrorPolicies:
  - {cluster: httproute/shop/checkout/rule/0-mirror-0, runtimeFraction: {defaultValue: {numerator: 200000, denominator: MILLION}}}
  - {cluster: httproute/shop/checkout/rule/0-mirror-1, runtimeFraction: {defaultValue: {numerator: 125000, denominator: MILLION}}}",
    );
}

#[tokio::test]
async fn mirror_without_endpoints_is_reported_and_the_route_keeps_serving() {
    let rules = "  rules:
  - filters: [{type: RequestMirror, requestMirror: {backendRef: {name: stock, port: 80}}}]
    backendRefs: [{name: cart, port: 80}]";
    let (cart, stock) = (service("shop", "cart", &[("10.0.0.1", 8080)]), service("shop", "stock", &[]));
    let agent = Agent::start(&[GATEWAY, &cart, &stock, &http_route("checkout", rules)]).await;
    let status = "parents: [{conditions: [{reason: Accepted}, {reason: ResolvedRefs}, {reason: EndpointsNotFound}]}]";
    agent.expect_status("HTTPRoute", "shop/checkout", status).await;
    agent.proxy("infra/edge").await.expect_route("*", "route: {cluster: httproute/shop/checkout/rule/0}");
}
