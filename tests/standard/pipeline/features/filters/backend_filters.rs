//! `backendRefs[].filters`: filters for the requests that go to one of several backends.

use crate::serve_route;

#[test]
fn backend_ref_filter_gives_each_backend_its_own_cluster() {
    let proxy = serve_route(
        "
  rules:
  - backendRefs:
    - name: cart
      port: 80
      weight: 3
      filters:
      - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-variant, value: new}]}}
    - {name: stock, port: 80, weight: 1}",
    );
    proxy.expect_route(
        "*",
        "
route:
  weightedClusters:
    clusters:
    - name: httproute/shop/checkout/rule/0/backend/0
      weight: 3
      requestHeadersToAdd: [{header: {key: x-variant, value: new}, appendAction: OVERWRITE_IF_EXISTS_OR_ADD}]
    - {name: httproute/shop/checkout/rule/0/backend/1, weight: 1}",
    );
    assert_eq!(
        proxy.endpoints("httproute/shop/checkout/rule/0/backend/0"),
        ["10.0.0.1:8080"]
    );
    assert_eq!(
        proxy.endpoints("httproute/shop/checkout/rule/0/backend/1"),
        ["10.0.0.2:8080"]
    );
}
