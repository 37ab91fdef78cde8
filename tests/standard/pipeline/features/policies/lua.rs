//! Lua: what a proxy is sent doesn't grow with routes times script, and a script needs an Envoy with its methods.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_pipeline_tests::samples::security_policy::{OPEN, V1_9, manifests};
use gateway_pipeline_tests::translated::translated;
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

#[test]
fn script_that_calls_a_method_which_its_envoy_lacks_fails_closed() {
    for (envoy, body, is_closed) in [
        ("1.39.6", "handle:requestHeaders()", true),
        ("1.40.2", "handle:requestHeaders()", false),
        (
            "1.39.6",
            "if handle.requestHeaders then handle:requestHeaders() end",
            false,
        ),
        ("1.39.6", "local requestHeaders = handle:headers()", false),
    ] {
        let policy = format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyExtensionPolicy
metadata: {{name: script, namespace: shop}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}}]
  lua: [{{type: Inline, inline: 'function envoy_on_response(handle) {body} end'}}]"
        );
        let base = manifests(
            &format!("{V1_9}\nextensionApis: {{enableLua: true}}"),
            envoy,
            OPEN,
            OPEN,
        );
        let translated = translated(&format!("{base}\n---\n{policy}"));
        let problems = translated.problems("EnvoyExtensionPolicy", "script");
        assert_eq!(problems.contains("needs Envoy 1.40"), is_closed, "{body}: {problems}");
        assert_eq!(translated.responses(), [is_closed.then_some(500)], "{body}: {problems}");
    }
}
