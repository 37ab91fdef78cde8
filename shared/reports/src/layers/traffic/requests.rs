//! The part of layer 5 that recent traffic decides: which counts and findings concern an object.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_evidence::counters::CounterPeriod;
use gateway_evidence::health::{NOTABLE_PERCENT, is_at_least_percent};
use gateway_evidence::requests::{RuleId, RuleRequests};
use gateway_findings::catalogue;
use gateway_findings::distribution::Distribution;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::{Finding, ReportedObject, Severity};
use gateway_findings::words::{count, list};
use gateway_translate::decision::{ParentDecision, RouteKind};
use gateway_translate::engine::assembly::RouteId;

use crate::facts::ExplainContext;
use crate::facts::provenance::{GeneratedResources, Provenance};
use crate::facts::traffic::{ListenerTraffic, RuleFinding};
use crate::traffic::findings::{requests_of, rule_findings, rules_with_unknown_health};
use crate::traffic::layer4::{tcp, udp};
use crate::traffic::{listeners, stages};

/// The ID of the Route that `subject` is; `None` for an object of another kind.
fn route_id(subject: &ReportedObject) -> Option<RouteId> {
    Some(RouteId {
        kind: ExplainKind::parse(&subject.kind)?.route()?,
        key: subject.object_key(),
    })
}

fn is_same_object(left: &ReportedObject, right: &ReportedObject) -> bool {
    left.kind == right.kind && left.namespace == right.namespace && left.name == right.name
}

/// Whether `subject` is a Gateway or a ListenerSet.
fn has_listeners(subject: &ReportedObject) -> bool {
    matches!(subject.kind.as_str(), "Gateway" | "ListenerSet")
}

/// Whether `generated`, which may be those of one rule or one backend of a Route, include the rule with this index.
/// Resources that aren't named after a rule may belong to any.
fn includes_rule(generated: &GeneratedResources, index: usize) -> bool {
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
        relevant.retain(|traffic| traffic.parents.iter().any(|parent| is_same_object(parent, subject)));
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

/// The findings about the traffic of `subject`. `is_parent` means that it is a Gateway, GatewayClass or ListenerSet.
pub(super) fn findings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
    is_parent: bool,
) -> Vec<Finding> {
    let listener_findings = listener_traffic(context, subject, provenance)
        .into_iter()
        .flat_map(|traffic| traffic.findings.iter().cloned());

    let mut findings = Vec::new();
    if let Some(route) = route_id(subject) {
        findings.extend(route_findings(context, &route, provenance));
        findings.extend(listener_findings);
    } else if is_parent {
        findings.extend(listener_findings);
        findings.extend(failing_routes_finding(context, subject, provenance));
    } else {
        // A policy or a backend gets the findings that blame it.
        findings.extend(findings_that_blame(context, subject, provenance));
        findings.extend(listener_findings.filter(|finding| is_same_object(&finding.object, subject)));
        // Many Routes may fail for one reason.
        findings.sort_by(|a, b| (&a.code, &a.path, a.severity).cmp(&(&b.code, &b.path, b.severity)));
        findings.dedup_by(|a, b| a.code == b.code && a.path == b.path);
    }
    findings
}

/// The findings about the traffic of those rules of `route` that `provenance` includes.
fn route_findings(context: &ExplainContext<'_>, route: &RouteId, provenance: &Provenance) -> Vec<Finding> {
    let Some(candidates) = rule_findings(context).get(route) else {
        return Vec::new();
    };
    let mut findings = Vec::new();
    for RuleFinding {
        ir_key, rule, finding, ..
    } in candidates
    {
        if provenance
            .get(ir_key)
            .is_some_and(|generated| includes_rule(generated, *rule))
        {
            findings.push(finding.clone());
        }
    }
    findings
}

/// The finding that counts the Routes of `parent` whose traffic has a problem.
fn failing_routes_finding(
    context: &ExplainContext<'_>,
    parent: &ReportedObject,
    provenance: &Provenance,
) -> Option<Finding> {
    let mut failing = 0;
    for (route, findings) in rule_findings(context) {
        let has_problem = findings
            .iter()
            .any(|found| provenance.contains_key(&found.ir_key) && found.finding.severity != Severity::Info);
        // Merged Gateways share their proxies.
        if has_problem && (parent.kind != "Gateway" || names_gateway(context, route, parent)) {
            failing += 1;
        }
    }
    if failing == 0 {
        return None;
    }
    let cause = format!("the traffic of {} has a problem", count(failing, "Route"));
    Some(
        catalogue::ROUTES_FAIL
            .found(parent.clone(), cause)
            .fix(catalogue::ROUTES_FAIL.fix),
    )
}

/// Whether one of the parents of `route` is `gateway`, or a ListenerSet of it.
fn names_gateway(context: &ExplainContext<'_>, route: &RouteId, gateway: &ReportedObject) -> bool {
    let key = gateway.object_key();
    let route = context.outcome.translation.routes.get(route);
    route.is_some_and(|route| route.gateways().any(|parent| *parent == key))
}

/// The findings of all Routes in the fleets of `provenance` that are on `subject`, or have it as their backend.
fn findings_that_blame(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for RuleFinding {
        ir_key,
        backend,
        finding,
        ..
    } in rule_findings(context).values().flatten()
    {
        let is_its_backend = backend.as_ref().is_some_and(|backend| is_same_object(backend, subject));
        if provenance.contains_key(ir_key) && (is_its_backend || is_same_object(&finding.object, subject)) {
            findings.push(finding.clone());
        }
    }
    findings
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

/// Why the traffic of the Route `subject` can't be judged, if a sampled log shows too little of one of its rules.
pub(super) fn why_inconclusive(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Option<String> {
    let route = route_id(subject)?;
    let mut rules = BTreeSet::new();
    for (ir_key, generated) in provenance {
        let unknown = rules_with_unknown_health(context, ir_key, &route);
        rules.extend(unknown.into_iter().filter(|rule| includes_rule(generated, *rule)));
    }
    if rules.is_empty() {
        return None;
    }
    let paths = list(rules.iter().map(|rule| format!("spec.rules[{rule}]")), "and");
    Some(format!(
        "a sample of the busy proxies' traffic has a few failures and no success for {paths}"
    ))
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
    Some(note.to_owned())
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
