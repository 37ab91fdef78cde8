//! `http10.useDefaultHost` on a listener without a hostname.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_xds::table::ResourceType::Listener;

const POLICY: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: old, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  http1: {http10: {useDefaultHost: true}}
";

#[test]
fn http10_default_host_is_set_only_while_routes_have_one_hostname() {
    let route = |name: &str, hostname: &str| {
        http_route(
            name,
            &format!("  hostnames: ['{hostname}']\n  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]"),
        )
    };
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let mut pipeline = Pipeline::new(&[
        GATEWAY,
        POLICY,
        &cart,
        &route("a", "a.example.com"),
        &route("any", "*.example.com"),
    ]);
    let has_host = |pipeline: &Pipeline| {
        pipeline
            .proxy("infra/edge")
            .text(Listener)
            .contains(r#""defaultHostForHttp10":"a.example.com""#)
    };
    let status = |accepted: &str| format!("ancestors: [{{conditions: [{{type: Accepted, status: '{accepted}'}}]}}]");
    assert!(has_host(&pipeline));
    pipeline.expect_status("ClientTrafficPolicy", "infra/old", &status("True"));
    pipeline.write("second.yaml", &[&route("b", "b.example.com")]);
    assert!(!has_host(&pipeline));
    pipeline.expect_status("ClientTrafficPolicy", "infra/old", &status("False"));
    pipeline.write("second.yaml", &[&route("b", "a.example.com")]);
    assert!(has_host(&pipeline));
    pipeline.expect_status("ClientTrafficPolicy", "infra/old", &status("True"));
}
