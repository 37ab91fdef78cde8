//! Problems for the datagrams of UDP Routes. Envoy logs a UDP session only after its idle timeout, so counters decide.

use std::sync::Arc;

use gateway_evidence::counters::{CounterPeriod, stat_name};
use gateway_evidence::health::{NEARLY_ALL_PERCENT, NOTABLE_PERCENT, is_at_least_percent};
use gateway_evidence::requests::MIN_STREAK;
use gateway_findings::catalogue::{ALL_DENIED, NO_REPLY, NOT_RECOVERED};
use gateway_findings::distribution::{Distribution, Stage, Stop};
use gateway_findings::problem::Problem;
use gateway_findings::report::{ReportedObject, Severity};
use gateway_findings::words::list;
use gateway_translate::decision::RouteFragment;

use super::backends::{Destination, only_rule_problem};
use crate::facts::ExplainContext;
use crate::facts::traffic::RuleProblem;
use crate::traffic::rule::{RuleBackend, addresses};

/// The latest datagrams to `destination`, at all proxies: the recent ones, or else the last.
fn datagrams(context: &ExplainContext<'_>, ir_key: &str, destination: &Destination<'_>) -> CounterPeriod {
    let admins = context.admin_facts(ir_key);
    let mut periods: Vec<&CounterPeriod> = Vec::new();
    for cluster in &destination.clusters {
        let name = match context.table(ir_key) {
            Ok(table) => stat_name(table, cluster),
            Err(_) => cluster.clone(),
        };
        periods.extend(admins.iter().filter_map(|admin| admin.counters.datagrams.get(&name)));
    }

    let is_recent = periods.iter().any(|period| period.is_recent);
    let mut sum = CounterPeriod {
        is_recent,
        ..CounterPeriod::default()
    };
    for period in periods {
        if period.is_recent == is_recent {
            sum.attempts += period.attempts;
            sum.errors += period.errors;
            sum.replies += period.replies;
        }
    }
    sum
}

/// What became of the recent datagrams of `route`.
pub(crate) fn distribution(context: &ExplainContext<'_>, route: &RouteFragment, ir_key: &str) -> Option<Distribution> {
    let CounterPeriod {
        attempts,
        errors,
        replies,
        is_recent,
        is_short: _,
    } = datagrams(context, ir_key, &Destination::in_fleet(route, ir_key));
    if !is_recent || attempts == 0 {
        return None;
    }

    let failed = errors.min(attempts);
    let passed = replies.min(attempts - failed);
    let mut stops = vec![
        Stop {
            stage: Stage::Upstream,
            count: failed,
            outcome: "failed at the backend".to_owned(),
        },
        Stop {
            stage: Stage::Response,
            count: attempts - failed - passed,
            outcome: "got no reply".to_owned(),
        },
    ];
    stops.retain(|stop| stop.count > 0);
    Some(Distribution {
        listener: String::new(),
        unit: "datagram".to_owned(),
        total: attempts,
        passed,
        stops,
        estimated: false,
        in_flight: 0,
        queued: 0,
    })
}

/// The problem for the datagrams of `route` in one fleet.
pub(in crate::traffic) fn rule_problem(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    ir_key: &Arc<str>,
) -> Option<RuleProblem> {
    let destination = Destination::in_fleet(route, ir_key);
    let counts = datagrams(context, ir_key, &destination);
    let subject = context.subject(route.kind.kind(), &route.key);
    let backend = destination.backend(context, &[]);

    let problem = if counts.is_recent {
        recent_datagrams_problem(subject, backend.as_ref(), &destination, counts)?
    } else if is_down(&destination, counts) {
        let cause = format!(
            "no datagram has got a reply since an outage: the last {} failed",
            counts.errors
        );
        NOT_RECOVERED
            .problem(subject, cause)
            .fix("send a datagram; the warning ends when one gets a reply")
    } else if is_denying(context, ir_key, &destination) {
        let cause = "an authorization rule or the default action drops datagrams, and none has reached this Route";
        ALL_DENIED
            .problem(subject, cause)
            .fix("if that isn't intended, correct `spec.authorization` of the SecurityPolicy")
    } else {
        return None;
    };
    Some(only_rule_problem(ir_key, problem, backend))
}

/// Whether no datagram gets a reply, because the backend's port is closed or unreachable.
fn is_down(destination: &Destination<'_>, counts: CounterPeriod) -> bool {
    let CounterPeriod {
        attempts,
        errors,
        replies,
        ..
    } = counts;
    if replies > 0 || errors == 0 {
        return false;
    }
    // The backend's kernel limits its ICMP errors, so a closed port may report only a few datagrams.
    let endpoints: usize = destination.settings.iter().map(|setting| setting.endpoints.len()).sum();
    is_at_least_percent(errors, attempts, NEARLY_ALL_PERCENT) || (endpoints == 1 && errors >= MIN_STREAK as u64)
}

/// The problem for recent datagrams that fail or get no reply. It is on `backend`, or else on `route`.
fn recent_datagrams_problem(
    route: ReportedObject,
    backend: Option<&RuleBackend<'_>>,
    destination: &Destination<'_>,
    counts: CounterPeriod,
) -> Option<Problem> {
    let CounterPeriod {
        attempts,
        errors,
        replies,
        ..
    } = counts;
    let object = backend.map_or(route, |backend| backend.object.clone());

    let is_down = is_down(destination, counts);
    if is_down || (errors > 0 && is_at_least_percent(errors, attempts, NOTABLE_PERCENT)) {
        let endpoints = list(destination.settings.iter().flat_map(|setting| addresses(setting)), "or");
        let cause = format!(
            "the UDP port of {object} is closed or unreachable at {endpoints}; {errors} of {attempts} recent datagrams \
             failed"
        );
        let mut problem = NO_REPLY.problem(object, cause);
        problem.path = backend.and_then(RuleBackend::address_path);
        if !is_down {
            problem.severity = Severity::Warning;
        }
        return Some(problem.fix(format!("start the application at {endpoints}, or correct the port")));
    }

    if replies == 0 && attempts >= MIN_STREAK as u64 {
        let cause = format!("{object} has replied to none of {attempts} recent datagrams");
        let mut problem = NO_REPLY.problem(object, cause);
        problem.severity = Severity::Warning;
        return Some(
            problem
                .fix("this is intended if the protocol has no replies")
                .fix(NO_REPLY.fix),
        );
    }
    None
}

/// Whether the Route has authorization rules, and a proxy has lately dropped datagrams. Envoy counts those for all
/// listeners together.
fn is_denying(context: &ExplainContext<'_>, ir_key: &str, destination: &Destination<'_>) -> bool {
    let mut dropped = 0;
    for admin in context.admin_facts(ir_key) {
        let denied = admin.counters.denied_datagrams;
        if denied.is_recent {
            dropped += denied.errors;
        }
    }
    dropped >= MIN_STREAK as u64 && has_authorization(context, ir_key, destination)
}

/// Whether a UDP route with authorization rules sends to `destination`.
fn has_authorization(context: &ExplainContext<'_>, ir_key: &str, destination: &Destination<'_>) -> bool {
    let Some(ir) = context.outcome.translation.xds.get(ir_key) else {
        return false;
    };
    ir.udp
        .iter()
        .filter_map(|listener| listener.route.as_ref())
        .filter(|route| route.authorization.is_some())
        .filter_map(|route| route.destination.as_ref())
        .any(|protected| destination.clusters.iter().any(|name| **name == *protected.name))
}
