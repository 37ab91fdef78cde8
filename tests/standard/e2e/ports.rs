//! Ports that are in use: `explain` names them, and the listener binds when they are free.

use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::load::Load;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::{envoy, ports, wait};
use gateway_xds::table::ResourceType;

use crate::GatewayFixture;
use crate::restart::{wait_for_more_responses, wait_until_explained_as_serving};

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

#[tokio::test]
async fn port_in_use_is_reported_and_served_once_it_is_free() {
    let port = ports::HTTP;
    let holder = std::net::TcpListener::bind(("0.0.0.0", port)).unwrap();
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {port}"));
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let fixture = GatewayFixture::with_gateway(&gateway, &[&route]).await;
    wait::until("a rejection", async || {
        let proxies = fixture.agent.ledger().read();
        let listeners = proxies
            .iter()
            .find_map(|proxy| proxy.types.get(&ResourceType::Listener));
        listeners
            .and_then(|delivery| delivery.rejected.as_ref())
            .map(|_| ())
            .ok_or_else(|| format!("{proxies:?}"))
    })
    .await;
    let report = fixture.agent.explain("HTTPRoute", "shop", "checkout").await.to_string();
    assert!(
        report.contains("EGX-4104") && report.contains(&format!(":{port}")),
        "{report}"
    );

    drop(holder);
    get("x/")
        .send_until(port, |response| response.status == 200, || fixture.envoy.log())
        .await;
    wait::until("no finding", async || {
        let report = fixture.agent.explain("HTTPRoute", "shop", "checkout").await.to_string();
        if report.contains("EGX-4104") {
            Err(report)
        } else {
            Ok(())
        }
    })
    .await;
}

/// Envoy truncates the error at 4,096 bytes, in the middle of one listener's message.
#[tokio::test]
async fn ports_in_use_that_a_truncated_nack_omits_are_served_once_they_are_free() {
    let taken: Vec<u16> = (0..56).map(ports::listener).collect();
    let mut holders = Vec::new();
    let mut listeners = Vec::new();
    for &port in &taken {
        holders.push(std::net::TcpListener::bind(("0.0.0.0", port)).unwrap());
        listeners.push(format!(
            "{{name: with-a-long-name-{port}, protocol: HTTP, port: {port}}}"
        ));
    }
    listeners.push(format!("{{name: free, protocol: HTTP, port: {}}}", ports::HTTP));
    let (class, _) = GATEWAY.split_once("---").unwrap();
    let gateway = format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: infra}}
spec: {{gatewayClassName: eg, listeners: [{}]}}",
        listeners.join(", ")
    );
    let host = StandaloneAgent::start(AGENT, &envoy::binary(), &[class, &gateway]);
    let wait_until_open = async |port: u16| {
        get("x/")
            .send_until(port, |response| response.status == 404, || host.log())
            .await
    };

    wait_until_open(ports::HTTP).await;
    wait::until("a NACK that ends before the cause of its last entry", async || {
        let log = host.log();
        let before_cut = log.split_once("...(truncated)").map(|(before, _)| before);
        match before_cut.and_then(|text| text.rsplit_once("with-a-long-name-")) {
            Some((_, entry)) if entry.contains(": ") && !entry.contains("already in use") => Ok(()),
            _ => Err(log),
        }
    })
    .await;

    drop(holders);
    for port in taken {
        wait_until_open(port).await;
    }
}

#[tokio::test]
async fn running_gateway_keeps_its_port_when_a_new_gateway_claims_it() {
    let program = envoy::binary();
    let port = ports::HTTP;
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {port}"));
    let other = format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: other, namespace: infra}}
spec: {{gatewayClassName: eg, listeners: [{{name: http, protocol: HTTP, port: {port}}}]}}"
    );
    // It comes first by name, and last in time.
    let other = other.replace("name: other", "name: another");
    let cart = EchoBackend::start("cart").await;
    let service = service("shop", "cart", &[("127.0.0.1", cart.port)]);
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let mut host = StandaloneAgent::start(AGENT, &program, &[&gateway, &service, &route]);
    get("x/")
        .send_until(port, |response| response.status == 200, || host.log())
        .await;
    let load = Load::start(2, port, &get("x/"));
    host.write("other.yaml", &[&other]);
    for restart in [false, true] {
        if restart {
            host.kill_agent();
            host.start_agent();
        }
        wait::until("an explanation that names the port", async || {
            let report = host
                .explain("Gateway", "infra", "another")
                .await
                .map_err(|error| format!("{error:#}"))?;
            let snapshot = report.pointer("/layers/2").map(ToString::to_string).unwrap_or_default();
            let named = snapshot.contains(&format!("tcp/{port} ")) && snapshot.contains("infra/edge");
            if named { Ok(()) } else { Err(snapshot) }
        })
        .await;
        wait_until_explained_as_serving(&host, "shop", "checkout").await;
        wait_for_more_responses(&load, 200).await;
    }
    let tally = load.stop().await;
    assert!(
        tally.failed.is_empty(),
        "the Gateway that has the port keeps it: {:?}",
        tally.failed.first()
    );
}

/// Envoy refuses a listener whose address another one has, even if that one moves in the same change.
#[tokio::test]
async fn listeners_that_swap_ports_cause_no_nack() {
    let (class, _) = GATEWAY.split_once("---").unwrap();
    let route = |name: &str, backend: &str| {
        let to = format!("  rules: [{{backendRefs: [{{name: {backend}, port: 80}}]}}]");
        http_route(name, &to).replace("namespace: infra", &format!("namespace: infra, sectionName: {name}"))
    };
    let fixture = GatewayFixture::with_gateway(class, &[&route("a", "cart"), &route("b", "stock")]).await;
    let first = ports::listener(0);
    let second = ports::listener(1);
    for [a, b] in [[first, second], [second, first], [first, second]] {
        let gateway = format!(
            "
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: infra}}
spec:
  gatewayClassName: eg
  listeners:
  - {{name: a, protocol: HTTP, port: {a}, allowedRoutes: {{namespaces: {{from: All}}}}}}
  - {{name: b, protocol: HTTP, port: {b}, allowedRoutes: {{namespaces: {{from: All}}}}}}"
        );
        fixture.agent.write("gateway.yaml", &[&gateway]);
        for (port, backend) in [(a, "cart"), (b, "stock")] {
            get("x/")
                .send_until(port, |response| response.backend() == backend, || fixture.envoy.log())
                .await;
        }
        assert_eq!(fixture.nacks(), [] as [&str; 0]);
    }
}
