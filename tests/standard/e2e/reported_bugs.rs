//! Traffic that users of other Gateway implementations have reported as wrong.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use gateway_tests::client::{Connection, get, loopback};
use gateway_tests::manifests::{http_route, service};
use gateway_tests::ports;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpListener;

use crate::{GatewayFixture, policy, route_with_policy};

async fn listener() -> (TcpListener, u16) {
    let listener = TcpListener::bind("127.0.0.1:0")
        .await
        .expect("loopback has a free port");
    let port = listener.local_addr().expect("a bound socket has an address").port();
    (listener, port)
}

#[tokio::test]
async fn a_rule_retries_after_a_reset_unless_the_request_may_have_had_an_effect() {
    let (listener, port) = listener().await;
    let tries = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&tries);
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let has_request = stream.read(&mut [0; 4096]).await.is_ok_and(|length| length > 0);
            counted.fetch_add(usize::from(has_request), Ordering::SeqCst);
        }
    });
    let rules = "  rules:
  - {retry: {attempts: 2, codes: [500]}, backendRefs: [{name: cart, port: 80}]}
  - {retry: {attempts: 2, codes: [500]}, matches: [{path: {value: /reset}}], backendRefs: [{name: resets, port: 80}]}";
    let fixture = GatewayFixture::start(&[
        &service("shop", "resets", &[("127.0.0.1", port)]),
        &http_route("a", rules),
    ])
    .await;
    assert_eq!(
        fixture
            .wait_for_success(&get("a/"))
            .await
            .seen_header("x-envoy-retry-on"),
        None
    );
    for (method, wanted) in [("GET", 3), ("PUT", 3), ("POST", 1)] {
        assert_eq!(
            get("a/reset").method(method).send(fixture.port).await.unwrap().status,
            503
        );
        assert_eq!(tries.swap(0, Ordering::SeqCst), wanted, "{method}");
    }
}

#[tokio::test]
async fn a_redirect_to_https_drops_the_port_of_the_request() {
    let rules = "  hostnames: [a.example.com, '*.example.net']
  rules: [{filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]}]";
    let fixture = GatewayFixture::with_route(rules).await;
    for (host, wanted) in [
        ("a.example.com", "https://a.example.com/x"),
        ("b.example.net", "https://b.example.net:443/x"),
    ] {
        let response = fixture
            .wait_for_success(&get(&format!("{host}:{}/x", fixture.port)))
            .await;
        assert_eq!(response.header("location"), Some(wanted));
    }
}

#[tokio::test]
async fn a_websocket_without_endpoints_gets_503() {
    let route = http_route("chat", "  rules: [{backendRefs: [{name: idle, port: 80}]}]");
    let fixture = GatewayFixture::start(&[&service("shop", "idle", &[]), &route]).await;
    let upgrade = get("chat/")
        .header("connection", "Upgrade")
        .header("upgrade", "websocket");
    for request in [get("chat/"), upgrade] {
        assert_eq!(
            fixture
                .wait_for_response(&request, |response| response.status != 404)
                .await
                .status,
            503
        );
    }
}

#[tokio::test]
async fn a_backend_that_only_speaks_http2_passes_its_health_check() {
    let (listener, port) = listener().await;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let fine = service_fn(async |_| Ok::<_, Infallible>(hyper::Response::new(String::new())));
            tokio::spawn(http2::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(stream), fine));
        }
    });
    let backend =
        service("shop", "h2", &[("127.0.0.1", port)]).replacen("protocol: TCP", "appProtocol: kubernetes.io/h2c", 1);
    let route = http_route(
        "a",
        "  hostnames: [a]\n  rules: [{backendRefs: [{name: h2, port: 80}]}]",
    );
    let checks = "  healthCheck: {panicThreshold: 0, active: {type: HTTP, timeout: 30s, http: {path: /}}}";
    let fixture = GatewayFixture::start(&[&backend, &route, &policy("BackendTrafficPolicy", "a", checks)]).await;
    assert_eq!(fixture.wait_for_success(&get("a/")).await.status, 200);
}

