//! A cluster test, and the error with which it reports that it was skipped.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use crate::cluster::Cluster;

/// What running one gives.
type TestFuture = Pin<Box<dyn Future<Output = anyhow::Result<()>>>>;

/// One test.
pub(crate) struct Test {
    /// What it is chosen by.
    pub(crate) name: &'static str,
    /// Runs it.
    pub(crate) run: fn(Arc<Cluster>) -> TestFuture,
    /// Whether `--quick` leaves it out.
    pub(crate) is_long: bool,
}

impl Test {
    /// A test.
    pub(crate) const fn new(name: &'static str, run: fn(Arc<Cluster>) -> TestFuture) -> Self {
        Self { name, run, is_long: false }
    }

    /// A test that waits for rollouts, timeouts or scrapes. No other test may depend on it.
    pub(crate) const fn long(name: &'static str, run: fn(Arc<Cluster>) -> TestFuture) -> Self {
        Self { name, run, is_long: true }
    }
}

/// The test, or a step of it, can't run in an external cluster. It then doesn't count as passed.
#[derive(Debug)]
pub(crate) struct NeedsLocalCluster(pub(crate) &'static str);

impl std::fmt::Display for NeedsLocalCluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} needs the local cluster", self.0)
    }
}

impl std::error::Error for NeedsLocalCluster {}
