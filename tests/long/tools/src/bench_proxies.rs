//! What many connected proxies cost the agent: while idle, for one endpoint change, and when they connect at once.

use std::cell::RefCell;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use futures::future::try_join_all;
use gateway_tests::agent::{configuration, write};
use gateway_tests::benchmark::endpoint_slice;
use gateway_tests::{ports, wait};
use tempfile::TempDir;
use tokio::time::sleep;

use crate::bench_plugin::write_routes;
use crate::fake_envoy::resource::{Kind, Library};
use crate::process::{Process, binary, last_lines, raise_file_limit};
use crate::simulated_proxy::SimulatedProxy;

/// How many of the idle streams connect together.
const WAVE: usize = 20;
/// How many streams connect together when peak memory is measured.
const BURST: usize = 200;
const CHANGES: usize = 20;

/// Measures what many connected proxies cost the agent.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The number of routes, each with its own Service.
    #[arg(long, default_value_t = 5_000)]
    routes: usize,
    /// The number of connected proxies.
    #[arg(long, default_value_t = 1_000)]
    streams: usize,
}

pub(crate) async fn run(args: &Args) -> anyhow::Result<()> {
    ensure!(
        args.routes > 0 && args.streams > 1,
        "--routes must be at least 1, and --streams at least 2"
    );
    raise_file_limit()?;
    println!("\n{} routes, simulated proxies", args.routes);
    // Each measurement has a new agent, so that it can't reuse the memory of an earlier one.
    let agent = Agent::start(args.routes)?;
    connected(&agent, args).await.with_context(|| agent.log())?;
    drop(agent);
    for is_resumed in [true, false] {
        let agent = Agent::start(args.routes)?;
        burst(&agent, args.routes, is_resumed)
            .await
            .with_context(|| agent.log())?;
    }
    Ok(())
}

async fn connected(agent: &Agent, args: &Args) -> anyhow::Result<()> {
    let library = RefCell::default();
    let mut proxies = vec![agent.first_proxy(args.routes, &library).await?];
    let streams = args.streams;
    let cpu_one = change(agent, &mut proxies, 1).await?;
    let memory_one = agent.process.settled().await?;
    while proxies.len() < streams {
        let wave = proxies.len()..streams.min(proxies.len() + WAVE);
        proxies.extend(try_join_all(wave.map(|id| SimulatedProxy::start(&agent.url, id, &library))).await?);
    }
    let memory_all = agent.process.settled().await?;
    let each = (memory_all - memory_one) * 1024.0 / (streams - 1) as f64;
    println!("memory: {memory_one:.1} MiB with 1 stream, {memory_all:.1} MiB with {streams}, {each:.1} KiB a stream");
    let cpu_all = change(agent, &mut proxies, 1 + CHANGES).await?;
    let more = cpu_all - cpu_one;
    println!("CPU for an endpoint change: {cpu_one:.1} ms with 1 stream, {cpu_all:.1} ms with {streams} ({more:+.1})");
    Ok(())
}

/// The agent's mean CPU time for one endpoint change and its ACKs, in milliseconds.
async fn change(agent: &Agent, proxies: &mut [SimulatedProxy<'_>], first_round: usize) -> anyhow::Result<f64> {
    sleep(Duration::from_secs(1)).await;
    let before = agent.process.cpu()?;
    for round in first_round..first_round + CHANGES {
        write(
            &agent.directory.path().join("objects"),
            "slice.yaml",
            &[&endpoint_slice(0, round)],
        );
        for proxy in proxies.iter_mut() {
            proxy.receive(Kind::Endpoints).await?;
        }
        // The agent has yet to process the last ACKs.
        sleep(Duration::from_millis(100)).await;
    }
    Ok((agent.process.cpu()? - before) / CHANGES as f64)
}

async fn burst(agent: &Agent, routes: usize, is_resumed: bool) -> anyhow::Result<()> {
    let library = RefCell::default();
    let first = agent.first_proxy(routes, &library).await?;
    let before = agent.process.settled().await?;
    agent.process.reset_peak()?;
    let ids = 1..=BURST;
    let started = Instant::now();
    let (what, _proxies) = if is_resumed {
        (
            "reconnect",
            try_join_all(ids.map(|id| first.resume_copy(&agent.url, id))).await?,
        )
    } else {
        (
            "start",
            try_join_all(ids.map(|id| SimulatedProxy::start(&agent.url, id, &library))).await?,
        )
    };
    let seconds = started.elapsed().as_secs_f64();
    let after = agent.process.settled().await?;
    let peak = agent.process.peak()?;
    println!(
        "{BURST} proxies {what} in {seconds:.1} s: {before:.1} MiB before, peak {peak:.1} MiB ({:.2}x), {after:.1} MiB after",
        peak / before
    );
    Ok(())
}

/// A standalone agent that runs no Envoy. It is killed when it is dropped.
struct Agent {
    child: Child,
    process: Process,
    /// The URL of its xDS server.
    url: String,
    directory: TempDir,
}

impl Agent {
    fn start(routes: usize) -> anyhow::Result<Self> {
        let directory = tempfile::tempdir()?;
        let [objects, config, state, log] =
            ["objects", "envoy-gateway.yaml", "state", "agent.log"].map(|name| directory.path().join(name));
        std::fs::create_dir(&objects)?;
        write_routes(&objects, routes);
        std::fs::write(&config, configuration(&objects, ""))?;
        let log = std::fs::File::create(log)?;
        let address = format!("127.0.0.1:{}", ports::XDS);
        let mut command = Command::new(binary("gateway-agent")?);
        command
            .arg("--config")
            .arg(config)
            .arg("--state-dir")
            .arg(state)
            .arg("--xds-address")
            .arg(&address);
        command.args(["api", "admin", "metrics", "wasm"].map(|server| format!("--{server}-address=127.0.0.1:0")));
        let child = command
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()?;
        Ok(Self {
            process: Process::from_id(child.id()),
            child,
            url: format!("http://{address}"),
            directory,
        })
    }

    /// Waits until the agent serves all `routes`, and connects a proxy.
    async fn first_proxy<'l>(
        &self,
        routes: usize,
        library: &'l RefCell<Library>,
    ) -> anyhow::Result<SimulatedProxy<'l>> {
        let start = async || {
            let proxy = SimulatedProxy::start(&self.url, 0, library).await?;
            ensure!(proxy.count(Kind::Endpoints) >= routes, "the proxy lacks some routes");
            Ok(proxy)
        };
        wait::within(Duration::from_mins(1), "the xDS server", start).await
    }

    fn log(&self) -> String {
        last_lines(&std::fs::read_to_string(self.directory.path().join("agent.log")).unwrap_or_default())
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
