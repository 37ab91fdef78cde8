//! `matches[].method`: one HTTP method.

use crate::serve_route;

#[test]
fn method_match_becomes_a_method_header_matcher() {
    let proxy = serve_route(
        "
  rules:
  - matches: [{method: DELETE}]
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route(
        "*",
        "match: {headers: [{name: ':method', stringMatch: {exact: DELETE}}]}",
    );
}
