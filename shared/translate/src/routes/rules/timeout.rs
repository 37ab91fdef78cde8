//! How long the response to a request may take (`rules[].timeouts`).

use gateway_api::duration::Duration;
use gateway_api::gateway_api::http_route::RequestRouteRule;

/// The timeout of a rule. If the rule has retries, `backendRequest` is the per-try timeout instead.
pub fn timeout<M>(rule: &RequestRouteRule<M>) -> Option<Duration> {
    let timeouts = rule.timeouts.as_ref()?;
    if rule.retry.is_some() {
        return timeouts.request;
    }
    timeouts.backend_request.or(timeouts.request)
}

#[cfg(test)]
mod tests {
    use gateway_api::gateway_api::http_route::{HttpRouteRetry, HttpRouteRule, HttpRouteTimeouts};

    use super::*;

    #[test]
    fn backend_request_timeout_is_route_timeout_only_without_retry() {
        let request = Some(Duration::from_secs(10));
        let backend = Some(Duration::from_secs(2));
        let mut rule = HttpRouteRule {
            timeouts: Some(
                HttpRouteTimeouts {
                    request,
                    backend_request: backend,
                }
                .into(),
            ),
            ..HttpRouteRule::default()
        };
        assert_eq!(timeout(&rule), backend);
        rule.retry = Some(HttpRouteRetry::default().into());
        assert_eq!(timeout(&rule), request);
        rule.timeouts = None;
        assert_eq!(timeout(&rule), None);
    }
}
