//! Shadowed matches: another Route, or another rule of the same Route, takes precedence (Gateway API, "conflict
//! resolution": the older Route wins, then the first by name).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_ir::destination::RouteDestination;
use gateway_ir::listener::tcp::TcpRoute;
use gateway_ir::route::http::HttpRoute;
use gateway_translate::attachment::hostnames::closeness;
use gateway_translate::decision::{Layer4Route, ParentDecision, ParentOutcome, RouteFragment};
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::engine::overlaps::overlap_key;
use gateway_translate::routes::rules::rule_of;

use crate::reports::facts::ExplainContext;
use crate::reports::findings as catalogue;
use crate::reports::fix::Fix;
use crate::reports::report::{Finding, Severity};
use crate::reports::words::list;

/// The rule or Route that takes precedence for a match.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Winner {
    /// An earlier rule of the same Route.
    Rule(usize),
    /// Another Route.
    Route(String),
}

/// How many matches a Route has, and which of them are shadowed.
#[derive(Default)]
struct ShadowedMatches {
    total: usize,
    /// The shadowed rules or server names, by winner.
    by_winner: BTreeMap<Winner, BTreeSet<String>>,
    shadowed: usize,
}

impl ShadowedMatches {
    fn record(&mut self, winner: Winner, what: String) {
        self.by_winner.entry(winner).or_default().insert(what);
        self.shadowed += 1;
    }
}

/// A finding for each winner; an error if the Route is completely shadowed.
pub(in crate::reports) fn findings(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parents: &[&ParentDecision],
) -> Vec<Finding> {
    let mut matches = ShadowedMatches::default();
    for parent in parents {
        for (decision, _, routes) in parent.attachments() {
            of_http(context, route, &decision.ir_name, routes, &mut matches);
        }
        let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else {
            continue;
        };
        for (decision, piece) in parent.layer4_routes() {
            below_http(context, ir_key, &decision.ir_name, piece, &mut matches);
        }
    }
    if matches.by_winner.is_empty() {
        return Vec::new();
    }
    let subject = context.subject(route.kind.kind(), &route.key);
    let severity = if matches.shadowed == matches.total {
        Severity::Error
    } else {
        Severity::Warning
    };
    let finding = |(winner, what): (&Winner, &BTreeSet<String>)| {
        let first = what.first().cloned().unwrap_or_default();
        let matched = list(what, "and");
        let finding = match winner {
            Winner::Rule(rule) => {
                let cause = format!("spec.rules[{rule}] has the same match, and takes precedence over {matched}");
                let twice = Fix::remove(&subject, &first).with("if it isn't needed");
                catalogue::SHADOWED.found(subject.clone(), cause).at(first).fix(twice)
            }
            Winner::Route(other) if route.kind.is_http() => {
                let cause =
                    format!("{other} has the same match and takes precedence: it gets every request for {matched}");
                catalogue::SHADOWED
                    .found(subject.clone(), cause)
                    .at(first)
                    .fix(catalogue::SHADOWED.fix)
            }
            Winner::Route(other) => {
                let cause = format!("{other} already uses {matched}, which can serve only one Route");
                let finding = catalogue::SHADOWED.found(subject.clone(), cause).at("spec.parentRefs");
                finding.fix(format!("give {subject} its own listener, or remove {other}"))
            }
        };
        Finding { severity, ..finding }
    };
    matches.by_winner.iter().map(finding).collect()
}

/// Records the shadowed HTTP routes on one listener.
fn of_http(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    listener: &str,
    generated: &[Arc<HttpRoute>],
    matches: &mut ShadowedMatches,
) {
    let translation = &context.outcome.translation;
    let own = RouteId {
        kind: route.kind,
        key: route.key.clone(),
    };
    let Some(summary) = translation.listeners.get(listener) else {
        return;
    };
    let mut seen = BTreeMap::new();
    for piece in generated {
        // The same order as in assembly.
        let rank = |id: &RouteId| {
            let route = translation.routes.get(id)?;
            Some((
                closeness(&route.ranked_hostnames, &piece.hostname),
                route.kind,
                route.created,
                route.key.clone(),
            ))
        };
        matches.total += 1;
        let Some(rule) = rule_of(&piece.name) else { continue };
        let before = *seen.entry(overlap_key(piece)).or_insert(rule);
        let others = summary.conflicts(&own, piece).filter(|other| rank(other) < rank(&own));
        let winner = match others.min_by_key(|other| rank(other)) {
            Some(other) => Winner::Route(format!("{} {}", other.kind.kind(), other.key)),
            None if before < rule => Winner::Rule(before),
            None => continue,
        };
        matches.record(winner, format!("spec.rules[{rule}]"));
    }
}

/// Records what is shadowed of a TLS, TCP or UDP route on one listener.
fn below_http(
    context: &ExplainContext<'_>,
    ir_key: &str,
    listener: &str,
    piece: &Layer4Route,
    matches: &mut ShadowedMatches,
) {
    let Some(ir) = context.outcome.translation.xds.get(ir_key) else {
        return;
    };
    let owner = |destination: Option<&Arc<RouteDestination>>| {
        let metadata = destination?.metadata.as_ref()?;
        Some(Winner::Route(format!(
            "{} {}/{}",
            metadata.kind, metadata.namespace, metadata.name
        )))
    };
    match piece {
        Layer4Route::Udp(own) => {
            matches.total += 1;
            let served = ir
                .udp
                .iter()
                .find(|it| it.core.name == listener)
                .and_then(|it| it.route.as_ref());
            if let Some(other) = served.filter(|served| served.name != own.name) {
                owner(other.destination.as_ref())
                    .into_iter()
                    .for_each(|it| matches.record(it, "the listener".to_owned()));
            }
        }
        Layer4Route::Tcp(own) => {
            let served = ir
                .tcp
                .iter()
                .find(|it| it.core.name == listener)
                .map(|it| it.routes.as_slice());
            let served = served.unwrap_or_default();
            let names = |route: &TcpRoute| {
                let inspector = route.tls.as_ref().and_then(|tls| tls.inspector.as_ref());
                inspector.map(|inspector| inspector.snis.clone())
            };
            // Without SNI names, one route takes the whole listener.
            for name in names(own).map_or_else(|| vec![None], |names| names.into_iter().map(Some).collect()) {
                matches.total += 1;
                let has = |route: &&TcpRoute| {
                    name.as_ref()
                        .is_none_or(|name| names(route).unwrap_or_default().contains(name))
                };
                if let Some(other) = served.iter().find(has).filter(|served| served.name != own.name) {
                    let what = name.clone().unwrap_or_else(|| "the listener".to_owned());
                    owner(other.destination.as_ref())
                        .into_iter()
                        .for_each(|it| matches.record(it, what.clone()));
                }
            }
        }
    }
}
