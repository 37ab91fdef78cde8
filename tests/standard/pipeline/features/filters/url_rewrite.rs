//! `URLRewrite`: the backend sees another host or path.

use crate::serve_route;

fn rewrite(settings: &str) -> String {
    format!(
        "
  rules:
  - matches: [{{path: {{value: /old}}}}]
    filters: [{{type: URLRewrite, urlRewrite: {settings}}}]
    backendRefs: [{{name: cart, port: 80}}]"
    )
}

#[test]
fn url_rewrite_replaces_the_host() {
    let proxy = serve_route(&rewrite("{hostname: cart.internal}"));
    proxy.expect_route(
        "*",
        "route: {hostRewriteLiteral: cart.internal, appendXForwardedHost: true}",
    );
}

#[test]
fn url_rewrite_replaces_the_prefix() {
    let proxy = serve_route(&rewrite("{path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}"));
    proxy.expect_route(
        "*",
        "{match: {pathSeparatedPrefix: /old}, route: {prefixRewrite: /new}}",
    );
}

#[test]
fn url_rewrite_to_a_slash_strips_the_prefix() {
    // A plain prefix rewrite would leave two slashes.
    let proxy = serve_route(&rewrite("{path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}"));
    proxy.expect_route(
        "*",
        r"route: {regexRewrite: {pattern: {regex: '^/old\/*'}, substitution: /}, prefixRewrite: null}",
    );
}

#[test]
fn url_rewrite_replaces_the_full_path() {
    let proxy = serve_route(&rewrite("{path: {type: ReplaceFullPath, replaceFullPath: /new}}"));
    proxy.expect_route(
        "*",
        "route: {regexRewrite: {pattern: {regex: '^/.*$'}, substitution: /new}}",
    );
}
