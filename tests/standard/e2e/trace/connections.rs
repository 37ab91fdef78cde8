//! Traces of gRPC calls, WebSockets, PROXY headers, and TCP and UDP routes.

use gateway_plugin_input::exit::Exit::{Problem, Success, Undetermined};
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::get;
use gateway_tests::traffic::server::{Behavior, Reply, Server};

use super::fixture::{HTTP, HTTPS, TO_APP, TraceFixture, app, policy, route};

#[tokio::test]
async fn live_grpc_call_is_valid_and_shows_its_status() {
    let mut server = Server::start(Behavior::always(Reply::Success)).await;
    let route = route("GRPCRoute", &[TO_APP]);
    let app = app(&[server.port]);
    let fixture = TraceFixture::start(HTTP, &[&route, &app]);
    let typed = [
        "POST",
        "http://shop.test:PORT/shop.Cart/Get",
        "-H",
        "content-type: application/grpc",
        "--live",
    ];
    fixture
        .expect_trace(&typed, Success, &["✓ 200, grpc-status 0 (OK)"])
        .await;
    let no_route = fixture
        .expect_trace(
            &["grpc://other.test:PORT/shop.Cart/Get", "--live"],
            Problem,
            &["grpc-status 12"],
        )
        .await;
    assert!(!no_route.contains("differs"), "{no_route}");

    let call = ["grpc://shop.test:PORT/shop.Cart/Get", "--live"];
    server.restart(Behavior::always(Reply::GrpcInHeaders(3))).await;
    fixture
        .expect_trace(&call, Problem, &["✗ 200, grpc-status 3 (INVALID_ARGUMENT)"])
        .await;
    server.restart(Behavior::always(Reply::GrpcInTrailers(14))).await;
    fixture
        .expect_trace(&call, Problem, &["✗ 200, grpc-status 14 (UNAVAILABLE)", "EGX-5127"])
        .await;
    server.restart(Behavior::Closed).await;
    fixture
        .expect_trace(&call, Problem, &["✗ 200, grpc-status 14", "UF:", "EGX-5105"])
        .await;

    server.restart(Behavior::always(Reply::Success)).await;
    let pair = TestCa::new().certificate("shop.test");
    fixture.apply(HTTPS, &[&route, &app, &secret("n", "shop", &pair)]);
    fixture
        .expect_trace(
            &["grpcs://shop.test:PORT/shop.Cart/Get", "--live"],
            Success,
            &["✓ 200, grpc-status 0"],
        )
        .await;
}

#[tokio::test]
async fn live_request_with_a_header_value_beyond_ascii_is_sent() {
    let server = Server::start(Behavior::always(Reply::Success)).await;
    let fixture = TraceFixture::start(HTTP, &[&route("HTTPRoute", &[TO_APP]), &app(&[server.port])]);
    let arguments = ["http://shop.test:PORT/", "--live", "-H", "X-User: Jürgen"];
    fixture.expect_trace(&arguments, Success, &["✓ 200"]).await;
}

#[tokio::test]
async fn live_websocket_handshake_succeeds_with_101() {
    let mut server = Server::start(Behavior::always(Reply::Success)).await;
    let fixture = TraceFixture::start(HTTP, &[&route("HTTPRoute", &[TO_APP]), &app(&[server.port])]);
    let typed = [
        "http://shop.test:PORT/",
        "-H",
        "Connection: Upgrade",
        "-H",
        "Upgrade: websocket",
        "--live",
    ];
    let handshake = ["ws://shop.test:PORT/", "--live"];
    fixture
        .expect_trace(&["http://shop.test:PORT/", "--live"], Success, &["✓ 200"])
        .await;
    for arguments in [&typed[..], &handshake] {
        let (exit, output) = fixture.trace(arguments).await;
        assert!(
            exit == Success && output.contains("✓ 101") && !output.contains("local reply"),
            "{output}"
        );
    }
    server.restart(Behavior::always(Reply::Status(200))).await;
    fixture.expect_trace(&handshake, Problem, &["200 instead of 101"]).await;
}

#[tokio::test]
async fn proxy_header_is_shown_as_required_and_sent_with_its_client_address() {
    let server = Server::start(Behavior::always(Reply::Success)).await;
    let route = route("HTTPRoute", &[TO_APP]);
    let app = app(&[server.port]);
    let allowed =
        "authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [203.0.113.0/24]}}]}";
    let required = policy("ClientTrafficPolicy", "proxyProtocol: {}");
    let fixture = TraceFixture::start(HTTP, &[&route, &app, &required, &policy("SecurityPolicy", allowed)]);
    let url = "http://shop.test:PORT/";
    fixture
        .expect_trace(
            &[url],
            Success,
            &["requires a PROXY protocol header", "answer · ", "if the client sends"],
        )
        .await;
    fixture
        .expect_trace(&[url, "--live"], Undetermined, &["not sent", "--haproxy-protocol"])
        .await;
    fixture
        .expect_trace(
            &[url, "--live", "--haproxy-clientip", "203.0.113.7"],
            Success,
            &["answer ✓", "live ✓ 200"],
        )
        .await;
    let denied = [
        url,
        "--live",
        "--haproxy-clientip",
        "2001:db8::1",
        "-H",
        "User-Agent: mine",
    ];
    fixture
        .expect_trace(&denied, Success, &["answer · 403", "live · 403", "rbac_access_denied"])
        .await;

    fixture.apply(HTTP, &[&route, &app]);
    fixture
        .expect_trace(
            &[url, "--haproxy-protocol"],
            Problem,
            &["doesn't accept the PROXY protocol"],
        )
        .await;
    fixture
        .expect_trace(&[url, "--haproxy-protocol", "--live"], Undetermined, &["not sent"])
        .await;
}

