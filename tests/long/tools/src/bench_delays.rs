//! Delays that users notice, each beside the time that it should stay below. The tests check the same behavior, but no speed.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use gateway_agent_xds::service::XdsOptions;
use gateway_infra::bootstrap::BootstrapOptions;
use gateway_plugin_input::exit::Exit;
use gateway_tests::agent::Agent;
use gateway_tests::backend::EchoBackend;
use gateway_tests::benchmark::{median, millis};
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::{get, loopback};
use gateway_tests::envoy::{self, Envoy};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::plugin::plugin;
use gateway_tests::xds_server::TestXdsServer;
use gateway_tests::{ports, wait};
use gateway_xds::message::json::{from_json, to_json};
use gateway_xds::table::{ResourceType, XdsResources};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::process::binary;

const FLEET: &str = "infra/edge";

/// Envoy rejects this patch, because the route `r7` has the same domain.
const REJECTED_PATCH: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {name: twice, namespace: infra}
spec:
  type: JSONPatch
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  jsonPatches:
  - type: type.googleapis.com/envoy.config.route.v3.RouteConfiguration
    name: infra/edge/http
    operation: {op: add, path: /virtual_hosts/-, value: {name: twice, domains: [r7.example.com]}}
";

pub(crate) async fn run() -> anyhow::Result<()> {
    let cart = EchoBackend::start("cart").await;
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {}", ports::HTTP));
    let base = format!("{gateway}---{}", service("shop", "cart", &[("127.0.0.1", cart.port)]));
    println!("\n{:<64} {:>10} {:>8}", "delay", "measured", "limit");
    print(
        "a file change until Envoy serves it, median of 5",
        file_change(&base).await?,
        1,
    );
    print(
        "a change of 200 routes beside a quarantined patch",
        change_in_quarantine(&base).await?,
        2,
    );
    let (time, queries) = verdict(&base).await?;
    print(
        &format!("6 failed requests until `explain` exits with 1, in query {queries}"),
        time,
        4,
    );
    print(
        "the agent's shutdown while its collector doesn't respond",
        shutdown(&base).await?,
        15,
    );
    let [clusters, listener] = warming_after_reconnect(&base).await?;
    print("a reconnect until changed clusters serve", clusters, 5);
    print(
        "a reconnect until a listener with another SDS timeout serves",
        listener,
        12,
    );
    print(
        "the longest pause between 14 attempts to reach the xDS server",
        longest_backoff().await?,
        8,
    );
    print(
        "translate of 5,000 valid and 5,000 broken documents",
        hostile_input(&base)?,
        120,
    );
    Ok(())
}

fn print(what: &str, time: Duration, limit_seconds: u64) {
    let remark = if time > Duration::from_secs(limit_seconds) {
        "  above the limit"
    } else {
        ""
    };
    println!("{what:<64} {:>7.0} ms {limit_seconds:>6} s{remark}", millis(time));
}

/// The HTTPRoute `name` for `name.example.com`. Its responses have `version` in `x-version`.
fn route(name: &str, backend: &str, version: &str) -> String {
    let header = format!("{{set: [{{name: x-version, value: {version}}}]}}");
    let filter = format!("{{type: ResponseHeaderModifier, responseHeaderModifier: {header}}}");
    let rule = format!("{{filters: [{filter}], backendRefs: [{{name: {backend}, port: 80}}]}}");
    http_route(name, &format!("  hostnames: [{name}.example.com]\n  rules: [{rule}]"))
}

/// Writes `count` routes in this version, and returns the time until Envoy serves the first one.
async fn change_routes(agent: &Agent, envoy: &Envoy, count: usize, version: &str) -> Duration {
    let routes: Vec<String> = (0..count)
        .map(|index| route(&format!("r{index}"), "cart", version))
        .collect();
    let started = Instant::now();
    agent.write("routes.yaml", &[&routes.join("---")]);
    let request = get("r0.example.com/");
    request
        .send_until(
            ports::HTTP,
            |response| response.header("x-version") == Some(version),
            || envoy.log(),
        )
        .await;
    started.elapsed()
}

