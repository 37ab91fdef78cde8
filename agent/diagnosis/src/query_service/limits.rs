//! Bounds the CPU and the memory of all queries together, and stops a query whose client has gone.
//!
//! A query is ordinary async code, and may compute for seconds between two awaits. So each of its polls runs on one of a
//! few blocking threads, and never on the workers that serve xDS and the probes. A query that waits holds no thread.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use futures::future::BoxFuture;
use tokio::sync::{Notify, OnceCell, OwnedSemaphorePermit, Semaphore};
use tonic::Status;

/// How many queries of users compute at once, and how many of other replicas. With two, a short one can pass a long one.
const THREADS: usize = 2;

/// The memory of a query grows with the Routes of the installation, by up to 3 kB each. The queries in progress share
/// this many Routes.
const ROUTE_BUDGET: u32 = 40_000;
/// How many queries may be in progress in the largest installation, and in the smallest.
const FEWEST_IN_PROGRESS: u32 = 2;
const MOST_IN_PROGRESS: u32 = 64;

/// The method that other replicas call. Their users' queries wait for it, and it must not wait for those of ours.
const REPLICA_METHOD: &str = "/gateway.agent.v1.Agent/Connected";

tokio::task_local! {
    static QUERY: RunningQuery;
}

/// The state of the query that is being polled.
struct RunningQuery {
    is_cancelled: Arc<AtomicBool>,
    /// Its part of [`ROUTE_BUDGET`]. A page of the dashboard makes several calls, and has one part for all.
    admission: Arc<OnceCell<OwnedSemaphorePermit>>,
}

/// The limits of one agent. Clones share them.
#[derive(Clone, Debug)]
pub struct QueryLimits {
    user_threads: Arc<Semaphore>,
    replica_threads: Arc<Semaphore>,
    routes: Arc<Semaphore>,
}

impl Default for QueryLimits {
    fn default() -> Self {
        Self {
            user_threads: Arc::new(Semaphore::new(THREADS)),
            replica_threads: Arc::new(Semaphore::new(THREADS)),
            routes: Arc::new(Semaphore::new(ROUTE_BUDGET as usize)),
        }
    }
}

impl QueryLimits {
    /// Runs work that is no request of its own, such as the next response of a stream. Dropping the result cancels it.
    pub(crate) fn run<T: Send + 'static>(
        &self,
        query: impl Future<Output = Result<T, Status>> + Send + 'static,
    ) -> BoxFuture<'static, Result<T, Status>> {
        Box::pin(run_on(Arc::clone(&self.user_threads), Box::pin(query)))
    }

    /// Waits until there is memory for the current query, in an installation with this many `routes`. The query keeps
    /// its place until it ends. Call it only for an authenticated client, so that no other can take a place.
    pub(crate) async fn admit(&self, routes: usize) -> Result<(), Status> {
        let admission = QUERY
            .try_with(|query| Arc::clone(&query.admission))
            .map_err(|_| Status::internal("internal error: the query runs without limits"))?;
        let routes = u32::try_from(routes).unwrap_or(u32::MAX);
        let part = routes.clamp(ROUTE_BUDGET / MOST_IN_PROGRESS, ROUTE_BUDGET / FEWEST_IN_PROGRESS);
        let acquire = || Arc::clone(&self.routes).acquire_many_owned(part);
        admission.get_or_try_init(acquire).await.map_err(|_| stopping())?;
        Ok(())
    }
}

/// The middleware that runs each request within `limits`. The server drops it when the client has gone.
pub(super) async fn limit_request(State(limits): State<QueryLimits>, request: Request, next: Next) -> Response {
    let threads = if request.uri().path() == REPLICA_METHOD {
        limits.replica_threads
    } else {
        limits.user_threads
    };
    let content_type = request.headers().get(header::CONTENT_TYPE);
    let is_grpc = content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc"));

    let query = async move { Ok::<_, Status>(next.run(request).await) };
    match run_on(threads, Box::pin(query)).await {
        Ok(response) => response,
        Err(status) if is_grpc => status.into_http(),
        Err(status) => (StatusCode::INTERNAL_SERVER_ERROR, status.message().to_owned()).into_response(),
    }
}

/// The flag that is set when the client of the current query has gone. Outside a query, it is never set.
pub(super) fn cancellation() -> Arc<AtomicBool> {
    let flag = QUERY.try_with(|query| Arc::clone(&query.is_cancelled));
    flag.unwrap_or_default()
}

