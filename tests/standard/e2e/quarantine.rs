//! An object that causes a NACK is quarantined, and the other routes on its port still get updates.

use std::time::{Duration, Instant};

use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, config_map, secret};
use gateway_tests::client::get;
use gateway_tests::envoy;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::load::Load;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::ports;
use gateway_tests::wait;

use crate::tenants::unreadable;
use crate::{GatewayFixture, policy};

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

    // Until the agent has saved the ACK, the next agent takes the patch for a new one, which wins against an edited Route.
    wait::until("the saved patch", async || {
        let saved = std::fs::read_to_string(host.state().join("accepted-patches.json")).unwrap_or_default();
        if saved.contains("by-hand.example.com") {
            Ok(())
        } else {
            Err(saved)
        }
    })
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

/// Passes the agent's validation, whose sandbox has no `loadstring`.
const REJECTED_SCRIPT: &str = "if loadstring then error('typo') end function envoy_on_request(handle) end";

fn simple_route(name: &str) -> String {
    let spec = format!("  hostnames: [{name}.example.com]\n  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]");
    http_route(name, &spec)
}

/// A policy that gives the Route `lab` the `script`, from a ConfigMap.
fn lua_policy(script: &str) -> String {
    let lua = "  lua: [{type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: script}}]";
    format!(
        "{}---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: script, namespace: shop}}\ndata: {{lua: \"{script}\"}}",
        policy("EnvoyExtensionPolicy", "lab", lua)
    )
}

async fn expect_lab(fixture: &GatewayFixture, status: u16) {
    let request = get("lab.example.com/");
    fixture
        .wait_for_response(&request, |response| response.status == status)
        .await;
}

/// The agent has no earlier configuration to compare with.
#[tokio::test]
async fn first_response_of_a_proxy_that_starts_with_a_rejected_policy_is_right() {
    let fixture =
        GatewayFixture::start(&[&simple_route("web"), &simple_route("lab"), &lua_policy(REJECTED_SCRIPT)]).await;
    let first = wait::until("a response", async || get("web.example.com/").send(fixture.port).await).await;
    assert_eq!(first.status, 200);
    assert_eq!(get("lab.example.com/").send(fixture.port).await.unwrap().status, 500);
}

#[tokio::test]
async fn old_listener_serves_until_the_routes_of_the_new_one_are_accepted() {
    let fixture = GatewayFixture::start(&[&simple_route("web"), &simple_route("lab")]).await;
    expect_lab(&fixture, 200).await;

    let client_settings = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: edge, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  headers: {earlyRequestHeaders: {set: [{name: x-edge, value: new}]}}";
    let load = Load::start(1, fixture.port, &get("web.example.com/"));
    fixture
        .agent
        .write("change.yaml", &[client_settings, &lua_policy(REJECTED_SCRIPT)]);
    expect_lab(&fixture, 500).await;
    let result = load.stop().await;
    assert!(result.total() > 0);
    assert_eq!(result.failed, [""; 0]);
}

#[tokio::test]
async fn policy_is_blamed_although_only_its_route_is_new_and_is_released_when_its_config_map_changes() {
    let fixture = GatewayFixture::start(&[&simple_route("web")]).await;
    fixture.agent.write("lua.yaml", &[&lua_policy(REJECTED_SCRIPT)]);
    fixture.wait_for_success(&get("web.example.com/")).await;

    fixture.agent.write("lab.yaml", &[&simple_route("lab")]);
    expect_lab(&fixture, 500).await;
    let refused = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: Invalid}]}]";
    fixture
        .agent
        .expect_status("EnvoyExtensionPolicy", "shop/lab", refused)
        .await;
    assert_eq!(quarantined_kinds(&fixture), ["EnvoyExtensionPolicy"]);

    let corrected = lua_policy("function envoy_on_request(handle) end");
    fixture.agent.write("lua.yaml", &[&corrected]);
    expect_lab(&fixture, 200).await;
}

#[tokio::test]
async fn rejected_rule_is_closed_and_the_other_rule_of_its_route_serves() {
    let header = "{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-a, value: '%CEL(Typo{})%'}]}}";
    let backends = "backendRefs: [{name: cart, port: 80}]";
    let rules = format!("[{{{backends}}}, {{matches: [{{path: {{value: /bad}}}}], filters: [{header}], {backends}}}]");
    let fixture = GatewayFixture::with_route(&format!("  rules: {rules}")).await;
    fixture
        .wait_for_response(&get("lab.example.com/bad"), |response| response.status == 500)
        .await;
    assert_eq!(get("lab.example.com/").send(fixture.port).await.unwrap().status, 200);
}