async fn file_change(base: &str) -> anyhow::Result<Duration> {
    let agent = Agent::start(&[base]).await;
    let envoy = Envoy::start(&envoy::find()?, FLEET, agent.xds());
    change_routes(&agent, &envoy, 1, "first").await;
    let mut times = Vec::new();
    for version in ["a", "b", "c", "d", "e"] {
        times.push(change_routes(&agent, &envoy, 1, version).await);
    }
    Ok(median(&mut times))
}

async fn change_in_quarantine(base: &str) -> anyhow::Result<Duration> {
    let agent = Agent::start(&[base]).await;
    let envoy = Envoy::start(&envoy::find()?, FLEET, agent.xds());
    change_routes(&agent, &envoy, 200, "a").await;
    agent.write("patch.yaml", &[REJECTED_PATCH]);
    let quarantined = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: Invalid}]}]";
    agent
        .expect_status("EnvoyPatchPolicy", "infra/twice", quarantined)
        .await;
    Ok(change_routes(&agent, &envoy, 200, "b").await)
}

/// A standalone agent with `more` in its configuration, once its Envoy serves. The route `dead` has a closed endpoint.
async fn start_standalone(base: &str, more: &str) -> anyhow::Result<StandaloneAgent> {
    let dead = service("shop", "dead", &[("127.0.0.1", ports::CLOSED)]);
    let documents = [base, &dead, &route("ready", "cart", "a"), &route("dead", "dead", "a")];
    let program = binary("gateway-agent")?;
    let host =
        StandaloneAgent::start_without_field_search(&program.to_string_lossy(), &envoy::find()?, more, &documents);
    get("ready.example.com/")
        .send_until(ports::HTTP, |response| response.status == 200, || host.log())
        .await;
    Ok(host)
}

/// The time from the last failed request until `explain` reports the failure, and the number of queries until then.
async fn verdict(base: &str) -> anyhow::Result<(Duration, usize)> {
    let host = start_standalone(base, "").await?;
    let api = host.api();
    let explain = || plugin(&["explain", "httproute/dead", "-n", "shop", "--agent", &api], "");
    for _ in 0..6 {
        let response = get("dead.example.com/").send(ports::HTTP).await?;
        ensure!(response.status == 503, "the closed endpoint gives {response:?}");
    }
    let started = Instant::now();
    let mut queries = 0;
    let is_reported = || {
        queries += 1;
        match explain() {
            (Exit::Problem, _, _) => Ok(()),
            other => Err(other),
        }
    };
    // The plugin has its own runtime, which can't start inside this one.
    let waiting = || wait::blocking(wait::WAIT_TIMEOUT, "the verdict", is_reported);
    std::thread::scope(|scope| scope.spawn(waiting).join())
        .ok()
        .context("the plugin panics")??;
    Ok((started.elapsed(), queries))
}

async fn shutdown(base: &str) -> anyhow::Result<Duration> {
    let collector = std::net::TcpListener::bind(loopback(0))?;
    let port = collector.local_addr()?.port();
    let export = format!("host: 127.0.0.1, port: {port}, protocol: http, exportInterval: 20ms, exportTimeout: 1h");
    let sink = format!("{{type: OpenTelemetry, openTelemetry: {{{export}}}}}");
    let telemetry = format!("telemetry: {{metrics: {{sinks: [{sink}]}}, traces: {{sink: {sink}}}}}\n");
    let host = start_standalone(base, &telemetry).await?;
    let started = Instant::now();
    drop(host);
    Ok(started.elapsed())
}

/// The times from a reconnect until Envoy serves: first with changed clusters, then with another SDS timeout.
async fn warming_after_reconnect(base: &str) -> anyhow::Result<[Duration; 2]> {
    let authority = TestCa::new();
    let https = "protocol: HTTPS, hostname: shop.example.com, tls: {certificateRefs: [{name: shop}]},";
    let certificate = secret("infra", "shop", &authority.certificate("shop.example.com"));
    let agent = Agent::start(&[
        &base.replace("protocol: HTTP,", https),
        &certificate,
        &route("shop", "cart", "a"),
    ])
    .await;
    let snapshot = wait::until("a snapshot", async || agent.snapshots().get(FLEET).ok_or("none")).await;
    let envoy = Envoy::start(&envoy::find()?, FLEET, loopback(ports::XDS));
    let serve = async |name: &str, connect_timeout: &str, sds_timeout: &str| {
        let table = edited(&snapshot.table, name, connect_timeout, sds_timeout)?;
        let server = TestXdsServer::start(loopback(ports::XDS), table, XdsOptions::default()).await;
        wait::until(name, async || {
            let response = get("shop.example.com/")
                .over_tls(ports::HTTP, authority.client_config())
                .await?;
            ensure!(
                response.status == 200 && response.header("server") == Some(name),
                "{response:?}\n{}",
                envoy.log()
            );
            Ok(())
        })
        .await;
        let time = server
            .ledger
            .read()
            .first()
            .context("no proxy is connected")?
            .connected_since
            .elapsed()?;
        server.stop().await;
        anyhow::Ok(time)
    };
    serve("first", "10s", "15s").await?;
    Ok([
        serve("clusters", "11s", "15s").await?,
        serve("listener", "11s", "0s").await?,
    ])
}

