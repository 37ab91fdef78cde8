//! Asks the questions about traffic of each rule, once for a whole response.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_evidence::live::LiveEvidence;
use gateway_evidence::requests::{RuleId, RuleRequests, TrafficHealth};
use gateway_findings::catalogue::{REQUESTS_HANG, REQUESTS_QUEUE, SLOWER, TRAFFIC_STOPPED, has_code};
use gateway_findings::report::{Finding, Severity};
use gateway_translate::decision::RouteKind;
use gateway_translate::engine::assembly::RouteId;

pub use super::causes::finding_for_request;
use super::layer4::{tcp, udp};
use super::questions::outcomes::RuleOutcomes;
use super::questions::past::RuleTraffic;
use super::questions::{latency, volume};
use super::rule::ServedRule;
use super::{down, endpoints, history, scripts, stuck};
use crate::facts::ExplainContext;
use crate::facts::suppression::acknowledge_rule_findings;
use crate::facts::traffic::{RuleFinding, RuleFindings};

/// The findings about the traffic of all queried Routes.
pub fn rule_findings<'f>(context: &'f ExplainContext<'_>) -> &'f RuleFindings {
    context.symptoms.get_or_init(|| {
        let mut findings = RuleFindings::new();
        let Some(live) = context.live else { return findings };
        add_request_findings(context, live, &mut findings);
        add_datagram_findings(context, live, &mut findings);
        for (route, found) in down::findings(context).into_iter().chain(stuck::findings(context)) {
            add(&mut findings, route, found);
        }
        for of_route in findings.values_mut() {
            remove_consequences(of_route, live);
        }
        acknowledge_rule_findings(context, &mut findings);
        findings
    })
}

/// The recent requests of the rules of a Route in one fleet.
pub(crate) fn requests_of<'f>(
    context: &ExplainContext<'f>,
    ir_key: &Arc<str>,
    route: &RouteId,
) -> impl Iterator<Item = (&'f RuleId, &'f RuleRequests)> + use<'f> {
    let recent = context.live.and_then(|live| live.requests.as_ref());
    history::rules_of(recent, ir_key, route)
}

/// Whether the sampled log of the rule `id` shows too little for a verdict on its `requests`.
pub(crate) fn has_unknown_health(context: &ExplainContext<'_>, id: &RuleId, requests: &RuleRequests) -> bool {
    if !requests.is_sampled() || requests.health() == TrafficHealth::Fine {
        return false;
    }
    let Some(rule) = ServedRule::from_envoy_name(context, &id.ir_key, &id.rule, None) else {
        let is_layer4 = RuleId::route(&id.rule).is_some_and(|route| !route.kind.is_http());
        return is_layer4 && requests.health() == TrafficHealth::Unknown;
    };
    // Envoy's counters and the history may show what the recent log doesn't.
    let admins = context.admin_facts(&id.ir_key);
    let requests = history::with_counters(requests, &rule, &admins);
    let settings = rule.settings().into_iter().map(|(_, setting)| setting).collect();
    let traffic = RuleTraffic::new(context, id, &requests, settings);
    traffic.failures().health == TrafficHealth::Unknown
}

/// The queried Routes that have a rule of which the sampled log shows too little for a verdict.
pub fn routes_with_unknown_health(context: &ExplainContext<'_>) -> BTreeSet<RouteId> {
    let recent = context.live.and_then(|live| live.requests.as_ref());
    let mut routes = BTreeSet::new();
    for (id, requests) in recent.into_iter().flatten() {
        if has_unknown_health(context, id, requests) {
            routes.extend(RuleId::route(&id.rule));
        }
    }
    routes
}

/// Adds the findings from the request log.
fn add_request_findings(context: &ExplainContext<'_>, live: &LiveEvidence, findings: &mut RuleFindings) {
    let Some(recent) = &live.requests else { return };
    let mut ids: BTreeSet<&RuleId> = recent.keys().collect();
    ids.extend(live.history.iter().flat_map(|history| history.rules.keys()));

    let idle = RuleRequests::default();
    for id in ids {
        let Some(route) = RuleId::route(&id.rule) else { continue };
        let requests = recent.get(id).unwrap_or(&idle);
        let found = match context.outcome.translation.routes.get(&route) {
            Some(fragment) if !route.kind.is_http() => tcp::rule_findings(context, fragment, id, requests),
            _ => http_rule_findings(context, id, &route, requests),
        };
        for rule_finding in found {
            add(findings, route.clone(), rule_finding);
        }
    }
}