#[tokio::test]
async fn new_route_loses_against_a_serving_patch_and_is_released_when_the_patch_goes() {
    let fixture = GatewayFixture::start(&[&simple_route("web")]).await;
    fixture
        .agent
        .write("patch.yaml", &[&virtual_host_patch("lab.example.com")]);
    expect_lab(&fixture, 418).await;

    fixture
        .agent
        .write("lab.yaml", &[&simple_route("lab"), &simple_route("den")]);
    fixture.wait_for_success(&get("den.example.com/")).await;
    assert_eq!(get("lab.example.com/").send(fixture.port).await.unwrap().status, 418);
    let refused = "parents: [{conditions: [{type: Accepted, status: 'False'}, {}]}]";
    fixture.agent.expect_status("HTTPRoute", "shop/lab", refused).await;

    fixture.agent.remove("patch.yaml");
    expect_lab(&fixture, 200).await;
}

#[tokio::test]
async fn new_patch_loses_against_a_serving_route_and_is_released_when_the_route_goes() {
    let fixture = GatewayFixture::start(&[&simple_route("web")]).await;
    fixture.agent.write("lab.yaml", &[&simple_route("lab")]);
    expect_lab(&fixture, 200).await;

    fixture
        .agent
        .write("patch.yaml", &[&virtual_host_patch("lab.example.com")]);
    let refused = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: Invalid}]}]";
    fixture
        .agent
        .expect_status("EnvoyPatchPolicy", "infra/by-hand", refused)
        .await;
    assert_eq!(get("lab.example.com/").send(fixture.port).await.unwrap().status, 200);

    fixture.agent.remove("lab.yaml");
    expect_lab(&fixture, 418).await;
}

fn with_all_listener_sets(gateway: &str) -> String {
    gateway.replace(
        "  listeners:",
        "  allowedListeners: {namespaces: {from: All}}\n  listeners:",
    )
}

#[tokio::test]
async fn gateway_that_admits_a_listener_set_with_a_rejected_policy_is_not_rolled_back() {
    let set = "apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: lab, namespace: shop}
spec: {parentRef: {name: edge, namespace: infra}, listeners: [{name: http, protocol: HTTP, port: OWN_PORT}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: lab, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: ListenerSet, name: lab}]
  headers: {earlyRequestHeaders: {set: [{name: x-a, value: '%CEL(Typo{})%'}]}}";
    let fixture = GatewayFixture::start(&[]).await;
    fixture.agent.write(
        "set.yaml",
        &[
            &set.replace("OWN_PORT", &ports::listener(1).to_string()),
            &simple_route("lab"),
        ],
    );
    expect_lab(&fixture, 200).await;

    let gateway = GATEWAY.replace("8080", &fixture.port.to_string());
    fixture
        .agent
        .write("objects.yaml", &[&with_all_listener_sets(&gateway)]);
    let refused = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: Invalid}]}]";
    fixture
        .agent
        .expect_status("ClientTrafficPolicy", "shop/lab", refused)
        .await;
    assert_eq!(quarantined_kinds(&fixture), ["ClientTrafficPolicy"]);
    assert!(!is_gateway_rolled_back(&fixture).await);
}

/// A ListenerSet on its own port, with a Route that Envoy rejects.
fn tenant_with_a_mistake(fixture: &GatewayFixture) -> String {
    let tenant = "apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: tenant, namespace: shop}
spec: {parentRef: {name: edge, namespace: infra}, listeners: [{name: http, protocol: HTTP, port: OWN_PORT}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: tenant, namespace: shop}
spec:
  parentRefs: [{kind: ListenerSet, name: tenant}]
  rules:
  - filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-a, value: '%CEL(Typo{})%'}]}}]
    backendRefs: [{name: cart, port: 80}]"
        .replace("OWN_PORT", &ports::listener(1).to_string());
    let cart = service("shop", "cart", &[("127.0.0.1", fixture.cart.port)]);
    format!("{tenant}\n---\n{cart}")
}

fn quarantined_kinds(fixture: &GatewayFixture) -> Vec<String> {
    let resources = fixture.agent.translated().outcome.resources.clone();
    let kinds = resources.fleet_versions().map(|(_, object)| object.kind().to_owned());
    kinds.collect()
}

async fn is_gateway_rolled_back(fixture: &GatewayFixture) -> bool {
    let report = fixture.agent.explain("Gateway", "infra", "edge").await.to_string();
    report.contains("still serving the previous version of Gateway infra/edge")
}

