//! The request log counts each Route exactly, whatever its neighbors get, and with a bounded number of calls.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use gateway_tests::client::{Connection, get, loopback};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::{http_route, route_filter};
use gateway_tests::plugin::plugin;
use gateway_tests::{envoy, host_admin, ports, wait};
use gateway_xds::request_log::RUNTIME_LAYER;
use serde_json::Value;

use crate::gateway_with_envoy_proxy;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");
/// The requests that are sent on one connection.
const BATCH: u64 = 250;
/// The connections for each Route.
const ROUNDS: u64 = 24;

/// The HTTPRoute `name`, which responds with `status` to requests for the host `name`.
fn route(name: &str, status: u16) -> String {
    let reference = format!("{{group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: {name}}}");
    let rules =
        format!("  hostnames: [{name}]\n  rules: [{{filters: [{{type: ExtensionRef, extensionRef: {reference}}}]}}]");
    let filter = route_filter(name, &format!("directResponse: {{statusCode: {status}}}"));
    format!("{}---{filter}", http_route(name, &rules))
}

async fn send(name: &str, requests: u64) {
    let request = get(&format!("{name}/"));
    let mut connection = Connection::open(loopback(ports::HTTP)).await.expect("Envoy listens");
    for _ in 0..requests {
        connection.send(&request).await.expect("Envoy responds");
    }
}

async fn stat(host: &StandaloneAgent, name: &str) -> u64 {
    host_admin::stat(&host.state(), name).await.expect("Envoy runs")
}

/// Waits until the history of the HTTPRoute `name` has `expected` requests.
async fn wait_for_total(host: &StandaloneAgent, name: &str, expected: u64) {
    wait::until(&format!("{expected} requests to {name}"), async || {
        let command = format!(
            "explain httproute/{name} -n shop --since 10m -o json --agent {}",
            host.api()
        );
        let task = tokio::task::spawn_blocking(move || plugin(&command.split(' ').collect::<Vec<_>>(), ""));
        let (_exit, out, err) = task.await?;
        let report: Value = serde_json::from_str(&out).context(err)?;
        let total = report
            .pointer("/timeline/total/totals/requests")
            .and_then(Value::as_u64);
        anyhow::ensure!(total == Some(expected), "{total:?} in {report}");
        Ok(())
    })
    .await;
}

async fn start(program: &Path, envoy_proxy: &str) -> StandaloneAgent {
    let routes = [
        route("ready", 200),
        route("busy", 200),
        route("busy-failing", 503),
        route("quiet", 200),
        route("quiet-failing", 503),
    ];
    start_with_routes(program, envoy_proxy, &routes).await
}

/// One of the `routes` must be named `ready`.
async fn start_with_routes(program: &Path, envoy_proxy: &str, routes: &[String]) -> StandaloneAgent {
    // The access log would fill the agent's log.
    let spec = format!("{envoy_proxy}, telemetry: {{accessLog: {{disable: true}}}}");
    let gateway = gateway_with_envoy_proxy(&spec).replace("PORT", &ports::HTTP.to_string());
    let host = StandaloneAgent::start(AGENT, program, &[&gateway, &routes.join("---")]);
    get("ready/")
        .send_until(ports::HTTP, |response| response.status == 200, || host.log())
        .await;
    host
}

async fn assert_exact_counts_beside_floods(host: &StandaloneAgent) {
    let traffic = [
        ("busy", BATCH),
        ("quiet", 1),
        ("busy-failing", BATCH),
        ("quiet-failing", 1),
    ];
    for _ in 0..ROUNDS {
        for (name, requests) in traffic {
            send(name, requests).await;
        }
    }
    for (name, requests) in traffic {
        wait_for_total(host, name, ROUNDS * requests).await;
    }
    assert!(!host.log().contains("NACK"), "{}", host.log());
}

#[tokio::test]
async fn each_route_has_its_exact_count_beside_floods_of_successes_and_errors() {
    assert_exact_counts_beside_floods(&start(&envoy::binary(), "concurrency: 4").await).await;
}

#[tokio::test]
async fn stats_of_more_than_1000_routes_with_traffic_has_each_of_them_from_the_history() {
    let names: Vec<String> = (0..1_001).map(|index| format!("r{index}")).collect();
    let mut routes = vec![route("ready", 200)];
    routes.extend(names.iter().map(|name| route(name, 200)));
    let host = start_with_routes(&envoy::binary(), "concurrency: 1", &routes).await;
    let mut connection = Connection::open(loopback(ports::HTTP)).await.expect("Envoy listens");
    for name in &names {
        let response = connection.send(&get(&format!("{name}/"))).await;
        assert_eq!(response.expect("Envoy responds").status, 200);
    }

    let command = format!("stats -A -o json --request-timeout=2m --agent {}", host.api());
    let task = tokio::task::spawn_blocking(move || plugin(&command.split(' ').collect::<Vec<_>>(), ""));
    let (_exit, out, err) = task.await.expect("the plugin doesn't panic");
    assert!(err.contains("from the history"), "{err}");
    let traffic: Value = serde_json::from_str(&out).expect("JSON");
    let flows = traffic["routes"].as_array().expect("a list");
    let counted_once = flows
        .iter()
        .filter(|flow| flow["object"]["name"] != "ready" && flow["count"] == 1);
    assert_eq!(counted_once.count(), names.len());
}

#[tokio::test]
async fn the_oldest_envoy_with_state_of_the_world_xds_gets_the_runtime_layer_of_an_earlier_bootstrap() {
    let add_layer = |name: &str, timeout: &str| {
        format!(
            "{{op: add, path: /layered_runtime/layers/0, value: {{name: {name}, \
             rtds_layer: {{name: {name}, rtds_config: {{ads: {{}}, initial_fetch_timeout: {timeout}}}}}}}}}"
        )
    };
    let patches = [
        "{op: replace, path: /dynamic_resources/ads_config/api_type, value: GRPC}".to_owned(),
        add_layer("mine", "0.2s"),
        // Without a timeout, Envoy starts only if it gets this layer.
        add_layer(RUNTIME_LAYER, "0s"),
    ]
    .join(", ");
    let envoy_proxy = format!("concurrency: 1, bootstrap: {{type: JSONPatch, jsonPatches: [{patches}]}}");
    assert_exact_counts_beside_floods(&start(&envoy::oldest(), &envoy_proxy).await).await;
}

#[tokio::test]
async fn many_workers_make_at_most_20_calls_a_second_for_each_of_the_two_logs() {
    const WORKERS: u64 = 32;
    const CALLS: &str = "cluster.gateway_agent_log.upstream_rq_total";
    let host = start(&envoy::binary(), &format!("concurrency: {WORKERS}")).await;
    wait_for_total(&host, "ready", 1).await;

    let started = Instant::now();
    let calls_before = stat(&host, CALLS).await;
    let mut pace = tokio::time::interval(Duration::from_millis(5));
    for _ in 0..600 {
        pace.tick().await;
        send("quiet", 1).await;
    }
    let calls = stat(&host, CALLS).await - calls_before;
    let limit = 2 * (WORKERS + 20 * (started.elapsed().as_secs() + 1));
    assert!((1..=limit).contains(&calls), "{calls} calls, and the limit is {limit}");
    wait_for_total(&host, "quiet", 600).await;
}
