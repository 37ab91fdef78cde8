//! The ExternalAuth filter and path rewrites on one of several backendRefs.

use std::collections::BTreeMap;
use std::path::Path;

use gateway_tests::client::get;
use gateway_tests::manifests::{filter_ref, http_route, route_filter};

use crate::GatewayFixture;
use crate::authorizer_headers::start_authorizer;

fn route(name: &str, rule: &str) -> String {
    http_route(
        name,
        &format!("  hostnames: [{name}.example.com]\n  rules: [{{{rule}}}]"),
    )
}

fn backend(name: &str, weight: u32, filters: &str) -> String {
    format!("{{name: {name}, port: 80, weight: {weight}, filters: [{filters}]}}")
}

fn prefix(replacement: &str) -> String {
    format!(
        "{{type: URLRewrite, urlRewrite: {{path: {{type: ReplacePrefixMatch, replacePrefixMatch: {replacement}}}}}}}"
    )
}

/// How often each outcome occurs in 120 requests: the backend and the path that it got, or else the status.
async fn outcomes(fixture: &GatewayFixture, url: &str) -> BTreeMap<String, u32> {
    fixture.wait_for_success(&get(url)).await;
    let mut outcomes = BTreeMap::new();
    for _ in 0..120 {
        let response = get(url).send(fixture.port).await.expect("a response");
        let outcome = match response.status {
            200 => format!(
                "{} {}",
                response.backend(),
                response.echoed("path").as_str().unwrap_or_default()
            ),
            status => status.to_string(),
        };
        *outcomes.entry(outcome).or_default() += 1;
    }
    outcomes
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn path_rewrite_on_a_backend_ref_applies_only_to_its_share() {
    let full = "{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /full}}}";
    let regex = "urlRewrite: {path: {type: ReplaceRegexMatch, replaceRegexMatch: {pattern: 'a', substitution: 'o'}}}";
    let rule = |filters: &str, backends: &[String]| {
        format!(
            "matches: [{{path: {{value: /api/}}}}], filters: [{filters}], backendRefs: [{}]",
            backends.join(", ")
        )
    };
    let documents = [
        route_filter("regex", regex),
        route("one", &rule("", &[backend("cart", 1, &prefix("/"))])),
        route(
            "two",
            &rule("", &[backend("cart", 5, &prefix("/v2")), backend("stock", 1, "")]),
        ),
        route(
            "rule",
            &rule(&prefix("/v1"), &[backend("cart", 1, ""), backend("stock", 1, full)]),
        ),
        route(
            "regex",
            &rule("", &[backend("cart", 1, &filter_ref("regex")), backend("gone", 1, "")]),
        ),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    for (name, wanted) in [
        ("one", &["cart /a?q=a"][..]),
        ("two", &["cart /v2/a?q=a", "stock /api/a?q=a"]),
        ("rule", &["cart /v1/a?q=a", "stock /full?q=a"]),
        ("regex", &["500", "cart /opi/o?q=a"]),
    ] {
        let seen = outcomes(&fixture, &format!("{name}.example.com/api/a?q=a")).await;
        assert_eq!(seen.keys().collect::<Vec<_>>(), wanted, "{name}");
    }
    let seen = outcomes(&fixture, "two.example.com/api").await;
    assert!(seen.get("cart /v2").is_some_and(|count| *count > 78), "{seen:?}");
    assert_eq!(fixture.nacks(), [""; 0]);
}

async fn external_auth_on_a_backend_ref_protects_only_that_backend(program: &Path) {
    let auth = |service: &str| {
        format!(
            "{{type: ExternalAuth, externalAuth: {{protocol: HTTP, http: {{}}, backendRef: {{name: {service}, port: 80}}}}}}"
        )
    };
    let rule = |filters: &str| {
        format!(
            "matches: [{{path: {{value: /}}}}], backendRefs: [{}, {}]",
            backend("cart", 1, filters),
            backend("stock", 1, "")
        )
    };
    let documents = [
        start_authorizer().await,
        route("auth", &rule(&auth("auth"))),
        route("both", &rule(&format!("{}, {}", auth("auth"), prefix("/v2")))),
        route("gone", &rule(&auth("gone"))),
    ];
    let mut fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    fixture.restart_envoy(program);
    for (url, wanted) in [
        ("auth.example.com/a", ["cart /a", "stock /a"]),
        ("auth.example.com/deny", ["401", "stock /deny"]),
        ("both.example.com/a", ["cart /v2/a", "stock /a"]),
        ("both.example.com/deny", ["401", "stock /deny"]),
        ("gone.example.com/a", ["500", "stock /a"]),
    ] {
        assert_eq!(
            outcomes(&fixture, url).await.keys().collect::<Vec<_>>(),
            wanted,
            "{url}"
        );
    }
}

test_on_both_envoys!(external_auth_on_a_backend_ref_protects_only_that_backend);
