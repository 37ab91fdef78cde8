//! ExternalAuth, and what Gateway API 1.7 adds: disabled retries, the new shape of sessions, and ClusterTrustBundles.

use gateway_tests::backend::Backend;
use gateway_tests::certificates::Authority;
use gateway_tests::client::{Answer, Ask, get};
use gateway_tests::envoy::free_port;
use gateway_tests::grpc::GrpcServices;
use gateway_tests::manifests::{http_route, service};
use serde_json::json;

use crate::{Serving, policy};

const TO_CART: &str = "backendRefs: [{name: cart, port: 80}]";

/// The HTTPRoute `name` for `name.example.com`, with one rule.
fn route(name: &str, rule: &str) -> String {
    http_route(name, &format!("  hostnames: [{name}.example.com]\n  rules: [{{{rule}}}]"))
}

fn auth(service: &str, settings: &str) -> String {
    format!("{{type: ExternalAuth, externalAuth: {{backendRef: {{name: {service}, port: 80}}, {settings}}}}}")
}

fn authorized(name: &str, filters: &[&str]) -> String {
    route(name, &format!("filters: [{}], {TO_CART}", filters.join(", ")))
}

/// The first response that has `status`. A request that must be denied is never let in while Envoy starts.
async fn responds(serving: &Serving, ask: &Ask, status: u16) -> Answer {
    let answer = serving.until(ask, |answer| answer.status == status || answer.status == 200).await;
    assert_eq!(answer.status, status, "{ask:?}");
    answer
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rules_own_services_allow_or_deny_requests() {
    let (grpc, authority) = (GrpcServices::start().await, Authority::new());
    let vault = Backend::start_tls("vault", &authority.certificate("vault.internal"), None).await;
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
        json!({"trustBundle": authority.certificate_of_its_own()})
    );
    let page = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: page, namespace: shop}
spec: {directResponse: {statusCode: 200}}";
    let to_page =
        "{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: page}}";
    let by_grpc = auth("grpc", "protocol: GRPC, grpc: {}");
    let denying = auth("stock", "protocol: HTTP, http: {path: /status/402/, allowedHeaders: [X-Shown]}");
    let serving = Serving::start(&[
        &service("shop", "grpc", &[("127.0.0.1", grpc.port)]),
        &service("shop", "vault", &[("127.0.0.1", vault.port)]),
        &service("shop", "down", &[("127.0.0.1", free_port())]),
        &trust,
        page,
        &authorized("tls", &[&auth("vault", "protocol: HTTP, http: {}, forwardBody: {maxSize: 16}")]),
        &authorized("typed", &[&auth("stock", "protocol: HTTP, http: {allowedResponseHeaders: [Content-Type]}")]),
        &authorized("grpc", &[&by_grpc]),
        &authorized("blind", &[&auth("grpc", "protocol: GRPC, grpc: {allowedHeaders: [x-other]}")]),
        &authorized("two", &[&by_grpc, &denying]),
        &authorized("down", &[&auth("down", "protocol: HTTP, http: {}")]),
        &route("page", &format!("filters: [{to_page}, {by_grpc}]")),
        &authorized("both", &[&denying]),
        &policy("SecurityPolicy", "both", "  extAuth: {grpc: {backendRefs: [{name: grpc, port: 80}]}}"),
    ])
    .await;
    let passing = |name: &str| get(&format!("{name}.example.com/")).header("x-pass", "yes");

    // All headers of the service's response are copied, except those that describe its body.
    let post = get("tls.example.com/").method("POST").header("content-type", "text/csv");
    let answer = responds(&serving, &post.clone().body(10), 200).await;
    assert_eq!((answer.backend().as_str(), answer.asked("bytes")), ("cart", json!(10)));
    assert_eq!(answer.seen_header("content-type").as_deref(), Some("text/csv"));
    assert!(answer.seen_header("date").is_some() && vault.served() > 0, "{answer:?}");
    responds(&serving, &post.body(17), 413).await;
    let answer = responds(&serving, &get("typed.example.com/"), 200).await;
    assert_eq!(
        (answer.seen_header("content-type").as_deref(), answer.seen_header("date")),
        (Some("application/json"), None)
    );

    for name in ["grpc", "page"] {
        responds(&serving, &passing(name), 200).await;
        responds(&serving, &get(&format!("{name}.example.com/")), 401).await;
    }
    responds(&serving, &passing("blind"), 401).await;
    responds(&serving, &passing("down"), 403).await;

    // The gRPC service comes first: as the first filter, and as that of the SecurityPolicy.
    for name in ["two", "both"] {
        responds(&serving, &get(&format!("{name}.example.com/")), 401).await;
        let denial = responds(&serving, &passing(name).header("x-shown", "1"), 402).await;
        assert_eq!(denial.asked("path"), "/status/402/");
        assert_eq!((denial.seen_header("x-shown").as_deref(), denial.seen_header("x-pass")), (Some("1"), None));
    }
    assert_eq!(serving.rejections(), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retries_can_be_disabled_and_sessions_stay_on_one_endpoint() {
    let (one, other) = (Backend::start("one").await, Backend::start("other").await);
    let to_pair = "backendRefs: [{name: pair, port: 80}]";
    let serving = Serving::start(&[
        &service("shop", "pair", &[("127.0.0.1", one.port), ("127.0.0.1", other.port)]),
        &route("never", &format!("retry: {{codes: [500], attempts: 0}}, {TO_CART}")),
        &policy("BackendTrafficPolicy", "never", "  retry: {numRetries: 3, retryOn: {httpStatusCodes: [500]}}"),
        &route("once", &format!("retry: {{codes: [500]}}, {TO_CART}")),
        &route("cookie", &format!("sessionPersistence: {{cookie: {{name: cart, path: /shop}}}}, {to_pair}")),
        &route("header", &format!("sessionPersistence: {{type: Header, header: {{name: x-session}}}}, {to_pair}")),
    ])
    .await;
    for (name, tries) in [("never", 1), ("once", 2)] {
        serving.ask(&get(&format!("{name}.example.com/"))).await;
        let before = serving.cart.served();
        let answer = get(&format!("{name}.example.com/status/500")).of(serving.port).await.unwrap();
        assert_eq!((answer.status, serving.cart.served() - before), (500, tries), "{name}");
    }
    for (name, given, sent) in [("cookie", "set-cookie", "cookie"), ("header", "x-session", "x-session")] {
        let ask = get(&format!("{name}.example.com/shop"));
        let first = serving.ask(&ask).await;
        let session = first.header(given).unwrap();
        assert!(name == "header" || (session.starts_with("cart=") && session.contains("Path=/shop")), "{session}");
        let ask = ask.header(sent, session.split(';').next().unwrap());
        for _ in 0..10 {
            assert_eq!(ask.of(serving.port).await.unwrap().backend(), first.backend(), "{name}");
        }
    }
    assert_eq!(serving.rejections(), Vec::<String>::new());
}
