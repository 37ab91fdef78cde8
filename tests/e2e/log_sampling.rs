//! The request log samples a flood, with stable features of Envoy only.

use std::path::Path;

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
/// The requests that are sent once the log is sampled.
const SAMPLED: u64 = 12_000;
/// The runtime key that is set while the successes are sampled.
const SAMPLED_KEY: &str = "gateway_agent.successes.1";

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

async fn admin(host: &StandaloneAgent, path: &str) -> String {
    host_admin::get(&host.state(), path).await.expect("Envoy runs")
}

async fn is_sampled(host: &StandaloneAgent) -> bool {
    admin(host, "/runtime").await.contains(SAMPLED_KEY)
}

async fn entries_sent(host: &StandaloneAgent) -> u64 {
    let name = "access_logs.open_telemetry_access_log.gateway_agent.logs_written";
    host_admin::stat(&host.state(), name).await.expect("Envoy runs")
}

/// Waits until the history of the HTTPRoute `name` has a number of requests in `expected`.
async fn wait_for_total(host: &StandaloneAgent, name: &str, expected: std::ops::RangeInclusive<u64>) {
    wait::until(&format!("{expected:?} requests to {name}"), async || {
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
        anyhow::ensure!(
            total.is_some_and(|total| expected.contains(&total)),
            "{total:?} in {report}"
        );
        Ok(())
    })
    .await;
}

async fn flood_is_sampled_and_estimated(program: &Path, envoy_proxy: &str) {
    let gateway = gateway_with_envoy_proxy(envoy_proxy).replace("PORT", &ports::HTTP.to_string());
    let routes = [route("busy", 200), route("failing", 503), route("later", 200)];
    let host = StandaloneAgent::start(AGENT, program, &[&gateway, &routes.join("---")]);
    get("busy/")
        .send_until(ports::HTTP, |response| response.status == 200, || host.log())
        .await;

    let listeners = admin(&host, "/config_dump?resource=dynamic_listeners").await;
    assert!(
        listeners.contains("runtime_filter") && !listeners.contains("extension_filter"),
        "{listeners}"
    );
    let runtime = admin(&host, "/runtime").await;
    assert!(
        runtime.contains(RUNTIME_LAYER) && !runtime.contains(SAMPLED_KEY),
        "{runtime}"
    );

    let mut sent = 1;
    while !is_sampled(&host).await {
        assert!(sent < 200_000, "the log is still complete\n{}", host.log());
        send("busy", BATCH).await;
        sent += BATCH;
    }
    assert!(sent > 2_000, "a burst is logged completely");

    for _ in 0..SAMPLED / BATCH {
        send("busy", BATCH).await;
        send("failing", 1).await;
    }
    // Five standard deviations at the highest weight.
    let tolerance = 5 * (SAMPLED * 250).isqrt();
    let total = sent + SAMPLED;
    wait_for_total(&host, "busy", total - tolerance..=total + tolerance).await;
    wait_for_total(&host, "failing", SAMPLED / BATCH..=SAMPLED / BATCH).await;
    let entries = entries_sent(&host).await;
    assert!(
        (2_000..sent + SAMPLED / 2).contains(&entries),
        "{entries} entries for {total} requests"
    );

    wait::until("a complete log", async || {
        anyhow::ensure!(!is_sampled(&host).await, "it is sampled");
        Ok(())
    })
    .await;
    send("later", 37).await;
    wait_for_total(&host, "later", 37..=37).await;
    assert!(!host.log().contains("NACK"), "{}", host.log());
}

/// The requests would fill the agent's log.
const NO_ACCESS_LOG: &str = "concurrency: 1, telemetry: {accessLog: {disable: true}}";

#[tokio::test]
async fn a_flood_is_sampled_and_estimated_and_the_log_is_complete_again_afterwards() {
    flood_is_sampled_and_estimated(&envoy::binary(), NO_ACCESS_LOG).await;
}

#[tokio::test]
async fn a_flood_is_sampled_on_the_oldest_envoy_with_state_of_the_world_xds_and_another_rtds_layer() {
    let layer = "{name: mine, rtds_layer: {name: mine, rtds_config: {ads: {}, initial_fetch_timeout: 0.2s}}}";
    let patches = format!(
        "[{{op: replace, path: /dynamic_resources/ads_config/api_type, value: GRPC}}, \
         {{op: add, path: /layered_runtime/layers/1, value: {layer}}}]"
    );
    let envoy_proxy = format!("{NO_ACCESS_LOG}, bootstrap: {{type: JSONPatch, jsonPatches: {patches}}}");
    flood_is_sampled_and_estimated(&envoy::oldest(), &envoy_proxy).await;
}
