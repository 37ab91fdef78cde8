//! `make fuzz`: broken input for what reads it, until the time is up. None may cause a panic or take long.

mod manifests;
mod parsers;

use std::fs;
use std::panic::{self, AssertUnwindSafe};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use anyhow::Context as _;
use gateway_tests::envoy_validator::EnvoyValidator;
use gateway_tests::rng::SeededRng;
use gateway_tests::{cases, envoy};
use rustix::time::{ClockId, clock_gettime};

use self::parsers::{FuzzTarget, Parser};

/// An input that takes more seconds of CPU time is a fault. Builds without optimization are slow.
const MAX_CPU_SECONDS: i64 = if cfg!(debug_assertions) { 20 } else { 3 };

/// Throws broken manifests at translation, statuses, explanation and trace; or broken values at one parser.
#[derive(Debug, clap::Parser)]
pub(crate) struct Args {
    /// Folders of cases to break, each with an in.yaml and maybe a config.yaml and an externals.yaml
    #[arg(required_unless_present = "parser")]
    folders: Vec<PathBuf>,
    /// Only cases whose name contains this
    #[arg(long, default_value = "")]
    only: String,
    /// Break what this parser reads, in the place of cases
    #[arg(long)]
    parser: Option<Parser>,
    /// Serve what the parser lets pass to the real Envoy (ENVOY_BINARY), which has to take it
    #[arg(long, requires = "parser")]
    envoy: bool,
    /// For how many minutes
    #[arg(long, default_value_t = 1)]
    minutes: u64,
    /// Which inputs: the same seed makes the same ones
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Keep what is at fault in this folder
    #[arg(long, default_value = ".")]
    keep: PathBuf,
}

/// The location and message of the last panic.
static PANIC: Mutex<String> = Mutex::new(String::new());

pub(crate) fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let mut run = Run {
        args,
        began: Instant::now(),
        inputs: 0,
        faults: 0,
    };
    let mut rng = SeededRng::new(args.seed);
    // It has as much stack as the agent's threads.
    let thread = || match args.parser {
        Some(parser) => values(&mut run, parser, &mut rng),
        None => whole_cases(&mut run, &mut rng),
    };
    panic::set_hook(Box::new(|panic| {
        *PANIC.lock().unwrap_or_else(PoisonError::into_inner) = panic.to_string()
    }));
    std::thread::scope(|scope| scope.spawn(thread).join())
        .ok()
        .with_context(last_panic)??;
    let Run {
        began, inputs, faults, ..
    } = run;
    println!(
        "{inputs} inputs in {:.0?} ({} s of CPU time, seed {}), {faults} at fault; at most {} of memory",
        began.elapsed(),
        cpu_seconds(),
        args.seed,
        peak_memory()
    );
    Ok(if faults == 0 {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn whole_cases(run: &mut Run<'_>, rng: &mut SeededRng) -> anyhow::Result<()> {
    let cases = cases::read(&run.args.folders, &run.args.only)?;
    while run.has_time_left() {
        let case = rng.pick(&cases).context("there is no case")?;
        let text = manifests::mutate(case, &cases, rng);
        run.attempt(&case.name, text.as_bytes(), || manifests::check(case, &text))?;
    }
    Ok(())
}

fn values(run: &mut Run<'_>, parser: Parser, rng: &mut SeededRng) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Runtime::new()?;
    let _inside = runtime.enter();
    let program = run.args.envoy.then(envoy::find).transpose()?;
    let mut judge = program.as_deref().map(EnvoyValidator::start);
    let mut target = FuzzTarget::new(parser)?;
    let mut passed = 0_usize;
    while run.has_time_left() {
        let input = target.mutated_input(rng);
        run.attempt(input.field, &input.bytes, || {
            let table = target.served(&input)?;
            passed += 1;
            target.remember(&input, rng);
            let refusals = runtime.block_on(judge.as_mut()?.rejections(&table));
            refusals.first().map(|refusal| format!("Envoy says: {}", refusal.text))
        })?;
    }
    println!("{passed} inputs were good enough to be served");
    Ok(())
}

/// How far it has come.
struct Run<'a> {
    args: &'a Args,
    began: Instant,
    inputs: usize,
    faults: usize,
}

impl Run<'_> {
    fn has_time_left(&self) -> bool {
        self.began.elapsed().as_secs() < self.args.minutes * 60
    }

    /// Runs `read` for `input`, and keeps the input in a file if it finds a problem, panics or is slow.
    fn attempt(&mut self, origin: &str, input: &[u8], read: impl FnOnce() -> Option<String>) -> anyhow::Result<()> {
        self.inputs += 1;
        // It is there before, since nothing can be written once stack or memory have run out.
        let file = self
            .args
            .keep
            .join(format!("fuzz-{origin}-{}-{}", self.args.seed, self.inputs));
        fs::write(&file, input).with_context(|| file.display().to_string())?;
        let started = cpu_seconds();
        let wrong = panic::catch_unwind(AssertUnwindSafe(read)).unwrap_or_else(|_| Some(last_panic()));
        let took = cpu_seconds() - started;
        match wrong.or_else(|| (took > MAX_CPU_SECONDS).then(|| format!("it took {took} s"))) {
            Some(fault) => {
                self.faults += 1;
                println!("{}: {fault}", file.display());
            }
            None => fs::remove_file(&file)?,
        }
        Ok(())
    }
}

fn last_panic() -> String {
    PANIC.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

fn cpu_seconds() -> i64 {
    clock_gettime(ClockId::ProcessCPUTime).tv_sec
}

/// The most memory this process ever had, as Linux says it.
fn peak_memory() -> String {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    line.map_or_else(|| "unknown".to_owned(), |most| most.trim().to_owned())
}