#[tokio::test]
async fn route_is_quarantined_while_its_gateway_evicts_a_tenant_with_a_mistake() {
    let fixture = GatewayFixture::start(&[]).await;
    let gateway = GATEWAY.replace("8080", &fixture.port.to_string());
    let patch = virtual_host_patch("lab.example.com");
    fixture
        .agent
        .write("objects.yaml", &[&with_all_listener_sets(&gateway), &patch]);
    expect_lab(&fixture, 418).await;

    // Only the previous Gateway admits the tenant.
    let tenant = tenant_with_a_mistake(&fixture);
    fixture
        .agent
        .write("objects.yaml", &[&gateway, &patch, &tenant, &simple_route("lab")]);
    let refused = "parents: [{conditions: [{type: Accepted, status: 'False'}, {}]}]";
    fixture.agent.expect_status("HTTPRoute", "shop/lab", refused).await;
    assert_eq!(quarantined_kinds(&fixture), ["HTTPRoute"]);
    assert!(!is_gateway_rolled_back(&fixture).await);
}

#[tokio::test]
async fn tenant_stays_in_the_quarantine_while_the_gateway_that_evicts_it_is_rolled_back() {
    let fixture = GatewayFixture::start(&[]).await;
    let gateway = GATEWAY.replace("8080", &fixture.port.to_string());
    let tenant = tenant_with_a_mistake(&fixture);
    let lab = simple_route("lab");
    fixture
        .agent
        .write("objects.yaml", &[&with_all_listener_sets(&gateway), &tenant, &lab]);
    expect_lab(&fixture, 200).await;
    wait::until("the tenant's closed rule", async || {
        let response = get("tenant.example.com/").send(ports::listener(1)).await?;
        anyhow::ensure!(response.status == 500, "{response:?}");
        Ok(())
    })
    .await;

    let proxy = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: typo, namespace: infra}
spec:
  telemetry:
    accessLog:
      settings: [{format: {type: Text, text: '%CEL(Typo{})%'}, sinks: [{type: File, file: {path: /dev/stdout}}]}]";
    let parameters = "  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: typo}}";
    let rejected = gateway.replace("  listeners:", &format!("{parameters}\n  listeners:"));
    fixture.agent.write("objects.yaml", &[&rejected, proxy, &tenant, &lab]);
    wait::until("the previous Gateway and the closed rule", async || {
        anyhow::ensure!(is_gateway_rolled_back(&fixture).await, "the Gateway is not rolled back");
        let kinds = quarantined_kinds(&fixture);
        anyhow::ensure!(kinds == ["HTTPRoute"], "{kinds:?}");
        Ok(())
    })
    .await;

    // Each change makes the agent decide the quarantine again.
    fixture.agent.write("den.yaml", &[&simple_route("den")]);
    let end = Instant::now() + Duration::from_secs(3);
    while Instant::now() < end {
        assert_eq!(quarantined_kinds(&fixture), ["HTTPRoute"]);
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    fixture.wait_for_success(&get("den.example.com/")).await;
}

/// A patch that sets `path` in the Envoy secret `name`.
fn secret_patch(name: &str, path: &str, value: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {{name: by-hand, namespace: infra}}
spec:
  type: JSONPatch
  targetRef: {{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}
  jsonPatches:
  - type: type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret
    name: {name}
    operation: {{op: add, path: {path}, value: {value}}}"
    )
}

/// A request that needs four secrets: a certificate and a CA each for the listener and for the backend.
struct MutualTls {
    fixture: GatewayFixture,
    authority: TestCa,
    _backend: EchoBackend,
}

