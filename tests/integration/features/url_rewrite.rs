//! `URLRewrite`: the backend sees another host or path.

use crate::features::serve_route;

fn rewrite(settings: &str) -> String {
    format!(
        "
  rules:
  - matches: [{{path: {{value: /old}}}}]
    filters: [{{type: URLRewrite, urlRewrite: {settings}}}]
    backendRefs: [{{name: cart, port: 80}}]"
    )
}

#[tokio::test]
async fn url_rewrite_replaces_the_host() {
    let proxy = serve_route(&rewrite("{hostname: cart.internal}")).await;
    proxy.expect_route("*", "route: {hostRewriteLiteral: cart.internal, appendXForwardedHost: true}");
}

#[tokio::test]
async fn url_rewrite_replaces_the_prefix() {
    let proxy = serve_route(&rewrite("{path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}")).await;
    proxy.expect_route("*", "{match: {pathSeparatedPrefix: /old}, route: {prefixRewrite: /new}}");
}

#[tokio::test]
async fn url_rewrite_to_a_slash_strips_the_prefix() {
    // A plain prefix rewrite would leave two slashes.
    let proxy = serve_route(&rewrite("{path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}")).await;
    proxy.expect_route(
        "*",
        r"route: {regexRewrite: {pattern: {regex: '^/old\/*'}, substitution: /}, prefixRewrite: null}",
    );
}

#[tokio::test]
async fn url_rewrite_replaces_the_full_path() {
    let proxy = serve_route(&rewrite("{path: {type: ReplaceFullPath, replaceFullPath: /new}}")).await;
    proxy.expect_route("*", "route: {regexRewrite: {pattern: {regex: '^/.*$'}, substitution: /new}}");
}
