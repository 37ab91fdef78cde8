//! Lua: what a proxy is sent doesn't grow with routes times script.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_xds::table::ResourceType::{Listener, Route};

#[test]
fn gateway_lua_script_is_sent_once_for_all_routes() {
    let comment = "x".repeat(20 * 1024);
    let policy = format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyExtensionPolicy
metadata: {{name: script, namespace: infra}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}]
  lua: [{{type: Inline, inline: 'function envoy_on_request(handle) end -- {comment}'}}]"
    );
    let rules = "  rules: [{backendRefs: [{name: cart, port: 80}]}]";
    let route = |number: usize| {
        http_route(
            &format!("r{number}"),
            &format!("  hostnames: [r{number}.example]\n{rules}"),
        )
    };
    let routes: Vec<String> = (0..100).map(route).collect();
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let pipeline = Pipeline::new(&[GATEWAY, &cart, &policy, &routes.join("---")]);
    let proxy = pipeline.proxy("infra/edge");
    let sent = proxy.text(Listener) + &proxy.text(Route);
    assert_eq!(sent.matches(comment.as_str()).count(), 1);
    assert_eq!(
        sent.matches("envoy.filters.http.lua/").count(),
        1 + routes.len(),
        "each route turns it on"
    );
}
