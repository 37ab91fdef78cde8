//! Waiting for a condition, and never longer than it takes.

use std::fmt::Debug;
use std::time::{Duration, Instant};

/// How long something may take that is expected at once. Generous: the machine may be busy with other tests.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Calls `poll` until it returns `Ok`, and returns that value.
///
/// # Panics
/// When that takes longer than [`WAIT_TIMEOUT`], with the last answer.
pub async fn until<T, E: Debug>(what: &str, mut poll: impl AsyncFnMut() -> Result<T, E>) -> T {
    let start = Instant::now();
    let mut pause = Duration::from_millis(2);
    loop {
        match poll().await {
            Ok(found) => return found,
            Err(last) if start.elapsed() > WAIT_TIMEOUT => {
                panic!("{what}: not after {WAIT_TIMEOUT:?}; last seen: {last:?}")
            }
            Err(_) => tokio::time::sleep(pause).await,
        }
        pause = (pause * 2).min(Duration::from_millis(50));
    }
}
