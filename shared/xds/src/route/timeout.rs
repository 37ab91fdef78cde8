//! Timeouts of routes.

use gateway_api::duration::Duration;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::timeout::HttpTimeout;

use crate::message::pb::wkt;
use crate::message::values::{duration, seconds};

/// The minimum derived idle timeout, so that only the request timeout takes effect.
const MIN_IDLE_TIMEOUT: Duration = Duration::from_secs(3600);

/// How long a stream may live. Envoy ignores the request timeout of a route that has this, so with a shorter request
/// timeout the limit is only on the cluster.
pub(crate) fn max_stream_duration(source: &HttpRoute) -> Option<Duration> {
    let limit = http_timeout(source)?.cluster.max_stream_duration?;
    // Zero disables either timeout.
    if let Some(request_timeout) = source.request_timeout()
        && !request_timeout.is_zero()
        && (request_timeout < limit || limit.is_zero())
    {
        return None;
    }
    Some(limit)
}

/// The stream idle timeout. The route's policy takes precedence, then the listener's value. Otherwise it is derived
/// from the request timeout, so that Envoy's default of five minutes doesn't cut a longer request short.
pub(crate) fn idle_timeout(source: &HttpRoute, listener: &HttpListener) -> Option<wkt::Duration> {
    if let Some(idle) = http_timeout(source).and_then(|timeout| timeout.stream_idle_timeout) {
        return Some(duration(idle));
    }
    let listener_timeouts = listener.timeout.as_ref().and_then(|timeout| timeout.http.as_ref());
    if listener_timeouts.is_some_and(|http| http.stream_idle_timeout.is_some()) {
        return None;
    }
    let request = source.request_timeout()?;
    Some(if request.is_zero() {
        seconds(0)
    } else {
        duration(request.max(MIN_IDLE_TIMEOUT))
    })
}

fn http_timeout(source: &HttpRoute) -> Option<&HttpTimeout> {
    source.traffic.as_ref()?.cluster.timeout.as_ref()?.http.as_ref()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn idle(request: i64) -> Option<i64> {
        let route = HttpRoute {
            timeout: Some(Duration::from_secs(request)),
            ..HttpRoute::default()
        };
        idle_timeout(&route, &HttpListener::default()).map(|idle| idle.seconds)
    }

    #[test]
    fn idle_timeout_follows_the_request_timeout_with_a_one_hour_minimum() {
        assert_eq!((idle(5), idle(7200), idle(0)), (Some(3600), Some(7200), Some(0)));
        assert_eq!(idle_timeout(&HttpRoute::default(), &HttpListener::default()), None);
    }
}
