//! `sessionPersistence`: a client stays with the backend it began with.

use gateway_pipeline_tests::manifests::{GATEWAY, file, http_route, service};
use gateway_pipeline_tests::translated::translated;

use crate::serve_route;

#[test]
fn cookie_session_persistence_sets_name_path_and_ttl() {
    let proxy = serve_route(
        "
  rules:
  - matches: [{path: {value: /cart}}]
    sessionPersistence:
      sessionName: cart-session
      type: Cookie
      absoluteTimeout: 1h
      cookieConfig: {lifetimeType: Permanent}
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route(
        "*",
        "
typedPerFilterConfig:
  envoy.filters.http.stateful_session:
    statefulSession:
      sessionState:
        name: envoy.http.stateful_session.cookie
        typedConfig: {cookie: {name: cart-session, path: /cart, ttl: 3600s}}",
    );
}

#[test]
fn header_session_persistence_sets_the_header_name() {
    let proxy = serve_route(
        "
  rules:
  - sessionPersistence: {sessionName: x-session, type: Header}
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route(
        "*",
        "
typedPerFilterConfig:
  envoy.filters.http.stateful_session:
    statefulSession:
      sessionState: {name: envoy.http.stateful_session.header, typedConfig: {name: x-session}}",
    );
}

#[test]
fn empty_session_name_is_reported_and_its_rule_serves() {
    let to_cart = "backendRefs: [{name: cart, port: 80}]";
    let rules = format!(
        "  rules: [{{{to_cart}}}, {{matches: [{{path: {{value: /a}}}}], sessionPersistence: {{sessionName: ''}}, {to_cart}}}]"
    );
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let made = translated(&file(&[GATEWAY, &cart, &http_route("home", &rules)]));
    assert_eq!(made.responses(), [None, None]);
    let problems = made.problems("HTTPRoute", "home");
    assert!(
        problems.contains("UnsupportedValue") && problems.contains("sessionPersistence.sessionName"),
        "{problems}"
    );
}

#[test]
fn invalid_cookie_path_is_reported_and_the_session_keeps_its_name() {
    let session = "{cookie: {name: cart-session, path: '/; Domain=example.com'}}";
    let rules = format!("  rules: [{{sessionPersistence: {session}, backendRefs: [{{name: cart, port: 80}}]}}]");
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let translated = translated(&file(&[GATEWAY, &cart, &http_route("checkout", &rules)]));
    let problems = translated.problems("HTTPRoute", "checkout");
    let start = "PartiallyInvalid=True UnsupportedValue: spec.rules[0].sessionPersistence.cookie.path: ";
    assert!(problems.starts_with(start), "{problems}");
    assert_eq!(translated.responses(), [None]);
    let routes = serde_json::json!(translated.xds("routes")).to_string();
    assert!(routes.contains(r#"{"name":"cart-session","path":"/""#), "{routes}");
}
