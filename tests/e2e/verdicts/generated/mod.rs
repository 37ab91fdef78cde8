//! Generated combinations of listeners, policies, backends and clients. What the clients get decides the right verdict.
//!
//! `SEEDS` and `FIRST_SEED` choose the seeds.

mod plan;
mod scenario;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use gateway_shared::reports::findings::ROUTES_FAIL;
use gateway_shared::reports::status::ObjectState;
use gateway_tests::manifests::file;
use gateway_tests::traffic::client::{AttemptResult, summary};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;

use self::scenario::{Scenario, SharedObjects};
use super::commands::{Commands, Disagreement, Reports, findings, state};
use super::{in_parallel, variable};

/// How many seeds share an agent and an Envoy. `make test` runs one batch.
const BATCH: usize = 25;

/// How many batches run at once.
const AGENTS: usize = 3;

/// How many attempts each client makes, and the time between them.
const ATTEMPTS: (usize, Duration) = (12, Duration::from_millis(100));

/// How long after the traffic a wrong verdict is read again. Proxies report with a delay.
const PATIENCE: Duration = Duration::from_secs(4);

/// A disagreement, with what is needed to understand it.
struct Failure {
    kind: &'static str,
    /// One line.
    title: String,
    details: String,
}

/// What one batch found.
struct BatchResult {
    /// For each seed: how many attempts succeeded, and how many there were.
    successes: Vec<(usize, usize)>,
    failures: Vec<Failure>,
}

#[test]
fn the_verdict_on_generated_traffic_matches_what_clients_get() {
    let number = |name, default: usize| variable(name).map_or(default, |value| value.parse().unwrap());
    let seeds: Vec<u64> = (number("FIRST_SEED", 1) as u64..).take(number("SEEDS", BATCH)).collect();
    assert!(!seeds.is_empty(), "SEEDS is 0");
    let (runtime, start) = (Runtime::new().unwrap(), Instant::now());
    let batches = in_parallel(&seeds.chunks(BATCH).collect::<Vec<_>>(), AGENTS, |seeds| batch(&runtime, seeds));
    let mut by_kind = BTreeMap::<&str, Vec<&Failure>>::new();
    for failure in batches.iter().flat_map(|batch| &batch.failures) {
        println!("── {}: {}\n{}", failure.kind, failure.title, failure.details);
        by_kind.entry(failure.kind).or_default().push(failure);
    }
    let successes = batches.iter().flat_map(|batch| &batch.successes);
    let none = successes.clone().filter(|(succeeded, _)| *succeeded == 0).count();
    let all = successes.filter(|(succeeded, attempts)| succeeded == attempts).count();
    println!(
        "{} seeds in {} s: no client succeeds in {none}, and all succeed in {all}",
        seeds.len(),
        start.elapsed().as_secs()
    );
    let group = |(kind, failures): (&&str, &Vec<&Failure>)| {
        let titles: Vec<&str> = failures.iter().map(|failure| failure.title.as_str()).collect();
        format!("{kind} ({}):\n  {}", titles.len(), titles.join("\n  "))
    };
    let groups: Vec<String> = by_kind.iter().map(group).collect();
    assert!(groups.is_empty(), "{}\nRun one seed: make verdicts SEEDS=1 FIRST_SEED=N", groups.join("\n\n"));
}

fn batch(runtime: &Runtime, seeds: &[u64]) -> BatchResult {
    let shared = runtime.block_on(SharedObjects::start());
    let scenarios: Vec<Scenario> = seeds.iter().map(|seed| runtime.block_on(Scenario::start(*seed, &shared))).collect();
    let manifests = shared.manifests.iter().chain(scenarios.iter().flat_map(|scenario| &scenario.manifests));
    let commands = Commands::start(&manifests.cloned().collect::<Vec<_>>());
    run_scenarios(runtime, &commands, &scenarios).unwrap_or_else(|error| {
        let title = format!("seeds {seeds:?}");
        BatchResult {
            successes: Vec::new(),
            failures: vec![Failure { kind: "a command fails", title, details: format!("{error:#}") }],
        }
    })
}

