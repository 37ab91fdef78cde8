//! `make envoy-accepts`: serves the xDS of the golden cases, and of their mutants, to the real Envoy. Every NACK is a
//! bug, because a value that one user can write must not block other users' configuration.

use std::path::PathBuf;
use std::time::Instant;

use anyhow::Context as _;
use clap::Parser;
use gateway_agent_infra::host::envoy_binary;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_tests::cases::{self, mutants};
use gateway_tests::envoy_validator::{EnvoyRejection, EnvoyValidator};
use gateway_tests::rng::SeededRng;
use gateway_tests::{envoy, invariants};

/// NACK messages for errors that translation can't detect: files that only a proxy has, and a gRPC health check for a
/// backend without HTTP/2, which affects only that backend. The manual lists them as limitations.
const KNOWN_REJECTIONS: &[&str] = &[
    "Invalid path: /certs/ca.crt",
    "Failed to load dynamic module: /usr/lib/envoy/modules/",
    "Unable to open Maxmind database file",
    r#"script load error: [string "local json = require("json")..."]:1: module 'json' not found"#,
    "cluster must support HTTP/2 for gRPC healthchecking",
];

/// Serves what manifests become to the real Envoy, and says what it refuses.
#[derive(Debug, Parser)]
pub(crate) struct Args {
    /// Folders of cases, each with an in.yaml and maybe a config.yaml and an externals.yaml
    #[arg(required = true)]
    folders: Vec<PathBuf>,
    /// Only cases whose name contains this
    #[arg(long, default_value = "")]
    only: String,
    /// Serve this many mutants as well: a case with one value replaced by an odd one
    #[arg(long, default_value_t = 0)]
    mutants: usize,
    /// Which mutants: the same seed makes the same ones
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Keep the manifests of mutants that are refused in this folder
    #[arg(long)]
    keep: Option<PathBuf>,
}

/// Validates the selected cases and mutants. Returns the number of problems.
pub(crate) async fn run(args: &Args) -> anyhow::Result<usize> {
    let Args {
        folders,
        only,
        mutants,
        seed,
        keep,
    } = args;
    let program = envoy::find()?;
    let version = envoy_binary::find(Some(&program), None)?.version;
    println!("Envoy {version}");
    let version = EnvoyVersion::parse(&version).context("Envoy's version can't be parsed")?;
    let mut cases = cases::read(folders, only)?;
    for case in &mut cases {
        case.run_on(version);
    }
    let mut judge = EnvoyValidator::start(&program);
    let began = Instant::now();
    let mut served = 0;
    let mut refused = 0;
    for case in &cases {
        let outcome = case.translated(&case.manifests);
        served += outcome.snapshots.len();
        refused += print_violations(&case.name, &outcome);
        refused += print_rejections(&case.name, &envoy_rejections(&mut judge, &outcome).await);
    }
    println!(
        "{} cases, {served} snapshots, {refused} resources refused, {:.0?}",
        cases.len(),
        began.elapsed()
    );
    if *mutants == 0 {
        return Ok(refused);
    }
    let began = Instant::now();
    let mut rng = SeededRng::new(*seed);
    let mut of_mutants = 0;
    for number in 0..*mutants {
        let Some(case) = rng.pick(&cases) else { break };
        let Some(mutant) = mutants::mutant(&case.manifests, &mut rng) else {
            continue;
        };
        let outcome = case.applied(&mutant.manifests);
        let refusals = envoy_rejections(&mut judge, &outcome).await;
        let what = format!("mutant {number} of {}, {}", case.name, mutant.change);
        let mut count = print_rejections(&what, &refusals) + print_violations(&what, &outcome);
        for route in mutant.affected_other_routes(case, &outcome) {
            println!("{what}\n  the status of {route} is another one");
            count += 1;
        }
        if count > 0
            && let Some(folder) = keep.as_ref()
        {
            let file = folder.join(format!("{number}-{}.yaml", case.name));
            std::fs::write(&file, &mutant.manifests).with_context(|| file.display().to_string())?;
        }
        of_mutants += count;
    }
    println!(
        "{mutants} mutants (seed {seed}), {of_mutants} resources refused or neighbours told otherwise, {:.0?}",
        began.elapsed()
    );
    Ok(refused + of_mutants)
}

/// What Envoy refuses of the snapshots.
async fn envoy_rejections(judge: &mut EnvoyValidator, outcome: &PipelineOutput) -> Vec<EnvoyRejection> {
    let mut refusals = Vec::new();
    for pipeline::Snapshot { table, .. } in outcome.snapshots.values() {
        refusals.extend(judge.rejections(table).await);
        refusals.retain(|refusal| !KNOWN_REJECTIONS.iter().any(|words| refusal.text.contains(words)));
    }
    refusals
}

/// Prints the violations of invariants, and returns their number.
fn print_violations(what: &str, outcome: &PipelineOutput) -> usize {
    let broken = outcome
        .snapshots
        .values()
        .flat_map(|snapshot| invariants::violations(&snapshot.table));
    broken.inspect(|broken| println!("{what}\n  {broken}")).count()
}

/// Prints the rejections, and returns their number.
fn print_rejections(what: &str, refusals: &[EnvoyRejection]) -> usize {
    for EnvoyRejection { kind, name, text } in refusals {
        println!("{what}\n  {} {name}: {text}", kind.label());
    }
    refusals.len()
}