/// Fails if the client of the current query has gone. What was computed since then may be incomplete.
pub(super) fn check_cancellation() -> Result<(), Status> {
    if cancellation().load(Ordering::Relaxed) {
        return Err(Status::cancelled("the client has disconnected"));
    }
    Ok(())
}

/// Polls `query` to its end, each time on one of `threads`.
async fn run_on<T: Send + 'static>(
    threads: Arc<Semaphore>,
    query: BoxFuture<'static, Result<T, Status>>,
) -> Result<T, Status> {
    let cancel_on_drop = CancelOnDrop(Arc::default());
    let running = RunningQuery {
        is_cancelled: Arc::clone(&cancel_on_drop.0),
        admission: Arc::default(),
    };
    let mut query = Box::pin(QUERY.scope(running, query));
    let wakeup = Arc::new(Wakeup(Notify::new()));
    loop {
        let thread = Arc::clone(&threads).acquire_owned().await.map_err(|_| stopping())?;
        let waker = Waker::from(Arc::clone(&wakeup));
        let polling = tokio::task::spawn_blocking(move || {
            // A poll continues if this function is dropped, so it holds the permit.
            let _thread = thread;
            let poll = query.as_mut().poll(&mut Context::from_waker(&waker));
            (query, poll)
        });
        match polling.await {
            Ok((_, Poll::Ready(result))) => return result,
            Ok((unfinished, Poll::Pending)) => query = unfinished,
            Err(error) => {
                let message = format!("internal error while handling the request: {error}");
                return Err(Status::internal(message));
            }
        }
        wakeup.0.notified().await;
    }
}

fn stopping() -> Status {
    Status::unavailable("the agent is stopping")
}

