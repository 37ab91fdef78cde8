//! A request that a backend refuses is repeated there, with one of the gateway's choices changed at a time.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use gateway_plugin_input::exit::Exit::{Problem, Success};
use gateway_tests::traffic::server::{Behavior, Received, Reply, Server};

use super::fixture::{HTTP, TO_APP, TraceFixture, app, route};

const URL: &str = "http://shop.test:PORT/app/items";
const ON_PREFIX: &str = "matches: [{path: {value: /app}}]";

/// A backend that responds with `status` unless it `serves` the request.
async fn backend(status: u16, serves: impl Fn(&Received<'_>) -> bool + Send + Sync + 'static) -> Server {
    let script = move |request: &Received<'_>| {
        if serves(request) {
            Reply::Success
        } else {
            Reply::Status(status)
        }
    };
    Server::start(Behavior::script(script)).await
}

fn fixture(server: &Server, filters: &str) -> TraceFixture {
    let rule = format!("{ON_PREFIX}, filters: [{filters}], {TO_APP}");
    TraceFixture::start(HTTP, &[&route("HTTPRoute", &[&rule]), &app(&[server.port])])
}

#[tokio::test]
async fn backend_that_serves_the_path_without_its_prefix_gets_a_rewrite_that_works() {
    let server = backend(404, |request| request.path == "/items").await;
    let fixture = fixture(&server, "");
    let texts = [
        "received /app/items with Host shop.test",
        "✓ with the path /items: 200",
        "the rule keeps the prefix /app",
        "ReplacePrefixMatch",
    ];
    let output = fixture.expect_trace(&[URL, "--live"], Problem, &texts).await;
    assert!(!output.contains("(advice)"), "{output}");

    let rewrite = "{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}";
    let rule = format!("{ON_PREFIX}, filters: [{rewrite}], {TO_APP}");
    fixture.apply(HTTP, &[&route("HTTPRoute", &[&rule]), &app(&[server.port])]);
    fixture.expect_trace(&[URL, "--live"], Success, &["live ✓ 200"]).await;
}

#[tokio::test]
async fn backend_that_needs_the_clients_host_blames_the_rewrite() {
    let server = backend(403, |request| {
        let host = request.headers.get("host").and_then(|host| host.to_str().ok());
        host.is_some_and(|host| host.starts_with("shop.test"))
    })
    .await;
    let fixture = fixture(&server, "{type: URLRewrite, urlRewrite: {hostname: other.test}}");
    let texts = ["the rule rewrites the Host to other.test", "spec.rules[0].filters[0]"];
    fixture.expect_trace(&[URL, "--live"], Problem, &texts).await;
}

#[tokio::test]
async fn dropped_header_is_restored_unless_it_is_a_credential_and_no_credential_is_printed() {
    let server = backend(401, |request| {
        request.headers.contains_key("x-tenant") || request.headers.contains_key("x-key")
    })
    .await;
    let fixture = fixture(
        &server,
        "{type: RequestHeaderModifier, requestHeaderModifier: {remove: [x-key, x-tenant]}}",
    );
    let texts = ["dropped: x-tenant", "the gateway changes x-tenant"];
    fixture
        .expect_trace(&[URL, "--live", "-H", "x-tenant: a"], Problem, &texts)
        .await;

    let url = format!("{URL}?token=hush");
    for format in ["wide", "json"] {
        let arguments = [&url, "--live", "-H", "x-key: secret", "-o", format];
        let texts = ["the gateway removes x-key, and no repetition restores a credential"];
        let output = fixture.expect_trace(&arguments, Problem, &texts).await;
        assert!(!output.contains("secret") && !output.contains("hush"), "{output}");
    }
}

#[tokio::test]
async fn backend_that_serves_any_path_outside_the_prefix_gets_no_rewrite() {
    let server = backend(404, |request| !request.path.starts_with("/app")).await;
    let texts = ["a path that can't exist, which gets the same response: 200"];
    let output = fixture(&server, "")
        .expect_trace(&[URL, "--live"], Problem, &texts)
        .await;
    assert!(!output.contains("ReplacePrefixMatch"), "{output}");
}

#[tokio::test]
async fn change_that_works_only_because_the_backend_recovered_is_not_blamed() {
    // Each live request fails, and so does the first repetition after it.
    let direct = AtomicUsize::new(0);
    let last_id = Mutex::new(None);
    let server = backend(404, move |request| {
        let id = request.headers.get("x-request-id").cloned();
        if std::mem::replace(&mut *last_id.lock().expect("no test panics"), id.clone()) != id {
            direct.store(0, Ordering::SeqCst);
        }
        direct.fetch_add(1, Ordering::SeqCst) >= 2 && request.path.ends_with("/items")
    })
    .await;
    let texts = ["the same request again: 200", "the repetitions show no cause"];
    let output = fixture(&server, "")
        .expect_trace(&[URL, "--live"], Problem, &texts)
        .await;
    assert!(!output.contains("ReplacePrefixMatch"), "{output}");
}

