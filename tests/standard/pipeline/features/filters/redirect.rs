//! `RequestRedirect`: the client is sent elsewhere.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;

use crate::serve_route;

#[test]
fn redirect_to_https_sets_the_scheme() {
    let proxy = serve_route(
        "
  rules:
  - filters: [{type: RequestRedirect, requestRedirect: {scheme: https, statusCode: 301}}]",
    );
    proxy.expect_route(
        "*",
        "{redirect: {schemeRedirect: https, responseCode: null}, route: null}",
    );
}

#[test]
fn redirect_sets_host_port_and_full_path() {
    let proxy = serve_route(
        "
  rules:
  - matches: [{path: {value: /old}}]
    filters:
    - type: RequestRedirect
      requestRedirect:
        hostname: new.example.com
        port: 8443
        path: {type: ReplaceFullPath, replaceFullPath: /new}",
    );
    proxy.expect_route(
        "*",
        "redirect: {hostRedirect: new.example.com, portRedirect: 8443, pathRedirect: /new, responseCode: FOUND}",
    );
}

#[test]
fn redirect_replaces_the_prefix_and_keeps_the_listener_port() {
    let proxy = serve_route(
        "
  rules:
  - matches: [{path: {value: /old}}]
    filters:
    - type: RequestRedirect
      requestRedirect: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}",
    );
    proxy.expect_route(
        "*",
        "redirect: {prefixRewrite: /new, portRedirect: 8080, responseCode: FOUND}",
    );
}

#[test]
fn redirect_path_with_a_line_break_closes_only_its_rule() {
    // A text block of YAML ends with a line break.
    let cart = http_route(
        "cart",
        "
  rules:
  - matches: [{path: {value: /old}}]
    filters:
    - type: RequestRedirect
      requestRedirect:
        path:
          type: ReplaceFullPath
          replaceFullPath: |
            /new
  - backendRefs: [{name: cart, port: 80}]",
    );
    let pipeline = Pipeline::new(&[GATEWAY, &service("shop", "cart", &[("10.0.0.1", 8080)]), &cart]);
    let proxy = pipeline.proxy("infra/edge");
    proxy.expect_routes("*", "[{match: {pathSeparatedPrefix: /old}, directResponse: {status: 500}}, {match: {prefix: /}, directResponse: null}]");
    let wanted = "parents: [{conditions: [{type: Accepted, status: 'True'}, {type: ResolvedRefs}, {type: PartiallyInvalid, reason: UnsupportedValue}]}]";
    pipeline.expect_status("HTTPRoute", "shop/cart", wanted);
}