struct CancelOnDrop(Arc<AtomicBool>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Signals that a query can continue. A signal during its poll is kept.
struct Wakeup(Notify);

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use axum::Router;
    use axum::body::Body;
    use axum::routing::get;
    use gateway_agent_support::serving::grpc;
    use gateway_api::config::Config;
    use gateway_pipeline as pipeline;
    use gateway_reports::facts::ExplainContext;
    use gateway_reports::facts::sources::Sources;
    use gateway_reports::filter::Filter;
    use gateway_reports::status::status;
    use gateway_resources::decode;
    use hyper_util::rt::{TokioExecutor, TokioIo};
    use tokio::net::{UnixListener, UnixStream};
    use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
    use tokio::task::JoinHandle;
    use tokio::time::timeout;
    use tokio_stream::wrappers::UnixListenerStream;
    use tonic::Code;
    use tonic::transport::Server;
    use tower::ServiceExt as _;

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(30);
    /// For how long a test checks that nothing happens.
    const QUIET: Duration = Duration::from_millis(200);

    type Events = UnboundedSender<&'static str>;

    /// Blocks its thread until the query is cancelled.
    fn compute(events: &Events) {
        events.send("started").unwrap();
        while check_cancellation().is_ok() {
            std::thread::sleep(Duration::from_millis(5));
        }
        // The test may have ended.
        let _ = events.send("stopped");
    }

    fn start_computing(limits: &QueryLimits, events: Events) -> JoinHandle<Result<(), Status>> {
        tokio::spawn(limits.run(async move {
            compute(&events);
            Ok(())
        }))
    }

    /// Starts a query that is admitted twice, as a page of the dashboard is, and then waits for ever.
    fn start_waiting(limits: &QueryLimits, routes: usize, events: Events) -> JoinHandle<Result<(), Status>> {
        let own_limits = limits.clone();
        tokio::spawn(limits.run(async move {
            tokio::try_join!(own_limits.admit(routes), own_limits.admit(routes))?;
            events.send("admitted").unwrap();
            std::future::pending().await
        }))
    }

    async fn expect(events: &mut UnboundedReceiver<&'static str>, expected: &[&str]) {
        for event in expected {
            assert_eq!(timeout(PATIENCE, events.recv()).await.unwrap(), Some(*event));
        }
        assert_eq!(timeout(QUIET, events.recv()).await.ok(), None);
    }

    fn limited(router: Router, limits: &QueryLimits) -> Router {
        router.layer(axum::middleware::from_fn_with_state(limits.clone(), limit_request))
    }

    fn request(path: &str) -> Request {
        let builder = Request::builder().uri(format!("http://agent{path}"));
        builder.body(Body::empty()).unwrap()
    }

    // The runtime of these tests has one thread, which a query on it would block for ever.
    #[tokio::test]
    async fn third_query_computes_only_after_one_of_two_is_cancelled() {
        let limits = QueryLimits::default();
        let (sender, mut events) = unbounded_channel();
        let first = start_computing(&limits, sender.clone());
        expect(&mut events, &["started"]).await;
        let _others = [(); 2].map(|()| start_computing(&limits, sender.clone()));
        expect(&mut events, &["started"]).await;

        first.abort();
        expect(&mut events, &["stopped", "started"]).await;
    }

    #[tokio::test]
    async fn larger_installation_admits_fewer_queries_and_a_cancelled_one_frees_its_place() {
        for (routes, places) in [(0, 64), (5_000, 8), (1_000_000, 2)] {
            let limits = QueryLimits::default();
            let (sender, mut events) = unbounded_channel();
            let first = start_waiting(&limits, routes, sender.clone());
            expect(&mut events, &["admitted"]).await;
            for _ in 0..places {
                start_waiting(&limits, routes, sender.clone());
            }
            expect(&mut events, &vec!["admitted"; places - 1]).await;

            first.abort();
            expect(&mut events, &["admitted"]).await;
        }
    }

    #[tokio::test]
    async fn replica_gets_a_response_while_users_have_all_threads() {
        let limits = QueryLimits::default();
        let (sender, mut events) = unbounded_channel();
        let _users = [(); THREADS].map(|()| start_computing(&limits, sender.clone()));
        expect(&mut events, &["started"; THREADS]).await;

        let router = limited(Router::new().route(REPLICA_METHOD, get(async || "proxies")), &limits);
        let response = timeout(PATIENCE, router.oneshot(request(REPLICA_METHOD))).await;
        assert_eq!(response.unwrap().unwrap().status(), StatusCode::OK);
    }

    #[tokio::test]
    async fn computation_stops_when_its_client_resets_the_stream_or_disconnects() {
        let (sender, mut events) = unbounded_channel();
        let page = get(move || async move { compute(&sender) });
        let router = limited(Router::new().route("/", page), &QueryLimits::default());
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("api");
        let connections = UnixListenerStream::new(UnixListener::bind(&socket).unwrap());
        let server = Server::builder().add_routes(router.into());
        tokio::spawn(grpc::serve(server, connections, std::future::pending()));

        let stream = UnixStream::connect(&socket).await.unwrap().into_std().unwrap();
        let same_stream = stream.try_clone().unwrap();
        let stream = TokioIo::new(UnixStream::from_std(stream).unwrap());
        let handshake = hyper::client::conn::http2::handshake(TokioExecutor::new(), stream);
        let (mut client, connection) = handshake.await.unwrap();
        tokio::spawn(connection);

        let response = client.send_request(request("/"));
        expect(&mut events, &["started"]).await;
        drop(response);
        expect(&mut events, &["stopped"]).await;

        let _response = client.send_request(request("/"));
        expect(&mut events, &["started"]).await;
        same_stream.shutdown(std::net::Shutdown::Both).unwrap();
        expect(&mut events, &["stopped"]).await;
    }

    #[test]
    fn cancelled_context_judges_no_object() {
        let class = "apiVersion: gateway.networking.k8s.io/v1\nkind: GatewayClass\nmetadata: {name: eg}\n\
                     spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}";
        let objects = decode::manifests("test", class).objects;
        let resources = objects.into_iter().map(|found| found.object).collect();
        let outcome = pipeline::run(&resources, &Config::default(), &mut pipeline::Cache::default());
        let sources = Sources::default();
        let flag = Arc::new(AtomicBool::new(false));
        let context = ExplainContext::new(&outcome, &sources, None).with_cancellation(Arc::clone(&flag));
        assert_eq!(status(&context, &Filter::default()).items.len(), 1);

        flag.store(true, Ordering::Relaxed);
        assert!(status(&context, &Filter::default()).items.is_empty());
    }

    #[tokio::test]
    async fn query_that_panics_is_an_internal_error_and_frees_its_thread() {
        let limits = QueryLimits::default();
        for _ in 0..=THREADS {
            let failed = timeout(PATIENCE, limits.run::<()>(async { panic!("a fault of ours") })).await;
            assert_eq!(failed.unwrap().unwrap_err().code(), Code::Internal);
        }
    }
}
