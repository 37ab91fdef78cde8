//! `matches[].headers`: all must match, by value or by regular expression.

use crate::serve_route;

#[test]
fn header_match_supports_exact_values_and_regular_expressions() {
    let proxy = serve_route(
        "
  rules:
  - matches:
    - headers:
      - {name: X-Tenant, value: acme}
      - {name: X-Version, type: RegularExpression, value: 'v[12]'}
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route(
        "*",
        "
match:
  prefix: /
  headers:
  - {name: X-Tenant, stringMatch: {exact: acme}}
  - {name: X-Version, stringMatch: {safeRegex: {regex: 'v[12]'}}}",
    );
}

#[test]
fn each_match_of_a_rule_becomes_its_own_envoy_route() {
    let proxy = serve_route(
        "
  rules:
  - matches:
    - headers: [{name: x-a, value: '1'}]
    - headers: [{name: x-b, value: '2'}]
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_routes(
        "*",
        "
- {match: {headers: [{name: x-a}]}, route: {cluster: httproute/shop/checkout/rule/0}}
- {match: {headers: [{name: x-b}]}, route: {cluster: httproute/shop/checkout/rule/0}}",
    );
}
