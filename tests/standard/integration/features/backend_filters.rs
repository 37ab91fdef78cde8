//! What `explain` reports about the filters of a backendRef.

use gateway_tests::manifests::{GATEWAY, file, http_route, service};

use crate::features::offline::plugin_output;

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
        let objects = file(&[
            GATEWAY,
            &service("shop", "cart", &[("10.0.0.1", 8080)]),
            &route,
            hashing,
        ]);
        let (_, text) = plugin_output(&["explain", "httproute/home", "-n", "shop"], &objects);
        assert_eq!(text.contains("EGX-2220"), is_reported, "{text}");
    }
}