fn run_scenarios(runtime: &Runtime, commands: &Commands, scenarios: &[Scenario]) -> anyhow::Result<BatchResult> {
    let objects: Vec<String> = scenarios.iter().flat_map(|scenario| scenario.objects.clone()).collect();
    commands.wait_until_serving(&objects)?;
    let before = commands.explain(&objects)?;
    let outcomes = send(runtime, scenarios);
    let sent = Instant::now();
    let (after, found) = loop {
        let is_last = sent.elapsed() > PATIENCE;
        let after = commands.explain(&objects)?;
        let judged = scenarios
            .iter()
            .zip(&outcomes)
            .filter_map(|(scenario, outcomes)| compare_with_clients(scenario, outcomes, &before, &after));
        let mut found: Vec<Disagreement> = judged.collect();
        if found.is_empty() || is_last {
            found.extend(commands.disagreements(&after)?);
        }
        if found.is_empty() || is_last {
            break (after, found);
        }
        std::thread::sleep(Duration::from_secs(1));
    };
    let failure = |Disagreement { kind, object, seen }| {
        let Some((scenario, outcomes)) =
            scenarios.iter().zip(&outcomes).find(|(scenario, _)| scenario.objects.contains(&object))
        else {
            let seeds: Vec<u64> = scenarios.iter().map(|scenario| scenario.seed).collect();
            return Failure { kind, title: format!("seeds {seeds:?}"), details: seen };
        };
        let manifests = file(&scenario.manifests.iter().map(String::as_str).collect::<Vec<_>>());
        let states = scenario.objects.each_ref().map(|object| after.get(object).map(state));
        let details =
            format!("{manifests}\nGateway and Route: {states:?}\n{}", commands.explanation(&scenario.objects));
        Failure {
            kind,
            title: format!("seed {}: {seen}; clients: {}; {:?}", scenario.seed, summary(outcomes), scenario.plan),
            details,
        }
    };
    let successes = outcomes.iter().map(|outcomes| (outcomes.iter().flatten().count(), outcomes.len())).collect();
    Ok(BatchResult { successes, failures: found.into_iter().map(failure).collect() })
}

/// Runs the clients of all scenes at once, and returns the outcomes of each scene.
fn send(runtime: &Runtime, scenarios: &[Scenario]) -> Vec<Vec<AttemptResult>> {
    let (count, pause) = ATTEMPTS;
    let start = |scenario: &Scenario| -> Vec<_> {
        let clients = scenario.clients.iter().cloned();
        clients.map(|client| runtime.spawn(async move { client.attempts(count, pause).await })).collect()
    };
    let running: Vec<_> = scenarios.iter().map(start).collect();
    let finish = |client: JoinHandle<Vec<AttemptResult>>| runtime.block_on(client).expect("a client doesn't panic");
    running.into_iter().map(|clients| clients.into_iter().flat_map(finish).collect()).collect()
}

/// Compares the verdicts `after` the traffic with what the clients got.
fn compare_with_clients(
    scenario: &Scenario,
    outcomes: &[AttemptResult],
    before: &Reports,
    after: &Reports,
) -> Option<Disagreement> {
    let states =
        |reports: &Reports| scenario.objects.each_ref().map(|it| reports.get(it).map_or(ObjectState::Unknown, state));
    let (both, plan) = (states(after), &scenario.plan);
    let [gateway, route] = both;
    let (none, all) = (outcomes.iter().all(Result::is_err), outcomes.iter().all(Result::is_ok));
    let [own_gateway, object] = scenario.objects.clone();
    // A warning that only points to Routes doesn't account for attempts that reach none.
    let is_warned = after.get(&own_gateway).into_iter().flat_map(findings).any(|it| it.code != ROUTES_FAIL.code());
    let gateway_shows_it = plan.client_behavior.may_miss_route() && !plan.also_right_clients && is_warned;
    let kind = if both.contains(&ObjectState::Unknown) {
        "the verdict is unknown although the proxy reports"
    } else if none && route == ObjectState::Serving && !gateway_shows_it {
        "no client succeeds, but the verdict is ✓"
    } else if all && both.contains(&ObjectState::Broken) {
        "all clients succeed, but the verdict is ✗"
    } else if plan.only_clients_can_fail() && both.contains(&ObjectState::Broken) {
        "only clients cause failures, but the verdict is ✗"
    } else if plan.only_clients_can_fail() && all && both != states(before) {
        "nothing fails, but the traffic causes a warning"
    } else {
        return None;
    };
    Some(Disagreement { kind, object, seen: format!("Gateway {gateway:?}, Route {route:?}") })
}