#[tokio::test]
async fn tcp_route_succeeds_only_if_its_backend_accepts_the_connection() {
    let mut server = Server::start(Behavior::Silent).await;
    let fixture = TraceFixture::start("protocol: TCP", &[&route("TCPRoute", &[TO_APP]), &app(&[server.port])]);
    let url = "tcp://db.test:PORT";
    fixture
        .expect_trace(
            &[url],
            Success,
            &["✓ TCPRoute n/shop", "✓ the connection is forwarded to Backend n/app"],
        )
        .await;
    fixture
        .expect_trace(
            &[url, "--live"],
            Success,
            &["live ✓", "the backend accepted the connection"],
        )
        .await;
    fixture
        .expect_trace(&["udp://db.test:PORT"], Problem, &["no Gateway listens on UDP port"])
        .await;
    server.restart(Behavior::Closed).await;
    fixture
        .expect_trace(&[url, "--live"], Problem, &["live ✗", "closed without data"])
        .await;

    let denying = policy(
        "SecurityPolicy",
        "authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [10.0.0.0/8]}}]}",
    );
    fixture.apply(
        "protocol: TCP",
        &[&route("TCPRoute", &[TO_APP]), &app(&[server.port]), &denying],
    );
    fixture
        .expect_trace(
            &[url, "--client", "192.0.2.1"],
            Problem,
            &["needs a client in 10.0.0.0/8"],
        )
        .await;
    // A connection has no headers, so Envoy ignores that condition of a Deny rule, and skips an Allow rule that has it.
    for (default, action) in [("Allow", "Deny"), ("Deny", "Allow")] {
        let rule = format!("{{action: {action}, principal: {{headers: [{{name: x-a, values: [a]}}]}}}}");
        let by_header = policy(
            "SecurityPolicy",
            &format!("authorization: {{defaultAction: {default}, rules: [{rule}]}}"),
        );
        fixture.apply(
            "protocol: TCP",
            &[&route("TCPRoute", &[TO_APP]), &app(&[server.port]), &by_header],
        );
        fixture
            .expect_trace(&[url], Problem, &["✗ the connection is closed", "denies"])
            .await;
    }
    fixture.apply("protocol: TCP", &[&route("TCPRoute", &[TO_APP])]);
    fixture
        .expect_trace(&[url], Problem, &["✗ the connection is closed", "n/app", "(EGX-2"])
        .await;
    fixture.apply("protocol: TCP", &[]);
    fixture.expect_trace(&[url], Problem, &["has no Route"]).await;
}

#[tokio::test]
async fn udp_route_succeeds_only_with_a_reply() {
    let mut server = Server::start(Behavior::UdpEcho).await;
    let fixture = TraceFixture::start("protocol: UDP", &[&route("UDPRoute", &[TO_APP]), &app(&[server.port])]);
    let url = "udp://dns.test:PORT";
    fixture
        .expect_trace(
            &[url],
            Success,
            &["✓ UDPRoute n/shop", "✓ the datagram is forwarded to Backend n/app"],
        )
        .await;
    fixture
        .expect_trace(&[url, "--live"], Success, &["live ✓", "the backend replied"])
        .await;
    server.restart(Behavior::UdpSilent).await;
    fixture
        .expect_trace(&[url, "--live"], Undetermined, &["live ?", "no reply came"])
        .await;
    server.restart(Behavior::Closed).await;
    fixture
        .expect_trace(&[url, "--live"], Problem, &["live ✗", "EGX-5130"])
        .await;
}

#[tokio::test]
async fn trace_counts_an_endpoint_of_two_backends_as_envoy_does() {
    let echo = Server::start(Behavior::always(Reply::Success)).await;
    let twin = app(&[echo.port]).replace("name: app", "name: twin");
    let to_both = TO_APP.replace("}]", "}, {group: gateway.envoyproxy.io, kind: Backend, name: twin}]");
    let fixture = TraceFixture::start(HTTP, &[&app(&[echo.port]), &twin, &route("HTTPRoute", &[&to_both])]);
    get("shop.test/")
        .send_until(fixture.port, |response| response.status == 200, || fixture.log())
        .await;
    let output = fixture
        .expect_trace(&["http://shop.test:PORT/"], Success, &["n/app", "n/twin"])
        .await;
    assert!(!output.contains("endpoints are healthy"), "{output}");
}
