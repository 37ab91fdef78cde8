//! A header that an authentication or authorization filter sets never reaches the backend with the client's value.

use std::path::Path;

use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri};
use gateway_tests::client::{TestRequest, get};
use gateway_tests::manifests::{http_route, service};
use gateway_tests::oidc::{ANN_TOKEN, JWKS};
use gateway_tests::{envoy, ports};
use tokio::net::TcpListener;

use crate::{GatewayFixture, policy, route_with_security_policy};

/// Starts the Service `auth`. It denies `/deny`, sets headers for `/ann`, and reports what it got in `x-got`.
pub(crate) async fn start_authorizer() -> String {
    let check = async |uri: Uri, request: HeaderMap| {
        let mut response = HeaderMap::new();
        let got = |name| {
            request
                .get(name)
                .and_then(|value| value.to_str().ok())
                .unwrap_or("none")
        };
        let got = format!("{} {} {}", got("authorization"), got("x-group"), got("x-user"));
        response.insert("x-got", HeaderValue::from_str(&got).expect("a header value"));
        if uri.path().ends_with("/ann") {
            for (name, value) in [
                ("x-user", "ann"),
                ("x-group", "g1"),
                ("x-group", "g2"),
                ("authorization", "inner"),
            ] {
                response.append(name, HeaderValue::from_static(value));
            }
        }
        (
            if uri.path().ends_with("/deny") {
                StatusCode::UNAUTHORIZED
            } else {
                StatusCode::OK
            },
            response,
        )
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(check)).into_future());
    service("shop", "auth", &[("127.0.0.1", port)])
}

fn forged(url: &str) -> TestRequest {
    get(url)
        .header("x-user", "bob")
        .header("x-group", "admins")
        .header("authorization", "outer")
}

const LISTED: &str = "[X-User, x-group, Authorization, x-got, X-Forwarded-Proto]";

fn ext_auth(service: &str, more: &str) -> String {
    format!(
        "  extAuth: {{headersToExtAuth: [X-Group], http: {{backendRefs: [{{name: {service}, port: 80}}], \
         headersToBackend: {LISTED}}}, {more}}}"
    )
}

async fn listed_headers_reach_the_backend_only_with_the_values_of_the_authorizer(program: &Path) {
    let filter = format!(
        "{{type: ExternalAuth, externalAuth: {{protocol: HTTP, backendRef: {{name: auth, port: 80}}, \
         http: {{allowedHeaders: [X-Group], allowedResponseHeaders: {LISTED}}}}}}}"
    );
    let route = |name: &str, rule: &str| {
        http_route(
            name,
            &format!("  hostnames: [{name}.example.com]\n  rules: [{{{rule}}}]"),
        )
    };
    let documents = [
        start_authorizer().await,
        service("shop", "down", &[("127.0.0.1", ports::CLOSED)]),
        route(
            "rule",
            &format!("filters: [{filter}], backendRefs: [{{name: cart, port: 80}}]"),
        ),
        route(
            "backend",
            &format!("backendRefs: [{{name: cart, port: 80, filters: [{filter}]}}]"),
        ),
        route("plain", "backendRefs: [{name: cart, port: 80}]"),
        route_with_security_policy("policy", &ext_auth("auth", "")),
        route_with_security_policy("open", &ext_auth("down", "failOpen: true")),
    ];
    let mut fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    fixture.restart_envoy(program);
    let seen = async |request: TestRequest| {
        let response = fixture.wait_for_success(&request).await;
        ["x-user", "x-group", "authorization", "x-got"].map(|name| response.seen_header(name).unwrap_or_default())
    };
    for name in ["rule", "backend", "policy"] {
        let url = format!("{name}.example.com/");
        assert_eq!(seen(forged(&url)).await, ["", "", "", "outer admins none"], "{name}");
        assert_eq!(seen(get(&url)).await, ["", "", "", "none none none"], "{name}");
        let set = seen(forged(&format!("{url}ann"))).await;
        assert_eq!(set, ["ann", "g1,g2", "inner", "outer admins none"], "{name}");
    }
    assert_eq!(seen(forged("open.example.com/")).await, [""; 4]);
    assert_eq!(seen(forged("plain.example.com/")).await, ["bob", "admins", "outer", ""]);
    assert_eq!(fixture.nacks(), [""; 0]);
}

