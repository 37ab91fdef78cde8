//! Honors the API server's `Retry-After`, for every caller of a client.
//!
//! The caller gets the refusal at once, so that it can report it. Later reads, or later writes, of the same resource
//! wait. Others don't: the API server also refuses a single resource whose cache isn't ready, and refused status writes
//! must not cost the Lease.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use gateway_agent_support::http_headers::retry_after;
use gateway_agent_support::program::clock::Clock;
use hyper::{Method, Request, Response, StatusCode};
use kube::Client;
use kube::client::Body;
use kube::client::retry::RetryPolicy;
use tower::BoxError;
use tower::retry::Retry;

/// The longest `Retry-After` that is honored.
const LONGEST_PAUSE: Duration = Duration::from_mins(1);

/// The requests that pause together.
#[derive(PartialEq, Eq, Hash)]
struct RequestClass {
    /// Such as `pods` or `leases.coordination.k8s.io`. For discovery, the path.
    resource: String,
    is_read: bool,
}

impl RequestClass {
    fn of(request: &Request<Body>) -> Self {
        let path = request.uri().path();
        let segments: Vec<&str> = path.trim_start_matches('/').split('/').collect();
        let resource = match segments.as_slice() {
            ["api", _, "namespaces", _, plural, ..] | ["api", _, plural, ..] => (*plural).to_owned(),
            ["apis", group, _, "namespaces", _, plural, ..] | ["apis", group, _, plural, ..] => {
                format!("{plural}.{group}")
            }
            _ => path.to_owned(),
        };
        Self {
            resource,
            is_read: request.method() == Method::GET,
        }
    }
}

struct ThrottledClient {
    client: Client,
    clock: Clock,
    paused_until: Mutex<HashMap<RequestClass, Instant>>,
}

/// `client`, whose requests wait for as long as the API server has asked.
pub(super) fn honoring_retry_after(client: Client, clock: Clock) -> Client {
    let namespace = client.default_namespace().to_owned();
    let throttled = Arc::new(ThrottledClient {
        client,
        clock,
        paused_until: Mutex::default(),
    });
    Client::new(
        tower::service_fn(move |request| Arc::clone(&throttled).send(request)),
        namespace,
    )
}

/// `client`, which repeats a throttled request up to three times. It is for callers without retries of their own.
pub(super) fn retrying(client: Client) -> Client {
    let namespace = client.default_namespace().to_owned();
    let send = tower::service_fn(move |request: Request<Body>| {
        let client = client.clone();
        async move { client.send(request).await.map_err(BoxError::from) }
    });
    Client::new(Retry::new(RetryPolicy::default(), send), namespace)
}

impl ThrottledClient {
    async fn send(self: Arc<Self>, request: Request<Body>) -> kube::Result<Response<Body>> {
        let class = RequestClass::of(&request);
        while let Some(end) = self.end_of_pause(&class) {
            self.clock.sleep_until(end).await;
        }

        let response = self.client.send(request).await?;
        let is_refused = response.status() == StatusCode::TOO_MANY_REQUESTS || response.status().is_server_error();
        if is_refused && let Some(wait) = retry_after(response.headers()) {
            let requested_end = self.clock.now() + wait.min(LONGEST_PAUSE);
            let mut pauses = self.paused_until.lock().unwrap_or_else(PoisonError::into_inner);
            let end = pauses.entry(class).or_insert(requested_end);
            *end = requested_end.max(*end);
        }
        Ok(response)
    }

    fn end_of_pause(&self, class: &RequestClass) -> Option<Instant> {
        let pauses = self.paused_until.lock().unwrap_or_else(PoisonError::into_inner);
        pauses.get(class).copied().filter(|end| *end > self.clock.now())
    }
}

#[cfg(test)]
mod tests {
    use gateway_agent_support::program::clock::ManualClock;

    use super::*;

    const LEASE: &str = "PUT /apis/coordination.k8s.io/v1/namespaces/gw/leases/l";
    const WATCH: &str = "GET /api/v1/services?watch=true";
    const WRITE: &str = "PATCH /apis/g/v1/namespaces/a/httproutes/a/status";

    /// For how many seconds `second` waits after the API server has refused `first` with `Retry-After: header`.
    async fn seconds_waited(first: &str, header: &'static str, second: &str) -> u64 {
        let refuse = move |_: Request<Body>| {
            std::future::ready(
                Response::builder()
                    .status(429)
                    .header("retry-after", header)
                    .body(Body::empty()),
            )
        };
        let clock = ManualClock::default();
        let client = honoring_retry_after(Client::new(tower::service_fn(refuse), "default"), clock.clock());
        for line in [first, second] {
            let (method, path) = line.split_once(' ').unwrap();
            let request = Request::builder().method(method).uri(path).body(Body::empty()).unwrap();
            let response = clock.skip_sleeps_during(client.send(request)).await.unwrap();
            assert_eq!(response.status(), 429);
        }
        clock.elapsed().as_secs()
    }

    #[tokio::test]
    async fn retry_after_pauses_only_requests_of_the_same_class() {
        for request in [WATCH, WRITE, LEASE] {
            assert_eq!(seconds_waited(request, "7", request).await, 7, "{request}");
        }
        assert_eq!(
            seconds_waited(WRITE, "7", "PATCH /apis/g/v1/namespaces/b/httproutes/b/status").await,
            7
        );
        assert_eq!(seconds_waited(WRITE, "7", "GET /apis/g/v1/httproutes").await, 0);
        assert_eq!(seconds_waited(WRITE, "7", LEASE).await, 0);
    }

    #[tokio::test]
    async fn huge_retry_after_is_capped_and_an_invalid_one_is_ignored() {
        assert_eq!(seconds_waited(WATCH, "18446744073709551615", WATCH).await, 60);
        assert_eq!(seconds_waited(WATCH, "soon", WATCH).await, 0);
    }
}
