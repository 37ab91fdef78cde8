//! Names the cluster tests, and runs one of them.
//!
//! A name is `NUMBER_SHORT_NAME::DESCRIPTION`, with `long::` before the description of a long test. cargo-nextest runs
//! the tests in the order of their names, and `hack/test-cluster.sh` selects them by these parts.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use libtest_mimic::{Failed, Trial};
use tokio::task::LocalSet;

use crate::cluster::Cluster;

/// A running test.
type TestFuture = Pin<Box<dyn Future<Output = anyhow::Result<()>>>>;

/// A [`Test`] with this short name. The function's name is its description.
macro_rules! cluster_test {
    ($name:literal, $function:path) => {
        $crate::suite::Test::of_function($name, stringify!($function), |cluster| Box::pin($function(cluster)))
    };
}
pub(crate) use cluster_test;

/// An entry of the list of tests.
pub(crate) struct Test {
    /// The short name, which selects it.
    name: &'static str,
    body: Body,
    is_long: bool,
    has_two_replicas: bool,
    runs_in: Clusters,
}

enum Body {
    Function {
        path: &'static str,
        start: fn(Arc<Cluster>) -> TestFuture,
    },
    /// One test for each case.
    Cases {
        names: fn() -> anyhow::Result<Vec<String>>,
        start: fn(Arc<Cluster>, Case) -> TestFuture,
    },
}

/// One of the cases of a [`Test`].
pub(crate) struct Case {
    pub(crate) name: String,
    /// The last case removes what the cases share.
    pub(crate) is_last: bool,
}

/// The clusters that a test runs in. In others, it is ignored.
#[derive(Clone, Copy)]
enum Clusters {
    All,
    Local,
    External,
}

impl Test {
    /// The test of the function at `path`.
    pub(crate) fn of_function(name: &'static str, path: &'static str, start: fn(Arc<Cluster>) -> TestFuture) -> Self {
        Self {
            name,
            body: Body::Function { path, start },
            is_long: false,
            has_two_replicas: false,
            runs_in: Clusters::All,
        }
    }

    /// One test for each of the `names`.
    pub(crate) fn of_cases(
        name: &'static str,
        names: fn() -> anyhow::Result<Vec<String>>,
        start: fn(Arc<Cluster>, Case) -> TestFuture,
    ) -> Self {
        Self {
            name,
            body: Body::Cases { names, start },
            is_long: false,
            has_two_replicas: false,
            runs_in: Clusters::All,
        }
    }

    /// It waits for rollouts, timeouts or scrapes. It may depend only on `install` and `quickstart`, and only tests
    /// with the same short name may depend on it.
    pub(crate) fn long(self) -> Self {
        Self { is_long: true, ..self }
    }

    /// The agent is scaled to two replicas first, and stays so.
    pub(crate) fn with_two_replicas(self) -> Self {
        Self {
            has_two_replicas: true,
            ..self
        }
    }

    /// It signals processes of the local cluster.
    pub(crate) fn local_only(self) -> Self {
        Self {
            runs_in: Clusters::Local,
            ..self
        }
    }

    /// It is the part of a local test that works in an external cluster.
    pub(crate) fn external_only(self) -> Self {
        Self {
            runs_in: Clusters::External,
            ..self
        }
    }
}

/// The numbered tests. Those that can't run in the cluster of the environment are ignored.
pub(crate) fn trials(tests: Vec<Test>) -> anyhow::Result<Vec<Trial>> {
    let cluster = Cluster::of_environment();
    let mut trials = Vec::new();
    for (number, test) in (1..).zip(tests) {
        let can_run = cluster.as_ref().is_ok_and(|cluster| match test.runs_in {
            Clusters::All => true,
            Clusters::Local => cluster.processes.is_some(),
            Clusters::External => cluster.processes.is_none(),
        });
        let prefix = format!("{number:02}_{}{}", test.name, if test.is_long { "::long" } else { "" });
        let has_two_replicas = test.has_two_replicas;
        match test.body {
            Body::Function { path, start } => {
                let description = path.rsplit("::").next().unwrap_or(path).trim();
                let trial = Trial::test(format!("{prefix}::{description}"), move || run(has_two_replicas, start));
                trials.push(trial.with_ignored_flag(!can_run));
            }
            Body::Cases { names, start } => {
                let names = names()?;
                for name in &names {
                    let case = Case {
                        name: name.clone(),
                        is_last: names.last() == Some(name),
                    };
                    let trial = Trial::test(format!("{prefix}::{name}"), move || {
                        run(has_two_replicas, |cluster| start(cluster, case))
                    });
                    trials.push(trial.with_ignored_flag(!can_run));
                }
            }
        }
    }
    Ok(trials)
}

/// Runs one test. If it fails or panics, prints the state of the cluster.
fn run(has_two_replicas: bool, start: impl FnOnce(Arc<Cluster>) -> TestFuture) -> Result<(), Failed> {
    let cluster = Arc::new(Cluster::of_environment()?);
    let runtime = tokio::runtime::Runtime::new()?;
    if has_two_replicas {
        runtime.block_on(cluster.scale_agents(2))?;
    }
    let tasks = LocalSet::new();
    let task = tasks.spawn_local(start(Arc::clone(&cluster)));
    let failure = match tasks.block_on(&runtime, task) {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(error)) => format!("{error:#}"),
        Err(panic) => panic.to_string(),
    };
    runtime.block_on(cluster.print_diagnostics());
    Err(failure.into())
}
