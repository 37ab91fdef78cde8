//! What users see of a replaced cluster while it drains. `make edits` checks the responses during many more changes.

use std::path::Path;

use gateway_pipeline_tests::manifests::{filter_ref, route_filter};
use gateway_plugin_input::exit::Exit;
use gateway_tests::backend::EchoBackend;
use gateway_tests::client::{Connection, get, loopback};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::{http_route, service};
use gateway_tests::plugin::plugin;
use gateway_tests::{envoy, host_admin, ports, wait};

use crate::gateway_with_envoy_proxy;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");
const CLUSTER: &str = "httproute/shop/web/rule/0";

/// An agent with the Service `cart`, which has two endpoints, and `admin`, which has one.
struct Shop {
    host: StandaloneAgent,
    cart: Vec<EchoBackend>,
    admin: EchoBackend,
}

impl Shop {
    async fn start(program: &Path, drain_time: &str) -> Self {
        let cart = vec![EchoBackend::start("cart").await, EchoBackend::start("cart").await];
        let admin = EchoBackend::start("admin").await;
        let endpoints: Vec<_> = cart.iter().map(|backend| ("127.0.0.1", backend.port)).collect();
        let spec = format!("shutdown: {{drainTimeout: {drain_time}, minDrainDuration: 0s}}");
        let gateway = gateway_with_envoy_proxy(&spec).replace("PORT", &ports::HTTP.to_string());
        let services = [
            service("shop", "cart", &endpoints),
            service("shop", "admin", &[("127.0.0.1", admin.port)]),
        ];
        let host = StandaloneAgent::start(AGENT, program, &[&gateway, &services.join("---")]);
        Self { host, cart, admin }
    }

    fn write(&self, backend: &str, policy: &str) {
        let route = http_route(
            "web",
            &format!("  rules: [{{backendRefs: [{{name: {backend}, port: 80}}]}}]"),
        );
        self.host.write("route.yaml", &[&route, policy]);
    }

    async fn route_to(&self, backend: &str, policy: &str) {
        self.write(backend, policy);
        get("shop.example.com/")
            .send_until(
                ports::HTTP,
                |response| response.status == 200 && response.backend() == backend,
                || self.host.log(),
            )
            .await;
    }

    async fn expect_stat(&self, name: &str, expected: impl Fn(u64) -> bool) {
        wait::until(name, async || match host_admin::stat(&self.host.state(), name).await {
            Ok(value) if expected(value) => Ok(()),
            other => Err(other),
        })
        .await;
    }

    async fn expect_healthy(&self, endpoints: u64) {
        self.expect_stat(&format!("cluster.{CLUSTER}.membership_healthy"), |value| {
            value == endpoints
        })
        .await;
    }
}

fn policy(kind: &str, spec: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: web, namespace: shop}}\n\
         spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: web}}], {spec}}}"
    )
}

async fn gauges_follow_the_serving_cluster_after_an_undo_and_when_the_old_backend_stops(program: &Path) {
    let mut shop = Shop::start(program, "60s").await;
    let check = policy(
        "BackendTrafficPolicy",
        "healthCheck: {active: {type: TCP, tcp: {}, interval: 200ms, unhealthyThreshold: 1}}",
    );
    for (backend, endpoints) in [("cart", 2), ("admin", 1), ("cart", 2)] {
        shop.route_to(backend, "").await;
        shop.expect_healthy(endpoints).await;
    }

    shop.route_to("admin", &check).await;
    shop.route_to("cart", &check).await;
    shop.route_to("admin", "").await;
    shop.cart.clear();
    shop.expect_stat(&format!("cluster.{CLUSTER}.health_check.failure"), |failures| {
        failures >= 4
    })
    .await;
    shop.expect_healthy(1).await;
}

test_on_both_envoys!(gauges_follow_the_serving_cluster_after_an_undo_and_when_the_old_backend_stops);

async fn draining_connection_keeps_its_credential_when_the_backend_and_the_credential_change(program: &Path) {
    let shop = Shop::start(program, "60s").await;
    let request = get("shop.example.com/");
    let inject = async |backend: &str| {
        let rule = format!(
            "filters: [{}], backendRefs: [{{name: {backend}, port: 80}}]",
            filter_ref("key")
        );
        let route = http_route("web", &format!("  rules: [{{{rule}}}]"));
        let filter = route_filter("key", "credentialInjection: {credential: {valueRef: {name: key}}}");
        let head = "apiVersion: v1\nkind: Secret\nmetadata: {name: key, namespace: shop}";
        let secret = format!("{head}\nstringData: {{credential: for-{backend}}}");
        shop.host.write("route.yaml", &[&route, &filter, &secret]);
        request
            .send_until(
                ports::HTTP,
                |response| response.status == 200 && response.backend() == backend,
                || shop.host.log(),
            )
            .await;
    };
    let credential_on = async |connection: &mut Connection| {
        let response = connection.send(&request).await.expect("a response");
        response.seen_header("authorization")
    };

    inject("cart").await;
    let mut old = Connection::open(loopback(ports::HTTP)).await.expect("a connection");
    assert_eq!(credential_on(&mut old).await.as_deref(), Some("for-cart"));
    inject("admin").await;
    let mut new = Connection::open(loopback(ports::HTTP)).await.expect("a connection");
    assert_eq!(credential_on(&mut new).await.as_deref(), Some("for-admin"));
    let served_by_admin = shop.admin.request_count();
    assert_eq!(credential_on(&mut old).await.as_deref(), Some("for-cart"));
    assert_eq!(shop.admin.request_count(), served_by_admin);
}

test_on_both_envoys!(draining_connection_keeps_its_credential_when_the_backend_and_the_credential_change);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_and_metrics_show_usual_names_and_only_the_serving_cluster() {
    let shop = Shop::start(&envoy::binary(), "60s").await;
    shop.route_to("cart", "").await;
    shop.route_to("admin", "").await;
    let old_endpoint = format!("127.0.0.1:{}", shop.cart.first().expect("an endpoint").port);
    let state = shop.host.state();
    assert!(
        host_admin::get(&state, "/clusters")
            .await
            .expect("a list")
            .contains(&old_endpoint)
    );
    let metrics = host_admin::get(&state, "/stats/prometheus").await.expect("metrics");
    assert!(metrics.contains(CLUSTER) && !metrics.contains("~~"), "{metrics}");

    for command in [
        "explain httproute/web -n shop",
        "config all -A",
        "config all -A --diff",
        "snapshot -A",
        "proxies -A",
    ] {
        let line = format!("{command} -o json --agent {}", shop.host.api());
        let run = move || plugin(&line.split(' ').collect::<Vec<_>>(), "");
        let (exit, out, err) = tokio::task::spawn_blocking(run).await.expect("the command ends");
        assert_eq!(exit, Exit::Success, "{command}: {out}{err}");
        assert!(!out.contains("~~") && !out.contains(&old_endpoint), "{command}: {out}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replaced_cluster_is_removed_by_a_restarted_agent() {
    let mut shop = Shop::start(&envoy::binary(), "1s").await;
    shop.route_to("cart", "").await;
    shop.route_to("admin", "").await;
    shop.host.kill_agent();
    shop.host.start_agent();
    shop.expect_stat("cluster_manager.cluster_removed", |removed| removed == 1)
        .await;
    shop.expect_healthy(1).await;
}
