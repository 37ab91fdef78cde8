//! Envoy has the metadata of routes and clusters only while something reads it, and no reader ever finds it missing.

use std::path::Path;

use gateway_plugin_input::exit::Exit;
use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::load::Load;
use gateway_tests::manifests::{http_route, service};
use gateway_tests::plugin::plugin;
use gateway_tests::{envoy, host_admin, ports, wait};

use crate::gateway_with_envoy_proxy;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// The Gateway, with these settings of its access log.
fn gateway(access_log: &str) -> String {
    let spec = format!("shutdown: {{drainTimeout: 1s}}, telemetry: {{accessLog: {{{access_log}}}}}");
    gateway_with_envoy_proxy(&spec).replace("PORT", &ports::HTTP.to_string())
}

/// Starts an agent with `config` that serves the HTTPRoute `shop/checkout`, and has no reader of metadata.
async fn start(program: &Path, config: &str, backend: &EchoBackend) -> StandaloneAgent {
    let host = StandaloneAgent::start_without_field_search(AGENT, program, config, &[&gateway("disable: true")]);
    let cart = service("shop", "cart", &[("127.0.0.1", backend.port)]);
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    host.write("route.yaml", &[&cart, &route]);
    get("shop.example.com/")
        .send_until(ports::HTTP, |response| response.status == 200, || host.log())
        .await;
    host
}

/// Whether the routes and whether the clusters in Envoy's dump name the objects that they are made from.
async fn dumped_metadata(host: &StandaloneAgent) -> anyhow::Result<[bool; 2]> {
    let routes = host_admin::get(&host.state(), "/config_dump?resource=dynamic_route_configs").await?;
    let clusters = host_admin::get(&host.state(), "/config_dump?resource=dynamic_active_clusters").await?;
    for dump in [&routes, &clusters] {
        anyhow::ensure!(dump.contains("httproute/shop/checkout"), "the route is missing: {dump}");
    }
    Ok([routes, clusters].map(|dump| dump.contains("\"HTTPRoute\"")))
}

/// Checks that `config` finds the proxy's resources current, and names the backend.
async fn assert_config_is_current(host: &StandaloneAgent) {
    let api = host.api();
    wait::until("a proxy whose resources are current", async || {
        let api = api.clone();
        let query = move || plugin(&["config", "all", "-A", "-o", "json", "--agent", &api], "");
        let (exit, out, err) = tokio::task::spawn_blocking(query).await.expect("the command ends");
        let list: serde_json::Value = serde_json::from_str(&out).expect(&err);
        let items = list.get("items").and_then(serde_json::Value::as_array).expect("a list");
        let is_current = exit == Exit::Success && items.iter().all(|item| item["state"] == "current");
        (is_current && out.contains("shop/cart")).then_some(()).ok_or(out)
    })
    .await;
}

async fn reader_under_traffic_always_finds_metadata_and_no_request_fails(program: &Path) {
    let backend = EchoBackend::start("cart").await;
    let host = start(program, "", &backend).await;
    let state = host.state();
    let process = host_admin::process_id(&state).await.expect("Envoy runs");
    assert_eq!(dumped_metadata(&host).await.expect("a dump"), [false; 2]);
    assert_config_is_current(&host).await;

    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("access.log");
    let format = "%METADATA(ROUTE:envoy-gateway:resources)%|%CLUSTER_METADATA(envoy-gateway:resources)%\\n";
    let sink = format!("{{type: File, file: {{path: '{}'}}}}", file.display());
    let reader = format!("settings: [{{format: {{type: Text, text: \"{format}\"}}, sinks: [{sink}]}}]");
    let load = Load::start(2, ports::HTTP, &get("shop.example.com/"));

    host.write("objects.yaml", &[&gateway(&reader)]);
    let logged = || std::fs::read_to_string(&file).unwrap_or_default();
    wait::until("a logged request", async || {
        logged().contains('\n').then_some(()).ok_or_else(|| host.log())
    })
    .await;
    assert_eq!(dumped_metadata(&host).await.expect("a dump"), [true; 2]);

    host.write("objects.yaml", &[&gateway("disable: true")]);
    wait::until("a dump without metadata", async || match dumped_metadata(&host).await {
        Ok([false, false]) => Ok(()),
        other => Err(other),
    })
    .await;
    let finished = load.finished();
    wait::until("more requests", async || {
        (load.finished() > finished + 10).then_some(()).ok_or("none")
    })
    .await;
    assert_eq!(load.stop().await.failed, [""; 0]);
    assert_config_is_current(&host).await;

    // The listener is replaced once for the new log, and once for its removal.
    let modified = host_admin::stat(&state, "listener_manager.listener_modified").await;
    assert_eq!(modified.expect("a counter"), 2);
    assert_eq!(host_admin::process_id(&state).await.expect("Envoy runs"), process);
    // Envoy writes the rest of its log when it exits.
    drop(host);
    for line in logged().lines() {
        assert_eq!(
            line.split('|').filter(|part| part.contains("checkout")).count(),
            2,
            "{line}"
        );
    }
}

test_on_both_envoys!(reader_under_traffic_always_finds_metadata_and_no_request_fails);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn runtime_flag_sends_the_metadata_without_a_reader() {
    let backend = EchoBackend::start("cart").await;
    let flag = "runtimeFlags: {enabled: [AlwaysSendMetadata]}\n";
    let host = start(&envoy::binary(), flag, &backend).await;
    assert_eq!(dumped_metadata(&host).await.expect("a dump"), [true; 2]);
    assert_config_is_current(&host).await;
}
