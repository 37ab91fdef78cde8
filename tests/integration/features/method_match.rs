//! `matches[].method`: one HTTP method.

use crate::features::serve_route;

#[tokio::test]
async fn method_match_becomes_a_method_header_matcher() {
    let proxy = serve_route(
        "
  rules:
  - matches: [{method: DELETE}]
    backendRefs: [{name: cart, port: 80}]",
    )
    .await;
    proxy.expect_route("*", "match: {headers: [{name: ':method', stringMatch: {exact: DELETE}}]}");
}
