//! Metrics of the requests to the API server, under the names that Kubernetes controllers use.

use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use gateway_agent_support::metrics::Metrics;
use hyper::{Method, Request, Response, StatusCode, Uri};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use tower::Service;

const BUCKETS: [f64; 12] = [0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 60.0];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ResultLabels {
    code: String,
    host: String,
    method: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct VerbLabels {
    host: String,
    verb: String,
}

/// The metrics of one client. Clones share their values.
#[derive(Clone, Debug)]
pub(super) struct ClientMetrics {
    host: String,
    requests: Family<ResultLabels, Counter>,
    seconds: Family<VerbLabels, Histogram>,
}

impl ClientMetrics {
    /// Registers the metrics of a client of `server`.
    pub(super) fn new(metrics: &Metrics, server: &Uri) -> Self {
        // The whole authority could contain a password.
        let host = server.host().unwrap_or_default();
        let host = match server.port() {
            Some(port) => format!("{host}:{port}"),
            None => host.to_owned(),
        };
        let this = Self {
            host,
            requests: Family::default(),
            seconds: Family::new_with_constructor(|| Histogram::new(BUCKETS)),
        };
        metrics.with_registry(|registry| {
            let help = "Requests to the API server, by status code and method";
            registry.register("rest_client_requests", help, this.requests.clone());
            let help = "Time until the API server's response headers arrive, in seconds";
            registry.register("rest_client_request_duration_seconds", help, this.seconds.clone());
        });
        this
    }

    /// `service`, with its requests measured.
    pub(super) fn wrap<S>(&self, service: S) -> MeasuredService<S> {
        MeasuredService {
            service,
            metrics: self.clone(),
        }
    }

    /// Records a request; `status` is `None` if it got no response.
    fn record(&self, method: &Method, status: Option<StatusCode>, took: Duration) {
        let code = status.as_ref().map_or("<error>", StatusCode::as_str).to_owned();
        self.requests
            .get_or_create(&ResultLabels {
                code,
                host: self.host.clone(),
                method: method.to_string(),
            })
            .inc();
        let verb = VerbLabels {
            host: self.host.clone(),
            verb: method.to_string(),
        };
        self.seconds.get_or_create(&verb).observe(took.as_secs_f64());
    }
}

/// An HTTP service whose requests are measured.
pub(super) struct MeasuredService<S> {
    service: S,
    metrics: ClientMetrics,
}

impl<S, In, Out> Service<Request<In>> for MeasuredService<S>
where
    S: Service<Request<In>, Response = Response<Out>>,
    S::Future: Send + 'static,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<S::Response, S::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.service.poll_ready(context)
    }

    fn call(&mut self, request: Request<In>) -> Self::Future {
        let metrics = self.metrics.clone();
        let method = request.method().clone();
        let started = Instant::now();
        let response = self.service.call(request);
        Box::pin(async move {
            let response = response.await;
            metrics.record(&method, response.as_ref().ok().map(Response::status), started.elapsed());
            response
        })
    }
}
