//! Shadowed matches: another Route, or another rule of the same Route, takes precedence (Gateway API, "conflict
//! resolution": the older Route wins, then the first by name). A regular expression also shadows the path prefixes that
//! it matches.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::requests::RuleId;
use gateway_findings::catalogue;
use gateway_findings::problem::{Problem, ProblemLookup, Referent};
use gateway_findings::report::{ReportedObject, Severity};
use gateway_findings::words::list;
use gateway_ir::destination::RouteDestination;
use gateway_ir::listener::tcp::TcpRoute;
use gateway_ir::listener::udp::UdpRoute;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::overlap::{PrefixCoverage, path_prefix};
use gateway_ir::values::regular_expression::literal_prefix;
use gateway_translate::attachment::hostnames::closeness;
use gateway_translate::decision::{Layer4Route, ParentDecision, ParentOutcome, RouteFragment};
use gateway_translate::engine::assembly::{ListenerSummary, RouteId};
use gateway_translate::engine::overlaps::overlap_key;
use gateway_translate::engine::precedence::MatchOrder;
use gateway_translate::routes::rules::rule_of;

use crate::facts::ExplainContext;
use crate::facts::sources::ApproximateRoute;
use crate::indexes::host_routes::{RankedRoute, routes_by_host};

/// The most regular expressions with the same literal beginning that one path prefix is compared with.
const MAX_PATTERNS: usize = 32;

/// The rule or Route that takes precedence for a match.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Winner {
    /// An earlier rule of the same Route.
    Rule(usize),
    /// Another Route, by its kind and key.
    Route(String, ObjectKey),
    /// Another Route whose regular expression matches a path prefix.
    Pattern(String, ObjectKey, PrefixCoverage),
}

/// How many matches a Route has, and which of them are shadowed.
#[derive(Default)]
struct ShadowedMatches {
    total: usize,
    /// The shadowed rules or server names, by winner.
    by_winner: BTreeMap<Winner, BTreeSet<String>>,
    /// How many matches get no request at all.
    shadowed: usize,
}

impl ShadowedMatches {
    fn record(&mut self, winner: Winner, what: String) {
        if !matches!(winner, Winner::Pattern(_, _, PrefixCoverage::Partial)) {
            self.shadowed += 1;
        }
        self.by_winner.entry(winner).or_default().insert(what);
    }

    /// Records that the Route that sends to `destination` takes `what`.
    fn record_taken_by(&mut self, destination: Option<&RouteDestination>, what: &str) {
        if let Some(route) = destination.and_then(|destination| destination.metadata.as_ref()) {
            let winner = Winner::Route(route.kind.to_string(), ObjectKey::new(&route.namespace, &route.name));
            self.record(winner, what.to_owned());
        }
    }
}

/// A problem for each winner; an error if the Route is completely shadowed.
pub(crate) fn problems(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parents: &[&ParentDecision],
) -> Vec<Problem> {
    let matches = shadowed_matches(context, route, parents);
    let severity = if matches.shadowed == matches.total {
        Severity::Error
    } else {
        Severity::Warning
    };

    let mut problems = Vec::new();
    for (winner, shadowed) in &matches.by_winner {
        let subject = context.subject(route.kind.kind(), &route.key);
        let mut problem = Problem {
            severity,
            ..shadowed_problem(context, subject, route.kind.is_http(), winner, shadowed)
        };
        if !route.kind.is_http() {
            problem.fix.splice(
                ..0,
                parents
                    .iter()
                    .filter_map(|parent| move_to_free_listener(context, parent))
                    .map(Into::into),
            );
        }
        if let Winner::Route(kind, key) | Winner::Pattern(kind, key, _) = winner {
            problem.refers_to = Some(Referent::new(kind, key));
            problem.is_referent_hidden = !context.may_name_object(&context.subject(kind, key));
            problem
                .lookups
                .extend(ObjectKind::named(kind).map(|kind| ProblemLookup::Matches(kind, key.clone())));
        }
        if has_known_matches(context, route.kind.kind(), &route.key) {
            problems.push(problem);
        }
    }
    problems
}

