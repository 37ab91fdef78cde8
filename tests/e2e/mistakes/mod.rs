//! Makes, explains and fixes every mistake of `tests/mistakes`: in files, and with a running agent and Envoy.
//!
//! `make mistakes` shows the table; `MISTAKE=port` takes only the cases with `port` in their name.

#![expect(clippy::expect_used, reason = "a test may fail")]

pub(crate) mod commands;
mod live;
mod offline;

use gateway_shared::reports::findings::{CATALOGUE, FindingType};
use gateway_tests::certificates::TestCa;
use gateway_tests::mistakes::{self, MistakeCase};

/// Findings that no edit of a manifest leads to, with the reason; unit tests hold what they say.
const WITHOUT_A_MISTAKE: &[(&str, &str)] = &[
    ("EGX-2207", "files lose the fields that no definition knows, and an agent knows all of its own"),
    ("EGX-2206", "the findings of earlier layers say it first"),
    ("EGX-2212", "a moment until somebody outside has answered"),
    ("EGX-2219", "only `diff` reports it"),
    ("EGX-2223", "only in a tree of files; the integration tests of trees cover it"),
    ("EGX-2226", "only behind a Kubernetes Service; the integration tests of client addresses cover it"),
    ("EGX-2277", "a logout, which no request of a case makes; the integration tests of SecurityPolicy cover it"),
    ("EGX-2290", "only with `behavior: v1.10`; the integration tests of EnvoyProxy settings cover it"),
    ("EGX-2291", "advice about a field that works"),
    ("EGX-2292", "advice about a value that works"),
    ("EGX-4105", "only without an agent"),
    ("EGX-6106", "only without an agent"),
    ("EGX-6107", "only without an agent"),
    ("EGX-9104", "only without an agent"),
    ("EGX-9105", "only in a tree of files; the integration tests of trees cover it"),
    ("EGX-9106", "only in a tree of files; the integration tests of trees cover it"),
    ("EGX-3101", "no manifest is known that gives an invalid IR"),
    ("EGX-3102", "a moment between translation and publication"),
    ("EGX-3103", "no manifest is known that gives an IR without an Envoy form"),
    ("EGX-4101", "a proxy that isn't there"),
    ("EGX-4102", "no manifest is known that Envoy refuses"),
    ("EGX-4103", "a moment between sending and acknowledging"),
    ("EGX-4104", "a port that another program has"),
    ("EGX-6104", "an agent that doesn't lead, or may not write"),
    ("EGX-5101", "a moment between loading and serving"),
    ("EGX-5102", "a moment between loading and serving"),
    ("EGX-5104", "a proxy that lost what it acknowledged"),
    ("EGX-5106", "a rate limit service that doesn't run"),
    ("EGX-5107", "a rate limit service that isn't connected"),
    ("EGX-4106", "a proxy that has lost its agent"),
    ("EGX-4107", "only without an agent"),
    ("EGX-5121", "the cases in `verdicts` cover it"),
    ("EGX-5122", "the cases in `verdicts` cover it"),
    ("EGX-5123", "the cases in `verdicts` cover it"),
    ("EGX-5124", "the cases in `verdicts` cover it"),
    ("EGX-5125", "the cases in `verdicts` cover it"),
    ("EGX-5126", "the cases in `verdicts` cover it"),
    ("EGX-5127", "the cases in `verdicts` cover it"),
    ("EGX-5128", "the cases in `verdicts` cover it"),
    ("EGX-5130", "the cases in `verdicts` cover it"),
    ("EGX-5129", "only `trace --live` reports it"),
    ("EGX-6101", "proxies that don't start"),
    ("EGX-6108", "only in a cluster; the cluster test `rollout` covers it"),
    ("EGX-6102", "a load balancer that doesn't come"),
];

/// How many agents run at once.
const AGENTS: usize = 3;

/// The result of one case. Each `Err` describes a failure.
struct CaseResult<'a> {
    case: &'a MistakeCase,
    offline: Result<(), String>,
    /// None where there is no Envoy to try it with.
    live: Option<Result<(), String>>,
}

impl CaseResult<'_> {
    /// What is wrong.
    fn errors(&self) -> Vec<&String> {
        std::iter::once(&self.offline).chain(&self.live).filter_map(|result| result.as_ref().err()).collect()
    }
}

#[test]
fn every_mistake_gets_the_expected_finding_and_its_fix_works() {
    let wanted = std::env::var("MISTAKE").unwrap_or_default();
    let authority = TestCa::new();
    let cases: Vec<MistakeCase> =
        mistakes::all(&authority).into_iter().filter(|case| case.name.contains(&wanted)).collect();
    assert!(!cases.is_empty(), "no case is called {wanted:?}");
    // Most of the time is spent waiting, so several agents share the cases.
    let judged = |share: usize| {
        let mut live_agent = live::LiveAgent::start(&authority);
        let row = |case| {
            let offline = offline::check(case);
            // An agent reads its configuration once, so mistakes in that are made in files alone.
            let live = (offline.is_ok() && !case.is_in_configuration()).then(|| live_agent.check(case));
            CaseResult { case, offline, live }
        };
        cases.iter().skip(share).step_by(AGENTS).map(row).collect::<Vec<_>>()
    };
    let mut rows: Vec<CaseResult<'_>> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..AGENTS.min(cases.len())).map(|share| scope.spawn(move || judged(share))).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("no case panics")).collect()
    });
    rows.sort_by_key(|row| &row.case.name);
    print(&rows);
    let wrong: Vec<String> = rows
        .iter()
        .flat_map(|row| row.errors().into_iter().map(|fault| format!("{}: {fault}", row.case.name)))
        .collect();
    // The names come last, where the end of a long log shows them.
    let names: Vec<_> = rows.iter().filter(|row| !row.errors().is_empty()).map(|row| &row.case.name).collect();
    assert!(wrong.is_empty(), "{}\n\n{} of {} cases failed: {names:?}", wrong.join("\n\n"), names.len(), rows.len());
}

#[test]
fn every_finding_code_has_a_mistake_case_or_an_exemption() {
    let cases = mistakes::all(&TestCa::new());
    let has_one = |code: &str| cases.iter().any(|case| case.head.answer.code == code);
    for code in CATALOGUE.iter().map(FindingType::code) {
        let excused = WITHOUT_A_MISTAKE.iter().any(|(without, _)| *without == code);
        assert!(has_one(&code) || excused, "no case in tests/mistakes leads to {code}");
        assert!(!(has_one(&code) && excused), "{code} has a case: take it out of WITHOUT_A_MISTAKE");
    }
}

/// The table: one mistake a line.
fn print(rows: &[CaseResult<'_>]) {
    let mark = |result: &Result<(), String>| if result.is_ok() { "✓" } else { "✗" };
    println!("{:<11} {:<9} {:<7} {:<4} MISTAKE", "LAYER", "CODE", "OFFLINE", "LIVE");
    for CaseResult { case, offline, live } in rows {
        let live = live.as_ref().map_or("·", mark);
        let answer = &case.head.answer;
        println!(
            "{:<11} {:<9} {:<7} {:<4} {} ({})",
            answer.layer,
            answer.code,
            mark(offline),
            live,
            case.head.mistake,
            case.name
        );
    }
    let right = rows.iter().filter(|row| row.errors().is_empty()).count();
    println!("{} mistakes: {right} are answered right, and their fixes work", rows.len());
}
