//! `rules[].name` appears in the metadata of the Envoy route.

use crate::serve_route;

#[test]
fn rule_name_is_in_the_envoy_route_metadata() {
    let proxy = serve_route(
        "
  rules:
  - name: pay
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route(
        "*",
        "
metadata:
  filterMetadata:
    envoy-gateway: {resources: [{kind: HTTPRoute, namespace: shop, name: checkout, sectionName: pay}]}",
    );
}