/// `table` with these timeouts. Its HTTPS listener responds with `server: NAME`.
fn edited(table: &XdsResources, name: &str, connect_timeout: &str, sds_timeout: &str) -> anyhow::Result<XdsResources> {
    const MANAGER: &str = "/filterChains/0/filters/0/typedConfig";
    const SDS: &str =
        "/filterChains/0/transportSocket/typedConfig/commonTlsContext/tlsCertificateSdsSecretConfigs/0/sdsConfig";
    let mut edited = table.clone();
    for resource in table.of(ResourceType::Cluster).iter() {
        let mut cluster = to_json(ResourceType::Cluster, resource)?;
        set(&mut cluster, "", "connectTimeout", connect_timeout)?;
        edited
            .of_mut(ResourceType::Cluster)
            .insert(Arc::new(from_json(ResourceType::Cluster, &cluster)?));
    }
    let resource = table
        .of(ResourceType::Listener)
        .get("infra/edge/http")
        .context("no HTTPS listener")?;
    let mut listener = to_json(ResourceType::Listener, resource)?;
    set(&mut listener, MANAGER, "serverName", name)?;
    set(&mut listener, MANAGER, "serverHeaderTransformation", "OVERWRITE")?;
    set(&mut listener, SDS, "initialFetchTimeout", sds_timeout)?;
    edited
        .of_mut(ResourceType::Listener)
        .insert(Arc::new(from_json(ResourceType::Listener, &listener)?));
    Ok(edited)
}

/// Sets `field` of the object at `pointer`.
fn set(document: &mut Value, pointer: &str, field: &str, value: &str) -> anyhow::Result<()> {
    let object = document.pointer_mut(pointer).and_then(Value::as_object_mut);
    object
        .with_context(|| format!("no object at {pointer}"))?
        .insert(field.to_owned(), json!(value));
    Ok(())
}

/// The longest time between two connections of a proxy pod's Envoy to an xDS port that closes each one.
async fn longest_backoff() -> anyhow::Result<Duration> {
    let failing = TcpListener::bind(loopback(ports::XDS)).await?;
    let reconnect_seconds = BootstrapOptions::in_container("", "").reconnect_seconds;
    let options = BootstrapOptions {
        reconnect_seconds,
        ..BootstrapOptions::standalone("127.0.0.1", ports::XDS)
    };
    let envoy = Envoy::start_with(&envoy::find()?, FLEET, &options);
    let mut pauses = Vec::new();
    for _ in 0..14 {
        let started = Instant::now();
        tokio::time::timeout(Duration::from_mins(1), failing.accept())
            .await
            .with_context(|| envoy.log())??;
        pauses.push(started.elapsed());
    }
    // The first one is Envoy's start.
    pauses.into_iter().skip(1).max().context("no attempt")
}

fn hostile_input(base: &str) -> anyhow::Result<Duration> {
    let mut text = base.to_owned();
    for number in 0..5_000 {
        let route = http_route(
            &format!("route-{number}"),
            "  rules: [{backendRefs: [{name: cart, port: 80}]}]",
        );
        text += &format!("\n---{route}\n---\nkind: [\n");
    }
    let started = Instant::now();
    let (exit, out, _) = plugin(&["translate", "--to", "ir", "-f", "-"], &text);
    let time = started.elapsed();
    ensure!(exit == Exit::BadInput, "translate exits with {}", exit.code());
    ensure!(out.contains("shop/route-4999/"), "the last valid document is missing");
    Ok(time)
}