fn approximation<'c>(context: &'c ExplainContext<'_>, kind: &str, key: &ObjectKey) -> Option<&'c ApproximateRoute> {
    let approximate = &context.sources.unknowns.approximate;
    approximate.get(&(kind.to_owned(), key.clone()))
}

/// Whether the Route's matches are known. Those of an approximate Route may not be.
fn has_known_matches(context: &ExplainContext<'_>, kind: &str, key: &ObjectKey) -> bool {
    approximation(context, kind, key).is_none_or(|route| route.has_known_matches)
}

/// The advice to point `parent` at a listener without a Route, if its Gateway has some with the same protocol.
fn move_to_free_listener(context: &ExplainContext<'_>, parent: &ParentDecision) -> Option<String> {
    let ParentOutcome::Ours {
        parent: target,
        gateway,
        ..
    } = &parent.outcome
    else {
        return None;
    };
    let gateway = context.gateway(gateway)?;
    let used = context.listener(gateway, &parent.layer4_routes().next()?.0.ir_name)?;
    let mut free = Vec::new();
    for listener in context.listeners_of(gateway, target) {
        let summary = context.outcome.translation.listeners.get(&listener.ir_name);
        if listener.listener.protocol == used.listener.protocol && summary.is_none_or(|summary| summary.attached == 0) {
            free.push(format!("{} ({})", listener.listener.name, listener.listener.port));
        }
    }
    let path = format!("spec.parentRefs[{}].sectionName", parent.index);
    (!free.is_empty()).then(|| format!("name a listener that has no Route in `{path}`: {}", list(free, "or")))
}

/// Examines the matches of `route` at each listener of `parents`.
fn shadowed_matches(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parents: &[&ParentDecision],
) -> ShadowedMatches {
    let mut matches = ShadowedMatches::default();
    for parent in parents {
        let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else {
            continue;
        };
        for (listener, _, routes) in parent.attachments() {
            record_http(context, route, ir_key, &listener.ir_name, routes, &mut matches);
        }
        for (listener, layer4_route) in parent.layer4_routes() {
            record_layer4(context, ir_key, &listener.ir_name, layer4_route, &mut matches);
        }
    }
    matches
}

/// Whether other Routes take all that `route` would get at `listener`. Envoy then has nothing of it there.
pub(crate) fn is_displaced(context: &ExplainContext<'_>, ir_key: &str, listener: &str, route: &Layer4Route) -> bool {
    let mut matches = ShadowedMatches::default();
    record_layer4(context, ir_key, listener, route, &mut matches);
    matches.shadowed > 0 && matches.shadowed == matches.total
}

fn record_layer4(
    context: &ExplainContext<'_>,
    ir_key: &str,
    listener: &str,
    route: &Layer4Route,
    matches: &mut ShadowedMatches,
) {
    match route {
        Layer4Route::Udp(udp_route) => record_udp(context, ir_key, listener, udp_route, matches),
        Layer4Route::Tcp(tcp_route) => record_tcp(context, ir_key, listener, tcp_route, matches),
    }
}

