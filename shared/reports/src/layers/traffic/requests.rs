//! The part of layer 5 that recent traffic decides: which counts and problems concern an object.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_evidence::cause::CauseEffect;
use gateway_evidence::counters::CounterPeriod;
use gateway_evidence::health::{NOTABLE_PERCENT, is_at_least_percent};
use gateway_evidence::history::{HISTORY_SECONDS, Interval, TrafficHistory, add_intervals};
use gateway_evidence::questions::{Series, describe_rate};
use gateway_evidence::requests::{RuleId, RuleRequests};
use gateway_findings::catalogue;
use gateway_findings::distribution::Distribution;
use gateway_findings::problem::Problem;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::{ReportedObject, Severity};
use gateway_findings::shell::ShellCommand;
use gateway_findings::words::{age, count, list};
use gateway_translate::decision::{ParentDecision, RouteKind};
use gateway_translate::engine::assembly::RouteId;

use crate::facts::ExplainContext;
use crate::facts::provenance::{GeneratedResources, Provenance};
use crate::facts::traffic::{ListenerTraffic, RuleProblem};
use crate::traffic::history::rules_of;
use crate::traffic::layer4::{tcp, udp};
use crate::traffic::problems::{has_unknown_health, requests_of, rule_problems};
use crate::traffic::rule::ServedRule;
use crate::traffic::{listeners, stages};

/// The ID of the Route that `subject` is; `None` for an object of another kind.
fn route_id(subject: &ReportedObject) -> Option<RouteId> {
    Some(RouteId {
        kind: ExplainKind::parse(&subject.kind)?.route()?,
        key: subject.object_key(),
    })
}

/// Whether `subject` is a Gateway or a ListenerSet.
fn has_listeners(subject: &ReportedObject) -> bool {
    matches!(subject.kind.as_str(), "Gateway" | "ListenerSet")
}

/// Whether `generated`, which may be those of one rule or one backend of a Route, include the rule with this index.
/// Resources that aren't named after a rule may belong to any.
fn includes_rule(generated: &GeneratedResources, index: usize) -> bool {
    if let Some(rule) = generated.rule {
        return rule == index;
    }
    let names = if generated.routes.is_empty() {
        &generated.clusters
    } else {
        &generated.routes
    };
    let mut rules = names
        .iter()
        .filter_map(|name| RuleId::parse(name))
        .map(|(_, rule)| rule)
        .peekable();
    rules.peek().is_none() || rules.any(|rule| rule == index)
}

/// The traffic of the listeners that `subject` has or, for a Route that nothing reaches, is attached to.
fn listener_traffic<'f>(
    context: &'f ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Vec<&'f ListenerTraffic> {
    let mut relevant: Vec<&ListenerTraffic> = listeners::all_traffic(context)
        .iter()
        .filter(|traffic| is_on_generated_port(traffic, provenance))
        .collect();

    if let Some(route) = route_id(subject) {
        let attached = attached_listeners(context, &route);
        relevant.retain(|traffic| {
            let is_attached = traffic.listeners.iter().any(|name| attached.contains(&name));
            is_attached && !traffic.reaches_routes && is_idle(context, &traffic.ir_key, &route)
        });
    } else if has_listeners(subject) {
        // Merged Gateways share their proxies.
        relevant.retain(|traffic| traffic.parents.iter().any(|parent| parent.is_same_object(subject)));
    }
    relevant
}

/// Whether `traffic` arrives at one of the Envoy listeners in `provenance`.
fn is_on_generated_port(traffic: &ListenerTraffic, provenance: &Provenance) -> bool {
    let Some(generated) = provenance.get(&traffic.ir_key) else {
        return false;
    };
    traffic
        .envoy_names
        .iter()
        .any(|name| generated.listeners.contains(name))
}

/// The IR names of the listeners that `route` is attached to.
fn attached_listeners<'f>(context: &ExplainContext<'f>, route: &RouteId) -> Vec<&'f Arc<str>> {
    let Some(route) = context.outcome.translation.routes.get(route) else {
        return Vec::new();
    };
    let attachments = route.parents.iter().flat_map(ParentDecision::attachments);
    attachments.map(|(listener, _, _)| &listener.ir_name).collect()
}

