//! Generated combinations of listeners, policies, backends and clients. What the clients get decides the right verdict.
//!
//! `SEEDS` and `FIRST_SEED` choose the seeds.

mod plan;
mod scene;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use gateway_shared::reports::findings::ROUTES_FAIL;
use gateway_shared::reports::status::State;
use gateway_tests::manifests::file;
use gateway_tests::traffic::client::{Outcome, summary};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;

use self::scene::{Scene, Shared};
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
struct Tried {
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

fn batch(runtime: &Runtime, seeds: &[u64]) -> Tried {
    let shared = runtime.block_on(Shared::start());
    let scenes: Vec<Scene> = seeds.iter().map(|seed| runtime.block_on(Scene::start(*seed, &shared))).collect();
    let manifests = shared.manifests.iter().chain(scenes.iter().flat_map(|scene| &scene.manifests));
    let commands = Commands::start(&manifests.cloned().collect::<Vec<_>>());
    try_scenes(runtime, &commands, &scenes).unwrap_or_else(|error| {
        let title = format!("seeds {seeds:?}");
        Tried {
            successes: Vec::new(),
            failures: vec![Failure { kind: "a command fails", title, details: format!("{error:#}") }],
        }
    })
}

fn try_scenes(runtime: &Runtime, commands: &Commands, scenes: &[Scene]) -> anyhow::Result<Tried> {
    let objects: Vec<String> = scenes.iter().flat_map(|scene| scene.objects.clone()).collect();
    commands.wait_until_serving(&objects)?;
    let before = commands.explain(&objects)?;
    let outcomes = send(runtime, scenes);
    let sent = Instant::now();
    let (after, found) = loop {
        let is_last = sent.elapsed() > PATIENCE;
        let after = commands.explain(&objects)?;
        let judged =
            scenes.iter().zip(&outcomes).filter_map(|(scene, outcomes)| judge(scene, outcomes, &before, &after));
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
        let Some((scene, outcomes)) = scenes.iter().zip(&outcomes).find(|(scene, _)| scene.objects.contains(&object))
        else {
            let seeds: Vec<u64> = scenes.iter().map(|scene| scene.seed).collect();
            return Failure { kind, title: format!("seeds {seeds:?}"), details: seen };
        };
        let manifests = file(&scene.manifests.iter().map(String::as_str).collect::<Vec<_>>());
        let states = scene.objects.each_ref().map(|object| after.get(object).map(state));
        let details = format!("{manifests}\nGateway and Route: {states:?}\n{}", commands.explanation(&scene.objects));
        Failure {
            kind,
            title: format!("seed {}: {seen}; clients: {}; {:?}", scene.seed, summary(outcomes), scene.plan),
            details,
        }
    };
    let successes = outcomes.iter().map(|outcomes| (outcomes.iter().flatten().count(), outcomes.len())).collect();
    Ok(Tried { successes, failures: found.into_iter().map(failure).collect() })
}

/// Runs the clients of all scenes at once, and returns the outcomes of each scene.
fn send(runtime: &Runtime, scenes: &[Scene]) -> Vec<Vec<Outcome>> {
    let (count, pause) = ATTEMPTS;
    let start = |scene: &Scene| -> Vec<_> {
        let clients = scene.clients.iter().cloned();
        clients.map(|client| runtime.spawn(async move { client.attempts(count, pause).await })).collect()
    };
    let running: Vec<_> = scenes.iter().map(start).collect();
    let finish = |client: JoinHandle<Vec<Outcome>>| runtime.block_on(client).expect("a client doesn't panic");
    running.into_iter().map(|clients| clients.into_iter().flat_map(finish).collect()).collect()
}

/// Compares the verdicts `after` the traffic with what the clients got.
fn judge(scene: &Scene, outcomes: &[Outcome], before: &Reports, after: &Reports) -> Option<Disagreement> {
    let states = |reports: &Reports| scene.objects.each_ref().map(|it| reports.get(it).map_or(State::Unknown, state));
    let (both, plan) = (states(after), &scene.plan);
    let [gateway, route] = both;
    let (none, all) = (outcomes.iter().all(Result::is_err), outcomes.iter().all(Result::is_ok));
    let [own_gateway, object] = scene.objects.clone();
    // A warning that only points to Routes doesn't account for attempts that reach none.
    let is_warned = after.get(&own_gateway).into_iter().flat_map(findings).any(|it| it.code != ROUTES_FAIL.code());
    let gateway_shows_it = plan.conduct.may_miss_route() && !plan.also_right_clients && is_warned;
    let kind = if both.contains(&State::Unknown) {
        "the verdict is unknown although the proxy reports"
    } else if none && route == State::Serving && !gateway_shows_it {
        "no client succeeds, but the verdict is ✓"
    } else if all && both.contains(&State::Broken) {
        "all clients succeed, but the verdict is ✗"
    } else if plan.is_sound() && both.contains(&State::Broken) {
        "only clients cause failures, but the verdict is ✗"
    } else if plan.is_sound() && all && both != states(before) {
        "nothing fails, but the traffic causes a warning"
    } else {
        return None;
    };
    Some(Disagreement { kind, object, seen: format!("Gateway {gateway:?}, Route {route:?}") })
}
