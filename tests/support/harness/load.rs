//! Continuous requests during a test, with a count of their results.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::task::JoinHandle;

use crate::client::{Connection, TestRequest, TestResponse, loopback};

/// The pause of one worker between two requests: the machine is small, and what is tested needs the processor too.
const PAUSE: Duration = Duration::from_millis(2);

/// What one worker sends, and what it expects.
pub trait RequestSource: Send + 'static {
    /// The request to send next.
    fn next_request(&mut self) -> TestRequest;

    /// Whether this backend may respond to the last request.
    fn allows_backend(&self, _backend: &str) -> bool {
        true
    }

    /// How a problem with the last request appears in the [`LoadResult`].
    fn describe(&self, problem: String) -> String {
        problem
    }
}

/// The same request again and again, which any backend may respond to.
impl RequestSource for TestRequest {
    fn next_request(&mut self) -> TestRequest {
        self.clone()
    }
}

/// Workers that send requests until they are stopped, each on a connection that it keeps.
#[derive(Debug)]
pub struct Load {
    progress: Arc<Progress>,
    workers: Vec<JoinHandle<LoadResult>>,
}

/// What the workers and their owner share.
#[derive(Debug, Default)]
struct Progress {
    stop: AtomicBool,
    finished: AtomicUsize,
    succeeded: AtomicUsize,
}

/// What became of all requests.
#[derive(Clone, Debug, Default)]
pub struct LoadResult {
    /// Answered with 200, by the backend that answered.
    pub succeeded: BTreeMap<String, usize>,
    /// Everything else, in words.
    pub failed: Vec<String>,
    /// The responses with 200 from a backend that the [`RequestSource`] doesn't allow. `succeeded` counts them too.
    pub wrong_backend: Vec<String>,
}

impl Load {
    /// Starts `workers` that ask the Envoy on `port` of loopback.
    pub fn start(workers: usize, port: u16, request: &TestRequest) -> Self {
        Self::start_at(workers, loopback(port), request)
    }

    /// Starts `workers` that send requests to `address`.
    pub fn start_at(workers: usize, address: SocketAddr, request: &TestRequest) -> Self {
        Self::start_sources(address, vec![request.clone(); workers])
    }

    /// Starts one worker for each of the `sources`.
    pub fn start_sources(address: SocketAddr, sources: Vec<impl RequestSource>) -> Self {
        let progress = Arc::<Progress>::default();
        let mut workers = Vec::new();
        for source in sources {
            workers.push(tokio::spawn(work(address, source, Arc::clone(&progress))));
        }
        Self { progress, workers }
    }

    /// How many requests have succeeded or failed so far.
    pub fn finished(&self) -> usize {
        self.progress.finished.load(Ordering::SeqCst)
    }

    /// How many requests have been answered with 200 so far.
    pub fn succeeded(&self) -> usize {
        self.progress.succeeded.load(Ordering::SeqCst)
    }

    /// Stops the requests, and returns their results.
    ///
    /// # Panics
    /// When a worker panicked.
    pub async fn stop(self) -> LoadResult {
        self.progress.stop.store(true, Ordering::SeqCst);
        let mut sum = LoadResult::default();
        for worker in self.workers {
            let tally = worker.await.expect("a worker doesn't panic");
            for (backend, count) in tally.succeeded {
                *sum.succeeded.entry(backend).or_default() += count;
            }
            sum.failed.extend(tally.failed);
            sum.wrong_backend.extend(tally.wrong_backend);
        }
        sum
    }
}

impl LoadResult {
    /// How many requests were sent.
    pub fn total(&self) -> usize {
        self.succeeded.values().sum::<usize>() + self.failed.len()
    }
}

async fn work(address: SocketAddr, mut source: impl RequestSource, progress: Arc<Progress>) -> LoadResult {
    let mut tally = LoadResult::default();
    let mut kept = None;
    while !progress.stop.load(Ordering::SeqCst) {
        let request = source.next_request();
        match send(&mut kept, address, &request).await {
            Ok(response) if response.status == 200 => {
                progress.succeeded.fetch_add(1, Ordering::SeqCst);
                let backend = response.backend();
                if !source.allows_backend(&backend) {
                    let problem = format!("response from backend {backend:?}");
                    tally.wrong_backend.push(source.describe(problem));
                }
                *tally.succeeded.entry(backend).or_default() += 1;
            }
            Ok(response) => {
                let problem = format!("{}: {}", response.status, response.body);
                tally.failed.push(source.describe(problem));
            }
            Err(error) => tally.failed.push(source.describe(format!("{error:#}"))),
        }
        progress.finished.fetch_add(1, Ordering::SeqCst);
        tokio::time::sleep(PAUSE).await;
    }
    tally
}

/// Sends one request on the `kept` connection, or on a new one if that is closed. It never retries, so a request that
/// is lost on an open connection is a failure.
async fn send(
    kept: &mut Option<Connection>,
    address: SocketAddr,
    request: &TestRequest,
) -> anyhow::Result<TestResponse> {
    let mut connection = match kept.take() {
        Some(connection) if !connection.is_closed() => connection,
        _ => Connection::open(address).await?,
    };
    let response = connection.send(request).await?;
    // Envoy says so when it is about to close.
    if response.header("connection") != Some("close") {
        *kept = Some(connection);
    }
    Ok(response)
}
