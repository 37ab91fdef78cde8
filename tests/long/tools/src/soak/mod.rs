//! Mixed changes under traffic, while the agent is killed and restarted.

mod objects;
mod traffic;

use std::time::Duration;

use anyhow::{Context as _, ensure};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::{envoy, ports, wait};
use tokio::time::{MissedTickBehavior, interval};

use self::objects::Objects;
use crate::process::{Process, binary, last_lines, raise_file_limit};

/// The time between two changes.
const PACE: Duration = Duration::from_millis(10);
/// The number of changes after the last kill before memory is first measured.
const WARM_UP: usize = 500;
/// The number of changes while no agent runs, after each kill.
const WHILE_DOWN: usize = 10;
/// The memory growth that is accepted in the first half, in MiB, while the agent's bounded stores fill. The timeline takes
/// 5 MB. So do the earlier objects that the quarantine keeps for up to 32 tables, until Envoy accepts one as a whole.
const FILLING_LIMIT: f64 = 20.0;
/// The memory growth that is accepted in the second half, in percent.
const GROWTH_LIMIT: f64 = 10.0;

/// Changes routes under traffic and kills the agent. Fails on a failed request, a wrong backend or memory growth.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The number of changes. Their first half has to fill the agent's timeline, which takes about 20,000 after the
    /// last kill.
    #[arg(long, default_value_t = 50_000)]
    changes: usize,
    /// How often the agent is killed, during the first tenth of the changes.
    #[arg(long, default_value_t = 20)]
    kills: usize,
    /// The same seed gives the same changes.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

pub(crate) async fn run(args: &Args) -> anyhow::Result<bool> {
    raise_file_limit()?;
    let mut host = StandaloneAgent::start(&binary("gateway-agent")?.to_string_lossy(), &envoy::find()?, &[]);
    let mut objects = Objects::create(host.objects(), ports::HTTP, args.seed).await;
    println!("{} changes, {} kills, seed {}", args.changes, args.kills, args.seed);
    converge(&host, &objects).await?;
    let load = traffic::start(objects.port);
    let memory = churn(args, &mut host, &mut objects).await;
    let tally = load.stop().await;
    for (kind, count) in &objects.changes {
        println!("{count:>8} {kind}");
    }
    println!(
        "{} requests: {} failed, {} from a wrong backend",
        tally.total(),
        tally.failed.len(),
        tally.wrong_backend.len()
    );
    for problem in tally.failed.iter().take(10).chain(tally.wrong_backend.iter().take(10)) {
        println!("  {problem}");
    }
    let [restarted, halfway, end] = memory?;
    let filling = halfway - restarted;
    let growth = (end / halfway - 1.0) * 100.0;
    println!("memory after the last kill: {restarted:.1} MiB");
    println!("memory after half of the changes: {halfway:.1} MiB ({filling:+.1}, the limit is {FILLING_LIMIT})");
    println!("memory at the end: {end:.1} MiB ({growth:+.1} %, the limit is {GROWTH_LIMIT} %)");
    let has_served = tally.total() > 0 && tally.failed.is_empty() && tally.wrong_backend.is_empty();
    Ok(has_served && filling <= FILLING_LIMIT && growth <= GROWTH_LIMIT)
}

/// Makes all changes and kills. Returns the memory of the last agent after its warm-up, halfway and at the end.
async fn churn(args: &Args, host: &mut StandaloneAgent, objects: &mut Objects) -> anyhow::Result<[f64; 3]> {
    let envoy = Process::find(&host.state(), "envoy")?;
    let between = (args.changes / 10).checked_div(args.kills).unwrap_or_default();
    let while_down = WHILE_DOWN.min(between);
    for kill in 1..=args.kills {
        change(objects, between - while_down).await?;
        host.kill_agent();
        change(objects, while_down).await?;
        host.start_agent();
        converge(host, objects)
            .await
            .with_context(|| format!("after kill {kill}"))?;
        ensure!(
            Process::find(&host.state(), "envoy")?.is(&envoy),
            "Envoy was replaced after kill {kill}"
        );
    }
    let half = args.changes / 2;
    let until_half = half - between * args.kills;
    let warm_up = WARM_UP.min(until_half);
    change(objects, warm_up).await?;
    let restarted = memory(host, objects).await?;
    change(objects, until_half - warm_up).await?;
    let halfway = memory(host, objects).await?;
    change(objects, args.changes - half).await?;
    Ok([restarted, halfway, memory(host, objects).await?])
}

async fn change(objects: &mut Objects, count: usize) -> anyhow::Result<()> {
    let mut pace = interval(PACE);
    pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
    for _ in 0..count {
        pace.tick().await;
        objects.change()?;
    }
    Ok(())
}

/// The agent's settled memory in MiB, once Envoy serves all changes.
async fn memory(host: &StandaloneAgent, objects: &Objects) -> anyhow::Result<f64> {
    converge(host, objects).await?;
    Process::find(&host.state(), "gateway-agent")?.settled().await
}

/// Waits until Envoy serves exactly what the files contain.
async fn converge(host: &StandaloneAgent, objects: &Objects) -> anyhow::Result<()> {
    let verified = wait::within(Duration::from_mins(1), "all changes", async || objects.verify().await).await;
    verified.with_context(|| last_lines(&host.log()))
}
