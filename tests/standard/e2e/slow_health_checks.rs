//! The first health check of a Route's new backend hangs. Meanwhile, the old backend serves, and other Routes can change.

use std::path::Path;

use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::{get, loopback};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::host_admin::stat;
use gateway_tests::load::Load;
use gateway_tests::manifests::{http_route, service};
use gateway_tests::{envoy, ports, wait};
use tokio::net::{TcpListener, TcpStream};

use crate::{gateway_with_envoy_proxy, policy};

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");
const ONLY_CHECKED: &str = "  healthCheck: {panicThreshold: 0, active: {type: HTTP, http: {path: /}, timeout: 10m}}";

fn route(name: &str, backend: &str) -> String {
    let spec =
        format!("  hostnames: [{name}.example.com]\n  rules: [{{backendRefs: [{{name: {backend}, port: 80}}]}}]");
    http_route(name, &spec)
}

/// The Routes `slow` and `other`. The first is under load, and moves from `cart` to a backend that doesn't respond yet.
struct Teams {
    host: StandaloneAgent,
    load: Load,
    silent: TcpListener,
    admin: EchoBackend,
    _cart: EchoBackend,
}

impl Teams {
    async fn start(program: &Path) -> Self {
        let cart = EchoBackend::start("cart").await;
        let admin = EchoBackend::start("admin").await;
        let silent = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let silent_port = silent.local_addr().expect("an address").port();
        let gateway = gateway_with_envoy_proxy("").replace("PORT", &ports::HTTP.to_string());
        let services = [
            service("shop", "cart", &[("127.0.0.1", cart.port)]),
            service("shop", "admin", &[("127.0.0.1", admin.port)]),
            service("shop", "silent", &[("127.0.0.1", silent_port)]),
        ];
        let host = StandaloneAgent::start(AGENT, program, &[&gateway, &services.join("---")]);
        for name in ["slow", "other"] {
            host.write(&format!("{name}.yaml"), &[&route(name, "cart")]);
            expect_backend(&host, name, "cart").await;
        }
        let load = Load::start(1, ports::HTTP, &get("slow.example.com/"));
        let teams = Self {
            host,
            load,
            silent,
            admin,
            _cart: cart,
        };
        teams.add_hanging_check(1).await;
        teams
    }

    /// Makes the Route `slow` need another cluster, and waits until that many are warming.
    async fn add_hanging_check(&self, count: u64) {
        self.host
            .write("slow.yaml", &[&route("slow", "silent"), &hanging_check(count)]);
        expect_warming(&self.host, count).await;
    }

    /// Ends the health check, and asserts that the Route `slow` has moved to its new backend without a failure.
    async fn finish(self) {
        let request = get("slow.example.com/");
        let waiting = request.send(ports::HTTP).await.expect("a response");
        assert_eq!(waiting.status, 200, "the old backend serves until the check ends");
        assert_eq!(waiting.backend(), "cart");

        forward(self.silent, self.admin.port);
        expect_backend(&self.host, "slow", "admin").await;
        let tally = self.load.stop().await;
        assert!(tally.failed.is_empty() && tally.total() > 0, "{tally:?}");
    }
}

/// A health check for the Route `slow`, which differs for each `edit`.
fn hanging_check(edit: u64) -> String {
    let check = format!("  healthCheck: {{active: {{type: HTTP, http: {{path: /{edit}}}, timeout: 10m}}}}");
    policy("BackendTrafficPolicy", "slow", &check)
}

/// From now on, the backend on `port` responds to the connections of `silent`, also to those that wait.
fn forward(silent: TcpListener, port: u16) {
    tokio::spawn(async move {
        while let Ok((mut client, _)) = silent.accept().await {
            let mut backend = TcpStream::connect(loopback(port)).await.expect("the backend listens");
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut backend).await });
        }
    });
}

async fn expect_warming(host: &StandaloneAgent, count: u64) {
    wait::until("the hanging health check", async || {
        let warming = stat(&host.state(), "cluster_manager.warming_clusters").await?;
        anyhow::ensure!(warming == count, "{warming} clusters are warming");
        Ok(())
    })
    .await;
}

