//! Polling for a condition. Tests use this, and have no loop of their own that waits.

use std::fmt::Debug;
use std::time::{Duration, Instant};

/// The limit for something that is expected at once. It only ends a test that has failed, and measures no speed.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Calls `attempt` until it returns `Ok`, and returns that value.
///
/// # Panics
/// When that takes longer than [`WAIT_TIMEOUT`], with the last error.
pub async fn until<T, E: Debug>(what: &str, attempt: impl AsyncFnMut() -> Result<T, E>) -> T {
    within(WAIT_TIMEOUT, what, attempt)
        .await
        .unwrap_or_else(|error| panic!("{error}"))
}

/// Calls `attempt` until it returns `Ok`, for at most `limit`.
///
/// # Errors
/// When the limit has passed, with the last error.
pub async fn within<T, E: Debug>(
    limit: Duration,
    what: &str,
    mut attempt: impl AsyncFnMut() -> Result<T, E>,
) -> anyhow::Result<T> {
    let schedule = Schedule::start(limit, what);
    loop {
        match attempt().await {
            Ok(found) => return Ok(found),
            Err(error) => tokio::time::sleep(schedule.pause_after(&error)?).await,
        }
    }
}

/// [`within`], for code that is not async.
///
/// # Errors
/// When the limit has passed, with the last error.
pub fn blocking<T, E: Debug>(
    limit: Duration,
    what: &str,
    mut attempt: impl FnMut() -> Result<T, E>,
) -> anyhow::Result<T> {
    let schedule = Schedule::start(limit, what);
    loop {
        match attempt() {
            Ok(found) => return Ok(found),
            Err(error) => std::thread::sleep(schedule.pause_after(&error)?),
        }
    }
}

/// When to try again, and when to give up.
struct Schedule<'a> {
    started: Instant,
    limit: Duration,
    what: &'a str,
}

impl<'a> Schedule<'a> {
    fn start(limit: Duration, what: &'a str) -> Self {
        Self {
            started: Instant::now(),
            limit,
            what,
        }
    }

    /// The pause grows with the wait, so that a long wait leaves the CPU to the other tests.
    fn pause_after(&self, error: &dyn Debug) -> anyhow::Result<Duration> {
        let Self { started, limit, what } = self;
        let waited = started.elapsed();
        anyhow::ensure!(waited <= *limit, "{what}: not within {limit:?}; last seen: {error:?}");
        Ok((waited / 4).clamp(Duration::from_millis(2), Duration::from_millis(500)))
    }
}