impl MutualTls {
    async fn start() -> Self {
        let authority = TestCa::new();
        let backend = EchoBackend::start_tls("vault", &authority.certificate("vault.internal"), Some(&authority)).await;
        let settings = "  tls:
    frontend: {default: {validation: {caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]}}}
    backend: {clientCertificateRef: {name: client}}
  listeners:";
        let listener = format!(
            "HTTPS, port: {}, tls: {{certificateRefs: [{{name: server}}]}}",
            ports::HTTPS
        );
        let gateway = GATEWAY
            .replace("HTTP, port: 8080", &listener)
            .replace("  listeners:", settings);
        let policy = "apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: vault, namespace: shop}
spec:
  targetRefs: [{group: '', kind: Service, name: vault}]
  validation: {hostname: vault.internal, caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]}";
        let objects = [
            policy,
            &service("shop", "vault", &[("127.0.0.1", backend.port)]),
            &http_route("vault", "  rules: [{backendRefs: [{name: vault, port: 80}]}]"),
            &config_map("infra", "ca", &authority),
            &config_map("shop", "ca", &authority),
        ];
        let started = Self {
            fixture: GatewayFixture::with_gateway(&gateway, &objects).await,
            authority,
            _backend: backend,
        };
        started.write_certificates(None, &[]);
        started.expect_serving().await;
        started
    }

    /// Writes new certificates, of which Envoy rejects the one named `damaged`, in one file with `more`.
    fn write_certificates(&self, damaged: Option<&str>, more: &[&str]) {
        let [server, client] = ["server", "client"].map(|name| {
            let pair = self.authority.certificate("shop.example.com");
            secret(
                "infra",
                name,
                &if damaged == Some(name) { unreadable(pair) } else { pair },
            )
        });
        let documents = [&[server.as_str(), &client], more].concat();
        self.fixture.agent.write("certificates.yaml", &documents);
    }

    async fn expect_serving(&self) {
        let client = self.authority.certificate("user.example.com");
        wait::until("a response of the backend", async || {
            let config = self.authority.client_with_certificate(&client);
            let response = get("shop.example.com/").over_tls(ports::HTTPS, config).await?;
            anyhow::ensure!(response.status == 200, "{response:?}");
            Ok(())
        })
        .await;
    }

    /// Waits until Envoy rejects nothing, and exactly these objects are quarantined.
    async fn expect_quarantined(&self, expected: &[&str]) {
        wait::until(&format!("the quarantine {expected:?}"), async || {
            let resources = self.fixture.agent.translated().outcome.resources.clone();
            let quarantined: Vec<String> = resources
                .fleet_versions()
                .map(|(_, object)| format!("{} {}", object.kind(), object.key()))
                .collect();
            let nacks = self.fixture.nacks();
            anyhow::ensure!(quarantined == expected && nacks.is_empty(), "{quarantined:?} {nacks:?}");
            Ok(())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn patch_that_damages_a_certificate_ca_or_crl_is_quarantined_and_the_route_serves() {
    const JUNK: &str = "{inline_string: junk}";
    const CRL: &str = r#"{inline_string: "-----BEGIN X509 CRL-----\nanVuaw==\n-----END X509 CRL-----\n"}"#;
    const CLIENT_CA: &str = "gateway/infra/edge/default/ca.crt";
    let tls = MutualTls::start().await;
    for (name, path, value) in [
        ("infra/server", "/tls_certificate/certificate_chain", JUNK),
        ("infra/server", "/tls_certificate/private_key", JUNK),
        ("infra/client", "/tls_certificate/certificate_chain", JUNK),
        ("infra/client", "/tls_certificate", "{}"),
        (CLIENT_CA, "/validation_context/trusted_ca", JUNK),
        (CLIENT_CA, "/validation_context/crl", CRL),
        ("vault/shop-ca", "/validation_context/trusted_ca", JUNK),
        ("vault/shop-ca", "/validation_context/crl", CRL),
        ("vault/shop-ca", "/validation_context", "{}"),
    ] {
        println!("the patch sets {path} of {name}");
        // The certificates change too, so they are suspects.
        tls.write_certificates(None, &[&secret_patch(name, path, value)]);
        tls.expect_quarantined(&["EnvoyPatchPolicy infra/by-hand"]).await;
        tls.expect_serving().await;
        tls.write_certificates(None, &[]);
        tls.expect_quarantined(&[]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rejected_certificate_is_quarantined_and_a_harmless_patch_of_it_is_not() {
    let tls = MutualTls::start().await;
    for name in ["server", "client"] {
        let patch = secret_patch(
            &format!("infra/{name}"),
            "/tls_certificate/password",
            "{inline_string: unused}",
        );
        tls.write_certificates(Some(name), &[&patch]);
        tls.expect_quarantined(&[&format!("Secret infra/{name}")]).await;
        tls.write_certificates(None, &[&patch]);
        tls.expect_quarantined(&[]).await;
        tls.expect_serving().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn patch_that_damages_a_repaired_certificate_is_quarantined_and_the_secret_is_not() {
    let tls = MutualTls::start().await;
    let pair = tls.authority.certificate("shop.example.com");
    let repaired = format!(
        "{{certificate_chain: {{inline_string: {:?}}}, private_key: {{inline_string: {:?}}}}}",
        pair.certificate, pair.key
    );
    let repair = secret_patch("infra/server", "/tls_certificate", &repaired);
    let damage = secret_patch("infra/server", "/tls_certificate/private_key", "{inline_string: junk}");
    tls.write_certificates(Some("server"), &[&repair, &damage.replace("by-hand", "later")]);
    tls.expect_quarantined(&["EnvoyPatchPolicy infra/later"]).await;
    tls.expect_serving().await;
}

/// The search tries the backend's endpoints, which the quarantine has removed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policy_of_a_route_with_a_tls_backend_is_released_when_its_config_map_changes() {
    let tls = MutualTls::start().await;
    let write_policy = |script: &str| {
        let policy = lua_policy(script).replace("name: lab", "name: vault");
        tls.fixture.agent.write("lua.yaml", &[&policy]);
    };
    write_policy(REJECTED_SCRIPT);
    tls.expect_quarantined(&["EnvoyExtensionPolicy shop/vault"]).await;
    write_policy("function envoy_on_request(handle) end");
    tls.expect_quarantined(&[]).await;
    tls.expect_serving().await;
}