/// Whether no rule of `route` has recent requests in the fleet.
fn is_idle(context: &ExplainContext<'_>, ir_key: &Arc<str>, route: &RouteId) -> bool {
    requests_of(context, ir_key, route).all(|(_, requests)| requests.total() == 0)
}

/// The problems about the traffic of `subject`. `is_parent` means that it is a Gateway, GatewayClass or ListenerSet.
pub(super) fn problems(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
    is_parent: bool,
) -> Vec<Problem> {
    let listener_problems = listener_traffic(context, subject, provenance)
        .into_iter()
        .flat_map(|traffic| traffic.problems.iter().cloned());

    let mut problems = Vec::new();
    if let Some(route) = route_id(subject) {
        problems.extend(route_problems(context, &route, provenance));
        problems.extend(listener_problems);
    } else if is_parent {
        problems.extend(listener_problems);
        problems.extend(failing_routes_problem(context, subject, provenance));
    } else {
        // A policy or a backend gets the problems that blame it.
        problems.extend(problems_that_blame(context, subject, provenance));
        problems.extend(listener_problems.filter(|problem| problem.object.is_same_object(subject)));
        // Many Routes may fail for one reason.
        problems.sort_by(|a, b| (a.code.number, &a.path, a.severity).cmp(&(b.code.number, &b.path, b.severity)));
        problems.dedup_by(|a, b| a.code == b.code && a.path == b.path);
    }
    problems
}

/// The problems about the traffic of those rules of `route` that `provenance` includes.
fn route_problems(context: &ExplainContext<'_>, route: &RouteId, provenance: &Provenance) -> Vec<Problem> {
    let Some(candidates) = rule_problems(context).get(route) else {
        return Vec::new();
    };
    let mut problems = Vec::new();
    for RuleProblem {
        ir_key, rule, problem, ..
    } in candidates
    {
        if provenance
            .get(ir_key)
            .is_some_and(|generated| includes_rule(generated, *rule))
        {
            problems.push(problem.clone());
        }
    }
    problems
}

/// The problem that names the Routes of `parent` whose traffic has a problem.
fn failing_routes_problem(
    context: &ExplainContext<'_>,
    parent: &ReportedObject,
    provenance: &Provenance,
) -> Option<Problem> {
    let mut failing: Vec<(&RouteId, &Problem)> = Vec::new();
    for (route, problems) in rule_problems(context) {
        let in_fleet = problems.iter().filter(|found| provenance.contains_key(&found.ir_key));
        let worst = in_fleet
            .map(|found| &found.problem)
            .min_by_key(|problem| problem.severity);
        if let Some(worst) = worst
            && worst.severity != Severity::Info
            && is_route_of(context, route, parent)
        {
            failing.push((route, worst));
        }
    }
    if failing.is_empty() {
        return None;
    }
    failing.sort_by_key(|(_, worst)| worst.severity);

    let mut cause = format!("the traffic of {} has a problem", count(failing.len(), "Route"));
    failing.retain(|(route, _)| context.may_name(route.kind.object_kind(), &route.key));
    let routes: Vec<ReportedObject> = failing
        .iter()
        .map(|(route, _)| context.subject(route.kind.kind(), &route.key))
        .collect();
    let Some(first) = routes.first() else {
        return Some(
            catalogue::ROUTES_FAIL
                .problem(parent.clone(), cause)
                .fix(catalogue::ROUTES_FAIL.fix),
        );
    };
    cause = format!("{cause}: {}", list(routes.iter().map(ReportedObject::to_string), "and"));
    let command = ShellCommand::explain(&first.kind, &first.namespace, &first.name);
    let problem = catalogue::ROUTES_FAIL.problem(parent.clone(), cause);
    Some(problem.fix(format!("run `{command}`")).fix(catalogue::ROUTES_FAIL.fix))
}

/// Whether the traffic of `route` concerns `parent`, whose proxies serve it. Merged Gateways share their proxies.
fn is_route_of(context: &ExplainContext<'_>, route: &RouteId, parent: &ReportedObject) -> bool {
    parent.kind != "Gateway" || names_gateway(context, route, parent)
}

