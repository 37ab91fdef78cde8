//! Continuous requests to the routes that are never removed. Every response is checked.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use gateway_tests::client::{Connection, TestResponse, get, loopback};
use gateway_tests::rng::SeededRng;
use tokio::task::JoinSet;

use super::objects::{PATHS, PERMANENT, services_of};

const CLIENTS: u64 = 4;
/// The pause of one client between two requests.
const PAUSE: Duration = Duration::from_millis(2);

pub(super) struct Traffic {
    stop: Arc<AtomicBool>,
    clients: JoinSet<Tally>,
}

#[derive(Default)]
pub(super) struct Tally {
    pub(super) sent: usize,
    /// The requests that did not get status 200.
    pub(super) failed: Vec<String>,
    /// The responses from a backend that the route never had.
    pub(super) wrong: Vec<String>,
}

impl Traffic {
    pub(super) fn start(port: u16) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let clients = (0..CLIENTS)
            .map(|seed| client(port, SeededRng::new(seed), Arc::clone(&stop)))
            .collect();
        Self { stop, clients }
    }

    pub(super) async fn stop(self) -> Tally {
        self.stop.store(true, Ordering::SeqCst);
        let mut sum = Tally::default();
        for tally in self.clients.join_all().await {
            sum.sent += tally.sent;
            sum.failed.extend(tally.failed);
            sum.wrong.extend(tally.wrong);
        }
        sum
    }
}

async fn client(port: u16, mut rng: SeededRng, stop: Arc<AtomicBool>) -> Tally {
    let mut tally = Tally::default();
    let mut kept = None;
    let started = Instant::now();
    while !stop.load(Ordering::SeqCst) {
        let route = rng.below(PERMANENT);
        let url = format!("r{route}.example.com{}", rng.pick(&PATHS).copied().unwrap_or("/"));
        let result = send(&mut kept, port, &url).await;
        let describe = |what: String| format!("after {:.2?}, {url}: {what}", started.elapsed());
        tally.sent += 1;
        match result {
            Ok(answer) if answer.status == 200 => {
                let backend = answer.backend();
                if !services_of(route)
                    .iter()
                    .any(|service| backend.starts_with(&format!("s{service}-")))
                {
                    tally.wrong.push(describe(format!("response from backend {backend:?}")));
                }
            }
            Ok(answer) => tally
                .failed
                .push(describe(format!("status {}: {}", answer.status, answer.body))),
            Err(error) => tally.failed.push(describe(format!("{error:#}"))),
        }
        tokio::time::sleep(PAUSE).await;
    }
    tally
}

/// Sends one request and never retries. Only a connection that Envoy has closed or is about to close is replaced.
async fn send(kept: &mut Option<Connection>, port: u16, url: &str) -> anyhow::Result<TestResponse> {
    let mut connection = match kept.take().filter(|connection| !connection.is_closed()) {
        Some(connection) => connection,
        None => Connection::open(loopback(port)).await?,
    };
    let answer = connection.send(&get(url)).await?;
    *kept = (answer.header("connection") != Some("close")).then_some(connection);
    Ok(answer)
}
