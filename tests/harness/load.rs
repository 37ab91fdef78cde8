//! Continuous requests during a test, with a count of their results.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::task::JoinHandle;

use crate::client::{Connection, TestRequest, loopback};

/// The pause of one worker between two requests: the machine is small, and what is tested needs the processor too.
const PAUSE: Duration = Duration::from_millis(2);

/// Workers that ask one question again and again, each on a connection it keeps.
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
}

impl Load {
    /// Starts `workers` that ask the Envoy on `port` of loopback.
    pub fn start(workers: usize, port: u16, request: &TestRequest) -> Self {
        Self::start_at(workers, loopback(port), request)
    }

    /// Starts `workers` that send requests to `address`.
    pub fn start_at(workers: usize, address: SocketAddr, request: &TestRequest) -> Self {
        let progress = Arc::<Progress>::default();
        let workers = (0..workers)
            .map(|_| tokio::spawn(work(address, request.clone(), Arc::clone(&progress))))
            .collect();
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

async fn work(address: SocketAddr, request: TestRequest, progress: Arc<Progress>) -> LoadResult {
    let mut tally = LoadResult::default();
    let mut kept: Option<Connection> = None;
    while !progress.stop.load(Ordering::SeqCst) {
        // Only a connection that is known to be closed is replaced; a request lost on an open one is a failure.
        let connection = match kept.take().filter(|connection| !connection.is_closed()) {
            Some(connection) => Ok(connection),
            None => Connection::open(address).await,
        };
        match connection {
            Ok(mut connection) => match connection.send(&request).await {
                Ok(answer) => {
                    if answer.status == 200 {
                        progress.succeeded.fetch_add(1, Ordering::SeqCst);
                        *tally.succeeded.entry(answer.backend()).or_default() += 1;
                    } else {
                        tally.failed.push(format!("{}: {}", answer.status, answer.body));
                    }
                    // Envoy says so when it is about to close.
                    if answer.header("connection") != Some("close") {
                        kept = Some(connection);
                    }
                }
                Err(error) => tally.failed.push(format!("{error:#}")),
            },
            Err(error) => tally.failed.push(format!("{error:#}")),
        }
        progress.finished.fetch_add(1, Ordering::SeqCst);
        tokio::time::sleep(PAUSE).await;
    }
    tally
}
