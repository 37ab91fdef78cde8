//! The protocols that a listener serves: HTTP versions by `alpnProtocols`, and gRPC-Web by the kind of route.

use std::sync::Arc;

use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::get;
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
    let (ca, server) = (TestCa::new(), Server::start(Behavior::always(Reply::Success)).await);
    let certificate = secret("infra", "shop", &ca.certificate("shop.example.com"));
    let backend = service("shop", "app", &[("127.0.0.1", server.port)]);
    let route =
        http_route("app", "  rules: [{matches: [{path: {value: /cart}}], backendRefs: [{name: app, port: 80}]}]");
    let specs = ["[h2]", "[http/1.1]", "[h2, http/1.1]", "[]"].map(|list| format!("tls: {{alpnProtocols: {list}}}"));
    let (_fixture, [http2, http1, both, none]) =
        start_with_client_policies(HTTPS, specs.each_ref().map(String::as_str), &[&certificate, &backend, &route])
            .await;
    // Over HTTP/1, it offers no protocol.
    let client = |protocol, port| Client { tls: Some(ca.client_config()), ..Client::new(protocol, port) };
    for (protocol, ports) in [(Protocol::Http1, [http1, both, none]), (Protocol::Http2, [http2, both, none])] {
        for port in ports {
            wait::until("a response", async || client(protocol, port).attempt().await).await;
        }
    }
    assert!(client(Protocol::Http1, http2).attempt().await.is_err());
    assert!(client(Protocol::Http2, http1).attempt().await.is_err());
    let mut offering = ClientConfig::clone(&ca.client_config());
    offering.alpn_protocols = vec![b"http/1.1".to_vec()];
    assert!(get("shop.example.com/cart").over_tls(http2, Arc::new(offering)).await.is_err());
}

#[tokio::test]
async fn grpc_route_converts_the_grpc_web_requests_of_other_routes_only_with_enable_web() {
    let calls = GrpcServices::start().await;
    let backend = service("shop", "calls", &[("127.0.0.1", calls.port)]);
    let grpc =
        http_route("calls", "  hostnames: [grpc.example.com]\n  rules: [{backendRefs: [{name: calls, port: 80}]}]")
            .replace("HTTPRoute", "GRPCRoute");
    let http = http_route(
        "web",
        "  hostnames: [shop.example.com, www.example.com]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]",
    );
    // It shares the filter chain, and has no GRPCRoute.
    let www = "  - {name: www, protocol: HTTP, port: PORT, hostname: www.example.com, allowedRoutes: {namespaces: {from: All}}}\n";
    let gateway =
        GATEWAY.replace("port: 8080", "port: PORT").replace("  listeners:\n", &format!("  listeners:\n{www}"));
    let call = |host: &str| get(&format!("{host}.example.com/a.B/C")).method("POST").header("content-type", GRPC_WEB);

    let fixture = GatewayFixture::with_gateway(&gateway, &[&backend, &grpc, &http]).await;
    let response = fixture.wait_for_response(&call("grpc"), |it| it.header("grpc-status") == Some("12")).await;
    assert_eq!(response.header("content-type"), Some(GRPC_WEB), "{response:?}");
    for host in ["shop", "www"] {
        let response = fixture.wait_for_success(&call(host)).await;
        assert_eq!(response.seen_header("content-type").as_deref(), Some(GRPC_WEB), "{host}: {response:?}");
    }
    drop(fixture);

    let to_grpc = http.replace("name: cart", "name: calls");
    let backend = backend.replace("port: 80,", "appProtocol: kubernetes.io/h2c, port: 80,");
    let enabling = client_policy("grpc: {enableWeb: true}");
    let fixture = GatewayFixture::with_gateway(&gateway, &[&backend, &grpc, &to_grpc, &enabling]).await;
    for host in ["shop", "www"] {
        let response = fixture.wait_for_response(&call(host), |it| it.header("grpc-status") == Some("12")).await;
        assert_eq!(response.header("content-type"), Some(GRPC_WEB), "{host}: {response:?}");
    }
}
