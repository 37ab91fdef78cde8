//! A replaced prefix, with every combination of slashes: the table of the Gateway API, for rewrites and redirects alike.

use gateway_tests::client::get;
use gateway_tests::manifests::http_route;

use crate::GatewayFixture;

const PREFIXES: [&str; 3] = ["/foo", "/foo/", "/"];
const REPLACEMENTS: [&str; 4] = ["/xyz", "/xyz/", "/", ""];

/// A path below the prefix, and the result of replacing the prefix with `/xyz` and with nothing.
const PATHS: [(&str, &str, &str); 4] = [
    ("/bar", "/xyz/bar", "/bar"),
    ("/bar/?a=b", "/xyz/bar/?a=b", "/bar/?a=b"),
    ("", "/xyz", "/"),
    ("/", "/xyz/", "/"),
];

/// Each prefix and replacement, with the value of the `x-case` header that selects its rule.
fn combinations() -> impl Iterator<Item = (&'static str, &'static str, String)> {
    PREFIXES.into_iter().enumerate().flat_map(|(p, prefix)| {
        REPLACEMENTS
            .into_iter()
            .enumerate()
            .map(move |(r, replacement)| (prefix, replacement, format!("{p}{r}")))
    })
}

/// One route with a rule for each combination, in which `filter` of type `kind` replaces the prefix.
fn route(host: &str, kind: &str, filter: &str, rest: &str) -> String {
    let rules: String = combinations()
        .map(|(prefix, replacement, name)| {
            format!(
                "
  - matches: [{{path: {{type: PathPrefix, value: {prefix}}}, headers: [{{name: x-case, value: '{name}'}}]}}]
    filters: [{{type: {kind}, {filter}: {{path: {{type: ReplacePrefixMatch, replacePrefixMatch: '{replacement}'}}}}}}]
{rest}"
            )
        })
        .collect();
    http_route(host, &format!("  hostnames: [{host}.example.com]\n  rules:{rules}"))
}

#[tokio::test]
async fn replace_prefix_match_ignores_trailing_slashes_in_rewrites_and_redirects() {
    let rewrites = route(
        "rewrite",
        "URLRewrite",
        "urlRewrite",
        "    backendRefs: [{name: cart, port: 80}]",
    );
    let redirects = route("redirect", "RequestRedirect", "requestRedirect", "");
    let fixture = GatewayFixture::start(&[&rewrites, &redirects]).await;
    for (prefix, replacement, name) in combinations() {
        for (below, replaced, dropped) in PATHS {
            let request_path = format!("{}{below}", prefix.trim_end_matches('/'));
            // The path `/` is only the prefix, so all of it is replaced.
            let is_root = prefix == "/" && below == "/";
            if request_path.is_empty() {
                continue;
            }
            let wanted = match (replacement.trim_end_matches('/'), is_root) {
                ("", _) => dropped,
                (_, true) => "/xyz",
                _ => replaced,
            };
            let description = format!("{request_path} with {prefix} replaced by {replacement:?}");
            let response = fixture
                .wait_for_success(&get(&format!("rewrite.example.com{request_path}")).header("x-case", &name))
                .await;
            assert_eq!(response.echoed("path"), wanted, "rewrite of {description}");
            let response = fixture
                .wait_for_success(&get(&format!("redirect.example.com{request_path}")).header("x-case", &name))
                .await;
            let location = response.header("location").unwrap_or_default();
            let path = location.split_once("example.com").map_or("", |(_, path)| path);
            let path = path.find('/').map_or("", |at| path.get(at..).unwrap_or_default());
            assert_eq!(path, wanted, "redirect of {description}: {location}");
        }
    }
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}
