//! Code of others in the way of requests, and changes to the finished configuration, with real requests.

use gateway_tests::client::get;
use gateway_tests::manifests::http_route;

use crate::{GatewayFixture, gateway_with_envoy_proxy, route_with_policy};

const ROUTE: &str = "  rules: [{backendRefs: [{name: cart, port: 80}]}]";

/// An EnvoyExtensionPolicy on the HTTPRoute `shop/checkout`.
fn extension_policy(spec: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyExtensionPolicy
metadata: {{name: code, namespace: shop}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}}]
  {spec}
"
    )
}

#[tokio::test]
async fn valid_lua_script_runs_and_an_invalid_one_fails_closed() {
    let script =
        "lua: [{type: Inline, inline: 'function envoy_on_request(handle) handle:headers():add(\"x-lua\", \"1\") end'}]";
    let fixture = GatewayFixture::with_route(ROUTE).await;
    fixture.agent.write("policy.yaml", &[&extension_policy(script)]);
    let request = get("shop.example.com/");
    fixture
        .wait_for_response(&request, |response| {
            response.seen_header("x-lua").as_deref() == Some("1")
        })
        .await;
    let broken = "lua: [{type: Inline, inline: 'function envoy_on_request(handle) handle:nothing() end'}]";
    fixture.agent.write("policy.yaml", &[&extension_policy(broken)]);
    assert_eq!(
        fixture
            .wait_for_response(&request, |response| response.status != 200)
            .await
            .status,
        500
    );
}

#[tokio::test]
async fn failing_envoy_patch_policy_does_not_block_a_valid_one() {
    let patch = |name: &str, path: &str| {
        format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {{name: {name}, namespace: infra}}
spec:
  type: JSONPatch
  targetRef: {{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}
  jsonPatches:
  - type: type.googleapis.com/envoy.config.route.v3.RouteConfiguration
    name: infra/edge/http
    operation:
      op: add
      path: {path}
      value: [{{header: {{key: x-{name}, value: '1'}}}}]
"
        )
    };
    let documents = [
        http_route("checkout", ROUTE),
        patch("good", "/request_headers_to_add"),
        patch("bad", "/virtual_hosts/0/there_is_no_such_field"),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    let response = fixture.wait_for_success(&get("shop.example.com/")).await;
    assert_eq!(
        (response.seen_header("x-good").as_deref(), response.seen_header("x-bad")),
        (Some("1"), None)
    );
    let programmed =
        |status| format!("ancestors: [{{conditions: [{{type: Accepted}}, {{type: Programmed, status: '{status}'}}]}}]");
    fixture
        .agent
        .expect_status("EnvoyPatchPolicy", "infra/good", &programmed("True"))
        .await;
    fixture
        .agent
        .expect_status("EnvoyPatchPolicy", "infra/bad", &programmed("False"))
        .await;
}

#[tokio::test]
async fn registered_dynamic_module_runs_and_an_unregistered_one_fails_closed() {
    let folder = tempfile::tempdir().unwrap();
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/standard/e2e/dynamic_module.c");
    let library = folder.path().join("libmark.so");
    assert!(
        std::process::Command::new("cc")
            .args(["-shared", "-fPIC", source, "-o"])
            .arg(&library)
            .status()
            .unwrap()
            .success()
    );
    let source = format!("{{type: Local, local: {{path: '{}'}}}}", library.display());
    let gateway = gateway_with_envoy_proxy(&format!("dynamicModules: [{{name: mark, source: {source}}}]"));
    let with = |name| {
        route_with_policy(
            "EnvoyExtensionPolicy",
            name,
            &format!("  dynamicModule: [{{name: {name}, filterName: stamp}}]"),
        )
    };
    let fixture = GatewayFixture::with_gateway(
        &gateway,
        &[&with("mark"), &with("other"), &http_route("checkout", ROUTE)],
    )
    .await;
    assert_eq!(
        fixture
            .wait_for_success(&get("mark.example.com/"))
            .await
            .seen_header("x-module")
            .as_deref(),
        Some("stamp")
    );
    assert_eq!(
        fixture
            .wait_for_success(&get("shop.example.com/"))
            .await
            .seen_header("x-module"),
        None
    );
    assert_eq!(get("other.example.com/").send(fixture.port).await.unwrap().status, 500);
}
