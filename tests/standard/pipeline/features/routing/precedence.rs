//! Which of several routes that match is tried first: an exact path before a prefix, the longer path before the shorter,
//! then more headers, more query parameters, and at last the older Route.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::proxy_config_for;

use crate::serve_route;

#[test]
fn matches_are_ordered_by_specificity_not_by_position() {
    let proxy = serve_route(
        "
  rules:
  - matches:
    - path: {value: /}
    - path: {value: /a}
      queryParams: [{name: q, value: '1'}]
    - path: {value: /a}
      headers: [{name: h, value: '1'}]
    - path: {value: /a}
      headers: [{name: h, value: '1'}, {name: i, value: '2'}]
    - path: {value: /a/longer}
    - path: {type: Exact, value: /a}
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_routes(
        "*",
        "
- match: {path: /a}
- match: {pathSeparatedPrefix: /a/longer}
- match: {pathSeparatedPrefix: /a, headers: [{name: h}, {name: i}]}
- match: {pathSeparatedPrefix: /a, headers: [{name: h}]}
- match: {pathSeparatedPrefix: /a, queryParameters: [{name: q}]}
- match: {prefix: /}",
    );
}

#[test]
fn equal_matches_are_ordered_by_route_age_then_name() {
    let dated = |name: &str, created: &str| {
        http_route(name, "  rules: [{backendRefs: [{name: cart, port: 80}]}]").replace(
            &format!("{{name: {name}, namespace: shop}}"),
            &format!("{{name: {name}, namespace: shop, creationTimestamp: {created}}}"),
        )
    };
    let proxy = proxy_config_for(&[
        GATEWAY,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &dated("a-young", "2026-03-01T00:00:00Z"),
        &dated("c-old", "2026-01-01T00:00:00Z"),
        &dated("b-old", "2026-01-01T00:00:00Z"),
    ]);
    proxy.expect_routes(
        "*",
        "
- name: httproute/shop/b-old/rule/0/match/0/*
- name: httproute/shop/c-old/rule/0/match/0/*
- name: httproute/shop/a-young/rule/0/match/0/*",
    );
}
