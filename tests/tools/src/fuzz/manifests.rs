//! Broken manifests for everything that reads them. None may leave more behind than one that starts from nothing.

use std::sync::Arc;

use gateway_shared::api::kubernetes::metadata::Object as _;
use gateway_shared::pipeline::{self, Outcome};
use gateway_shared::reports::explain;
use gateway_shared::reports::facts::Facts;
use gateway_shared::reports::facts::sources::Sources;
use gateway_shared::reports::filter::Filter;
use gateway_shared::reports::question::{Kind, Question};
use gateway_shared::reports::status::status;
use gateway_shared::trace::request::Request;
use gateway_shared::trace::trace;
use gateway_shared::xds::table::{Change, ResourceType};
use gateway_tests::cases::Case;
use gateway_tests::cases::mutants::mutant;
use gateway_tests::dice::Dice;
use gateway_tests::invariants;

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
pub(super) fn broken(case: &Case, cases: &[Case], dice: &mut Dice) -> String {
    let mut text = case.manifests.clone();
    if dice.below(3) == 0
        && let Some(other) = dice.pick(cases)
    {
        text = format!("{text}\n---\n{}", other.manifests);
    }
    for _ in 0..dice.below(CHANGES) {
        if let Some(mutant) = mutant(&text, dice) {
            text = mutant.manifests;
        }
    }
    if dice.below(4) == 0 {
        for _ in 0..=dice.below(3) {
            damage(&mut text, dice);
        }
    }
    text
}

/// Takes a piece out of a text, or puts one in.
fn damage(text: &mut String, dice: &mut Dice) {
    let place = |dice: &mut Dice| text.floor_char_boundary(dice.below(text.len()));
    let (from, to) = (place(dice), place(dice));
    match dice.below(3) {
        0 => text.insert_str(from, dice.pick(GARBAGE).copied().unwrap_or_default()),
        1 => text.replace_range(from..to.clamp(from, text.floor_char_boundary(from + 40)), ""),
        _ => text.truncate(from.max(to)),
    }
}

/// Does with manifests all that anybody does; says what is wrong with the result.
pub(super) fn read(case: &Case, text: &str) -> Option<String> {
    let outcome = case.applied(text);
    let _statuses = case.statuses(&outcome);
    ask(&outcome);
    let tables = outcome.snapshots.iter().filter(|(_, snapshot)| snapshot.held_back.is_none());
    let mut broken = tables.flat_map(|(_, snapshot)| invariants::broken(&snapshot.table));
    if let Some(broken) = broken.next() {
        return Some(broken);
    }
    // What was there before leaves no trace.
    let mut cache = pipeline::Cache::default();
    case.after(&case.manifests, &mut cache);
    let after = case.after(text, &mut cache);
    let mut fresh = outcome.snapshots.iter().filter(|(_, fresh)| fresh.held_back.is_none());
    fresh.find_map(|(key, fresh)| {
        let nothing = Arc::default();
        let kept = after.snapshots.get(key).map_or(&nothing, |kept| &kept.table);
        let differing = ResourceType::ALL.iter().flat_map(|kind| fresh.table.of(*kind).changes(kept.of(*kind)));
        let names: Vec<&str> = differing.map(|it| name(&it)).collect();
        (!names.is_empty()).then(|| format!("{key} is served another {} after the case itself", names.join(", ")))
    })
}

fn name<'t>(change: &Change<'t>) -> &'t str {
    match *change {
        Change::Updated(resource) => &resource.name,
        Change::Removed(name) => name,
    }
}

/// Asks about every object, and where a request goes.
fn ask(outcome: &Outcome) {
    let sources = Sources::default();
    let facts = Facts::new(outcome, &sources, None);
    let _rows = status(&facts, &Filter::default());
    for kind in Kind::all() {
        for key in outcome.resources.keys(kind.kind()) {
            let _report = explain(&Question { kind, key, all: true }, &facts);
        }
    }
    for route in outcome.resources.http_routes().iter().take(4) {
        let host = route.spec.hostnames.first().map_or("example.com", String::as_str).replace('*', "a");
        for gateway in outcome.resources.gateways().iter().take(2) {
            let ports = gateway.spec.listeners.iter().take(2).map(|listener| listener.port);
            for port in ports {
                if let Ok(request) = Request::parse("GET", &format!("http://{host}:{port}/a/b?c=d"), &[], None) {
                    let _answer = trace(&facts, &request, Some(&gateway.key()));
                }
            }
        }
    }
}
