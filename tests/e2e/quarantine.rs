//! An object that causes a NACK is quarantined, and the other routes on its port still get updates.

use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::envoy;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::ports;
use gateway_tests::wait;

use crate::GatewayFixture;

/// So many routes share the port.
const ROUTES: usize = 200;

/// All routes, whose answers say which `version` this is.
fn routes(version: &str) -> String {
    let route = |number| {
        let filter = format!(
            "{{type: ResponseHeaderModifier, responseHeaderModifier: {{set: [{{name: x-version, value: {version}}}]}}}}"
        );
        let rule = format!("{{filters: [{filter}], backendRefs: [{{name: cart, port: 80}}]}}");
        http_route(
            &format!("r{number}"),
            &format!("  hostnames: [r{number}.example.com]\n  rules: [{rule}]"),
        )
    };
    (0..ROUTES).map(route).collect::<Vec<_>>().join("---\n")
}

/// A patch that adds a virtual host for these domains.
pub(crate) fn virtual_host_patch(domain: &str) -> String {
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
async fn nacked_patch_is_quarantined_and_other_routes_keep_updating() {
    let fixture = GatewayFixture::start(&[]).await;
    fixture.agent.write("routes.yaml", &[&routes("a")]);
    let request = get("r7.example.com/");
    fixture.wait_for_success(&request).await;
    let before = fixture.agent.status("HTTPRoute", "shop/r7");

    // Envoy rejects a route configuration that has a domain twice.
    fixture
        .agent
        .write("patch.yaml", &[&virtual_host_patch("r7.example.com")]);
    let refused = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: Invalid}]}]";
    fixture
        .agent
        .expect_status("EnvoyPatchPolicy", "infra/by-hand", refused)
        .await;
    let message = fixture.agent.status("EnvoyPatchPolicy", "infra/by-hand").to_string();
    assert!(
        message.contains("rejected by Envoy: ") && message.contains("r7.example.com"),
        "{message}"
    );

    fixture.agent.write("routes.yaml", &[&routes("b")]);
    fixture
        .wait_for_response(&request, |response| response.header("x-version") == Some("b"))
        .await;
    wait::until("the end of the rejection", async || match fixture.nacks().as_slice() {
        [] => Ok(()),
        all => Err(all.to_vec()),
    })
    .await;
    fixture
        .agent
        .expect_status("EnvoyPatchPolicy", "infra/by-hand", refused)
        .await;
    assert_eq!(
        fixture.agent.status("HTTPRoute", "shop/r7"),
        before,
        "the status of another route is unchanged"
    );

    // Among others that come with it, it is found, too.
    let new = |number| {
        http_route(
            &format!("n{number}"),
            &format!("  hostnames: [n{number}.example.com]\n  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]"),
        )
    };
    let together: Vec<String> = (0..5).map(new).chain([virtual_host_patch("r8.example.com")]).collect();
    let all: Vec<&str> = together.iter().map(String::as_str).collect();
    fixture.agent.remove("patch.yaml");
    fixture.agent.write("together.yaml", &all);
    for number in 0..5 {
        let response = fixture
            .wait_for_response(&get(&format!("n{number}.example.com/")), |response| {
                response.status != 404
            })
            .await;
        assert_eq!(response.status, 200);
    }
    fixture
        .agent
        .expect_status("EnvoyPatchPolicy", "infra/by-hand", refused)
        .await;
    fixture.agent.remove("together.yaml");

    // A change of the object ends its quarantine.
    fixture
        .agent
        .write("patch.yaml", &[&virtual_host_patch("by-hand.example.com")]);
    assert_eq!(
        fixture
            .wait_for_response(&get("by-hand.example.com/"), |response| response.status != 404)
            .await
            .status,
        418
    );
}

/// A restarted agent keeps the object in quarantine until it changes, and updates the other routes.
#[tokio::test]
async fn quarantine_survives_an_agent_restart() {
    let program = envoy::binary();
    let cart = EchoBackend::start("cart").await;
    let port = ports::HTTP;
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {port}"));
    let agent = env!("CARGO_BIN_EXE_agent_under_test");
    let mut host = StandaloneAgent::start(
        agent,
        &program,
        &[&gateway, &service("shop", "cart", &[("127.0.0.1", cart.port)])],
    );
    let request = get("r7.example.com/");
    let serves = async |host: &StandaloneAgent, version: &str| {
        request
            .send_until(
                port,
                |response| response.header("x-version") == Some(version),
                || host.log(),
            )
            .await;
    };
    let refused = async |host: &StandaloneAgent| {
        wait::until("the refusal", async || {
            let report = host
                .explain("EnvoyPatchPolicy", "infra", "by-hand")
                .await
                .map_err(|error| format!("{error:#}"))?;
            if report.to_string().contains("rejected by Envoy: ") {
                Ok(())
            } else {
                Err(report.to_string())
            }
        })
        .await;
    };
    host.write("routes.yaml", &[&routes("a")]);
    serves(&host, "a").await;
    host.write("patch.yaml", &[&virtual_host_patch("r7.example.com")]);
    refused(&host).await;

    host.kill_agent();
    host.write("routes.yaml", &[&routes("b")]);
    host.start_agent();
    serves(&host, "b").await;
    refused(&host).await;

    host.write("patch.yaml", &[&virtual_host_patch("by-hand.example.com")]);
    get("by-hand.example.com/")
        .send_until(port, |response| response.status == 418, || host.log())
        .await;

    // The agent also finds a rejected object that was written while it was down.
    host.kill_agent();
    host.write("routes.yaml", &[&routes("c")]);
    host.write("patch.yaml", &[&virtual_host_patch("r8.example.com")]);
    host.start_agent();
    serves(&host, "c").await;
    refused(&host).await;
}

#[tokio::test]
async fn contrib_filter_that_envoy_lacks_is_quarantined_and_its_gateway_and_route_say_so() {
    let route = http_route("web", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let fixture = GatewayFixture::start(&[&route]).await;
    fixture.wait_for_success(&get("web.example.com/")).await;

    let patch = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {name: languages, namespace: infra}
spec:
  type: JSONPatch
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  jsonPatches:
  - type: type.googleapis.com/envoy.config.listener.v3.Listener
    name: infra/edge/http
    operation:
      op: add
      path: /default_filter_chain/filters/0/typed_config/http_filters/0
      value:
        name: languages
        typed_config:
          '@type': type.googleapis.com/envoy.extensions.filters.http.language.v3alpha.Language
          default_language: en
          supported_languages: [en]
";
    fixture.agent.write("patch.yaml", &[patch]);
    let refused = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: Invalid}]}]";
    fixture
        .agent
        .expect_status("EnvoyPatchPolicy", "infra/languages", refused)
        .await;
    let status = fixture.agent.status("EnvoyPatchPolicy", "infra/languages").to_string();
    assert!(status.contains("rejected by Envoy: "), "{status}");
    for (kind, namespace, name) in [("Gateway", "infra", "edge"), ("HTTPRoute", "shop", "web")] {
        let report = fixture.agent.explain(kind, namespace, name).await.to_string();
        assert!(report.contains("EGX-3104"), "{report}");
    }
}
