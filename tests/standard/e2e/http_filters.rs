//! Requests and responses are changed on their way: redirects, rewrites, headers, copies.

use gateway_tests::client::get;
use gateway_tests::wait;

use crate::GatewayFixture;

#[tokio::test]
async fn redirect_filter_sets_the_status_scheme_host_and_path() {
    let rules = "
  rules:
  - matches: [{path: {value: /old}}]
    filters:
    - type: RequestRedirect
      requestRedirect: {scheme: https, hostname: new.example.com, statusCode: 301, path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}";
    let fixture = GatewayFixture::with_route(rules).await;
    let response = fixture.wait_for_success(&get("x/old/page?a=b")).await;
    assert_eq!(
        (response.status, response.header("location")),
        (301, Some("https://new.example.com/new/page?a=b"))
    );
}

#[tokio::test]
async fn url_rewrite_changes_the_host_and_path_that_the_backend_sees() {
    let rules = "
  rules:
  - matches: [{path: {value: /prefix}}]
    filters: [{type: URLRewrite, urlRewrite: {hostname: cart.internal, path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}}]
    backendRefs: [{name: cart, port: 80}]
  - matches: [{path: {value: /strip}}]
    filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}]
    backendRefs: [{name: cart, port: 80}]
  - matches: [{path: {value: /full}}]
    filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /whole}}}]
    backendRefs: [{name: cart, port: 80}]";
    let fixture = GatewayFixture::with_route(rules).await;
    for (url, seen) in [
        ("x/prefix/a?b=c", "/new/a?b=c"),
        ("x/prefix", "/new"),
        ("x/strip/a", "/a"),
        ("x/strip", "/"),
        ("x/full/a/b", "/whole"),
    ] {
        assert_eq!(fixture.wait_for_success(&get(url)).await.echoed("path"), seen, "{url}");
    }
    let response = fixture.wait_for_success(&get("shop.example.com/prefix")).await;
    assert_eq!(response.echoed("host"), "cart.internal");
    assert_eq!(
        response.seen_header("x-forwarded-host").as_deref(),
        Some("shop.example.com")
    );
}

#[tokio::test]
async fn header_modifiers_change_request_and_response_headers() {
    let rules = "
  rules:
  - filters:
    - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-set, value: s}], add: [{name: x-add, value: b}], remove: [x-gone]}}
    - {type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: x-answered, value: 'yes'}], remove: [content-type]}}
    backendRefs: [{name: cart, port: 80}]";
    let fixture = GatewayFixture::with_route(rules).await;
    let request = get("x/")
        .header("x-set", "client")
        .header("x-add", "a")
        .header("x-gone", "secret");
    let response = fixture.wait_for_success(&request).await;
    assert_eq!(response.seen_header("x-set").as_deref(), Some("s"));
    assert_eq!(response.seen_header("x-add").as_deref(), Some("a,b"));
    assert_eq!(response.seen_header("x-gone"), None);
    assert_eq!(
        (response.header("x-answered"), response.header("content-type")),
        (Some("yes"), None)
    );
}

#[tokio::test]
async fn mirror_backend_gets_a_copy_and_the_primary_backend_responds() {
    let rules = "
  rules:
  - filters: [{type: RequestMirror, requestMirror: {backendRef: {name: stock, port: 80}}}]
    backendRefs: [{name: cart, port: 80}]";
    let fixture = GatewayFixture::with_route(rules).await;
    fixture.wait_for_success(&get("x/")).await;
    let before = fixture.stock.request_count();
    for _ in 0..20 {
        assert_eq!(fixture.wait_for_success(&get("x/")).await.backend(), "cart");
    }
    wait::until("20 copies", async || match fixture.stock.request_count() - before {
        20.. => Ok(()),
        fewer => Err(fewer),
    })
    .await;
}

#[tokio::test]
async fn envoy_responds_to_a_cors_preflight_from_an_allowed_origin() {
    let rules = "
  rules:
  - filters: [{type: CORS, cors: {allowOrigins: ['https://*.example.com'], allowMethods: [GET]}}]
    backendRefs: [{name: cart, port: 80}]";
    let fixture = GatewayFixture::with_route(rules).await;
    fixture.wait_for_success(&get("x/")).await;
    let before = fixture.cart.request_count();
    let preflight = |origin: &str| {
        get("x/")
            .method("OPTIONS")
            .header("origin", origin)
            .header("access-control-request-method", "GET")
    };
    let response = fixture.wait_for_success(&preflight("https://app.example.com")).await;
    assert_eq!(
        response.header("access-control-allow-origin"),
        Some("https://app.example.com")
    );
    assert_eq!(fixture.cart.request_count(), before, "the backend was asked");
    let response = fixture.wait_for_success(&preflight("https://app.example.org")).await;
    assert_eq!(response.header("access-control-allow-origin"), None);
}
