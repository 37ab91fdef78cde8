//! `matches[].path`: a whole path, the beginning of one, or a regular expression.

use crate::serve_route;

#[test]
fn exact_path_match_becomes_an_envoy_path_match() {
    let proxy = serve_route(
        "
  rules:
  - matches: [{path: {type: Exact, value: /login}}]
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route(
        "*",
        "
name: httproute/shop/checkout/rule/0/match/0/*
match: {path: /login, prefix: null, pathSeparatedPrefix: null}
route: {cluster: httproute/shop/checkout/rule/0}",
    );
    assert_eq!(proxy.endpoints("httproute/shop/checkout/rule/0"), ["10.0.0.1:8080"]);
}

#[test]
fn path_prefix_matches_whole_segments() {
    let proxy = serve_route(
        "
  rules:
  - matches: [{path: {type: PathPrefix, value: /cart}}]
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route("*", "match: {pathSeparatedPrefix: /cart}");
}

#[test]
fn trailing_slash_of_a_path_prefix_is_ignored() {
    let proxy = serve_route(
        "
  rules:
  - matches: [{path: {type: PathPrefix, value: /cart/}}]
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route("*", "match: {pathSeparatedPrefix: /cart}");
}

#[test]
fn rule_without_matches_matches_every_path() {
    let proxy = serve_route(
        "
  rules:
  - backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route("*", "match: {prefix: /}");
}

#[test]
fn regex_path_match_becomes_a_safe_regex() {
    let proxy = serve_route(
        "
  rules:
  - matches: [{path: {type: RegularExpression, value: '/item/[0-9]+'}}]
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route("*", "match: {safeRegex: {regex: '/item/[0-9]+'}}");
}

#[test]
fn invalid_path_regex_drops_only_its_own_rule() {
    let proxy = serve_route(
        "
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {type: RegularExpression, value: '/item/('}}]
    backendRefs: [{name: cart, port: 80}]
  - matches: [{path: {type: Exact, value: /fine}}]
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_routes("shop.example.com", "[{match: {path: /fine}}]");
}
