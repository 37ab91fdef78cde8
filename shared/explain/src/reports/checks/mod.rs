//! Finds mistakes that translation accepts: the configuration is valid, and can't do what its author means.

pub(super) mod backends;
mod bypass;
pub(super) mod certificate;
mod client_certificates;
pub(super) mod extensions;
mod filters;
mod http3;
mod limits;
mod paths;
mod ports;
mod protocols;
mod redirect;
mod response_override;
mod security;
mod targets;
mod unreachable;

use std::collections::BTreeMap;

use gateway_api::raw_object::{RawKind, RawObject};
use gateway_translate::decision::{ParentDecision, ParentOutcome, RouteFragment};

use super::facts::ExplainContext;
use super::report::{Finding, ReportedObject};
use super::traffic::rule::ServedRule;

/// The findings for `route` under `parent`.
pub(super) fn of_route(context: &ExplainContext<'_>, route: &RouteFragment, parent: &ParentDecision) -> Vec<Finding> {
    let ParentOutcome::Ours { gateway, ir_key, .. } = &parent.outcome else {
        return Vec::new();
    };
    let Some(gateway) = context.outcome.translation.gateway(gateway) else {
        return Vec::new();
    };
    let mut findings = certificate::of_route(context, gateway, parent);
    findings.extend(backends::empty_backend_findings(context, route, parent));
    findings.extend(ports::container_port(context, route, parent));
    findings.extend(bypass::findings(context, route, parent, ir_key));
    for rule in ServedRule::under(context, route, parent) {
        findings.extend(paths::literal_star(&rule));
        findings.extend(backends::split_cluster_finding(&rule));
        findings.extend(filters::unused(&rule));
        findings.extend(redirect::finding(&rule, gateway));
        findings.extend(of_settings(&rule, ir_key));
    }
    findings
}

/// The findings for the policy `subject`.
pub(super) fn of_policy(context: &ExplainContext<'_>, subject: &ReportedObject, policy: &RawObject) -> Vec<Finding> {
    let mut findings = Vec::new();
    if policy.id.kind != RawKind::SecurityPolicy {
        findings.extend(targets::without_effect(context, subject, policy));
        findings.extend(http3::not_used(context, subject, policy));
        if policy.id.kind == RawKind::ClientTrafficPolicy {
            findings.extend(ports::conflicting_socket_settings(context, subject, policy));
            findings.extend(client_certificates::not_optional(subject, policy));
        }
        findings.extend(extensions::of_policy(subject, policy));
    }
    if matches!(
        policy.id.kind,
        RawKind::SecurityPolicy | RawKind::BackendTrafficPolicy | RawKind::ClientTrafficPolicy
    ) {
        let all = context.policy_findings.get_or_init(|| of_policies(context));
        findings.extend(all.get(subject).into_iter().flatten().cloned());
    }
    findings
}

/// The findings for the settings that apply to `rule`, which are on the Route or on a policy.
fn of_settings(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Finding> {
    let checks = [
        security::findings,
        paths::unmatched_oidc_paths,
        unreachable::findings,
        protocols::findings,
        ports::chosen_client_address,
        http3::excluded,
        filters::rate_limit,
        response_override::findings,
    ];
    checks.into_iter().flat_map(|check| check(rule, ir_key)).collect()
}

/// Policies can be merged, so they are checked as they apply to each rule.
fn of_policies(context: &ExplainContext<'_>) -> BTreeMap<ReportedObject, Vec<Finding>> {
    let mut all = BTreeMap::<_, Vec<Finding>>::new();
    for route in context.outcome.translation.routes.values() {
        for parent in &route.parents {
            let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else {
                continue;
            };
            let of_rules = ServedRule::under(context, route, parent).flat_map(|rule| of_settings(&rule, ir_key));
            for finding in of_rules.chain(ports::container_port(context, route, parent)) {
                let known = all.entry(finding.object.clone()).or_default();
                if known
                    .iter()
                    .all(|it| (&it.code, &it.path) != (&finding.code, &finding.path))
                {
                    known.push(finding);
                }
            }
        }
    }
    all
}
