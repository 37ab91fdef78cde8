//! Responses that `responseOverride` replaces keep what clients need. The default Envoy has filter slots, and the oldest
//! has none.

use std::path::Path;

use gateway_tests::client::{TestRequest, TestResponse, get};
use gateway_tests::manifests::{http_route, service};
use tokio::net::TcpListener;

use crate::{GatewayFixture, gateway_with_envoy_proxy, policy, route_with_traffic_policy};

const ORIGIN: &str = "https://ui.example.com";
const CORS: &str = "  cors: {allowOrigins: ['https://ui.example.com'], allowCredentials: true}";
const USERS: &str = "
apiVersion: v1
kind: Secret
metadata: {name: users, namespace: shop}
stringData: {.htpasswd: 'ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ='}
";
/// The headers of each response of the Service `shop/failing`.
const BACKEND_HEADERS: [(&str, &str); 4] = [
    ("allow", "POST"),
    ("retry-after", "120"),
    ("www-authenticate", "Bearer realm=\"100%\""),
    ("x-internal", "secret"),
];

/// Starts a backend that responds with the status in its path, and returns its Service `shop/failing`.
async fn failing_service() -> String {
    let respond = |uri: axum::http::Uri| async move {
        let status: axum::http::StatusCode = uri.path().trim_start_matches('/').parse().expect("a status");
        (status, BACKEND_HEADERS, "original")
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    tokio::spawn(async move { axum::serve(listener, axum::Router::new().fallback(respond)).await });
    service("shop", "failing", &[("127.0.0.1", port)])
}

/// A Route for `name.example.com` to `shop/failing`, with CORS and this member of a BackendTrafficPolicy.
fn failing_route(name: &str, spec: &str) -> String {
    let route = route_with_traffic_policy(name, spec).replace("name: cart", "name: failing");
    format!("{route}---{}", policy("SecurityPolicy", name, CORS))
}

/// Replaces all errors in this way.
fn replace_errors(replacement: &str) -> String {
    let errors = "{statusCodes: [{type: Range, range: {start: 400, end: 599}}]}";
    format!("  responseOverride: [{{match: {errors}, {replacement}}}]")
}

fn from_browser(url: &str) -> TestRequest {
    get(url).header("origin", ORIGIN)
}

fn assert_cors_headers(response: &TestResponse) {
    assert_eq!(
        response.header("access-control-allow-origin"),
        Some(ORIGIN),
        "{response:?}"
    );
    assert_eq!(
        response.header("access-control-allow-credentials"),
        Some("true"),
        "{response:?}"
    );
}

test_on_both_envoys!(page_keeps_challenge_cors_and_retry_headers);
async fn page_keeps_challenge_cors_and_retry_headers(program: &Path) {
    let page = replace_errors("response: {body: {inline: sorry}}");
    let hiding = replace_errors(
        "response: {statusCode: 404, body: {inline: sorry}, header: {set: [{name: retry-after, value: '5'}]}}",
    );
    let limit = "  rateLimit: {local: {rules: [{limit: {requests: 1, unit: Hour}}]}}";
    let documents = [
        failing_service().await,
        USERS.to_owned(),
        failing_route("shop", &page),
        failing_route("hidden", &hiding),
        failing_route("limited", &format!("{page}\n{limit}")),
        route_with_traffic_policy("admin", &page),
        policy(
            "SecurityPolicy",
            "admin",
            &format!("{CORS}\n  basicAuth: {{users: {{name: users}}}}"),
        ),
    ];
    let mut fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    fixture.restart_envoy(program);
    fixture.wait_for_success(&get("shop.example.com/200")).await;
    let page_with = async |url: &str, status: u16| {
        let is_page = |response: &TestResponse| response.status == status && response.body == "sorry";
        let response = fixture.wait_for_response(&from_browser(url), is_page).await;
        assert_cors_headers(&response);
        assert_eq!(response.header("x-internal"), None, "{response:?}");
        response
    };

    let login = page_with("admin.example.com/", 401).await;
    let challenge = login.header("www-authenticate");
    assert!(
        challenge.is_some_and(|value| value.starts_with("Basic realm=")),
        "{login:?}"
    );
    assert_eq!(login.header("retry-after"), None, "{login:?}");

    for (status, name, value) in [
        (401, "www-authenticate", "Bearer realm=\"100%\""),
        (405, "allow", "POST"),
        (503, "retry-after", "120"),
    ] {
        let response = page_with(&format!("shop.example.com/{status}"), status).await;
        assert_eq!(response.header(name), Some(value), "{response:?}");
    }

    let limited = page_with("limited.example.com/200", 429).await;
    assert_eq!(limited.header("x-ratelimit-remaining"), Some("0"), "{limited:?}");

    let hidden = page_with("hidden.example.com/401", 404).await;
    assert_eq!(hidden.header("www-authenticate"), None, "{hidden:?}");
    assert_eq!(hidden.header("retry-after"), Some("5"), "{hidden:?}");
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

test_on_both_envoys!(kept_header_has_each_value_once_in_either_filter_order);
async fn kept_header_has_each_value_once_in_either_filter_order(program: &Path) {
    const LATE: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: late, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  headers:
    lateResponseHeaders:
      add: [{name: allow, value: LATE}, {name: access-control-allow-origin, value: '*'}, {name: vary, value: late}]
      addIfAbsent: [{name: retry-after, value: '1'}]
      mutations:
      - write: {header: {name: x-absent, value: first}, action: AddIfAbsent}
      - write: {header: {name: x-absent, value: second}, action: Add}
      - write: {header: {name: x-exists, value: first}, action: SetIfExists}
      - write: {header: {name: x-exists, value: second}, action: Add}
";
    const RULE: &str = "  hostnames: [shop.example.com]
  rules:
  - filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {add: [{name: allow, value: RULE}]}}]
    backendRefs: [{name: failing, port: 80}]";
    const PAGE_FIRST: &str =
        "filterOrder: [{name: envoy.filters.http.custom_response, after: envoy.filters.http.header_mutation}]";

    let own = "[{name: Vary, value: page}, {name: x-absent, value: page}, {name: x-exists, value: page}]";
    let page = replace_errors(&format!(
        "response: {{body: {{inline: sorry}}, header: {{set: {own}}}}}"
    ));
    let documents = [
        failing_service().await,
        LATE.to_owned(),
        http_route("shop", RULE),
        policy("BackendTrafficPolicy", "shop", &page),
    ];
    for proxy in ["", PAGE_FIRST] {
        let gateway = gateway_with_envoy_proxy(proxy);
        let mut fixture = GatewayFixture::with_gateway(&gateway, &documents.each_ref().map(String::as_str)).await;
        fixture.restart_envoy(program);
        let is_page = |response: &TestResponse| response.body == "sorry";
        let response = fixture.wait_for_response(&get("shop.example.com/405"), is_page).await;
        for (name, values) in [
            ("allow", "POST,RULE,LATE"),
            ("access-control-allow-origin", "*"),
            ("vary", "page,late"),
            ("retry-after", "120"),
            ("x-absent", "page,second"),
            ("x-exists", "first,second"),
        ] {
            assert_eq!(response.values(name).join(","), values, "{name} with {proxy}");
        }
    }
}

test_on_both_envoys!(page_from_a_route_without_a_policy_has_the_status_of_the_redirect);
async fn page_from_a_route_without_a_policy_has_the_status_of_the_redirect(program: &Path) {
    let documents = [
        failing_service().await,
        failing_route("shop", &replace_errors("redirect: {hostname: errors.example.com}")),
        http_route(
            "errors",
            "  hostnames: [errors.example.com]\n  rules: [{backendRefs: [{name: stock, port: 80}]}]",
        ),
    ];
    let mut fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    fixture.restart_envoy(program);
    let direct = fixture.wait_for_success(&get("errors.example.com/")).await;
    assert_eq!(direct.status, 200, "{direct:?}");
    fixture.wait_for_success(&get("shop.example.com/200")).await;

    let request = from_browser("shop.example.com/503").header("x-replaced-response-vary", "from-the-client");
    let page = fixture
        .wait_for_response(&request, |response| response.backend() == "stock")
        .await;
    assert_eq!(page.status, 302, "{page:?}");
    assert_cors_headers(&page);
    assert_eq!(page.header("retry-after"), Some("120"), "{page:?}");
    assert_ne!(page.header("vary"), Some("from-the-client"), "{page:?}");
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}