/// The problem for the rules or server names of the Route `subject` that are `shadowed` by one `winner`.
fn shadowed_problem(
    context: &ExplainContext<'_>,
    subject: ReportedObject,
    is_http: bool,
    winner: &Winner,
    shadowed: &BTreeSet<String>,
) -> Problem {
    let first = shadowed.first().cloned().unwrap_or_default();
    let shadowed = list(shadowed, "and");
    match winner {
        Winner::Rule(rule) => {
            let cause = format!("spec.rules[{rule}] has the same match, and takes precedence over {shadowed}");
            // Removing the rule ends the finding and changes no request, so no trial could prove that edit.
            let fix =
                format!("give spec.rules[{rule}] or {first} a match of its own, or remove the one that isn't needed");
            catalogue::SHADOWED.problem(subject, cause).at(first).fix(fix)
        }
        Winner::Pattern(kind, key, coverage) => {
            let other = context.route_name(&context.subject(kind, key));
            let requests = match coverage {
                PrefixCoverage::Partial => "some of the requests",
                PrefixCoverage::Complete => "every request",
            };
            let cause = format!(
                "{other} has a regular expression, which takes precedence over a path prefix: it gets {requests} for \
                 {shadowed}"
            );
            let fix = format!("narrow the regular expression of {other}, or give the two Routes different hostnames");
            catalogue::SHADOWED.problem(subject, cause).at(first).fix(fix)
        }
        Winner::Route(kind, key) if is_http => {
            let other = context.route_name(&context.subject(kind, key));
            let cause =
                format!("{other} has the same match and takes precedence: it gets every request for {shadowed}");
            catalogue::SHADOWED
                .problem(subject, cause)
                .at(first)
                .fix(catalogue::SHADOWED.fix)
        }
        Winner::Route(kind, key) => {
            let other = context.route_name(&context.subject(kind, key));
            let cause = format!("{other} already uses {shadowed}, which can serve only one Route");
            let fix = format!("give {subject} its own listener, or remove {other}");
            catalogue::SHADOWED
                .problem(subject, cause)
                .at("spec.parentRefs")
                .fix(fix)
        }
    }
}

/// Records the shadowed HTTP routes on one listener.
fn record_http(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    ir_key: &str,
    listener: &str,
    ir_routes: &[Arc<HttpRoute>],
    matches: &mut ShadowedMatches,
) {
    let Some(summary) = context.outcome.translation.listeners.get(listener) else {
        return;
    };
    let id = RouteId {
        kind: route.kind,
        key: route.key.clone(),
    };

    let mut first_rule_by_match = BTreeMap::new();
    for ir_route in ir_routes {
        matches.total += 1;
        let Some(rule) = rule_of(&ir_route.name) else { continue };
        let first_rule = *first_rule_by_match.entry(overlap_key(ir_route)).or_insert(rule);

        let winner = match preceding_route(context, listener, summary, &id, ir_route) {
            Some(other) => Some(Winner::Route(other.kind.kind().to_owned(), other.key)),
            None if first_rule < rule => Some(Winner::Rule(first_rule)),
            None => preceding_pattern(context, ir_key, listener, &id, ir_route),
        };
        if let Some(winner) = winner {
            matches.record(winner, format!("spec.rules[{rule}]"));
        }
    }
}

/// The other Route at `listener` whose regular expression takes the path prefix of `ir_route`, which belongs to `route`.
/// Within one namespace, it is likely intended to take only a part.
fn preceding_pattern(
    context: &ExplainContext<'_>,
    ir_key: &str,
    listener: &str,
    route: &RouteId,
    ir_route: &HttpRoute,
) -> Option<Winner> {
    let prefix = path_prefix(ir_route)?;
    let ir_listener = context.http_listener(ir_key, listener)?;
    let by_host = context.indexes.pattern_routes.get(listener, || {
        routes_by_host(ir_listener, |other| {
            let expression = other.path_match.as_ref()?.safe_regex.as_ref()?;
            Some(literal_prefix(expression.as_str()).to_owned())
        })
    });
    let patterns = by_host.get(&ir_route.hostname)?;
    let own_rank = context.route_rank(ir_listener, ir_route)?;

    // An expression that begins with anything else matches at most certain paths below the prefix.
    let below = format!("{}/", prefix.trim_end_matches('/'));
    let beginnings = (0..=below.len()).filter_map(|length| below.get(..length));
    let mut candidates: Vec<&RankedRoute> = beginnings
        .flat_map(|beginning| patterns.patterns(beginning).iter().take(MAX_PATTERNS))
        .collect();
    candidates.retain(|candidate| candidate.rank < own_rank);
    candidates.sort_by_key(|candidate| candidate.rank);

    let expressions = &context.traces.expressions;
    expressions.begin_request();
    let mut partial = None;
    for candidate in candidates {
        let Some((other, _)) = RuleId::parse(&candidate.route.name) else {
            continue;
        };
        if other == *route || !has_known_matches(context, other.kind.kind(), &other.key) {
            continue;
        }
        let winner = |coverage| Winner::Pattern(other.kind.kind().to_owned(), other.key.clone(), coverage);
        match PrefixCoverage::of(&candidate.route, ir_route, expressions) {
            Some(PrefixCoverage::Complete) => return Some(winner(PrefixCoverage::Complete)),
            Some(PrefixCoverage::Partial) if partial.is_none() && other.key.namespace != route.key.namespace => {
                partial = Some(winner(PrefixCoverage::Partial));
            }
            Some(PrefixCoverage::Partial) | None => {}
        }
    }
    partial
}