#[tokio::test]
async fn each_route_has_its_own_order_and_options_of_compressors() {
    let gzip = "{type: Gzip, gzip: {}}";
    let brotli = "{type: Brotli, brotli: {}}";
    let compressed =
        |name, list: &str| route_with_policy("BackendTrafficPolicy", name, &format!("  compressor: [{list}]"));
    let documents = [
        compressed("a", &format!("{brotli}, {gzip}")),
        compressed("b", &format!("{gzip}, {brotli}")),
        compressed("c", "{type: Gzip, gzip: {}, minContentLength: 1Mi}"),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    for (name, wanted) in [("a", Some("br")), ("b", Some("gzip")), ("c", None)] {
        for accepted in ["gzip, br", "br, gzip"] {
            let response = fixture
                .wait_for_success(&get(&format!("{name}.example.com/")).header("accept-encoding", accepted))
                .await;
            assert_eq!(response.header("content-encoding"), wanted, "{name} for {accepted}");
        }
    }
}

#[tokio::test]
async fn all_address_selectors_of_a_rate_limit_rule_must_match() {
    let limited = |name, selectors: &str| {
        let rule = format!("{{clientSelectors: [{selectors}], limit: {{requests: 1, unit: Hour}}}}");
        route_with_policy(
            "BackendTrafficPolicy",
            name,
            &format!("  rateLimit: {{local: {{rules: [{rule}]}}}}"),
        )
    };
    let each = "{sourceCIDR: {type: Distinct, value: 127.0.0.0/24}}";
    let not_eight = "{sourceCIDR: {value: 127.0.0.8/32, invert: true}}";
    let documents = [
        limited("a", &format!("{each}, {not_eight}")),
        limited("b", &format!("{not_eight}, {each}")),
        limited(
            "never",
            "{sourceCIDR: {value: 10.0.0.0/8}}, {sourceCIDR: {value: 11.0.0.0/8}}",
        ),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    fixture.wait_for_success(&get("a.example.com/")).await;
    for name in ["a", "b"] {
        for (client, wanted) in [(2, [200, 429]), (3, [200, 429]), (8, [200, 200])] {
            let mut connection = Connection::open_from([127, 0, 0, client].into(), loopback(fixture.port))
                .await
                .unwrap();
            for wanted in wanted {
                let response = connection.send(&get(&format!("{name}.example.com/"))).await.unwrap();
                assert_eq!(response.status, wanted, "{name} from .{client}");
            }
        }
    }
    let refused = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: Invalid}]}]";
    fixture
        .agent
        .expect_status("BackendTrafficPolicy", "shop/never", refused)
        .await;
}

#[tokio::test]
async fn a_fallback_takes_the_share_of_a_backend_without_endpoints() {
    let spare = gateway_tests::backend::EchoBackend::start("spare").await;
    let backend = format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {{name: spare, namespace: shop}}
spec: {{fallback: true, endpoints: [{{ip: {{address: 127.0.0.1, port: {}}}}}]}}",
        spare.port
    );
    let refs = "  rules: [{backendRefs: [{name: idle, port: 80}, {group: gateway.envoyproxy.io, kind: Backend, name: spare}]}]";
    // Only an agent that runs Envoy on its own host accepts a Backend on loopback.
    let port = ports::HTTP;
    let gateway = gateway_tests::manifests::GATEWAY.replace("port: 8080", &format!("port: {port}"));
    let documents = [gateway, backend, service("shop", "idle", &[]), http_route("a", refs)];
    let agent = env!("CARGO_BIN_EXE_agent_under_test");
    let envoy = gateway_tests::envoy::binary();
    let host = gateway_tests::host::StandaloneAgent::start(agent, &envoy, &documents.each_ref().map(String::as_str));
    get("a/")
        .send_until(port, |response| response.status == 200, || host.log())
        .await;
    for _ in 0..20 {
        assert_eq!(get("a/").send(port).await.unwrap().backend(), "spare");
    }
}
