//! The tools behind `make bench`, `make soak`, `make fuzz`, `make values` and `make envoy-accepts`.

mod bench;
mod bench_answers;
mod bench_delays;
mod bench_plugin;
mod bench_proxies;
mod bench_requests;
mod envoy_accepts;
#[expect(dead_code, reason = "the benchmark needs only a part of it")]
#[path = "../../../../agent/xds/src/fake_envoy/proxy/mod.rs"]
mod fake_envoy;
mod fuzz;
mod process;
mod simulated_proxy;
mod soak;
mod values;

use std::process::ExitCode;

use clap::Parser;

/// The agent's allocator, so that benchmarks measure its time and memory.
#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

#[derive(Debug, Parser)]
enum Tool {
    Bench(bench::Args),
    /// Measures how long a warm agent takes to respond to the plugin.
    BenchAnswers,
    /// Measures how long changes, verdicts, reconnects, a shutdown and hostile input take.
    BenchDelays,
    /// Measures the time and memory that the plugin needs for large inputs.
    BenchPlugin,
    BenchProxies(bench_proxies::Args),
    BenchRequests(bench_requests::Args),
    EnvoyAccepts(envoy_accepts::Args),
    Fuzz(fuzz::Args),
    Soak(soak::Args),
    Values(values::Args),
}

fn main() -> anyhow::Result<ExitCode> {
    let runtime = tokio::runtime::Runtime::new;
    let passed = match Tool::parse() {
        Tool::Bench(args) => bench::run(&args).map(|()| true)?,
        Tool::BenchAnswers => bench_answers::run().map(|()| true)?,
        Tool::BenchDelays => runtime()?.block_on(bench_delays::run()).map(|()| true)?,
        Tool::BenchPlugin => bench_plugin::run().map(|()| true)?,
        Tool::BenchProxies(args) => runtime()?.block_on(bench_proxies::run(&args)).map(|()| true)?,
        Tool::BenchRequests(args) => runtime()?.block_on(bench_requests::run(&args)).map(|()| true)?,
        Tool::EnvoyAccepts(args) => runtime()?.block_on(envoy_accepts::run(&args))? == 0,
        Tool::Fuzz(args) => return fuzz::run(&args),
        Tool::Soak(args) => runtime()?.block_on(soak::run(&args))?,
        Tool::Values(args) => runtime()?.block_on(values::run(&args))?,
    };
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
