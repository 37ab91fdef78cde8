//! The verdict on live traffic, compared with what real clients get from the real agent and Envoy.
//!
//! `cases` has known failures, each with its finding and its fix. `generated` combines listeners, policies, backends and
//! clients by seed, and `trends` adds a fault after a healthy period. `make verdicts` runs more seeds than `make test-sweeps`, and
//! `make verdicts CASE=NAME` runs one case.

mod cases;
mod commands;
mod generated;
mod manifests;
mod trends;

use std::process::ExitCode;

use gateway_tests::rng::{seeded_names, seeds};
use libtest_mimic::{Arguments, Trial};
use tokio::runtime::{Handle, Runtime};

fn main() -> anyhow::Result<ExitCode> {
    let mut tests = Vec::new();
    for (name, case) in cases::ONE_FOR_EACH_CODE {
        tests.push(test(format!("cases::{name}"), case));
    }
    for (name, case) in cases::SWEEP {
        tests.push(test(format!("cases::{name}::sweep"), case));
    }
    for (name, seed) in seeded_names("generated::", seeds("SEEDS", generated::DEFAULT_SEEDS)?) {
        tests.push(test(name, move || generated::check(seed)));
    }
    for (name, seed) in seeded_names("trends::", seeds("TREND_SEEDS", trends::DEFAULT_SEEDS)?) {
        tests.push(test(name, move || trends::check(seed)));
    }
    // The tests use the same ports, so a process runs one at a time.
    let arguments = Arguments {
        test_threads: Some(1),
        ..Arguments::from_args()
    };
    Ok(libtest_mimic::run(&arguments, tests).exit_code())
}

/// A test that can call [`block_on`].
fn test(name: String, body: impl FnOnce() -> anyhow::Result<()> + Send + 'static) -> Trial {
    Trial::test(name, move || {
        let runtime = Runtime::new()?;
        let _entered = runtime.enter();
        body().map_err(|error| format!("{error:#}").into())
    })
}

/// Runs `future` on the test's runtime.
fn block_on<T>(future: impl Future<Output = T>) -> T {
    Handle::current().block_on(future)
}
