//! The request log never gets in the way of xDS, of listeners or of Envoy itself.

use std::path::Path;
use std::time::Duration;

use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::get;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::host_admin::{process_id, stat};
use gateway_tests::load::Load;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::rng::SeededRng;
use gateway_tests::{envoy, ports, wait};
use gateway_xds::LOG_CLUSTER;
use rustix::process::{Pid, Signal, kill_process};

use crate::gateway_with_envoy_proxy;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// An agent with the EnvoyProxy `spec` whose Envoy serves requests on the returned port.
async fn start_with_envoy_proxy(spec: &str, cart: &EchoBackend) -> (StandaloneAgent, u16) {
    let port = ports::HTTP;
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let gateway = gateway_with_envoy_proxy(spec).replace("PORT", &port.to_string());
    let host = StandaloneAgent::start(
        AGENT,
        &envoy::binary(),
        &[&gateway, &service("shop", "cart", &[("127.0.0.1", cart.port)]), &route],
    );
    get("x/")
        .send_until(port, |response| response.status == 200, || host.log())
        .await;
    (host, port)
}

async fn wait_for_counter(host: &StandaloneAgent, name: &str, least: u64) {
    wait::until(name, async || match stat(&host.state(), name).await {
        Ok(count) if count >= least => Ok(()),
        other => Err(other),
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_log_calls_to_a_frozen_agent_time_out_and_leave_the_xds_cluster_free() {
    let cart = EchoBackend::start("cart").await;
    let (mut host, port) = start_with_envoy_proxy("", &cart).await;
    let load = Load::start(2, port, &get("x/"));
    wait_for_counter(&host, &format!("cluster.{LOG_CLUSTER}.upstream_rq_200"), 1).await;
    // A report has no endpoints if Envoy's admin interface is too slow to respond.
    let report = wait::until("a report with the endpoint", async || {
        let report = host.explain("Gateway", "infra", "edge").await?.to_string();
        anyhow::ensure!(report.contains(", 1 healthy endpoint"), "{report}");
        Ok(report)
    })
    .await;
    assert!(!report.contains(LOG_CLUSTER), "{report}");

    let agent = host
        .agent_id()
        .and_then(|id| Pid::from_raw(id.cast_signed()))
        .expect("the agent runs");
    kill_process(agent, Signal::STOP).expect("the agent can be stopped");
    wait_for_counter(&host, &format!("cluster.{LOG_CLUSTER}.upstream_rq_timeout"), 3).await;
    let xds_calls = stat(&host.state(), "cluster.xds_cluster.upstream_rq_total")
        .await
        .expect("a counter");
    host.kill_agent();
    host.start_agent();
    assert_eq!(xds_calls, 1, "only the ADS stream");
    wait_for_counter(&host, "cluster.xds_cluster.upstream_rq_200", 2).await;
    assert_eq!(load.stop().await.failed, [""; 0]);
}

#[tokio::test]
async fn request_log_uses_the_xds_cluster_if_the_bootstrap_overrides_it() {
    let cart = EchoBackend::start("cart").await;
    let patch = "{op: replace, path: /static_resources/clusters/0/connect_timeout, value: 3s}";
    let (host, _) = start_with_envoy_proxy(
        &format!("bootstrap: {{type: JSONPatch, jsonPatches: [{patch}]}}"),
        &cart,
    )
    .await;
    wait_for_counter(&host, "cluster.xds_cluster.upstream_rq_200", 2).await;
    assert_eq!(
        stat(&host.state(), &format!("cluster.{LOG_CLUSTER}.membership_total"))
            .await
            .ok(),
        Some(0)
    );
}

/// The Gateway with a random selection of listeners, and policies that change their filters. The ports are for HTTP,
/// HTTPS, TCP and UDP; the UDP listener keeps Envoy running when it has no other.
fn random_gateway(dice: &mut SeededRng, [http, https, tcp, udp]: [u16; 4], round: usize) -> (String, [bool; 4]) {
    let has = [(); 4].map(|()| dice.below(2) == 0);
    let tls = |name: &str| {
        format!(
            "name: {name}, protocol: HTTPS, port: {https}, hostname: {name}.test, tls: {{certificateRefs: [{{name: {name}}}]}}"
        )
    };
    let all = [
        format!("name: http, protocol: HTTP, port: {http}"),
        tls("a"),
        tls("b"),
        format!("name: tcp, protocol: TCP, port: {tcp}"),
    ];
    let chosen = all.iter().zip(has).filter(|(_, has)| *has);
    let listeners: Vec<String> = chosen
        .map(|(listener, _)| format!("  - {{{listener}, allowedRoutes: {{namespaces: {{from: All}}}}}}\n"))
        .collect();
    let listeners = format!(
        "  listeners:\n  - {{name: udp, protocol: UDP, port: {udp}}}\n{}#",
        listeners.concat()
    );
    let mut text = GATEWAY.replace("  listeners:\n", &listeners);
    for (kind, spec) in [
        (
            "ClientTrafficPolicy",
            format!("connection: {{bufferLimit: {}Ki}}", 32 + round),
        ),
        (
            "SecurityPolicy",
            format!("cors: {{allowOrigins: ['https://{round}.test']}}"),
        ),
    ] {
        if dice.below(2) == 0 {
            text += &format!(
                "---\n{{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: {kind}, metadata: {{name: edge, namespace: infra}}, \
                 spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}], {spec}}}}}\n"
            );
        }
    }
    (text, has)
}

/// The agent's log without Envoy's access log.
fn problems(host: &StandaloneAgent) -> String {
    host.log()
        .lines()
        .filter(|line| !line.contains(" INFO "))
        .collect::<Vec<_>>()
        .join("\n")
}

/// Changes listeners and restarts the agent under traffic. `CHURN_ROUNDS` makes the run longer.
async fn survives_listener_churn(program: &Path, seed: u64) {
    let rounds = std::env::var("CHURN_ROUNDS").map_or(10, |rounds| rounds.parse().expect("CHURN_ROUNDS is a number"));
    let cart = EchoBackend::start("cart").await;
    let authority = TestCa::new();
    let mut dice = SeededRng::new(seed);
    let ports @ [http, https, tcp, _] = [ports::HTTP, ports::HTTPS, ports::TCP, ports::UDP];
    let fixed = [
        service("shop", "cart", &[("127.0.0.1", cart.port)]),
        http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
        crate::l4_routes::route("TCPRoute", "tcp", "", "{name: cart, port: 80}"),
        secret("infra", "a", &authority.certificate("a.test")),
        secret("infra", "b", &authority.certificate("b.test")),
    ];
    let mut host = StandaloneAgent::start(AGENT, program, &fixed.each_ref().map(String::as_str));
    let loads = [http, https, tcp].map(|port| Load::start(1, port, &get("x/")));
    let mut envoy = None;
    for round in 0..rounds {
        // This change is replaced while Envoy may still be applying it.
        host.write("gateway.yaml", &[&random_gateway(&mut dice, ports, round).0]);
        tokio::time::sleep(Duration::from_millis(dice.below(300) as u64)).await;
        if round % 4 == 3 {
            host.kill_agent();
            host.start_agent();
        }
        let (gateway, has) = random_gateway(&mut dice, ports, round);
        host.write("gateway.yaml", &[&gateway]);
        wait::until(&format!("the listeners of round {round}"), async || {
            let tls = async |url: &str| get(url).over_tls(https, authority.client_config()).await;
            let answers = [
                get("x/").send(http).await,
                tls("a.test/").await,
                tls("b.test/").await,
                get("x/").send(tcp).await,
            ];
            let serves = answers
                .each_ref()
                .map(|answer| answer.as_ref().is_ok_and(|response| response.status == 200));
            let warming = stat(&host.state(), "listener_manager.total_listeners_warming").await?;
            anyhow::ensure!(
                serves == has && warming == 0,
                "{warming} warming, {serves:?} for {has:?}\n{}",
                problems(&host)
            );
            Ok(())
        })
        .await;
        let running = process_id(&host.state()).await.expect("Envoy runs");
        assert_eq!(
            running,
            *envoy.get_or_insert(running),
            "Envoy restarted in round {round}\n{}",
            problems(&host)
        );
        if round % 5 == 4 {
            // Envoy destroys the listeners that have drained, and with them their loggers.
            for gauge in [
                "listener_manager.total_listeners_draining",
                "listener_manager.total_filter_chains_draining",
            ] {
                wait::until(gauge, async || match stat(&host.state(), gauge).await {
                    Ok(0) => Ok(()),
                    other => Err((other, problems(&host))),
                })
                .await;
            }
        }
    }
    for load in loads {
        load.stop().await;
    }
    assert_eq!(process_id(&host.state()).await.ok(), envoy);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn listener_churn_neither_crashes_envoy_nor_leaves_a_listener_warming() {
    survives_listener_churn(&envoy::binary(), 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn listener_churn_neither_crashes_the_oldest_envoy_nor_leaves_a_listener_warming() {
    survives_listener_churn(&envoy::oldest(), 2).await;
}
