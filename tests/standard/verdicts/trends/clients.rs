//! Clients that send at a steady rate, and what they experience.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use gateway_tests::traffic::client::Client;
use tokio::task::JoinHandle;

/// The time between the starts of two attempts.
const PAUSE: Duration = Duration::from_millis(80);

/// From this time on, a client finds a response slow.
const SLOW: Duration = Duration::from_secs(1);

/// What the clients got in one period.
#[derive(Debug, Default)]
pub(super) struct Experience {
    pub(super) attempts: usize,
    /// The attempts that didn't succeed, by what the client saw.
    unserved: BTreeMap<String, usize>,
    slow: usize,
    pub(super) longest: Duration,
}

impl Experience {
    /// Whether several attempts were slow, or ended in a way that none did `before`.
    pub(super) fn is_worse_than(&self, before: &Self) -> bool {
        let mut worse = self.slow.saturating_sub(before.slow);
        for (error, count) in &self.unserved {
            if !before.unserved.contains_key(error) {
                worse += count;
            }
        }
        worse >= 4
    }

    /// Whether more than a quarter of the attempts succeeded.
    pub(super) fn has_many_successes(&self) -> bool {
        self.unserved.values().sum::<usize>() * 4 < self.attempts * 3
    }
}

/// Sends requests until it is dropped.
pub(super) struct SteadyClients {
    experience: Arc<Mutex<Experience>>,
    task: JoinHandle<()>,
}

impl SteadyClients {
    pub(super) fn start(client: Client) -> Self {
        let experience = Arc::<Mutex<Experience>>::default();
        let shared = Arc::clone(&experience);
        let task = tokio::spawn(async move {
            loop {
                tokio::spawn(attempt(client.clone(), Arc::clone(&shared)));
                tokio::time::sleep(PAUSE).await;
            }
        });
        Self { experience, task }
    }

    /// Waits for `length`, and returns what the clients got since the last call.
    pub(super) fn experience_after(&self, length: Duration) -> Experience {
        std::thread::sleep(length);
        std::mem::take(&mut self.experience.lock().expect("no attempt panics"))
    }
}

impl Drop for SteadyClients {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn attempt(client: Client, experience: Arc<Mutex<Experience>>) {
    let started = Instant::now();
    let result = client.attempt().await;
    let time = started.elapsed();

    let mut experience = experience.lock().expect("no attempt panics");
    experience.attempts += 1;
    if let Err(error) = result {
        *experience.unserved.entry(error).or_default() += 1;
    }
    experience.slow += usize::from(time >= SLOW);
    experience.longest = experience.longest.max(time);
}
