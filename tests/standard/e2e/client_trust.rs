//! `clientIPDetection`: the client address that policies and backends get, and the headers that a client can't set.

use std::net::IpAddr;

use gateway_tests::client::{Connection, TestRequest, TestResponse, get, loopback};

use crate::client_traffic_policy::{URL, start_with_client_policies};
use crate::{GatewayFixture, route_with_security_policy, route_with_traffic_policy};

const ANY_HOST: &str = "protocol: HTTP";
/// The address that the requests name in their headers.
const NAMED: &str = "198.51.100.7";
/// A peer in the trusted ranges.
const BALANCER: &str = "127.0.0.2";
/// A peer outside them.
const STRANGER: &str = "127.0.0.3";

const NO_HOPS: &str = "clientIPDetection: {xForwardedFor: {numTrustedHops: 0}}";
const ONE_HOP: &str = "clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}";
const TWO_HOPS: &str = "clientIPDetection: {xForwardedFor: {numTrustedHops: 2}}";
const RANGES: &str = "clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.2/32]}}";
const HEADER: &str = "clientIPDetection: {customHeader: {name: x-real-ip}}";
const DIRECT: &str = "clientIPDetection: {directSourceIP: {}}";

/// Headers that Envoy removes from the requests of clients without `clientIPDetection`.
const INTERNAL_HEADERS: [&str; 9] = [
    "x-envoy-decorator-operation",
    "x-envoy-downstream-service-cluster",
    "x-envoy-downstream-service-node",
    "x-envoy-force-trace",
    "x-envoy-internal",
    "x-envoy-original-host",
    "x-envoy-original-path",
    "x-envoy-original-url",
    "x-envoy-retry-on",
];

fn address(text: &str) -> IpAddr {
    text.parse().expect("an address")
}

/// A request that names `client` in both forwarding headers.
fn naming(url: &str, client: &str) -> TestRequest {
    get(url).header("x-forwarded-for", client).header("x-real-ip", client)
}

async fn send_from(peer: &str, port: u16, request: &TestRequest) -> TestResponse {
    let mut connection = Connection::open_from(address(peer), loopback(port))
        .await
        .expect("a connection");
    connection.send(request).await.expect("a response")
}

async fn wait_until_serving(fixture: &GatewayFixture, ports: &[u16]) {
    for port in ports {
        get(URL)
            .send_until(*port, |response| response.status == 200, || fixture.envoy.log())
            .await;
    }
}

#[tokio::test]
async fn allow_lists_and_rate_limits_use_a_named_address_only_from_a_trusted_proxy() {
    let allowed = route_with_security_policy(
        "allowed",
        "  authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [198.51.100.0/24]}}]}",
    );
    let limited = route_with_traffic_policy(
        "limited",
        "  rateLimit: {local: {rules: [{clientSelectors: [{sourceCIDR: {type: Distinct, value: 0.0.0.0/0}}], \
         limit: {requests: 1, unit: Hour}}]}}",
    );
    let specs = [NO_HOPS, DIRECT, ONE_HOP, TWO_HOPS, RANGES, HEADER];
    let (fixture, ports) = start_with_client_policies(ANY_HOST, specs, &[&allowed, &limited]).await;
    wait_until_serving(&fixture, &ports).await;
    let [no_hops, direct, one_hop, two_hops, ranges, header] = ports;
    for (case, port, peer, is_trusted) in [
        ("0 hops", no_hops, BALANCER, false),
        ("directSourceIP", direct, BALANCER, false),
        ("1 hop", one_hop, BALANCER, true),
        ("fewer entries than hops", two_hops, BALANCER, false),
        ("a peer outside the ranges", ranges, STRANGER, false),
        ("a peer in the ranges", ranges, BALANCER, true),
        ("a header", header, BALANCER, true),
    ] {
        let status = send_from(peer, port, &naming("allowed.example.com/", NAMED))
            .await
            .status;
        assert_eq!(status, if is_trusted { 200 } else { 403 }, "{case}");
        let first = send_from(peer, port, &naming("limited.example.com/", NAMED))
            .await
            .status;
        let second = send_from(peer, port, &naming("limited.example.com/", "198.51.100.8"))
            .await
            .status;
        assert_eq!((first, second), (200, if is_trusted { 200 } else { 429 }), "{case}");
    }
}

