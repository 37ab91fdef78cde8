//! The finding for single endpoints that fail while the others work, also if retries hide that from clients.

use gateway_api::raw_object::RawKind::BackendTrafficPolicy;
use serde_json::json;

use super::backends::pods;
use super::health::{NEARLY_ALL_PERCENT, is_at_least_percent};
use super::rule::{RuleBackend, ServedRule};
use crate::reports::facts::evidence::{AdminFacts, EndpointFailure};
use crate::reports::facts::provenance::clusters;
use crate::reports::facts::requests::{EndpointAttempts, MIN_STREAK, OutcomeGroup, RuleRequests};
use crate::reports::findings::ENDPOINT_FAILS;
use crate::reports::layers::endpoints::failing_endpoints;
use crate::reports::report::Finding;
use crate::reports::words::list;

/// The share of requests, in percent, that may need a retry before that is reported without an endpoint to blame.
const NOTABLE_RETRY_PERCENT: u64 = 30;

/// Fewer failures in a row than this may be chance.
const MIN_FAILURES: u64 = 3;

/// The endpoints of `rule` that fail nearly all attempts, each with how many failed.
fn failing(rule: &ServedRule<'_>, requests: &RuleRequests, admins: &[&AdminFacts]) -> Vec<(String, u64)> {
    let fails = |it: &&EndpointAttempts| {
        it.failed >= MIN_STREAK as u64
            && is_at_least_percent(it.failed, it.failed + it.succeeded, NEARLY_ALL_PERCENT)
            && requests.last_success.is_some_and(|success| success < it.first)
    };
    let mut found: Vec<_> = requests
        .endpoints
        .iter()
        .filter(fails)
        .map(|it| (it.address.clone(), it.failed))
        .collect();
    // Envoy doesn't log the endpoint of an attempt that was retried, but counts it.
    if found.is_empty()
        && requests.retried >= MIN_STREAK as u64
        && admins.iter().any(|admin| endpoint_count(rule, admin) > 1)
    {
        for cluster in clusters(rule.ir) {
            let refusing = admins
                .iter()
                .flat_map(|admin| failing_endpoints(admin, &cluster))
                .filter(|it| it.used);
            found.extend(refusing.filter_map(|it| match it.what {
                EndpointFailure::Refuses { attempts, seconds: _ } | EndpointFailure::MayRefuse { attempts } => {
                    Some((it.address.clone(), attempts))
                }
                EndpointFailure::Fails { requests } => {
                    (requests >= MIN_FAILURES).then(|| (it.address.clone(), requests))
                }
            }));
        }
        found.sort();
        found.dedup_by(|a, b| a.0 == b.0);
    }
    found
}

/// How many endpoints Envoy has for the rule.
fn endpoint_count(rule: &ServedRule<'_>, admin: &AdminFacts) -> usize {
    clusters(rule.ir)
        .filter_map(|it| Some(admin.endpoints.get(&it)?.total))
        .sum()
}

/// The finding, with the backend that it is about.
pub(super) fn finding<'f>(
    rule: &ServedRule<'f>,
    requests: &RuleRequests,
    admins: &[&AdminFacts],
) -> Option<(Finding, Option<RuleBackend<'f>>)> {
    let failing = failing(rule, requests, admins);
    let answered = requests.answered();
    let addresses: Vec<String> = failing.iter().map(|(address, _)| address.clone()).collect();
    let backend = rule.backend(&OutcomeGroup {
        endpoints: addresses.clone(),
        ..OutcomeGroup::default()
    });
    let object = backend.as_ref().map_or_else(|| rule.subject(), |it| it.object.clone());
    let total = match &backend {
        Some(backend) if rule.settings().len() > 1 => backend.setting.endpoints.len(),
        _ => admins.first().map_or(0, |admin| endpoint_count(rule, admin)),
    };
    let retries = format!("{} of {answered} recent requests needed a retry", requests.retried);
    let is_hidden = requests.retried > 0 && requests.failed() < requests.retried;
    // The finding for the requests' own cause names a backend that fails as a whole.
    if failing.is_empty() || (failing.len() >= total && !is_hidden) {
        let is_notable = requests.retried >= MIN_STREAK as u64
            && is_at_least_percent(requests.retried, answered, NOTABLE_RETRY_PERCENT);
        let finding = ENDPOINT_FAILS.found(object, format!("retries hide failed attempts: {retries}"));
        return is_notable.then(|| (finding.fix("read the application's log"), backend));
    }
    let names = list(&addresses, "and");
    let attempts = failing.iter().map(|(_, failed)| failed).sum::<u64>();
    let fail = if failing.len() == 1 {
        "fails nearly all its"
    } else {
        "fail nearly all their"
    };
    let cause = format!(
        "{} of {total} endpoints of {object}, {names}, {fail} attempts ({attempts} lately), while others work{}",
        failing.len(),
        if is_hidden {
            format!("; retries hide that: {retries}")
        } else {
            String::new()
        }
    );
    let mut finding = ENDPOINT_FAILS
        .found(object.clone(), cause)
        .fix(format!("fix {names}, or remove it from {object}"));
    let pods = pods(rule.context, &object, &addresses);
    if !pods.is_empty() {
        finding = finding.fact("pods", list(&pods, "and"));
    }
    const PASSIVE: &str = "spec.healthCheck.passive";
    let ejection = json!({"consecutive5XxErrors": 3, "baseEjectionTime": "30s", "maxEjectionPercent": 50});
    let eject = rule
        .setting(BackendTrafficPolicy, PASSIVE)
        .is_none()
        .then(|| rule.set_in_policy(PASSIVE, ejection));
    Some((
        finding.fixes(eject.map(|fix| fix.with("so that outlier detection ejects it"))),
        backend,
    ))
}
