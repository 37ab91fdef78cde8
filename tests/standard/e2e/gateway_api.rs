//! ExternalAuth, and what Gateway API 1.7 adds: disabled retries, the new shape of sessions, and ClusterTrustBundles.

use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::TestCa;
use gateway_tests::client::{TestRequest, TestResponse, get};
use gateway_tests::grpc::GrpcServices;
use gateway_tests::manifests::{http_route, service};
use gateway_tests::ports;
use serde_json::json;

use crate::{GatewayFixture, policy};

const TO_CART: &str = "backendRefs: [{name: cart, port: 80}]";

/// The HTTPRoute `name` for `name.example.com`, with one rule.
fn route(name: &str, rule: &str) -> String {
    http_route(
        name,
        &format!("  hostnames: [{name}.example.com]\n  rules: [{{{rule}}}]"),
    )
}

fn external_auth_filter(service: &str, settings: &str) -> String {
    format!("{{type: ExternalAuth, externalAuth: {{backendRef: {{name: {service}, port: 80}}, {settings}}}}}")
}

fn route_with_filters(name: &str, filters: &[&str]) -> String {
    route(name, &format!("filters: [{}], {TO_CART}", filters.join(", ")))
}

/// The first response that has `status`. A request that must be denied is never let in while Envoy starts.
async fn expect_response(fixture: &GatewayFixture, request: &TestRequest, status: u16) -> TestResponse {
    let response = fixture
        .wait_for_response(request, |response| response.status == status || response.status == 200)
        .await;
    assert_eq!(response.status, status, "{request:?}");
    response
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn external_auth_filter_allows_or_denies_requests_over_http_and_grpc() {
    let grpc = GrpcServices::start().await;
    let authority = TestCa::new();
    let vault = EchoBackend::start_tls("vault", &authority.certificate("vault.internal"), None).await;
    let trust = format!(
        "
apiVersion: certificates.k8s.io/v1
kind: ClusterTrustBundle
metadata: {{name: 'example.com:signer:ca'}}
spec: {}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {{name: vault, namespace: shop}}
spec:
  targetRefs: [{{group: '', kind: Service, name: vault}}]
  validation:
    hostname: vault.internal
    caCertificateRefs: [{{group: certificates.k8s.io, kind: ClusterTrustBundle, name: 'example.com:signer:ca'}}]",
        json!({"trustBundle": authority.ca_pem()})
    );
    let page = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: page, namespace: shop}
spec: {directResponse: {statusCode: 200}}";
    let to_page =
        "{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: page}}";
    let by_grpc = external_auth_filter("grpc", "protocol: GRPC, grpc: {}");
    let denying = external_auth_filter(
        "stock",
        "protocol: HTTP, http: {path: /status/402/, allowedHeaders: [X-Shown]}",
    );
    let fixture = GatewayFixture::start(&[
        &service("shop", "grpc", &[("127.0.0.1", grpc.port)]),
        &service("shop", "vault", &[("127.0.0.1", vault.port)]),
        &service("shop", "down", &[("127.0.0.1", ports::CLOSED)]),
        &trust,
        page,
        &route_with_filters(
            "tls",
            &[&external_auth_filter(
                "vault",
                "protocol: HTTP, http: {}, forwardBody: {maxSize: 16}",
            )],
        ),
        &route_with_filters(
            "typed",
            &[&external_auth_filter(
                "stock",
                "protocol: HTTP, http: {allowedResponseHeaders: [Content-Type]}",
            )],
        ),
        &route_with_filters("grpc", &[&by_grpc]),
        &route_with_filters(
            "blind",
            &[&external_auth_filter(
                "grpc",
                "protocol: GRPC, grpc: {allowedHeaders: [x-other]}",
            )],
        ),
        &route_with_filters("two", &[&by_grpc, &denying]),
        &route_with_filters("down", &[&external_auth_filter("down", "protocol: HTTP, http: {}")]),
        &route("page", &format!("filters: [{to_page}, {by_grpc}]")),
        &route_with_filters("both", &[&denying]),
        &policy(
            "SecurityPolicy",
            "both",
            "  extAuth: {grpc: {backendRefs: [{name: grpc, port: 80}]}}",
        ),
    ])
    .await;
    let passing = |name: &str| get(&format!("{name}.example.com/")).header("x-pass", "yes");

    // All headers of the service's response are copied, except those that describe its body.
    let post = get("tls.example.com/")
        .method("POST")
        .header("content-type", "text/csv");
    let response = expect_response(&fixture, &post.clone().body(10), 200).await;
    assert_eq!(
        (response.backend().as_str(), response.echoed("bytes")),
        ("cart", json!(10))
    );
    assert_eq!(response.seen_header("content-type").as_deref(), Some("text/csv"));
    assert!(
        response.seen_header("date").is_some() && vault.request_count() > 0,
        "{response:?}"
    );
    expect_response(&fixture, &post.body(17), 413).await;
    let response = expect_response(&fixture, &get("typed.example.com/"), 200).await;
    assert_eq!(
        (
            response.seen_header("content-type").as_deref(),
            response.seen_header("date")
        ),
        (Some("application/json"), None)
    );

    for name in ["grpc", "page"] {
        expect_response(&fixture, &passing(name), 200).await;
        expect_response(&fixture, &get(&format!("{name}.example.com/")), 401).await;
    }
    expect_response(&fixture, &passing("blind"), 401).await;
    expect_response(&fixture, &passing("down"), 403).await;

    // The gRPC service comes first: as the first filter, and as that of the SecurityPolicy.
    for name in ["two", "both"] {
        expect_response(&fixture, &get(&format!("{name}.example.com/")), 401).await;
        let denial = expect_response(&fixture, &passing(name).header("x-shown", "1"), 402).await;
        assert_eq!(denial.echoed("path"), "/status/402/");
        assert_eq!(
            (denial.seen_header("x-shown").as_deref(), denial.seen_header("x-pass")),
            (Some("1"), None)
        );
    }
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retries_can_be_disabled_and_sessions_stay_on_one_endpoint() {
    let one = EchoBackend::start("one").await;
    let other = EchoBackend::start("other").await;
    let to_pair = "backendRefs: [{name: pair, port: 80}]";
    let fixture = GatewayFixture::start(&[
        &service("shop", "pair", &[("127.0.0.1", one.port), ("127.0.0.1", other.port)]),
        &route("never", &format!("retry: {{codes: [500], attempts: 0}}, {TO_CART}")),
        &policy(
            "BackendTrafficPolicy",
            "never",
            "  retry: {numRetries: 3, retryOn: {httpStatusCodes: [500]}}",
        ),
        &route("once", &format!("retry: {{codes: [500]}}, {TO_CART}")),
        &route(
            "cookie",
            &format!("sessionPersistence: {{cookie: {{name: cart, path: /shop}}}}, {to_pair}"),
        ),
        &route(
            "header",
            &format!("sessionPersistence: {{type: Header, header: {{name: x-session}}}}, {to_pair}"),
        ),
    ])
    .await;
    for (name, tries) in [("never", 1), ("once", 2)] {
        fixture.wait_for_success(&get(&format!("{name}.example.com/"))).await;
        let before = fixture.cart.request_count();
        let response = get(&format!("{name}.example.com/status/500"))
            .send(fixture.port)
            .await
            .unwrap();
        assert_eq!(
            (response.status, fixture.cart.request_count() - before),
            (500, tries),
            "{name}"
        );
    }
    for (name, given, sent) in [("cookie", "set-cookie", "cookie"), ("header", "x-session", "x-session")] {
        let request = get(&format!("{name}.example.com/shop"));
        let first = fixture.wait_for_success(&request).await;
        let session = first.header(given).unwrap();
        assert!(
            name == "header" || (session.starts_with("cart=") && session.contains("Path=/shop")),
            "{session}"
        );
        let request = request.header(sent, session.split(';').next().unwrap());
        for _ in 0..10 {
            assert_eq!(
                request.send(fixture.port).await.unwrap().backend(),
                first.backend(),
                "{name}"
            );
        }
    }
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}