#[tokio::test]
async fn client_cannot_set_envoy_headers_or_the_request_id_with_any_detection() {
    let generating = format!("{RANGES}\nheaders: {{requestID: Generate}}");
    let specs = [NO_HOPS, ONE_HOP, RANGES, &generating, HEADER];
    let (fixture, ports) = start_with_client_policies(ANY_HOST, specs, &[]).await;
    wait_until_serving(&fixture, &ports).await;
    let [no_hops, one_hop, ranges, generating, header] = ports;
    let mut request = naming(URL, NAMED)
        .header("x-envoy-external-address", "203.0.113.9")
        .header("x-request-id", "mine")
        .header("x-forwarded-proto", "https");
    for name in INTERNAL_HEADERS {
        request = request.header(name, "mine");
    }
    let appended = format!("{NAMED},{BALANCER}");
    let stranger = format!("{NAMED},{STRANGER}");
    for (case, port, peer, client, forwarded_for, proto) in [
        ("0 hops", no_hops, BALANCER, BALANCER, appended.as_str(), "http"),
        ("1 hop", one_hop, BALANCER, NAMED, &appended, "https"),
        ("a peer in the ranges", ranges, BALANCER, NAMED, &appended, "https"),
        (
            "a peer outside the ranges",
            generating,
            STRANGER,
            STRANGER,
            &stranger,
            "https",
        ),
        ("a header", header, BALANCER, NAMED, NAMED, "https"),
    ] {
        let response = send_from(peer, port, &request).await;
        let seen =
            ["x-envoy-external-address", "x-forwarded-for", "x-forwarded-proto"].map(|name| response.seen_header(name));
        assert_eq!(
            seen,
            [client, forwarded_for, proto].map(|value| Some(value.to_owned())),
            "{case}"
        );
        assert_eq!(
            response.seen_header("x-request-id").map(|id| id.len()),
            Some(36),
            "{case}: {response:?}"
        );
        for name in INTERNAL_HEADERS {
            assert_eq!(response.seen_header(name), None, "{case}: {name}");
        }
    }
}

#[tokio::test]
async fn headers_that_a_policy_trusts_are_kept() {
    let preserving = [ONE_HOP, RANGES].map(|spec| format!("{spec}\nheaders: {{requestID: PreserveOrGenerate}}"));
    let [hops, ranges] = &preserving;
    let behind_envoy = "clientIPDetection: {customHeader: {name: X-Envoy-External-Address}}";
    let (fixture, ports) = start_with_client_policies(ANY_HOST, [hops, ranges, behind_envoy], &[]).await;
    wait_until_serving(&fixture, &ports).await;
    let [hops, ranges, behind_envoy] = ports;
    let request = get(URL)
        .header("x-request-id", "mine")
        .header("x-envoy-external-address", NAMED);
    for port in [hops, ranges] {
        assert_eq!(
            send_from(BALANCER, port, &request)
                .await
                .seen_header("x-request-id")
                .as_deref(),
            Some("mine")
        );
    }
    assert_eq!(
        send_from(BALANCER, behind_envoy, &request)
            .await
            .seen_header("x-client")
            .as_deref(),
        Some(NAMED)
    );
}

#[tokio::test]
async fn address_in_a_proxy_header_is_the_peer_of_client_ip_detection() {
    let trusted = "clientIPDetection: {xForwardedFor: {trustedCIDRs: [192.0.2.0/24]}}";
    let specs = [NO_HOPS, ONE_HOP, trusted].map(|spec| format!("{spec}\nproxyProtocol: {{optional: true}}"));
    let (fixture, ports) = start_with_client_policies(ANY_HOST, specs.each_ref().map(String::as_str), &[]).await;
    wait_until_serving(&fixture, &ports).await;
    let [no_hops, one_hop, ranges] = ports;
    for (port, peer, client) in [
        (no_hops, "192.0.2.1", "192.0.2.1"),
        (one_hop, "192.0.2.1", NAMED),
        (ranges, "192.0.2.1", NAMED),
        (ranges, "203.0.113.1", "203.0.113.1"),
    ] {
        let mut connection = Connection::open_with_proxy_header(address(peer), loopback(port))
            .await
            .unwrap();
        let response = connection.send(&naming(URL, NAMED)).await.unwrap();
        for name in ["x-client", "x-envoy-external-address"] {
            assert_eq!(
                response.seen_header(name).as_deref(),
                Some(client),
                "{name}: {response:?}"
            );
        }
    }
}
