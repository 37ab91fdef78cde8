//! The part of layer 5 that recent traffic decides: which counts and findings concern an object.

use std::sync::Arc;

use gateway_translate::decision::RouteKind;
use gateway_translate::engine::assembly::RouteId;

use crate::reports::distribution::Distribution;
use crate::reports::facts::ExplainContext;
use crate::reports::facts::counters::CounterPeriod;
use crate::reports::facts::provenance::{GeneratedResources, Provenance};
use crate::reports::facts::requests::{RuleId, RuleRequests};
use crate::reports::facts::traffic::{ListenerTraffic, RuleFinding};
use crate::reports::findings as catalogue;
use crate::reports::question::ExplainKind;
use crate::reports::report::{Finding, ReportedObject, Severity};
use crate::reports::traffic::findings::{requests_of, rule_findings};
use crate::reports::traffic::health::{NOTABLE_PERCENT, is_at_least_percent};
use crate::reports::traffic::layer4::{tcp, udp};
use crate::reports::traffic::{listeners, stages};
use crate::reports::words::count;

/// The Route that `subject` is.
fn route(subject: &ReportedObject) -> Option<RouteId> {
    Some(RouteId {
        kind: ExplainKind::parse(&subject.kind)?.route()?,
        key: subject.object_key(),
    })
}

fn is_same(one: &ReportedObject, other: &ReportedObject) -> bool {
    (&one.kind, &one.namespace, &one.name) == (&other.kind, &other.namespace, &other.name)
}

/// Whether `generated`, which may be those of one rule or one backend of a Route, include what `symptom` is about.
fn includes(generated: &GeneratedResources, symptom: &RuleFinding) -> bool {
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
    rules.peek().is_none() || rules.any(|rule| rule == symptom.rule)
}

/// The traffic of the listeners that `subject` has or, for a Route that nothing reaches, is attached to.
fn listener_traffic<'f>(
    context: &'f ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Vec<&'f ListenerTraffic> {
    let is_on_port = |it: &&ListenerTraffic| {
        provenance
            .get(&it.ir_key)
            .is_some_and(|generated| it.envoy_names.iter().any(|name| generated.listeners.contains(name)))
    };
    let all = listeners::all(context).iter().filter(is_on_port);
    let Some(id) = route(subject) else {
        // Merged Gateways share their proxies.
        let is_parent = ["Gateway", "ListenerSet"].contains(&subject.kind.as_str());
        return all
            .filter(|it| !is_parent || it.parents.iter().any(|parent| is_same(parent, subject)))
            .collect();
    };
    let parents = context
        .outcome
        .translation
        .routes
        .get(&id)
        .into_iter()
        .flat_map(|route| &route.parents);
    let attached: Vec<&Arc<str>> = parents
        .flat_map(|it| it.attachments())
        .map(|(it, ..)| &it.ir_name)
        .collect();
    let is_idle = |ir_key| requests_of(context, ir_key, &id).all(|(_, it)| it.total() == 0);
    all.filter(|it| !it.reaches_routes && is_idle(&it.ir_key) && it.listeners.iter().any(|it| attached.contains(&it)))
        .collect()
}

/// The findings about the traffic of `subject`.
pub(super) fn findings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
    is_parent: bool,
) -> Vec<Finding> {
    let all = rule_findings(context);
    let of_listeners = listener_traffic(context, subject, provenance)
        .into_iter()
        .flat_map(|it| it.findings.iter().cloned());
    if let Some(route) = route(subject) {
        let is_meant = |it: &&RuleFinding| {
            provenance
                .get(&it.ir_key)
                .is_some_and(|generated| includes(generated, it))
        };
        let own = all
            .get(&route)
            .into_iter()
            .flatten()
            .filter(is_meant)
            .map(|it| it.finding.clone());
        return own.chain(of_listeners).collect();
    }
    let here = all
        .iter()
        .flat_map(|(route, all)| all.iter().map(move |it| (route, it)));
    let here = here.filter(|(_, it)| provenance.contains_key(&it.ir_key));
    if is_parent {
        let is_own = |route: &RouteId| {
            let fragment = context.outcome.translation.routes.get(route);
            let key = subject.object_key();
            subject.kind != "Gateway" || fragment.is_some_and(|it| it.gateways().any(|gateway| *gateway == key))
        };
        let failing = here.filter(|(route, it)| it.finding.severity != Severity::Info && is_own(route));
        let mut routes: Vec<&RouteId> = failing.map(|(route, _)| route).collect();
        routes.dedup();
        let definition = catalogue::ROUTES_FAIL;
        let cause = format!("the traffic of {} has a problem", count(routes.len(), "Route"));
        let failing = (!routes.is_empty()).then(|| definition.found(subject.clone(), cause).fix(definition.fix));
        return of_listeners.chain(failing).collect();
    }
    let is_own = |other: &ReportedObject| is_same(other, subject);
    let own = here.filter(|(_, it)| is_own(&it.finding.object) || it.backend.as_ref().is_some_and(is_own));
    let mut findings: Vec<Finding> = own.map(|(_, it)| it.finding.clone()).collect();
    findings.extend(of_listeners.filter(|it| is_own(&it.object)));
    // Many Routes may fail for one reason.
    findings.sort_by(|a, b| (&a.code, &a.path, a.severity).cmp(&(&b.code, &b.path, b.severity)));
    findings.dedup_by(|a, b| (&a.code, &a.path) == (&b.code, &b.path));
    findings
}

