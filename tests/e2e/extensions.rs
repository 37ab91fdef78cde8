//! Code of others in the way of requests, and changes to the finished configuration, with real requests.

use gateway_tests::client::get;
use gateway_tests::manifests::http_route;

use crate::{Serving, with_policy, with_settings};

const ROUTE: &str = "  rules: [{backendRefs: [{name: cart, port: 80}]}]";

/// An EnvoyExtensionPolicy on the HTTPRoute `shop/checkout`.
fn policy(asks: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyExtensionPolicy
metadata: {{name: code, namespace: shop}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}}]
  {asks}
"
    )
}

#[tokio::test]
async fn scripts_run_and_one_that_would_fail_closes_its_route() {
    let script =
        "lua: [{type: Inline, inline: 'function envoy_on_request(handle) handle:headers():add(\"x-lua\", \"1\") end'}]";
    let serving = Serving::route(ROUTE).await;
    serving.agent.write("policy.yaml", &[&policy(script)]);
    let ask = get("shop.example.com/");
    serving.until(&ask, |answer| answer.seen_header("x-lua").as_deref() == Some("1")).await;
    let broken = "lua: [{type: Inline, inline: 'function envoy_on_request(handle) handle:nothing() end'}]";
    serving.agent.write("policy.yaml", &[&policy(broken)]);
    assert_eq!(serving.until(&ask, |answer| answer.status != 200).await.status, 500);
}

#[tokio::test]
async fn a_patch_is_applied_and_one_that_fails_leaves_the_others() {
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
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    let answer = serving.ask(&get("shop.example.com/")).await;
    assert_eq!((answer.seen_header("x-good").as_deref(), answer.seen_header("x-bad")), (Some("1"), None));
    let programmed =
        |status| format!("ancestors: [{{conditions: [{{type: Accepted}}, {{type: Programmed, status: '{status}'}}]}}]");
    serving.agent.expect_status("EnvoyPatchPolicy", "infra/good", &programmed("True")).await;
    serving.agent.expect_status("EnvoyPatchPolicy", "infra/bad", &programmed("False")).await;
}

#[tokio::test]
async fn a_dynamic_module_runs_and_one_that_is_not_registered_closes_its_route() {
    let folder = tempfile::tempdir().unwrap();
    let (source, library) =
        (concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/dynamic_module.c"), folder.path().join("libmark.so"));
    assert!(
        std::process::Command::new("cc")
            .args(["-shared", "-fPIC", source, "-o"])
            .arg(&library)
            .status()
            .unwrap()
            .success()
    );
    let source = format!("{{type: Local, local: {{path: '{}'}}}}", library.display());
    let gateway = with_settings(&format!("dynamicModules: [{{name: mark, source: {source}}}]"));
    let with = |name| {
        with_policy("EnvoyExtensionPolicy", name, &format!("  dynamicModule: [{{name: {name}, filterName: stamp}}]"))
    };
    let serving =
        Serving::with_gateway(&gateway, &[&with("mark"), &with("other"), &http_route("checkout", ROUTE)]).await;
    assert_eq!(serving.ask(&get("mark.example.com/")).await.seen_header("x-module").as_deref(), Some("stamp"));
    assert_eq!(serving.ask(&get("shop.example.com/")).await.seen_header("x-module"), None);
    assert_eq!(get("other.example.com/").of(serving.port).await.unwrap().status, 500);
}