#[tokio::test]
async fn rule_that_lost_the_match_is_tried_first_and_is_the_cause_if_its_backend_serves() {
    let winner = backend(404, |_| false).await;
    let loser = backend(404, |request| request.path == "/app/items").await;
    let rules = [TO_APP, &TO_APP.replace("name: app", "name: api")];
    let api = app(&[loser.port]).replace("name: app", "name: api");
    let fixture = TraceFixture::start(HTTP, &[&route("HTTPRoute", &rules), &app(&[winner.port]), &api]);
    let texts = [
        "cause rule 1 of HTTPRoute n/shop also matches",
        "its backend Backend n/api serves the request",
    ];
    fixture.expect_trace(&[URL, "--live"], Problem, &texts).await;

    let partial = format!(
        "matches: [{{path: {{type: RegularExpression, value: '^/a[a-z]+/'}}}}], {}",
        rules[1]
    );
    let texts = ["matches only the start of the path", "end it with `.*`"];
    for rules in [&[&partial, TO_APP][..], &[&partial]] {
        fixture.apply(HTTP, &[&route("HTTPRoute", rules), &app(&[winner.port]), &api]);
        fixture
            .expect_trace(
                &[URL, "--live"],
                Problem,
                &[texts[0], texts[1], &format!("with {} route", rules.len())],
            )
            .await;
    }
}

/// Expects that Envoy rejects a chunked response with this further `header`, and that `trace` names the `fault`.
async fn expect_invalid_response(header: &str, fault: &str) {
    let response = format!("HTTP/1.1 200 OK\r\n{header}\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n");
    let server = Server::start(Behavior::Raw(response.leak().as_bytes())).await;
    fixture(&server, "")
        .expect_trace(&[URL, "--live"], Problem, &["✗ 502", fault])
        .await;
}

#[tokio::test]
async fn response_with_two_transfer_encodings_gets_that_header_named() {
    expect_invalid_response("transfer-encoding: chunked", "has Transfer-Encoding more than once").await;
}

#[tokio::test]
async fn chunked_response_with_a_content_length_gets_both_headers_named() {
    expect_invalid_response("content-length: 0", "has both Transfer-Encoding and Content-Length").await;
}

#[tokio::test]
async fn response_with_too_large_headers_gets_their_size_named() {
    let header = format!("x-large: {}", "a".repeat(81 * 1024));
    expect_invalid_response(&header, "has more than 80 KiB of headers").await;
}

#[tokio::test]
async fn backend_that_refuses_everything_gets_at_most_ten_repetitions_and_none_if_they_are_off_or_unsafe() {
    let requests = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&requests);
    let server = backend(404, move |_| {
        counted.fetch_add(1, Ordering::SeqCst);
        false
    })
    .await;
    let fixture = fixture(&server, "");
    fixture
        .expect_trace(&[URL, "--live"], Problem, &["and none helped"])
        .await;

    let count = async |arguments: &[&str]| {
        requests.store(0, Ordering::SeqCst);
        let (exit, output) = fixture.trace(arguments).await;
        assert_eq!(exit, Problem, "{output}");
        requests.load(Ordering::SeqCst)
    };
    let with_repetitions = count(&[URL, "--live"]).await;
    assert!((3..=11).contains(&with_repetitions), "{with_repetitions}");
    assert_eq!(count(&[URL, "--live", "--no-repeat"]).await, 1);
    assert_eq!(count(&["POST", URL, "--live"]).await, 1);
}

#[tokio::test]
async fn request_that_is_not_repeated_gets_the_likeliest_change_as_advice() {
    let server = backend(404, |request| request.path == "/items").await;
    let texts = [
        "if the request is served with the path /items",
        "ReplacePrefixMatch",
        "(advice)",
    ];
    fixture(&server, "")
        .expect_trace(&["POST", URL, "--live"], Problem, &texts)
        .await;
}

#[tokio::test]
async fn refused_request_names_the_rule_with_the_same_match() {
    let server = backend(404, |_| false).await;
    let fixture = TraceFixture::start(HTTP, &[&route("HTTPRoute", &[TO_APP, TO_APP]), &app(&[server.port])]);
    let texts = ["cause rule 1 of HTTPRoute", "has the same match and loses the request"];
    fixture.expect_trace(&[URL, "--live"], Problem, &texts).await;
}