/// Whether one of the parents of `route` is `gateway`, or a ListenerSet of it.
fn names_gateway(context: &ExplainContext<'_>, route: &RouteId, gateway: &ReportedObject) -> bool {
    let key = gateway.object_key();
    let route = context.outcome.translation.routes.get(route);
    route.is_some_and(|route| route.gateways().any(|parent| *parent == key))
}

/// The problems of all Routes in the fleets of `provenance` that are on `subject`, or have it as their backend.
fn problems_that_blame(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    for RuleProblem {
        ir_key,
        backend,
        problem,
        ..
    } in rule_problems(context).values().flatten()
    {
        let is_its_backend = backend.as_ref().is_some_and(|backend| backend.is_same_object(subject));
        if provenance.contains_key(ir_key) && (is_its_backend || problem.object.is_same_object(subject)) {
            problems.push(problem.clone());
        }
    }
    problems
}

/// Where the recent traffic of a Route, or of the listeners of a Gateway or ListenerSet, stopped.
pub(super) fn distributions(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Vec<Distribution> {
    let Some(route) = route_id(subject) else {
        return if has_listeners(subject) {
            listener_distributions(context, subject, provenance)
        } else {
            Vec::new()
        };
    };
    if route.kind == RouteKind::Udp {
        return datagram_distributions(context, &route, provenance);
    }

    let mut merged = RuleRequests::default();
    for ir_key in provenance.keys() {
        for (_, requests) in requests_of(context, ir_key, &route) {
            merged.merge(requests.clone());
        }
    }
    let unit = if route.kind.is_http() { "request" } else { "connection" };

    let mut distributions = listener_distributions(context, subject, provenance);
    distributions.extend(stages::distribution("", unit, &tcp::with_probes(context, &merged)));
    distributions
}

fn listener_distributions(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Vec<Distribution> {
    listener_traffic(context, subject, provenance)
        .into_iter()
        .flat_map(|traffic| traffic.distributions.clone())
        .collect()
}

/// What became of the datagrams of a UDPRoute in each fleet.
fn datagram_distributions(context: &ExplainContext<'_>, route: &RouteId, provenance: &Provenance) -> Vec<Distribution> {
    let Some(route) = context.outcome.translation.routes.get(route) else {
        return Vec::new();
    };
    provenance
        .keys()
        .filter_map(|ir_key| udp::distribution(context, route, ir_key))
        .collect()
}

/// Why the counts of the fleets in `provenance` may be incomplete, one sentence each.
pub(super) fn log_gaps(context: &ExplainContext<'_>, provenance: &Provenance) -> Vec<String> {
    let Some(live) = context.live else {
        return Vec::new();
    };
    if live.requests.is_none() || provenance.is_empty() {
        return Vec::new();
    }

    let mut dropped = 0;
    for ir_key in provenance.keys().filter(|ir_key| context.has_request_log(ir_key)) {
        for admin in context.admin_facts(ir_key) {
            dropped += recently_dropped(admin.counters.log_entries);
        }
    }

    let mut gaps = live.request_gaps.clone();
    if dropped > 0 {
        gaps.push(format!(
            "the proxies couldn't send {dropped} entries of the request log to the agent, so failures may be missing"
        ));
    }
    gaps
}

/// How many log entries a proxy has dropped lately. A small loss since Envoy started is most likely from a restart of
/// the agent long ago, so it doesn't count.
fn recently_dropped(entries: CounterPeriod) -> u64 {
    let is_notable = entries.is_short || is_at_least_percent(entries.errors, entries.attempts, NOTABLE_PERCENT);
    if entries.is_recent && is_notable {
        entries.errors
    } else {
        0
    }
}

/// Why the traffic of `subject` can't be judged, if a sampled log shows too little of a rule that it has or is used by.
pub(super) fn why_inconclusive(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Vec<String> {
    let mut with_few_successes = BTreeSet::new();
    let mut with_few_requests = BTreeSet::new();
    for (ir_key, generated) in provenance {
        for route in routes_to_judge(context, subject, ir_key, generated) {
            for (id, requests) in requests_of(context, ir_key, &route) {
                // A TCP or TLS Route has a single rule.
                let index = RuleId::parse(&id.rule).map_or(0, |(_, index)| index);
                if !has_unknown_health(context, id, requests) || !is_rule_of(context, subject, generated, id, index) {
                    continue;
                }
                let rule = describe_rule(context, subject, &route, index);
                if requests.may_hide_failures() {
                    with_few_requests.insert(rule);
                } else {
                    with_few_successes.insert(rule);
                }
            }
        }
    }

    let mut reasons = Vec::new();
    if !with_few_requests.is_empty() {
        let rules = list(with_few_requests, "and");
        reasons.push(format!(
            "the proxies log only a sample of a flood of errors, which can miss the failures of {rules}"
        ));
    }
    if !with_few_successes.is_empty() {
        let rules = list(with_few_successes, "and");
        reasons.push(format!(
            "a sample of the busy proxies' traffic has a few failures and too few successes for {rules}"
        ));
    }
    reasons
}

/// Whether `subject` is a Gateway, GatewayClass or ListenerSet.
fn is_parent(subject: &ReportedObject) -> bool {
    has_listeners(subject) || subject.kind == "GatewayClass"
}

/// The Routes in the fleet `ir_key` that `subject` is, has, or is used by.
fn routes_to_judge(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    ir_key: &Arc<str>,
    generated: &GeneratedResources,
) -> BTreeSet<RouteId> {
    if let Some(route) = route_id(subject) {
        return BTreeSet::from([route]);
    }
    if !is_parent(subject) {
        let names = generated.routes.iter().chain(&generated.clusters);
        let mut routes: BTreeSet<RouteId> = names.filter_map(|name| RuleId::route(name)).collect();
        for name in &generated.clusters {
            if let Some(shared) = context.shared_cluster(ir_key, name) {
                routes.extend(shared.routes.iter().cloned());
            }
        }
        return routes;
    }
    let recent = context.live.and_then(|live| live.requests.as_ref());
    let mut routes = BTreeSet::new();
    for (id, requests) in recent.into_iter().flatten() {
        if id.ir_key == *ir_key && requests.is_sampled() {
            routes.extend(RuleId::route(&id.rule).filter(|route| is_route_of(context, route, subject)));
        }
    }
    routes
}

/// Whether the rule `id`, which has this `index`, is among what was `generated` from `subject`.
fn is_rule_of(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    generated: &GeneratedResources,
    id: &RuleId,
    index: usize,
) -> bool {
    if route_id(subject).is_some() {
        return includes_rule(generated, index);
    }
    let mut names = generated.routes.iter().chain(&generated.clusters);
    let is_layer4 = RuleId::parse(&id.rule).is_none();
    if is_parent(subject) || is_layer4 || names.any(|name| RuleId::prefix(name) == &*id.rule) {
        return true;
    }
    let rule = ServedRule::from_envoy_name(context, &id.ir_key, &id.rule, None);
    let Some(destination) = rule.and_then(|rule| rule.ir.destination.as_deref()) else {
        return false;
    };
    let mut shared = destination.backend_cluster_refs.iter();
    shared.any(|cluster| generated.clusters.contains(&*cluster.name))
}

/// The rule of `route` with this `index`, as a report on `subject` names it.
fn describe_rule(context: &ExplainContext<'_>, subject: &ReportedObject, route: &RouteId, index: usize) -> String {
    if route_id(subject).is_some() {
        format!("spec.rules[{index}]")
    } else if context.may_name(route.kind.object_kind(), &route.key) {
        context.subject(route.kind.kind(), &route.key).to_string()
    } else {
        "a Route".to_owned()
    }
}

/// The past of a Route in all its fleets.
struct RoutePast<'h> {
    history: &'h TrafficHistory,
    intervals: Vec<Interval>,
    /// When its last request ended, in milliseconds since 1970.
    last_request: Option<u64>,
}

impl<'h> RoutePast<'h> {
    fn new(context: &ExplainContext<'h>, route: &RouteId, provenance: &Provenance) -> Option<Self> {
        let history = context.live?.history.as_ref()?;
        let mut intervals = Vec::new();
        let mut last_request = None;
        for ir_key in provenance.keys() {
            for (_, recorded) in rules_of(Some(&history.rules), ir_key, route) {
                intervals.extend(recorded.intervals());
                last_request = last_request.max(recorded.last_request());
            }
        }
        Some(Self {
            history,
            intervals: add_intervals(&intervals),
            last_request,
        })
    }

    fn age_of(&self, milliseconds: u64) -> String {
        age(self.history.now.saturating_sub(milliseconds) / 1000)
    }

    /// `the last was 4 min ago, after 12 a second`.
    fn describe_last_traffic(&self) -> Option<String> {
        let last_request = self.last_request?;
        let end = last_request / 1000 + 1;
        let start = self.intervals.iter().find(|interval| interval.end() + 60 > end)?.start;
        let series = Series {
            intervals: &self.intervals,
            now: end,
            sampling: 1,
        };
        let total = series.between(start, u64::MAX).total();
        let last = format!("the last was {} ago", self.age_of(last_request));
        if total.logged < 5 {
            return Some(last);
        }
        let rate = total.estimated as f64 / end.saturating_sub(start).max(1) as f64;
        Some(format!("{last}, after {}", describe_rate(rate)))
    }
}

/// What to add to the summary of the Route `subject` about its past: failures that have ended, and a short history.
pub(super) fn past_notes(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
    problems: &[Problem],
) -> Vec<String> {
    const LATELY_SECONDS: u64 = 30 * 60;
    let Some(past) = route_id(subject).and_then(|route| RoutePast::new(context, &route, provenance)) else {
        return Vec::new();
    };
    let now = past.history.now / 1000;
    let mut failed = 0;
    let mut total = 0;
    for interval in past
        .intervals
        .iter()
        .filter(|interval| interval.end() + LATELY_SECONDS > now)
    {
        failed += interval.counts.with_effect(CauseEffect::Failure).estimated;
        total += interval.counts.total().estimated;
    }

    let mut notes = Vec::new();
    let is_fine = problems.iter().all(|problem| problem.severity == Severity::Info);
    if is_fine && failed >= 3 && failed * 1000 > total {
        let command = ShellCommand::explain(&subject.kind, &subject.namespace, &subject.name).option("--since", "30m");
        notes.push(format!("{failed} failed earlier, see `{command}`"));
    }
    // The oldest minute of a full history is dropped as a whole.
    let seen_seconds = now.saturating_sub(past.history.since / 1000);
    if seen_seconds + 60 < HISTORY_SECONDS {
        notes.push(format!("the history goes back {}", age(seen_seconds)));
    }
    notes
}

/// What to add to the summary of a Route that serves and has no counts of its own.
pub(super) fn idle_note(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Option<String> {
    let route = route_id(subject)?;
    if !provenance.keys().all(|ir_key| context.has_request_log(ir_key)) {
        return None;
    }
    let note = match route.kind {
        RouteKind::Http | RouteKind::Grpc => "no recent requests",
        RouteKind::Tcp | RouteKind::Tls => "no recent connections have ended",
        RouteKind::Udp => "no recent datagrams",
    };
    // Datagrams are counted by Envoy's counters, which miss none.
    if route.kind != RouteKind::Udp && provenance.keys().any(|ir_key| is_log_sampled(context, ir_key)) {
        return Some(format!("{note}, in a sample of the busy proxies' traffic"));
    }
    match RoutePast::new(context, &route, provenance).and_then(|past| past.describe_last_traffic()) {
        Some(last) => Some(format!("{note}: {last}")),
        None => Some(note.to_owned()),
    }
}

/// Whether the proxies of a fleet log only a part of their successes.
fn is_log_sampled(context: &ExplainContext<'_>, ir_key: &Arc<str>) -> bool {
    let Some(recent) = context.live.and_then(|live| live.requests.as_ref()) else {
        return false;
    };
    let whole_fleet = RuleId {
        ir_key: Arc::clone(ir_key),
        rule: Arc::default(),
    };
    recent.get(&whole_fleet).is_some_and(|requests| requests.sampling > 1)
}
