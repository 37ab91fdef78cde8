//! `matches[].queryParams`: by value or by regular expression.

use crate::serve_route;

#[test]
fn query_match_supports_exact_values_and_regular_expressions() {
    let proxy = serve_route(
        "
  rules:
  - matches:
    - queryParams:
      - {name: debug, value: 'yes'}
      - {name: page, type: RegularExpression, value: '[0-9]+'}
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route(
        "*",
        "
match:
  prefix: /
  queryParameters:
  - {name: debug, stringMatch: {exact: 'yes'}}
  - {name: page, stringMatch: {safeRegex: {regex: '[0-9]+'}}}",
    );
}
