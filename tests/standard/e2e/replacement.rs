//! Replacing a standalone Envoy or its agent loses no request and no external data.

use gateway_tests::backend::EchoBackend;
use gateway_tests::client::{Connection, get, loopback};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::load::Load;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::{envoy, ports, wait};

use crate::restart::{wait_for_more_responses, wait_until_explained_as_serving};
use crate::wasm_server::{WasmServer, header_module};
use crate::{gateway_with_envoy_proxy, route_with_policy};

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// A Gateway whose Envoy has this many workers. Its drain time is longer than a test waits.
fn gateway(workers: usize) -> String {
    let spec = format!("concurrency: {workers}, shutdown: {{drainTimeout: 10m}}");
    gateway_with_envoy_proxy(&spec).replace("PORT", &ports::HTTP.to_string())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replacing_envoy_and_undoing_that_across_an_agent_restart_loses_no_request() {
    let cart = EchoBackend::start("cart").await;
    let backend = service("shop", "cart", &[("127.0.0.1", cart.port)]);
    let route = http_route("home", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let mut host = StandaloneAgent::start(AGENT, &envoy::binary(), &[&backend, &route]);
    host.write("gateway.yaml", &[&gateway(1)]);
    get("x/")
        .send_until(ports::HTTP, |response| response.status == 200, || host.log())
        .await;
    let loads = [
        Load::start(1, ports::HTTP, &get("x/")),
        Load::start(4, ports::HTTP, &get("x/").header("connection", "close")),
        Load::start(4, ports::HTTP, &get("x/delay/300").header("connection", "close")),
    ];

    // An open connection keeps the first Envoy draining.
    let first = host.envoy_directories().unwrap();
    let mut idle = Connection::open(loopback(ports::HTTP)).await.unwrap();
    host.write("gateway.yaml", &[&gateway(2)]);
    wait::until("the drain", async || {
        let log = host.log();
        if log.contains("draining an outdated Envoy") {
            Ok(())
        } else {
            Err(log)
        }
    })
    .await;

    // The next agent wants that Envoy again, but it has no ports any more.
    host.kill_agent();
    host.write("gateway.yaml", &[&gateway(1)]);
    host.start_agent();
    wait_until_explained_as_serving(&host, "shop", "home").await;
    assert_eq!(idle.send(&get("x/")).await.unwrap().status, 200);
    drop(idle);
    wait::until("the end of the second Envoy", async || {
        if host.envoy_directories().unwrap() == first {
            Ok(())
        } else {
            Err(host.log())
        }
    })
    .await;

    for load in loads {
        wait_for_more_responses(&load, 4).await;
        assert_eq!(load.stop().await.failed, Vec::<String>::new(), "{}", host.log());
    }
}

#[tokio::test]
async fn oidc_and_wasm_routes_open_with_their_source_and_survive_a_restart_without_it() {
    let cart = EchoBackend::start("cart").await;
    let source = WasmServer::start().await;
    let url = format!("http://127.0.0.1:{}", source.port);
    let endpoints = format!(r#"{{"authorization_endpoint": "{url}/auth", "token_endpoint": "{url}/token"}}"#);
    source.put("/.well-known/openid-configuration", endpoints.into_bytes());
    source.put("/guard.wasm", header_module("on"));
    source.set_down(true);
    let oidc = format!("  oidc: {{clientID: shop, clientSecret: {{name: client}}, provider: {{issuer: '{url}'}}}}");
    let wasm = format!("  wasm: [{{code: {{type: HTTP, http: {{url: '{url}/guard.wasm'}}}}}}]");
    let documents = [
        &GATEWAY.replace("port: 8080", &format!("port: {}", ports::HTTP)),
        &service("shop", "cart", &[("127.0.0.1", cart.port)]),
        "{apiVersion: v1, kind: Secret, metadata: {name: client, namespace: shop}, stringData: {client-secret: test}}",
        &route_with_policy("SecurityPolicy", "login", &oidc),
        &route_with_policy("EnvoyExtensionPolicy", "guarded", &wasm),
    ];
    let mut host = StandaloneAgent::start(AGENT, &envoy::binary(), &documents);
    let wait_for_status = async |host: &StandaloneAgent, route: &str, status: u16| {
        let request = get(&format!("{route}.example.com/"));
        request
            .send_until(ports::HTTP, |response| response.status == status, || host.log())
            .await;
    };
    let serving = [("login", 302), ("guarded", 200)];

    for (route, _) in serving {
        wait_for_status(&host, route, 500).await;
        let report = host.explain("HTTPRoute", "shop", route).await.unwrap().to_string();
        assert!(
            report.contains(&format!("make sure that {url}")) && !report.contains("correct `"),
            "{report}"
        );
    }
    source.set_down(false);
    for (route, status) in serving {
        wait_for_status(&host, route, status).await;
    }

    source.set_down(true);
    host.kill_agent();
    let marker = "  hostnames: [new.example.com]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]";
    host.write("new.yaml", &[&http_route("new", marker)]);
    host.start_agent();
    wait_for_status(&host, "new", 200).await;
    for (route, status) in serving {
        let response = get(&format!("{route}.example.com/")).send(ports::HTTP).await.unwrap();
        assert_eq!(response.status, status, "{}", host.log());
    }
}