test_on_both_envoys!(listed_headers_reach_the_backend_only_with_the_values_of_the_authorizer);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recomputed_route_matches_only_the_header_of_the_authorizer() {
    let rules = "  rules:
  - {matches: [{headers: [{name: x-user, value: ann}]}], backendRefs: [{name: stock, port: 80}]}
  - {backendRefs: [{name: cart, port: 80}]}";
    let recomputing = policy("SecurityPolicy", "home", &ext_auth("auth", "recomputeRoute: true"));
    let fixture = GatewayFixture::start(&[&start_authorizer().await, &http_route("home", rules), &recomputing]).await;
    assert_eq!(
        fixture.wait_for_success(&get("shop.example.com/ann")).await.backend(),
        "stock"
    );
    assert_eq!(
        fixture
            .wait_for_success(&get("shop.example.com/").header("x-user", "ann"))
            .await
            .backend(),
        "cart"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jwt_basic_auth_api_key_and_client_certificate_headers_never_have_the_value_of_the_client() {
    let provider = |name: &str, header: &str| {
        format!(
            "{{name: {name}, issuer: 'https://{name}.example.com', localJWKS: {{type: Inline, inline: '{JWKS}'}}, \
             claimToHeaders: [{{claim: sub, header: {header}}}]}}"
        )
    };
    let providers = format!(
        "providers: [{}, {}]",
        provider("issuer", "x-user"),
        provider("partner", "x-group")
    );
    let secrets = "
apiVersion: v1
kind: Secret
metadata: {name: users, namespace: shop}
stringData: {.htpasswd: 'ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ='}
---
apiVersion: v1
kind: Secret
metadata: {name: keys, namespace: shop}
stringData: {ann: key-of-ann}";
    let documents = [
        secrets.to_owned(),
        route_with_security_policy("token", &format!("  jwt: {{{providers}}}")),
        route_with_security_policy("optional", &format!("  jwt: {{optional: true, {providers}}}")),
        route_with_security_policy(
            "password",
            "  basicAuth: {users: {name: users}, forwardUsernameHeader: x-user}",
        ),
        route_with_security_policy(
            "key",
            "  apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-key]}], forwardClientIDHeader: x-user}",
        ),
    ];
    let mut fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    // The oldest Envoy removes only the claim headers of the providers that it tries.
    fixture.restart_envoy(&envoy::oldest());
    let bearer = format!("Bearer {ANN_TOKEN}");
    for (name, credential, wanted) in [
        ("token", ("authorization", bearer.as_str()), ["ann", "", ""]),
        ("optional", ("authorization", bearer.as_str()), ["ann", "", ""]),
        ("optional", ("x-other", "1"), ["", "", ""]),
        (
            "password",
            ("authorization", "Basic YW5uOnNlY3JldA=="),
            ["ann", "admins", ""],
        ),
        ("key", ("x-key", "key-of-ann"), ["ann", "admins", ""]),
    ] {
        let request = get(&format!("{name}.example.com/")).header(credential.0, credential.1);
        let request = request
            .header("x-user", "bob")
            .header("x-group", "admins")
            .header("x-forwarded-client-cert", "Hash=1");
        let response = fixture.wait_for_success(&request).await;
        let seen =
            ["x-user", "x-group", "x-forwarded-client-cert"].map(|name| response.seen_header(name).unwrap_or_default());
        assert_eq!(seen, wanted, "{name} with {}", credential.0);
    }
}
