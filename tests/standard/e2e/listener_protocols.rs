//! The protocols that a listener serves: HTTP versions by `alpnProtocols`, and gRPC-Web by the kind of route.

use std::sync::Arc;

use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::{TestRequest, get};
use gateway_tests::grpc::GrpcServices;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::traffic::client::{Client, Protocol};
use gateway_tests::traffic::server::{Behavior, Reply, Server};
use gateway_tests::wait;
use tokio_rustls::rustls::ClientConfig;

use crate::GatewayFixture;
use crate::client_headers::client_policy;
use crate::client_traffic_policy::{HTTPS, start_with_client_policies};

const GRPC_WEB: &str = "application/grpc-web+proto";

#[tokio::test]
async fn listener_refuses_an_http_version_that_its_alpn_list_omits() {
    let ca = TestCa::new();
    let server = Server::start(Behavior::always(Reply::Success)).await;
    let certificate = secret("infra", "shop", &ca.certificate("shop.example.com"));
    let backend = service("shop", "app", &[("127.0.0.1", server.port)]);
    let route = http_route(
        "app",
        "  rules: [{matches: [{path: {value: /cart}}], backendRefs: [{name: app, port: 80}]}]",
    );
    let specs = ["[h2]", "[http/1.1]", "[h2, http/1.1]", "[]"].map(|list| format!("tls: {{alpnProtocols: {list}}}"));
    let (_fixture, [http2, http1, both, none]) = start_with_client_policies(
        HTTPS,
        specs.each_ref().map(String::as_str),
        &[&certificate, &backend, &route],
    )
    .await;
    // Over HTTP/1, it offers no protocol.
    let client = |protocol, port| Client {
        tls: Some(ca.client_config()),
        ..Client::new(protocol, port)
    };
    for (protocol, ports) in [
        (Protocol::Http1, [http1, both, none]),
        (Protocol::Http2, [http2, both, none]),
    ] {
        for port in ports {
            wait::until("a response", async || client(protocol, port).attempt().await).await;
        }
    }
    assert!(client(Protocol::Http1, http2).attempt().await.is_err());
    assert!(client(Protocol::Http2, http1).attempt().await.is_err());
    let mut offering = ClientConfig::clone(&ca.client_config());
    offering.alpn_protocols = vec![b"http/1.1".to_vec()];
    assert!(
        get("shop.example.com/cart")
            .over_tls(http2, Arc::new(offering))
            .await
            .is_err()
    );
}

/// A Gateway with a GRPCRoute for `grpc.example.com`, and an HTTPRoute to `backend` for two other hosts.
async fn start_with_grpc_route(backend: &str, more: &[&str]) -> GatewayFixture {
    let grpc = http_route(
        "calls",
        "  hostnames: [grpc.example.com]\n  rules: [{backendRefs: [{name: calls, port: 80}]}]",
    )
    .replace("HTTPRoute", "GRPCRoute");
    let rules = format!("[{{backendRefs: [{{name: {backend}, port: 80}}]}}]");
    let http = http_route(
        "web",
        &format!("  hostnames: [shop.example.com, www.example.com]\n  rules: {rules}"),
    );
    // It shares the filter chain, and has no GRPCRoute.
    let www = "  - {name: www, protocol: HTTP, port: PORT, hostname: www.example.com, allowedRoutes: {namespaces: {from: All}}}\n";
    let gateway = GATEWAY
        .replace("port: 8080", "port: PORT")
        .replace("  listeners:\n", &format!("  listeners:\n{www}"));
    GatewayFixture::with_gateway(&gateway, &[&[grpc.as_str(), &http], more].concat()).await
}

fn call(host: &str) -> TestRequest {
    get(&format!("{host}.example.com/a.B/C"))
        .method("POST")
        .header("content-type", GRPC_WEB)
}

#[tokio::test]
async fn grpc_route_does_not_convert_the_grpc_web_requests_of_other_routes() {
    let calls = GrpcServices::start().await;
    let fixture = start_with_grpc_route("cart", &[&service("shop", "calls", &[("127.0.0.1", calls.port)])]).await;
    let response = fixture
        .wait_for_response(&call("grpc"), |response| response.header("grpc-status") == Some("12"))
        .await;
    assert_eq!(response.header("content-type"), Some(GRPC_WEB), "{response:?}");
    for host in ["shop", "www"] {
        let response = fixture.wait_for_success(&call(host)).await;
        assert_eq!(
            response.seen_header("content-type").as_deref(),
            Some(GRPC_WEB),
            "{host}: {response:?}"
        );
    }
}

#[tokio::test]
async fn enable_web_converts_the_grpc_web_requests_of_http_routes() {
    let calls = GrpcServices::start().await;
    let backend = service("shop", "calls", &[("127.0.0.1", calls.port)])
        .replace("port: 80,", "appProtocol: kubernetes.io/h2c, port: 80,");
    let fixture = start_with_grpc_route("calls", &[&backend, &client_policy("grpc: {enableWeb: true}")]).await;
    for host in ["shop", "www"] {
        let response = fixture
            .wait_for_response(&call(host), |response| response.header("grpc-status") == Some("12"))
            .await;
        assert_eq!(response.header("content-type"), Some(GRPC_WEB), "{host}: {response:?}");
    }
}
