//! HTTP versions towards backends, health checks, and policies on backends.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::Request;
use gateway_infra::bootstrap::{AdminListener, BootstrapOptions};
use gateway_tests::agent::Agent;
use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, config_map, secret, tls_terminator};
use gateway_tests::client::get;
use gateway_tests::envoy::{self, Envoy};
use gateway_tests::manifests::{GATEWAY, file, http_route, service};
use gateway_tests::{ports, wait};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use crate::{GatewayFixture, gateway_with_envoy_proxy, policy};

/// The Service `shop/name` with one TLS endpoint, whose certificate is for `vault.internal` and from the CA in `ours`.
pub(crate) fn tls_service(name: &str, port: u16) -> String {
    format!(
        "{}---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {{name: {name}, namespace: shop}}
spec:
  targetRefs: [{{group: '', kind: Service, name: {name}}}]
  validation: {{hostname: vault.internal, caCertificateRefs: [{{group: '', kind: ConfigMap, name: ours}}]}}
",
        service("shop", name, &[("127.0.0.1", port)])
    )
}

/// The HTTPRoute `name` for `name.example.com`.
fn route(name: &str, backend: &str) -> String {
    let rules = format!("[{{backendRefs: [{{name: {backend}, port: 80}}]}}]");
    http_route(name, &format!("  hostnames: [{name}.example.com]\n  rules: {rules}"))
}

/// The same, with a BackendTrafficPolicy.
fn route_with_traffic_policy(name: &str, backend: &str, setting: &str) -> String {
    file(&[
        &route(name, backend),
        &policy("BackendTrafficPolicy", name, &format!("  {setting}")),
    ])
}

/// A BackendTrafficPolicy on the Service `shop/name`.
fn traffic_policy_on_service(name: &str, setting: &str) -> String {
    format!(
        "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {{name: {name}, namespace: shop}}
spec: {{targetRefs: [{{group: '', kind: Service, name: {name}}}], mergeType: JSONMerge, {setting}}}
"
    )
}

/// The Gateway `shop/far`, which serves HTTP/3 at `port` and tells the Service `cart` the protocol of each request.
fn quic_server(port: u16) -> String {
    format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: far, namespace: shop}}
spec:
  gatewayClassName: eg
  listeners: [{{name: https, protocol: HTTPS, port: {port}, tls: {{certificateRefs: [{{name: vault}}]}}}}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {{name: far, namespace: shop}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: far}}]
  http3: {{}}
  headers: {{earlyRequestHeaders: {{set: [{{name: x-protocol, value: '%PROTOCOL%'}}]}}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: far, namespace: shop}}
