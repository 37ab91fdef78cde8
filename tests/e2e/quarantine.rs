//! An object that only Envoy can refuse is held back, and everything else on its port goes on changing.

use std::time::{Duration, Instant};

use gateway_tests::backend::Backend;
use gateway_tests::client::get;
use gateway_tests::envoy::{self, free_port};
use gateway_tests::host::Host;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::wait;

use crate::Serving;

/// So many routes share the port.
const ROUTES: usize = 200;

/// All routes, whose answers say which `version` this is.
fn routes(version: &str) -> String {
    let route = |number| {
        let filter = format!(
            "{{type: ResponseHeaderModifier, responseHeaderModifier: {{set: [{{name: x-version, value: {version}}}]}}}}"
        );
        let rule = format!("{{filters: [{filter}], backendRefs: [{{name: cart, port: 80}}]}}");
        http_route(&format!("r{number}"), &format!("  hostnames: [r{number}.example.com]\n  rules: [{rule}]"))
    };
    (0..ROUTES).map(route).collect::<Vec<_>>().join("---\n")
}

/// A patch that adds a virtual host for these domains.
pub(crate) fn patch(domain: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {{name: by-hand, namespace: infra}}
spec:
  type: JSONPatch
  targetRef: {{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}
  jsonPatches:
  - type: type.googleapis.com/envoy.config.route.v3.RouteConfiguration
    name: infra/edge/http
    operation:
      op: add
      path: /virtual_hosts/-
      value:
        name: by-hand
        domains: [{domain}]
        routes: [{{match: {{prefix: /}}, direct_response: {{status: 418}}}}]
"
    )
}

#[tokio::test]
async fn the_others_change_within_a_second() {
    let serving = Serving::start(&[]).await;
    serving.agent.write("routes.yaml", &[&routes("a")]);
    let ask = get("r7.example.com/");
    serving.ask(&ask).await;
    let before = serving.agent.status("HTTPRoute", "shop/r7");

    // Envoy refuses a whole configuration in which a domain stands twice.
    serving.agent.write("patch.yaml", &[&patch("r7.example.com")]);
    let refused = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: Invalid}]}]";
    serving.agent.expect_status("EnvoyPatchPolicy", "infra/by-hand", refused).await;
    let message = serving.agent.status("EnvoyPatchPolicy", "infra/by-hand").to_string();
    assert!(message.contains("rejected by Envoy: ") && message.contains("r7.example.com"), "{message}");

    let changed = Instant::now();
    serving.agent.write("routes.yaml", &[&routes("b")]);
    serving.until(&ask, |answer| answer.header("x-version") == Some("b")).await;
    let took = changed.elapsed();
    assert!(took < Duration::from_secs(2), "it took {took:?}");
    wait::until("the end of the rejection", async || match serving.rejections().as_slice() {
        [] => Ok(()),
        all => Err(all.to_vec()),
    })
    .await;
    assert_eq!(serving.agent.status("HTTPRoute", "shop/r7"), before, "nobody else hears of it");

    // Among others that come with it, it is found, too.
    let new = |number| {
        http_route(
            &format!("n{number}"),
            &format!("  hostnames: [n{number}.example.com]\n  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]"),
        )
    };
    let together: Vec<String> = (0..5).map(new).chain([patch("r8.example.com")]).collect();
    let all: Vec<&str> = together.iter().map(String::as_str).collect();
    serving.agent.remove("patch.yaml");
    serving.agent.write("together.yaml", &all);
    for number in 0..5 {
        let answer = serving.until(&get(&format!("n{number}.example.com/")), |answer| answer.status != 404).await;
        assert_eq!(answer.status, 200);
    }
    serving.agent.expect_status("EnvoyPatchPolicy", "infra/by-hand", refused).await;
    serving.agent.remove("together.yaml");

    // It is tried again once somebody changes it.
    serving.agent.write("patch.yaml", &[&patch("by-hand.example.com")]);
    assert_eq!(serving.until(&get("by-hand.example.com/"), |answer| answer.status != 404).await.status, 418);
}

/// Until somebody changes it, whoever restarts the agent gets the port as it was, and everything else goes on changing.
#[tokio::test]
async fn an_agent_that_starts_again_knows_what_was_refused() {
    let program = envoy::binary();
    let cart = Backend::start("cart").await;
    let port = free_port();
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {port}"));
    let agent = env!("CARGO_BIN_EXE_agent_under_test");
    let mut host = Host::start(agent, &program, &[&gateway, &service("shop", "cart", &[("127.0.0.1", cart.port)])]);
    let ask = get("r7.example.com/");
    let serves = async |host: &Host, version: &str| {
        ask.until(port, |answer| answer.header("x-version") == Some(version), || host.log()).await;
    };
    let refused = async |host: &Host| {
        wait::until("the refusal", async || {
            let report =
                host.explain("EnvoyPatchPolicy", "infra", "by-hand").await.map_err(|error| format!("{error:#}"))?;
            if report.to_string().contains("rejected by Envoy: ") { Ok(()) } else { Err(report.to_string()) }
        })
        .await;
    };
    host.write("routes.yaml", &[&routes("a")]);
    serves(&host, "a").await;
    host.write("patch.yaml", &[&patch("r7.example.com")]);
    refused(&host).await;

    host.kill_agent();
    host.write("routes.yaml", &[&routes("b")]);
    host.start_agent();
    serves(&host, "b").await;
    refused(&host).await;

    host.write("patch.yaml", &[&patch("by-hand.example.com")]);
    get("by-hand.example.com/").until(port, |answer| answer.status == 418, || host.log()).await;

    // What was written while no agent ran is told from what was there before.
    host.kill_agent();
    host.write("routes.yaml", &[&routes("c")]);
    host.write("patch.yaml", &[&patch("r8.example.com")]);
    host.start_agent();
    serves(&host, "c").await;
    refused(&host).await;
}
