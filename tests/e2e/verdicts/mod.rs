//! The verdict on live traffic, compared with what real clients get from the real agent and Envoy.
//!
//! `cases` has known failures, each with its finding and its fix. `generated` combines listeners, policies, backends and
//! clients by seed. `make verdicts` runs more seeds than `make test`, and `make verdicts CASE=NAME` runs one case.

mod cases;
mod commands;
mod generated;
mod manifests;

use std::sync::atomic::{AtomicUsize, Ordering};

/// Maps `items` in order on up to `threads` threads. Most of the time of these tests is spent waiting.
fn in_parallel<T: Sync, R: Send>(items: &[T], threads: usize, work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let worker = || {
        let indexes = std::iter::repeat_with(|| next.fetch_add(1, Ordering::SeqCst));
        indexes.map_while(|index| Some((index, work(items.get(index)?)))).collect::<Vec<_>>()
    };
    let mut results: Vec<(usize, R)> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("no worker panics")).collect()
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

/// The value of an environment variable, unless it is empty.
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}
