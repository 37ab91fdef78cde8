//! `make bench`: CPU time from parsed objects to encoded snapshots, and memory, for growing numbers of HTTPRoutes.
//!
//! Every size runs in a process of its own, so that its memory is its own. Each route has a host name, a Service and an
//! EndpointSlice of its own, so that one endpoint's change is one cluster's change. Below that: what policies cost.
//! `bench --policies 50` tries that part out with 50 in the place of its own sizes.

mod policies;

use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, anyhow};
use gateway_agent_controller::translation::observer::TranslationObserver as _;
use gateway_agent_history::journal::Journal;
use gateway_api::any_object::AnyObject;
use gateway_api::config::Config;
use gateway_pipeline::{self as pipeline, Cache, PipelineOutput};
use gateway_resources::{Resources, decode};
use gateway_tests::benchmark::{BASE_OBJECTS, endpoint_slice, median, millis, route, service};
use gateway_xds::table::{ResourceType, XdsResourceChange};
use rustix::time::{ClockId, clock_gettime};

const SIZES: &[usize] = &[1_000, 5_000, 20_000];
/// How often each change is measured; the median is printed.
const ROUNDS: usize = 21;
/// How many journals are made to see what one takes.
const JOURNALS: u16 = 32;

/// Measures the CPU time and memory of translations.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Measure only this number of routes, or of policies
    size: Option<usize>,
    /// Measure policies instead of routes
    #[arg(long)]
    policies: bool,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<()> {
    match *args {
        Args { size, policies: true } => policies::measure(size),
        Args { size, policies: false } => size.map_or_else(all_sizes, measure),
    }
}

fn all_sizes() -> anyhow::Result<()> {
    println!(
        "{:>7}  {:>10}  {:>12}  {:>13}  {:>10}  {:>10}  {:>18}  what one endpoint changes",
        "routes", "cold", "one route", "one endpoint", "RSS", "of it data", "journal"
    );
    let program = std::env::current_exe()?;
    for size in SIZES {
        let status = Command::new(&program).args(["bench", &size.to_string()]).status()?;
        if !status.success() {
            return Err(anyhow!("the run with {size} routes failed"));
        }
    }
    if !Command::new(&program).args(["bench", "--policies"]).status()?.success() {
        return Err(anyhow!("what policies cost can't be measured"));
    }
    Ok(())
}

fn measure(size: usize) -> anyhow::Result<()> {
    let config = Config::default();
    let mut resources: Resources = objects(size)?.into_iter().collect();
    let mut cache = Cache::default();

    let started = cpu()?;
    let mut outcome = pipeline::run(&resources, &config, &mut cache);
    let cold = cpu()? - started;

    let mut route_change = Vec::new();
    let mut endpoint_change = Vec::new();
    let mut what = String::new();
    for round in 0..ROUNDS {
        let index = (round * 7919 + 1) % size;
        resources.insert(object(&route(index, &format!("v{round}")))?);
        let (next, time) = timed(&resources, &config, &mut cache)?;
        route_change.push(time);
        drop(std::mem::replace(&mut outcome, next));

        resources.insert(object(&endpoint_slice(index, round + 1))?);
        let (next, time) = timed(&resources, &config, &mut cache)?;
        endpoint_change.push(time);
        what = changes(&outcome, &next);
        outcome = next;
    }
    // The rest is this program's code.
    let rss = rss_mib()?;
    let data = mib("RssAnon:")?;

    let journal = Journal::default();
    let mut noting = Vec::new();
    for index in 0..ROUNDS.min(size) {
        resources.insert(object(&route(index, "noted"))?);
        let next = pipeline::run(&resources, &config, &mut cache);
        let started = cpu()?;
        record_in_journal(&journal, (&outcome.resources, &outcome), (&resources, &next));
        noting.push(cpu()? - started);
        outcome = next;
    }
    let noted = 1e3 * millis(median(&mut noting));
    println!(
        "{size:>7}  {:>7.1} ms  {:>9.2} ms  {:>10.3} ms  {rss:>6.1} MiB  {data:>6.1} MiB  {noted:>3.0} µs, {:>4.1} MiB  {what}",
        millis(cold),
        millis(median(&mut route_change)),
        millis(median(&mut endpoint_change)),
        journal_mib(&resources, &outcome, rss)?,
    );
    Ok(())
}

