//! `RequestMirror`: a copy of all or some requests goes to another backend.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;

use crate::serve_route;

#[test]
fn request_mirror_gets_its_own_cluster() {
    let proxy = serve_route(
        "
  rules:
  - filters: [{type: RequestMirror, requestMirror: {backendRef: {name: stock, port: 80}}}]
    backendRefs: [{name: cart, port: 80}]",
    );
    let copy = "httproute/shop/checkout/rule/0-mirror-0";
    proxy.expect_route("*", &format!("route: {{requestMirrorPolicies: [{{cluster: {copy}}}]}}"));
    assert_eq!(proxy.endpoints(copy), ["10.0.0.2:8080"]);
}

#[test]
fn mirror_percent_and_fraction_become_runtime_fractions() {
    let proxy = serve_route(
        "
  rules:
  - filters:
    - {type: RequestMirror, requestMirror: {percent: 20, backendRef: {name: stock, port: 80}}}
    - {type: RequestMirror, requestMirror: {fraction: {numerator: 1, denominator: 8}, backendRef: {name: cart, port: 80}}}
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route(
        "*",
        "
route:
  requestMirrorPolicies:
  - {cluster: httproute/shop/checkout/rule/0-mirror-0, runtimeFraction: {defaultValue: {numerator: 200000, denominator: MILLION}}}
  - {cluster: httproute/shop/checkout/rule/0-mirror-1, runtimeFraction: {defaultValue: {numerator: 125000, denominator: MILLION}}}",
    );
}

#[test]
fn mirror_without_endpoints_is_reported_and_the_route_keeps_serving() {
    let rules = "  rules:
  - filters: [{type: RequestMirror, requestMirror: {backendRef: {name: stock, port: 80}}}]
    backendRefs: [{name: cart, port: 80}]";
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let stock = service("shop", "stock", &[]);
    let pipeline = Pipeline::new(&[GATEWAY, &cart, &stock, &http_route("checkout", rules)]);
    let status = "parents: [{conditions: [{reason: Accepted}, {reason: ResolvedRefs}, {reason: EndpointsNotFound}]}]";
    pipeline.expect_status("HTTPRoute", "shop/checkout", status);
    pipeline
        .proxy("infra/edge")
        .expect_route("*", "route: {cluster: httproute/shop/checkout/rule/0}");
}
