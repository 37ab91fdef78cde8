//! `retry`: which failures are tried again, how often, and after what pause.

use crate::serve_route;

#[test]
fn rule_retry_sets_status_codes_attempts_and_backoff() {
    let proxy = serve_route(
        "
  rules:
  - retry: {codes: [500, 503], attempts: 3, backoff: 100ms}
    timeouts: {request: 10s, backendRequest: 2s}
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route(
        "*",
        "
route:
  timeout: 10s
  retryPolicy:
    retriableStatusCodes: [500, 503]
    numRetries: 3
    perTryTimeout: 2s
    retryBackOff: {baseInterval: 0.100s}
    retryOn: connect-failure,refused-stream,unavailable,cancelled,retriable-status-codes",
    );
}
