//! Lua in numbered filters, Wasm modules from the proxy's files, shared VMs, and the backends that scripts call.

use gateway_tests::client::get;
use gateway_tests::manifests::http_route;
use gateway_xds::table::ResourceType::Listener;

use crate::{GatewayFixture, gateway_with_envoy_proxy, policy, route_with_policy};

const KIND: &str = "EnvoyExtensionPolicy";

/// A module that counts the responses of its VM in `x-count`, up to 9.
const COUNTER: &str = r#"(module
  (import "env" "proxy_add_header_map_value" (func $add (param i32 i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 16) "x-count")
  (data (i32.const 32) "0")
  (func (export "malloc") (param i32) (result i32) (i32.const 1024))
  (func (export "proxy_abi_version_0_2_1"))
  (func (export "proxy_on_context_create") (param i32 i32))
  (func (export "proxy_on_vm_start") (param i32 i32) (result i32) (i32.const 1))
  (func (export "proxy_on_configure") (param i32 i32) (result i32) (i32.const 1))
  (func (export "proxy_on_response_headers") (param i32 i32 i32) (result i32)
    (i32.store8 (i32.const 32) (i32.add (i32.load8_u (i32.const 32)) (i32.const 1)))
    (drop (call $add (i32.const 2) (i32.const 16) (i32.const 7) (i32.const 32) (i32.const 1)))
    (i32.const 0)))"#;

/// A script that puts the name of the backend that answers for the alias `helper` into `x-helper`.
const CALLER: &str = r#"  lua:
  - type: Inline
    inline: |
      function envoy_on_request(handle)
        local asked = {[":method"] = "GET", [":path"] = "/", [":authority"] = "helper"}
        local _, body = handle:httpCall(handle:route():metadata():get("helper"), asked, "", 5000)
        handle:headers():add("x-helper", string.find(body or "", "stock") and "stock" or "other")
      end"#;

fn route_with_lua_call(name: &str, service: &str) -> String {
    route_with_policy(
        KIND,
        name,
        &format!("{CALLER}\n  backends: [{{name: helper, backendRef: {{name: {service}, port: 80}}}}]"),
    )
}

async fn expect_call(fixture: &GatewayFixture, name: &str) {
    let request = get(&format!("{name}.example.com/"));
    fixture
        .wait_for_response(&request, |response| {
            response.status == 200 && response.seen_header("x-helper").as_deref() == Some("stock")
        })
        .await;
}

#[tokio::test]
async fn local_wasm_modules_share_a_vm_by_scope_and_lua_scripts_call_backends() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("counter.wasm");
    std::fs::write(&file, wat::parse_str(COUNTER).unwrap()).unwrap();
    let gateway = gateway_with_envoy_proxy(&format!(
        "ipFamily: PreferDualStack, wasmModules: [{{name: counter, source: {{local: {{path: '{}'}}}}}}]",
        file.display()
    ));
    let counting = |name, scope| {
        route_with_policy(
            KIND,
            name,
            &format!("  wasm: [{{name: counter, vmSharingScope: {scope}}}]"),
        )
    };
    let documents = [
        counting("one", "Namespace"),
        counting("two", "Namespace"),
        counting("alone", "Policy"),
        route_with_policy(KIND, "unlisted", "  wasm: [{name: other}]"),
        route_with_lua_call("calls", "stock"),
        route_with_lua_call("broken", "missing"),
    ];
    let fixture = GatewayFixture::with_gateway(&gateway, &documents.each_ref().map(String::as_str)).await;
    expect_call(&fixture, "calls").await;
    for (name, count) in [("one", "1"), ("two", "2"), ("alone", "1"), ("one", "3")] {
        let response = get(&format!("{name}.example.com/")).send(fixture.port).await.unwrap();
        assert_eq!(response.header("x-count"), Some(count), "{name}");
    }
    for name in ["unlisted", "broken"] {
        assert_eq!(
            get(&format!("{name}.example.com/"))
                .send(fixture.port)
                .await
                .unwrap()
                .status,
            500,
            "{name}"
        );
    }
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

#[tokio::test]
async fn behavior_1_10_shares_a_lua_script_and_keeps_the_listener_on_edits() {
    let script = |mark: &str| {
        let code = format!(
            "n = 0 function envoy_on_request(handle) os.getenv([[HOME]]) n = n + 1 handle:headers():add([[x-lua]], [[{mark}]] .. n) end"
        );
        policy(KIND, "both", &format!("  lua: [{{type: Inline, inline: '{code}'}}]"))
    };
    let route = http_route(
        "both",
        "  hostnames: [a.example.com, b.example.com]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]",
    );
    let gateway = gateway_with_envoy_proxy("lua: {strictValidation: {allowedEnvVars: [HOME]}}");
    let denied = "  lua: [{type: Inline, inline: 'function envoy_on_request(handle) os.getenv([[PATH]]) end'}]";
    // The route's policy has the script, and inherits the backend from the Gateway's.
    let parent = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyExtensionPolicy
metadata: {name: parent, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  backends: [{name: helper, backendRef: {name: stock, namespace: shop, port: 80}}]
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {name: extensions, namespace: shop}
spec:
  from: [{group: gateway.envoyproxy.io, kind: EnvoyExtensionPolicy, namespace: infra}]
  to: [{group: '', kind: Service}]";
    let inherits = route_with_policy(
        KIND,
        "inherits",
        &format!("{CALLER}\n  mergeType: JSONMerge\n  backends: []"),
    );
    let documents = [
        route.as_str(),
        parent,
        &inherits,
        &route_with_policy(KIND, "denied", denied),
    ];
    let fixture = GatewayFixture::configured("behavior: v1.10\n", &gateway, &documents).await;
    expect_call(&fixture, "inherits").await;
    assert_eq!(get("denied.example.com/").send(fixture.port).await.unwrap().status, 500);

    let listeners = || {
        fixture
            .agent
            .snapshots()
            .get("infra/edge")
            .unwrap()
            .table
            .of(Listener)
            .clone()
    };
    let before = listeners();
    for mark in ["first", "second"] {
        fixture.agent.write("policy.yaml", &[&script(mark)]);
        let is_first = |seen: String| seen == format!("{mark}1");
        fixture
            .wait_for_response(&get("a.example.com/"), |response| {
                response.seen_header("x-lua").is_some_and(is_first)
            })
            .await;
        let other = get("b.example.com/").send(fixture.port).await.unwrap();
        assert_eq!(other.seen_header("x-lua"), Some(format!("{mark}2")));
        assert_eq!(listeners(), before);
    }
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}