/// Adds the findings from the counters of UDPRoutes.
fn add_datagram_findings(context: &ExplainContext<'_>, live: &LiveEvidence, findings: &mut RuleFindings) {
    let translation = &context.outcome.translation;
    for ir_key in live.fleets.keys() {
        let Some(ir) = translation.xds.get(ir_key) else {
            continue;
        };
        for ir_route in ir.udp.iter().filter_map(|listener| listener.route.as_ref()) {
            if let Some(id) = RuleId::route(&ir_route.name)
                && id.kind == RouteKind::Udp
                && let Some(route) = translation.routes.get(&id)
                && let Some(rule_finding) = udp::rule_finding(context, route, ir_key)
            {
                add(findings, id, rule_finding);
            }
        }
    }
}

/// The findings for the requests of one HTTP or gRPC rule; none if the rule no longer exists.
fn http_rule_findings(
    context: &ExplainContext<'_>,
    id: &RuleId,
    route: &RouteId,
    logged: &RuleRequests,
) -> Vec<RuleFinding> {
    let ir_key = &id.ir_key;
    let Some(rule) = ServedRule::from_envoy_name(context, ir_key, &id.rule, None) else {
        return Vec::new();
    };
    let admins = context.admin_facts(ir_key);
    let requests = history::with_counters(logged, &rule, &admins);
    let settings = rule.settings().into_iter().map(|(_, setting)| setting).collect();
    let traffic = RuleTraffic::new(context, id, &requests, settings);
    let failures = traffic.failures();
    let on_rule = |finding: Finding| RuleFinding::new(ir_key, rule.index, finding, None);

    let mut findings = Vec::new();
    if let Some(outage) = traffic.unresolved_outage(failures) {
        let finding = history::not_recovered(rule.subject(), "request", &outage);
        findings.push(on_rule(traffic.with_onset_of(finding, &outage, failures.onset)));
    }
    if requests.total() > 0 {
        if let Some((finding, backend)) = endpoints::finding(&rule, &traffic, failures, &admins) {
            let backend = backend.map(|backend| backend.object);
            findings.push(RuleFinding::new(ir_key, rule.index, finding, backend));
        }
        findings.extend(scripts::finding(&rule, ir_key, &requests, &admins).map(on_rule));
    }

    let other_rules = requests_of(context, ir_key, route).filter(|(other, _)| *other != id);
    let outcomes = RuleOutcomes {
        rule,
        ir_key,
        traffic: &traffic,
        failures,
        other_rules: other_rules.map(|(_, requests)| requests).collect(),
        admins: &admins,
    };
    findings.extend(outcomes.findings());

    if failures.health != TrafficHealth::Failing {
        findings.extend(latency::findings(&rule, ir_key, &traffic));
    }
    let what = match rule.route.parents.first() {
        Some(parent) if parent.rules > 1 => format!("requests to spec.rules[{}]", rule.index),
        _ => "requests".to_owned(),
    };
    findings.extend(volume::finding(rule.subject(), &what, &traffic).map(on_rule));
    findings
}

/// Adds `rule_finding`, unless its rule has one with the same code at the same object.
fn add(findings: &mut RuleFindings, route: RouteId, rule_finding: RuleFinding) {
    let known = findings.entry(route).or_default();
    let same = known.iter_mut().find(|other| {
        other.ir_key == rule_finding.ir_key
            && other.rule == rule_finding.rule
            && other.finding.code == rule_finding.finding.code
            && other.finding.object == rule_finding.finding.object
    });
    match same {
        None => known.push(rule_finding),
        Some(same) if same.finding.severity == Severity::Info && rule_finding.finding.severity != Severity::Info => {
            *same = rule_finding;
        }
        Some(_) => {}
    }
}

/// Removes the findings of a Route that only follow from another one of their rule. Stuck requests are slow, and clients
/// send fewer requests when they wait or fail. A part of the log that is missing looks like traffic that stopped.
fn remove_consequences(findings: &mut Vec<RuleFinding>, live: &LiveEvidence) {
    let all = findings.clone();
    findings.retain(|found| {
        let mut others = all.iter().filter(|other| {
            other.ir_key == found.ir_key && other.rule == found.rule && other.finding.code != found.finding.code
        });
        if has_code(&found.finding, &[TRAFFIC_STOPPED]) {
            return live.request_gaps.is_empty() && others.all(|other| other.finding.severity == Severity::Info);
        }
        !has_code(&found.finding, &[SLOWER])
            || !others.any(|other| has_code(&other.finding, &[REQUESTS_HANG, REQUESTS_QUEUE]))
    });
}
