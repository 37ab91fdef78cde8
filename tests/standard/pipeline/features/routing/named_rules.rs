//! `rules[].name` appears in the metadata of the Envoy route.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;

#[test]
fn rule_name_is_in_the_envoy_route_metadata() {
    let route = http_route(
        "checkout",
        "  rules: [{name: pay, backendRefs: [{name: cart, port: 80}]}]",
    );
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let pipeline = Pipeline::with_config(
        "runtimeFlags: {enabled: [AlwaysSendMetadata]}",
        &[GATEWAY, &cart, &route],
    );
    pipeline.proxy("infra/edge").expect_route(
        "*",
        "
metadata:
  filterMetadata:
    envoy-gateway: {resources: [{kind: HTTPRoute, namespace: shop, name: checkout, sectionName: pay}]}",
    );
}
