//! Two rules with the same match: the first is served, and the other is reported as shadowed.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;

#[test]
fn equal_matches_keep_their_order_and_the_shadowed_route_is_reported() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let route = |name: &str| {
        http_route(
            name,
            "  rules: [{matches: [{path: {value: /same}}], backendRefs: [{name: cart, port: 80}]}]",
        )
    };
    let pipeline = Pipeline::new(&[GATEWAY, &cart, &route("first"), &route("second")]);
    pipeline.proxy("infra/edge").expect_routes(
        "*",
        "
- {name: httproute/shop/first/rule/0/match/0/*, match: {pathSeparatedPrefix: /same}}
- {name: httproute/shop/second/rule/0/match/0/*, match: {pathSeparatedPrefix: /same}}",
    );
    let status = pipeline.status("HTTPRoute", "shop/second").to_string();
    assert!(
        status.contains("RouteRulesOverlap") && status.contains("shop/first"),
        "{status}"
    );
}