/// What the agent has its journal note of one translation.
fn record_in_journal(journal: &Journal, old: (&Resources, &PipelineOutput), new: (&Resources, &PipelineOutput)) {
    let now = SystemTime::now();
    journal.changed(old.0, new.0, now, now);
    for (key, snapshot) in &new.1.snapshots {
        let before = old.1.snapshots.get(key).map(|before| &*before.table);
        if before.is_none_or(|before| before.version() != snapshot.table.version()) {
            journal.published(key, before, &snapshot.table, now);
        }
    }
}

/// What a journal takes that remembers all it can of these objects, in MiB; `rss` is what there was before.
fn journal_mib(resources: &Resources, outcome: &PipelineOutput, rss: f64) -> anyhow::Result<f64> {
    let nothing = Resources::default();
    let now = SystemTime::now();
    let full = || {
        let journal = Journal::default();
        for _ in 0..3 {
            journal.changed(&nothing, resources, now, now);
        }
        for (key, snapshot) in &outcome.snapshots {
            for _ in 0..64 {
                journal.published(&Arc::clone(key), None, &snapshot.table, now);
            }
        }
        journal
    };
    let journals: Vec<Journal> = (0..JOURNALS).map(|_| full()).collect();
    let grown = rss_mib()? - rss;
    drop(journals);
    Ok(grown / f64::from(JOURNALS))
}

fn timed(resources: &Resources, config: &Config, cache: &mut Cache) -> anyhow::Result<(PipelineOutput, Duration)> {
    let started = cpu()?;
    let outcome = pipeline::run(resources, config, cache);
    Ok((outcome, cpu()? - started))
}

/// The resources that differ between two outcomes, by type.
fn changes(old: &PipelineOutput, new: &PipelineOutput) -> String {
    let mut parts = Vec::new();
    for (key, snapshot) in &new.snapshots {
        let Some(before) = old.snapshots.get(key) else { continue };
        for kind in ResourceType::ALL {
            let count = before
                .table
                .of(kind)
                .changes(snapshot.table.of(kind))
                .filter(|change| matches!(change, XdsResourceChange::Updated(_) | XdsResourceChange::Removed(_)))
                .count();
            if count > 0 {
                parts.push(format!("{count} {}", kind.label()));
            }
        }
    }
    parts.join(", ")
}

fn objects(size: usize) -> anyhow::Result<Vec<AnyObject>> {
    let mut objects = Vec::with_capacity(3 * size + 3);
    for text in BASE_OBJECTS {
        objects.push(object(text)?);
    }
    for index in 0..size {
        objects.push(object(&route(index, "v"))?);
        objects.push(object(&service(index))?);
        objects.push(object(&endpoint_slice(index, 0))?);
    }
    Ok(objects)
}

fn object(text: &str) -> anyhow::Result<AnyObject> {
    let decoded = decode::manifests("bench", text);
    if let Some(error) = decoded.errors.first() {
        return Err(anyhow!("{error}"));
    }
    decoded
        .objects
        .into_iter()
        .next()
        .map(|decoded| decoded.object)
        .context("one object in each text")
}

/// The CPU time this process has used, in all its threads.
fn cpu() -> anyhow::Result<Duration> {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    Ok(Duration::new(u64::try_from(time.tv_sec)?, u32::try_from(time.tv_nsec)?))
}

/// What the process holds at rest, in MiB: what it gave back is gone after a moment.
fn rss_mib() -> anyhow::Result<f64> {
    std::thread::sleep(Duration::from_secs(2));
    mib("VmRSS:")
}

/// A memory figure of this process from `/proc`, in MiB.
fn mib(field: &str) -> anyhow::Result<f64> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let line = status
        .lines()
        .find(|line| line.starts_with(field))
        .with_context(|| format!("no {field} in /proc/self/status"))?;
    let kib: f64 = line
        .split_whitespace()
        .nth(1)
        .context("a size has no figure")?
        .parse()?;
    Ok(kib / 1024.0)
}
