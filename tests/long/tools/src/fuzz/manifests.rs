//! Mutated manifests for everything that reads them. An incremental translation must equal one from an empty cache.

use std::sync::Arc;

use gateway_api::kubernetes::metadata::Object as _;
use gateway_findings::query::{ExplainKind, ExplainQuery};
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_reports::explain;
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::Sources;
use gateway_reports::filter::Filter;
use gateway_reports::status::status;
use gateway_tests::cases::TranslationCase;
use gateway_tests::cases::mutants::mutant;
use gateway_tests::invariants;
use gateway_tests::rng::SeededRng;
use gateway_trace::request::Request;
use gateway_trace::trace;
use gateway_xds::table::{ResourceType, XdsResourceChange};

/// The most changes to one case.
const CHANGES: usize = 6;
/// What is put into the text as it is, where it may break the syntax.
const GARBAGE: &[&str] = &[
    "\0",
    "\u{feff}",
    "\t",
    "- ",
    ": ",
    "{",
    "}}",
    "[",
    "'",
    "\"",
    "|\n",
    "&a ",
    "*a",
    "<<: *a\n",
    "---\n",
    "!!binary ",
    "\u{202e}",
    "%",
];

/// A case with some of its values replaced, maybe objects of another one beside them, and maybe its text damaged.
pub(super) fn mutate(case: &TranslationCase, cases: &[TranslationCase], rng: &mut SeededRng) -> String {
    let mut text = case.manifests.clone();
    if rng.below(3) == 0
        && let Some(other) = rng.pick(cases)
    {
        text = format!("{text}\n---\n{}", other.manifests);
    }
    for _ in 0..rng.below(CHANGES) {
        if let Some(mutant) = mutant(&text, rng) {
            text = mutant.manifests;
        }
    }
    if rng.below(4) == 0 {
        for _ in 0..=rng.below(3) {
            damage(&mut text, rng);
        }
    }
    text
}

/// Takes a piece out of a text, or puts one in.
fn damage(text: &mut String, rng: &mut SeededRng) {
    let place = |rng: &mut SeededRng| text.floor_char_boundary(rng.below(text.len()));
    let from = place(rng);
    let to = place(rng);
    match rng.below(3) {
        0 => text.insert_str(from, rng.pick(GARBAGE).copied().unwrap_or_default()),
        1 => text.replace_range(from..to.clamp(from, text.floor_char_boundary(from + 40)), ""),
        _ => text.truncate(from.max(to)),
    }
}

/// Translates, explains and traces the manifests. Returns the first problem.
pub(super) fn check(case: &TranslationCase, text: &str) -> Option<String> {
    let outcome = case.applied(text);
    let _statuses = case.statuses(&outcome);
    run_queries(&outcome);
    let tables = outcome
        .snapshots
        .iter()
        .filter(|(_, snapshot)| snapshot.held_back.is_none());
    let mut broken = tables.flat_map(|(_, snapshot)| invariants::violations(&snapshot.table));
    if let Some(broken) = broken.next() {
        return Some(broken);
    }
    // What was there before leaves no trace.
    let mut cache = pipeline::Cache::default();
    case.applied_with_cache(&case.manifests, &mut cache);
    let after = case.applied_with_cache(text, &mut cache);
    let mut fresh = outcome.snapshots.iter().filter(|(_, fresh)| fresh.held_back.is_none());
    fresh.find_map(|(key, fresh)| {
        let nothing = Arc::default();
        let kept = after.snapshots.get(key).map_or(&nothing, |kept| &kept.table);
        let differing = ResourceType::ALL
            .iter()
            .flat_map(|kind| fresh.table.of(*kind).changes(kept.of(*kind)));
        let names: Vec<&str> = differing.map(|change| name(&change)).collect();
        (!names.is_empty()).then(|| format!("{key} is served another {} after the case itself", names.join(", ")))
    })
}

fn name<'t>(change: &XdsResourceChange<'t>) -> &'t str {
    match *change {
        XdsResourceChange::Updated(resource) => &resource.name,
        XdsResourceChange::Removed(name) => name,
    }
}

/// Explains every object, and traces some requests.
fn run_queries(outcome: &PipelineOutput) {
    let sources = Sources::default();
    let context = ExplainContext::new(outcome, &sources, None);
    let _rows = status(&context, &Filter::default());
    for kind in ExplainKind::all() {
        for key in outcome.resources.keys(kind.kind()) {
            let _report = explain(&ExplainQuery { kind, key, all: true }, &context);
        }
    }
    for route in outcome.resources.http_routes().iter().take(4) {
        let host = route
            .spec
            .hostnames
            .first()
            .map_or("example.com", String::as_str)
            .replace('*', "a");
        for gateway in outcome.resources.gateways().iter().take(2) {
            let ports = gateway.spec.listeners.iter().take(2).map(|listener| listener.port);
            for port in ports {
                if let Ok(request) = Request::parse("GET", &format!("http://{host}:{port}/a/b?c=d"), &[], None) {
                    let _answer = trace(&context, &request, Some(&gateway.key()));
                }
            }
        }
    }
}
