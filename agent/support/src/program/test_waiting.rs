//! How the unit tests wait for real IO. Code that depends on time gets a manual clock instead.
#![expect(clippy::panic, reason = "only tests call this, and a timeout fails them")]

use std::time::Duration;

/// This limit only ends a test that has failed, and measures no speed.
const WAIT_TIMEOUT: Duration = Duration::from_mins(2);

/// The output of `future`. Fails the test if there is none.
pub async fn completed<T>(what: &str, future: impl Future<Output = T>) -> T {
    match tokio::time::timeout(WAIT_TIMEOUT, future).await {
        Ok(output) => output,
        Err(_) => panic!("{what}: not within {WAIT_TIMEOUT:?}"),
    }
}

/// Lets the other tasks run until `holds` returns true. Use it only where no channel can be awaited.
pub async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let polling = async {
        while !holds().await {
            tokio::task::yield_now().await;
        }
    };
    completed(what, polling).await;
}
