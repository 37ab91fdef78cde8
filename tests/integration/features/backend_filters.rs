//! `backendRefs[].filters`: filters for the requests that go to one of several backends.

use gateway_tests::manifests::{GATEWAY, file, http_route, service};

use crate::features::offline::plugin_output;
use crate::features::serve_route;

#[tokio::test]
async fn backend_ref_filter_gives_each_backend_its_own_cluster() {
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
    )
    .await;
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
    assert_eq!(proxy.endpoints("httproute/shop/checkout/rule/0/backend/0"), ["10.0.0.1:8080"]);
    assert_eq!(proxy.endpoints("httproute/shop/checkout/rule/0/backend/1"), ["10.0.0.2:8080"]);
}

#[test]
fn consistent_hash_with_different_backend_path_rewrites_is_reported() {
    let hashing = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: hash, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: home}]
  loadBalancer: {type: ConsistentHash, consistentHash: {type: SourceIP}}";
    let rewrite = "{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /v2}}}";
    for (second, is_reported) in [("", true), (rewrite, false)] {
        let backends =
            format!("{{name: cart, port: 80, filters: [{rewrite}]}}, {{name: cart, port: 80, filters: [{second}]}}");
        let route = http_route("home", &format!("  rules: [{{backendRefs: [{backends}]}}]"));
        let objects = file(&[GATEWAY, &service("shop", "cart", &[("10.0.0.1", 8080)]), &route, hashing]);
        let (_, text) = plugin_output(&["explain", "httproute/home", "-n", "shop"], &objects);
        assert_eq!(text.contains("EGX-2220"), is_reported, "{text}");
    }
}