async fn expect_backend(host: &StandaloneAgent, route: &str, backend: &str) {
    get(&format!("{route}.example.com/"))
        .send_until(
            ports::HTTP,
            |response| response.status == 200 && response.backend() == backend,
            || host.log(),
        )
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deny_rule_is_enforced_while_the_health_check_of_another_host_hangs_and_is_edited_again() {
    let teams = Teams::start(&envoy::binary()).await;
    for (edit, action, status) in [(2, "Deny", 403), (3, "Allow", 200)] {
        let rule = format!("  authorization: {{defaultAction: {action}}}");
        let rule = policy("SecurityPolicy", "other", &rule);
        teams.host.write("rule.yaml", &[&rule]);
        get("other.example.com/")
            .send_until(ports::HTTP, |response| response.status == status, || teams.host.log())
            .await;
        teams.add_hanging_check(edit).await;
    }
    teams.finish().await;
}

async fn new_backend_serves_while_the_health_check_of_another_host_hangs(program: &Path) {
    let teams = Teams::start(program).await;
    teams.host.write("other.yaml", &[&route("other", "admin")]);
    expect_backend(&teams.host, "other", "admin").await;
    teams.finish().await;
}

test_on_both_envoys!(new_backend_serves_while_the_health_check_of_another_host_hangs);

/// A TCPRoute that only uses checked endpoints moves to a backend whose check hangs. `proxy_spec` is that of the
/// EnvoyProxy, `check` is the policy, and `route_to` gives the Route and its backend for a port.
async fn move_checked_tcp_route(program: &Path, proxy_spec: &str, check: &str, route_to: fn(u16) -> String) {
    let cart = EchoBackend::start("cart").await;
    let admin = EchoBackend::start("admin").await;
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let silent_port = silent.local_addr().expect("an address").port();
    let gateway = gateway_with_envoy_proxy(proxy_spec)
        .replace("PORT", &ports::HTTP.to_string())
        .replace("protocol: HTTP", "protocol: TCP");
    let host = StandaloneAgent::start(AGENT, program, &[&gateway, check]);
    host.write("slow.yaml", &[&route_to(cart.port)]);
    expect_backend(&host, "slow", "cart").await;

    let load = Load::start(1, ports::HTTP, &get("slow.example.com/"));
    host.write("slow.yaml", &[&route_to(silent_port)]);
    expect_warming(&host, 1).await;
    let teams = Teams {
        host,
        load,
        silent,
        admin,
        _cart: cart,
    };
    teams.finish().await;
}

fn tcp_route(backend_ref: &str) -> String {
    http_route("slow", &format!("  rules: [{{backendRefs: [{backend_ref}]}}]")).replace("HTTPRoute", "TCPRoute")
}

/// Each port has a Service of its own.
fn tcp_route_to_service(port: u16) -> String {
    let name = format!("at-{port}");
    let route = tcp_route(&format!("{{name: {name}, port: 80}}"));
    format!("{route}---{}", service("shop", &name, &[("127.0.0.1", port)]))
}

/// The port is written into one Backend.
fn tcp_route_to_address(port: u16) -> String {
    let route = tcp_route("{group: gateway.envoyproxy.io, kind: Backend, name: own}");
    format!(
        "{route}---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {{name: own, namespace: shop}}
spec: {{endpoints: [{{ip: {{address: 127.0.0.1, port: {port}}}}}]}}"
    )
}

async fn tcp_route_keeps_its_old_backend_until_the_new_one_has_passed_its_check(program: &Path) {
    let check = policy("BackendTrafficPolicy", "slow", ONLY_CHECKED).replace("HTTPRoute", "TCPRoute");
    move_checked_tcp_route(program, "", &check, tcp_route_to_service).await;
}

test_on_both_envoys!(tcp_route_keeps_its_old_backend_until_the_new_one_has_passed_its_check);

async fn merged_tcp_backend_keeps_its_old_address_until_the_new_one_has_passed_its_check(program: &Path) {
    let check = policy("BackendTrafficPolicy", "edge", ONLY_CHECKED)
        .replace("HTTPRoute", "Gateway")
        .replace("namespace: shop", "namespace: infra");
    move_checked_tcp_route(program, "mergeBackends: {}", &check, tcp_route_to_address).await;
}

test_on_both_envoys!(merged_tcp_backend_keeps_its_old_address_until_the_new_one_has_passed_its_check);

/// The ListenerSet `name` with an HTTPS listener, its certificate, and its Route to `backend`.
fn tenant(name: &str, backend: &str, authority: &TestCa) -> String {
    let hostname = format!("{name}.example.com");
    let listener_set = format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {{name: {name}, namespace: shop}}
spec:
  parentRef: {{name: edge, namespace: infra}}
  listeners:
  - {{name: https, protocol: HTTPS, port: {}, hostname: {hostname}, tls: {{certificateRefs: [{{name: {name}}}]}}}}",
        ports::HTTPS
    );
    let parent = format!("kind: ListenerSet, name: {name}");
    let route = route(name, backend).replace("name: edge, namespace: infra", &parent);
    [
        listener_set,
        secret("shop", name, &authority.certificate(&hostname)),
        route,
    ]
    .join("\n---\n")
}

async fn first_deny_rule_of_a_tenant_is_enforced_while_a_new_tenant_waits_for_its_health_check(program: &Path) {
    let authority = TestCa::new();
    let cart = EchoBackend::start("cart").await;
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let silent_port = silent.local_addr().expect("an address").port();
    let gateway = gateway_with_envoy_proxy("")
        .replace("PORT", &ports::HTTP.to_string())
        .replace(
            "  listeners:",
            "  allowedListeners: {namespaces: {from: All}}\n  listeners:",
        );
    let services = [
        service("shop", "cart", &[("127.0.0.1", cart.port)]),
        service("shop", "silent", &[("127.0.0.1", silent_port)]),
    ];
    let other = tenant("other", "cart", &authority);
    let host = StandaloneAgent::start(AGENT, program, &[&gateway, &services.join("---"), &other]);
    let request = async |name: &str| {
        let request = get(&format!("{name}.example.com/"));
        request.over_tls(ports::HTTPS, authority.client_config()).await
    };
    let expect_status = async |name: &str, status: u16| {
        wait::until(&format!("{status} from {name}"), async || {
            let response = request(name).await?;
            anyhow::ensure!(response.status == status, "{response:?}");
            Ok(())
        })
        .await;
    };
    expect_status("other", 200).await;

    host.write("slow.yaml", &[&tenant("slow", "silent", &authority), &hanging_check(1)]);
    expect_warming(&host, 1).await;
    let rule = policy("SecurityPolicy", "other", "  authorization: {defaultAction: Deny}");
    host.write("rule.yaml", &[&rule]);
    expect_status("other", 403).await;
    let waiting = request("slow").await;
    assert!(
        waiting.is_err(),
        "no filter chain serves before its cluster: {waiting:?}"
    );

    forward(silent, cart.port);
    expect_status("slow", 200).await;
    expect_status("other", 403).await;
}

test_on_both_envoys!(first_deny_rule_of_a_tenant_is_enforced_while_a_new_tenant_waits_for_its_health_check);