spec: {{parentRefs: [{{name: far}}], rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]}}
"
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backends_get_the_http_version_of_their_policy() {
    let authority = TestCa::new();
    let port = ports::HTTPS;
    let documents = [
        config_map("shop", "ours", &authority),
        secret("shop", "vault", &authority.certificate("vault.internal")),
        quic_server(port),
        tls_service("vault", port),
        route("negotiated", "vault"),
        route_with_traffic_policy("one", "vault", "http1: {}"),
        route_with_traffic_policy("auto", "vault", "http3: {}"),
        route_with_traffic_policy("always", "vault", "http3: {mode: Always}"),
        route_with_traffic_policy("plain", "stock", "http3: {mode: Always}"),
        tls_service("shared", port),
        traffic_policy_on_service("shared", "http3: {mode: Auto}"),
        route("shared", "shared"),
    ];
    let gateway = gateway_with_envoy_proxy("mergeBackends: {}");
    let fixture = GatewayFixture::with_gateway(&gateway, &documents.each_ref().map(String::as_str)).await;
    let _far = Envoy::start(&envoy::binary(), "shop/far", fixture.agent.xds());
    let direct = async || get("vault.internal/").over_tls(port, authority.client_config()).await;
    wait::until("the QUIC server's Envoy", direct).await;
    // `Always` comes first: `Auto` would avoid QUIC for a while if it failed because the listener wasn't ready.
    for (name, protocol) in [
        ("always", "HTTP/3"),
        ("auto", "HTTP/3"),
        ("shared", "HTTP/3"),
        ("negotiated", "HTTP/2"),
        ("one", "HTTP/1.1"),
    ] {
        let request = get(&format!("{name}.example.com/"));
        let response = fixture
            .wait_for_response(&request, |response| {
                response.seen_header("x-protocol").as_deref() == Some(protocol)
            })
            .await;
        assert_eq!(
            response.header("alt-svc").is_none(),
            protocol == "HTTP/3",
            "{name}: {response:?}"
        );
    }
    assert_eq!(
        fixture.wait_for_success(&get("plain.example.com/")).await.backend(),
        "stock"
    );
    let report = fixture
        .agent
        .explain("BackendTrafficPolicy", "shop", "plain")
        .await
        .to_string();
    assert!(
        report.contains("HTTP/3 is off for the cluster of Service shop/stock"),
        "{report}"
    );
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn health_checks_use_the_configured_protocol_and_authority() {
    let authority = TestCa::new();
    let seen = Arc::new(Mutex::new(BTreeSet::new()));
    let noted = Arc::clone(&seen);
    let recorder = Router::new().fallback(move |request: Request| {
        let uri = request.uri();
        let version = request.version();
        let is_grpc = uri.path().starts_with("/grpc.health");
        let probed = if is_grpc {
            uri.host().unwrap_or_default()
        } else {
            uri.path()
        };
        noted.lock().unwrap().insert(format!("{probed} {version:?}"));
        std::future::ready("well")
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let recorder_port = listener.local_addr().unwrap().port();
    tokio::spawn(axum::serve(listener, recorder).into_future());
    let (address, accepting) = tls_terminator(
        recorder_port,
        authority.certificate("vault.internal").server_config(None),
    )
    .await;
    tokio::spawn(accepting);

    let once = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let failing = EchoBackend::start("failing").await;
    let http = |name: &str, protocol: &str| {
        let check =
            format!("healthCheck: {{active: {{type: HTTP, timeout: 20s, http: {{path: /{name}, {protocol}}}}}}}");
        route_with_traffic_policy(name, "vault", &check)
    };
    let panicking = |name: &str, fails: bool| {
        let balancer = format!("{{type: RoundRobin, zoneAware: {{preferLocal: {{failTrafficOnPanic: {fails}}}}}}}");
        let check = "{active: {type: HTTP, http: {path: /status/500}}}";
        route_with_traffic_policy(
            name,
            "failing",
            &format!("loadBalancer: {balancer}\n  healthCheck: {check}"),
        )
    };
    let documents = [
        config_map("shop", "ours", &authority),
        tls_service("vault", address.port()),
        http("unset", ""),
        http("auto", "protocol: Auto"),
        http("one", "protocol: HTTP1"),
        http("two", "protocol: HTTP2"),
        route_with_traffic_policy("grpc", "vault", "healthCheck: {active: {type: GRPC, timeout: 20s}}"),
        route_with_traffic_policy(
            "named",
            "vault",
            "healthCheck: {active: {type: GRPC, timeout: 20s, grpc: {hostname: health.internal}}}",
        ),
        service("shop", "once", &[("127.0.0.1", once.local_addr().unwrap().port())]),
        route_with_traffic_policy(
            "once",
            "once",
            "healthCheck: {active: {type: HTTP, timeout: 20s, disableConnectionReuse: true, http: {path: /}}}",
        ),
        service("shop", "failing", &[("127.0.0.1", failing.port)]),
        panicking("lenient", false),
        panicking("strict", true),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;

    // Envoy closes the connection after the response, although the response doesn't ask for that.
    let probe = async {
        let (mut stream, _) = once.accept().await?;
        stream.read_u8().await?;
        stream
            .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")
            .await?;
        // A reset is a close, too.
        drop(stream.read_to_end(&mut Vec::new()).await);
        std::io::Result::Ok(())
    };
    tokio::time::timeout(wait::WAIT_TIMEOUT, probe).await.unwrap().unwrap();

    let expected = [
        "/auto HTTP/2.0",
        "/one HTTP/1.1",
        "/two HTTP/2.0",
        "/unset HTTP/1.1",
        "grpc.example.com HTTP/2.0",
        "health.internal HTTP/2.0",
    ];
    wait::until("all probes", async || {
        let seen = seen.lock().unwrap().clone();
        if seen.iter().eq(expected) {
            Ok(())
        } else {
            Err((seen, fixture.envoy.log()))
        }
    })
    .await;

    assert_eq!(
        fixture.wait_for_success(&get("lenient.example.com/")).await.backend(),
        "failing"
    );
    fixture
        .wait_for_response(&get("strict.example.com/"), |response| {
            response.body == "no healthy upstream"
        })
        .await;
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

#[tokio::test]
async fn envoy_exports_remaining_circuit_breaker_stats_when_enabled() {
    let metrics = "envoyProxy: {telemetry: {metrics: {enableCircuitBreakerRemainingStats: true}}}\n";
    let limited = route_with_traffic_policy("limited", "cart", "circuitBreaker: {maxParallelRequests: 7}");
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {}", ports::HTTP));
    let agent = Agent::start_with_config(
        metrics,
        &[&gateway, &service("shop", "cart", &[("127.0.0.1", 1)]), &limited],
    )
    .await;
    let admin = ports::ENVOY_ADMIN;
    let options = BootstrapOptions {
        admin: AdminListener::Port(admin),
        ..BootstrapOptions::standalone("127.0.0.1", agent.xds().port())
    };
    let envoy = Envoy::start_with(&envoy::binary(), "infra/edge", &options);
    let wanted = "cluster.httproute/shop/limited/rule/0.circuit_breakers.default.remaining_rq: 7";
    get("admin/stats?filter=remaining_rq")
        .send_until(admin, |response| response.body.contains(wanted), || envoy.log())
        .await;
}
