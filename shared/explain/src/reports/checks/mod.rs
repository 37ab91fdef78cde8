//! Finds mistakes that translation accepts: the configuration is valid, and can't do what its author means.

pub(super) mod backends;
pub(super) mod certificate;
mod client_certificates;
pub(super) mod extensions;
mod http3;
mod paths;
mod ports;
mod redirect;
mod security;
mod targets;

use std::collections::BTreeMap;

use gateway_api::raw_object::{RawKind, RawObject};
use gateway_translate::decision::{ParentDecision, ParentOutcome, RouteFragment};

use super::facts::Facts;
use super::report::{Finding, Subject};
use super::traffic::rule::Rule;

/// The findings for `route` under `parent`.
pub(super) fn of_route(facts: &Facts<'_>, route: &RouteFragment, parent: &ParentDecision) -> Vec<Finding> {
    let ParentOutcome::Ours { gateway, ir_key, .. } = &parent.outcome else { return Vec::new() };
    let Some(gateway) = facts.outcome.translation.gateway(gateway) else { return Vec::new() };
    let mut findings = certificate::of_route(facts, gateway, parent);
    findings.extend(backends::empty(facts, route, parent));
    for rule in Rule::under(facts, route, parent) {
        findings.extend(paths::literal_star(&rule));
        findings.extend(backends::split(&rule));
        findings.extend(redirect::finding(&rule, gateway));
        findings.extend(security::findings(&rule, ir_key));
    }
    findings
}

/// The findings for the policy `subject`.
pub(super) fn of_policy(facts: &Facts<'_>, subject: &Subject, policy: &RawObject) -> Vec<Finding> {
    if policy.id.kind != RawKind::SecurityPolicy {
        let mut findings = targets::without_effect(facts, subject, policy);
        findings.extend(http3::not_used(facts, subject, policy));
        if policy.id.kind == RawKind::ClientTrafficPolicy {
            findings.extend(ports::shared(facts, subject, policy));
            findings.extend(client_certificates::not_optional(subject, policy));
        }
        findings.extend(extensions::of_policy(subject, policy));
        return findings;
    }
    facts.security_findings.get_or_init(|| of_security_policies(facts)).get(subject).cloned().unwrap_or_default()
}

/// Policies can be merged, so they are checked as they apply to each rule.
fn of_security_policies(facts: &Facts<'_>) -> BTreeMap<Subject, Vec<Finding>> {
    let mut all = BTreeMap::<_, Vec<Finding>>::new();
    for route in facts.outcome.translation.routes.values() {
        for parent in &route.parents {
            let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else { continue };
            for finding in Rule::under(facts, route, parent).flat_map(|rule| security::findings(&rule, ir_key)) {
                let known = all.entry(finding.object.clone()).or_default();
                if known.iter().all(|it| (&it.code, &it.path) != (&finding.code, &finding.path)) {
                    known.push(finding);
                }
            }
        }
    }
    all
}
