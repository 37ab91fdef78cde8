//! `RequestHeaderModifier` and `ResponseHeaderModifier`: set, add and remove headers.

use crate::serve_route;

#[test]
fn request_header_modifier_sets_adds_and_removes_headers() {
    let proxy = serve_route(
        "
  rules:
  - filters:
    - type: RequestHeaderModifier
      requestHeaderModifier:
        set: [{name: x-set, value: a}]
        add: [{name: x-add, value: b}]
        remove: [x-gone]
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route(
        "*",
        "
requestHeadersToAdd:
- {header: {key: x-add, value: b}, appendAction: null}
- {header: {key: x-set, value: a}, appendAction: OVERWRITE_IF_EXISTS_OR_ADD}
requestHeadersToRemove: [x-gone]",
    );
}

#[test]
fn response_header_modifier_sets_adds_and_removes_headers() {
    let proxy = serve_route(
        "
  rules:
  - filters:
    - type: ResponseHeaderModifier
      responseHeaderModifier:
        set: [{name: x-set, value: a}]
        add: [{name: x-add, value: b}]
        remove: [x-gone]
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route(
        "*",
        "
responseHeadersToAdd:
- {header: {key: x-add, value: b}, appendAction: null}
- {header: {key: x-set, value: a}, appendAction: OVERWRITE_IF_EXISTS_OR_ADD}
responseHeadersToRemove: [x-gone]",
    );
}