/// The first Route with the match `ir_route` at `listener`, if it comes before `route`.
fn preceding_route(
    context: &ExplainContext<'_>,
    listener: &str,
    summary: &ListenerSummary,
    route: &RouteId,
    ir_route: &HttpRoute,
) -> Option<RouteId> {
    summary.conflicts(route, ir_route).next()?;
    // The same order as in assembly.
    let rank = |id: &RouteId| {
        let fragment = context.outcome.translation.routes.get(id)?;
        let closeness = closeness(&fragment.ranked_hostnames, &ir_route.hostname);
        let name_rank = MatchOrder::of(&context.outcome.resources).name_rank(&fragment.key);
        Some((closeness, fragment.kind, fragment.created, name_rank, &fragment.key))
    };
    let first = context
        .indexes
        .first_overlapping_route
        .get(&(listener.to_owned(), overlap_key(ir_route)), || {
            let with_match = summary.conflicts(route, ir_route).chain([route]);
            let known = with_match.filter(|id| has_known_matches(context, id.kind.kind(), &id.key));
            known.min_by_key(|id| rank(id)).cloned()
        });
    Option::clone(&first).filter(|first| rank(first) < rank(route))
}

/// Records whether the UDP `listener` serves another route than `route`.
fn record_udp(
    context: &ExplainContext<'_>,
    ir_key: &str,
    listener: &str,
    route: &UdpRoute,
    matches: &mut ShadowedMatches,
) {
    matches.total += 1;
    if let Some(ir_listener) = context.udp_listener(ir_key, listener)
        && let Some(served) = &ir_listener.route
        && served.name != route.name
    {
        matches.record_taken_by(served.destination.as_deref(), "the listener");
    }
}

/// Records the server names of a TLS or TCP `route` for which `listener` serves another route.
fn record_tcp(
    context: &ExplainContext<'_>,
    ir_key: &str,
    listener: &str,
    route: &TcpRoute,
    matches: &mut ShadowedMatches,
) {
    let ir_listener = context.tcp_listener(ir_key, listener);
    let served: &[TcpRoute] = ir_listener.map_or(&[], |ir_listener| &ir_listener.routes);

    let Some(names) = server_names(route) else {
        // Without server names, one route takes the whole listener.
        matches.total += 1;
        if let Some(first) = served.first()
            && first.name != route.name
        {
            matches.record_taken_by(first.destination.as_deref(), "the listener");
        }
        return;
    };
    let first_by_name = context.indexes.first_tcp_routes.get(listener, || {
        let mut first_by_name: BTreeMap<String, usize> = BTreeMap::new();
        for (position, other) in served.iter().enumerate() {
            for name in server_names(other).unwrap_or_default() {
                first_by_name.entry(name.clone()).or_insert(position);
            }
        }
        first_by_name
    });
    for name in names {
        matches.total += 1;
        let first = first_by_name.get(name).and_then(|position| served.get(*position));
        if let Some(first) = first
            && first.name != route.name
        {
            matches.record_taken_by(first.destination.as_deref(), name);
        }
    }
}

/// The server names (SNI) that select `route`; `None` if it isn't selected by name.
fn server_names(route: &TcpRoute) -> Option<&[String]> {
    let inspector = route.tls.as_ref()?.inspector.as_ref()?;
    Some(&inspector.snis)
}
