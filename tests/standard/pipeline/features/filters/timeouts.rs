//! `timeouts`: how long a request may take in all, and one attempt at a backend.

use crate::serve_route;

#[test]
fn request_timeout_becomes_the_route_timeout() {
    let proxy = serve_route(
        "
  rules:
  - timeouts: {request: 5s}
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route("*", "route: {timeout: 5s}");
}

#[test]
fn backend_request_timeout_without_retries_becomes_the_route_timeout() {
    let proxy = serve_route(
        "
  rules:
  - timeouts: {backendRequest: 2s}
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route("*", "route: {timeout: 2s}");
}

#[test]
fn zero_request_timeout_disables_the_route_timeout() {
    let proxy = serve_route(
        "
  rules:
  - timeouts: {request: 0s}
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route("*", "route: {timeout: 0s}");
}
