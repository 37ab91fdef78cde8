//! Findings for the datagrams of UDP Routes. Envoy logs a UDP session only after its idle timeout, so counters decide.

use std::sync::Arc;

use gateway_translate::decision::RouteFragment;

use super::backends::Destination;
use crate::reports::distribution::{Distribution, Stage, Stop};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::counters::{CounterPeriod, stat_name};
use crate::reports::facts::requests::MIN_STREAK;
use crate::reports::facts::traffic::RuleFinding;
use crate::reports::findings::{ALL_DENIED, NO_REPLY, NOT_RECOVERED};
use crate::reports::report::{Finding, Severity};
use crate::reports::traffic::health::{NEARLY_ALL_PERCENT, NOTABLE_PERCENT, is_at_least_percent};
use crate::reports::traffic::rule::{RuleBackend, addresses};
use crate::reports::words::list;

/// The latest datagrams to `destination`, at all proxies: the recent ones, or else the last.
fn datagrams(context: &ExplainContext<'_>, ir_key: &str, destination: &Destination<'_>) -> CounterPeriod {
    let stat_name = |name: &String| {
        context
            .table(ir_key)
            .map_or_else(|_| name.clone(), |table| stat_name(table, name))
    };
    let (names, admins): (Vec<String>, _) = (
        destination.clusters.iter().map(stat_name).collect(),
        context.admin_facts(ir_key),
    );
    let periods = || {
        admins
            .iter()
            .flat_map(|admin| names.iter().filter_map(|name| admin.counters.datagrams.get(name)))
    };
    let is_recent = periods().any(|it| it.is_recent);
    periods().filter(|it| it.is_recent == is_recent).fold(
        CounterPeriod {
            is_recent,
            ..CounterPeriod::default()
        },
        |sum, it| CounterPeriod {
            attempts: sum.attempts + it.attempts,
            errors: sum.errors + it.errors,
            replies: sum.replies + it.replies,
            ..sum
        },
    )
}

/// What became of the recent datagrams of `route`.
pub(crate) fn distribution(context: &ExplainContext<'_>, route: &RouteFragment, ir_key: &str) -> Option<Distribution> {
    let CounterPeriod {
        attempts,
        errors,
        replies,
        is_recent,
        is_short: _,
    } = datagrams(context, ir_key, &Destination::of(route, ir_key));
    let failed = errors.min(attempts);
    let passed = replies.min(attempts - failed);
    let stops = [
        (Stage::Upstream, failed, "failed at the backend"),
        (Stage::Response, attempts - failed - passed, "got no reply"),
    ];
    let stops = stops.into_iter().filter(|(_, count, _)| *count > 0);
    (is_recent && attempts > 0).then(|| Distribution {
        listener: String::new(),
        unit: "datagram".to_owned(),
        total: attempts,
        passed,
        stops: stops
            .map(|(stage, count, outcome)| Stop {
                stage,
                count,
                outcome: outcome.to_owned(),
            })
            .collect(),
        estimated: false,
    })
}

/// The finding for the datagrams of `route` in one fleet.
pub(in crate::reports::traffic) fn rule_finding(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    ir_key: &Arc<str>,
) -> Option<RuleFinding> {
    let destination = Destination::of(route, ir_key);
    let CounterPeriod {
        attempts,
        errors,
        replies,
        is_recent,
        is_short: _,
    } = datagrams(context, ir_key, &destination);
    let subject = context.subject(route.kind.kind(), &route.key);
    let backend = destination.backend(context, &[]);
    let object = backend.as_ref().map_or_else(|| subject.clone(), |it| it.object.clone());
    let at = list(destination.settings.iter().flat_map(|it| addresses(it)), "or");
    // The backend's kernel limits its ICMP errors, so a closed port may report only a few datagrams.
    let has_one_endpoint = destination.settings.iter().map(|it| it.endpoints.len()).sum::<usize>() == 1;
    let is_down = replies == 0
        && errors > 0
        && (is_at_least_percent(errors, attempts, NEARLY_ALL_PERCENT)
            || (has_one_endpoint && errors >= MIN_STREAK as u64));
    let warning = |finding: Finding| Finding {
        severity: Severity::Warning,
        ..finding
    };
    let finding = if is_down && !is_recent {
        let cause = format!("no datagram has got a reply since an outage: the last {errors} failed");
        NOT_RECOVERED
            .found(subject, cause)
            .fix("send a datagram; the warning ends when one gets a reply")
    } else if is_recent && (is_down || (errors > 0 && is_at_least_percent(errors, attempts, NOTABLE_PERCENT))) {
        let cause = format!(
            "the UDP port of {object} is closed or unreachable at {at}; {errors} of {attempts} recent datagrams failed"
        );
        let finding = NO_REPLY
            .found(object, cause)
            .fix(format!("start the application at {at}, or correct the port"));
        let finding = backend
            .as_ref()
            .and_then(RuleBackend::address_path)
            .into_iter()
            .fold(finding, Finding::at);
        if is_down { finding } else { warning(finding) }
    } else if is_recent && replies == 0 && attempts >= MIN_STREAK as u64 {
        let finding = NO_REPLY.found(
            object.clone(),
            format!("{object} has replied to none of {attempts} recent datagrams"),
        );
        warning(
            finding
                .fix("this is intended if the protocol has no replies")
                .fix(NO_REPLY.fix),
        )
    } else if !is_recent && is_denying(context, ir_key, &destination) {
        let cause = "an authorization rule or the default action drops datagrams, and none has reached this Route";
        ALL_DENIED
            .found(subject, cause)
            .fix("if that isn't intended, correct `spec.authorization` of the SecurityPolicy")
    } else {
        return None;
    };
    let backend = backend.map(|it| it.object);
    let stops_rule = finding.severity == Severity::Error;
    Some(RuleFinding {
        ir_key: Arc::clone(ir_key),
        rule: 0,
        backend,
        status: Some(0),
        stops_rule,
        finding,
    })
}

/// Whether the Route has authorization rules, and a proxy has lately dropped datagrams. Envoy counts those for all
/// listeners together.
fn is_denying(context: &ExplainContext<'_>, ir_key: &str, destination: &Destination<'_>) -> bool {
    let listeners = context
        .outcome
        .translation
        .xds
        .get(ir_key)
        .into_iter()
        .flat_map(|xds| &xds.udp);
    let mut guarded = listeners.filter_map(|it| {
        it.route
            .as_ref()
            .filter(|it| it.authorization.is_some())?
            .destination
            .as_ref()
    });
    let denied = context
        .admin_facts(ir_key)
        .into_iter()
        .map(|admin| admin.counters.denied_datagrams);
    denied.filter(|it| it.is_recent).map(|it| it.errors).sum::<u64>() >= MIN_STREAK as u64
        && guarded.any(|it| destination.clusters.iter().any(|name| **name == *it.name))
}