/// Where the recent traffic of a Route, or of the listeners of a Gateway or ListenerSet, stopped.
pub(super) fn distributions(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Vec<Distribution> {
    let of_listeners = || {
        listener_traffic(context, subject, provenance)
            .into_iter()
            .flat_map(|it| it.distributions.clone())
    };
    let Some(id) = route(subject) else {
        let is_parent = ["Gateway", "ListenerSet"].contains(&subject.kind.as_str());
        return if is_parent {
            of_listeners().collect()
        } else {
            Vec::new()
        };
    };
    if id.kind == RouteKind::Udp {
        let route = context.outcome.translation.routes.get(&id);
        return provenance
            .keys()
            .filter_map(|ir_key| udp::distribution(context, route?, ir_key))
            .collect();
    }
    let mut all = RuleRequests::default();
    provenance
        .keys()
        .flat_map(|ir_key| requests_of(context, ir_key, &id))
        .for_each(|(_, it)| all.merge(it.clone()));
    let own = stages::distribution(
        "",
        if id.kind.is_http() { "request" } else { "connection" },
        &tcp::with_probes(context, &all),
    );
    of_listeners().chain(own).collect()
}

/// Why the counts of the fleets in `provenance` may be incomplete, one sentence each.
pub(super) fn log_gaps(context: &ExplainContext<'_>, provenance: &Provenance) -> Vec<String> {
    let Some(live) = context
        .live
        .filter(|live| live.requests.is_some() && !provenance.is_empty())
    else {
        return Vec::new();
    };
    // A small loss since Envoy started is most likely from a restart of the agent long ago.
    let is_loss = |it: &CounterPeriod| {
        it.is_recent && (it.is_short || is_at_least_percent(it.errors, it.attempts, NOTABLE_PERCENT))
    };
    let admins = provenance
        .keys()
        .filter(|ir_key| context.has_request_log(ir_key))
        .flat_map(|ir_key| context.admin_facts(ir_key));
    let dropped: u64 = admins
        .map(|admin| admin.counters.log_entries)
        .filter(is_loss)
        .map(|it| it.errors)
        .sum();
    let loss = (dropped > 0).then(|| {
        format!(
            "the proxies couldn't send {dropped} entries of the request log to the agent, so failures may be missing"
        )
    });
    live.request_gaps.iter().cloned().chain(loss).collect()
}

/// What to add to the summary of a Route that serves and has no counts of its own.
pub(super) fn idle_note(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Option<String> {
    let id = route(subject).filter(|_| provenance.keys().all(|ir_key| context.has_request_log(ir_key)))?;
    let unit = match id.kind {
        RouteKind::Http | RouteKind::Grpc => "requests",
        RouteKind::Tcp | RouteKind::Tls => "connections have ended",
        RouteKind::Udp => "datagrams",
    };
    let fleet = |ir_key: &Arc<str>| {
        context.live?.requests.as_ref()?.get(&RuleId {
            ir_key: Arc::clone(ir_key),
            rule: Arc::default(),
        })
    };
    let is_sampled = id.kind != RouteKind::Udp && provenance.keys().filter_map(fleet).any(|it| it.sampling > 1);
    Some(format!(
        "no recent {unit}{}",
        if is_sampled {
            ", in a sample of the busy proxies' traffic"
        } else {
            ""
        }
    ))
}
