//! Finds mistakes that translation accepts: the configuration is valid, and can't do what its author means.

pub(crate) mod backends;
mod bypass;
pub(crate) mod certificate;
mod client_certificates;
pub(crate) mod extensions;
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
use gateway_findings::report::{Finding, ReportedObject};
use gateway_translate::decision::{ParentDecision, ParentOutcome, RouteFragment};

use crate::facts::ExplainContext;
use crate::traffic::rule::ServedRule;

/// The findings for `route` under `parent`.
pub(crate) fn route_findings(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Vec<Finding> {
    let ParentOutcome::Ours { gateway, ir_key, .. } = &parent.outcome else {
        return Vec::new();
    };
    let Some(gateway) = context.outcome.translation.gateway(gateway) else {
        return Vec::new();
    };

    let mut findings = bypass::forward_auth::route_findings(context, route, parent);
    findings.extend(certificate::route_findings(context, gateway, parent));
    findings.extend(certificate::expiry::route_findings(context, gateway, parent));
    findings.extend(backends::empty_backend_findings(context, route, parent));
    findings.extend(ports::container_port(context, route, parent));
    findings.extend(bypass::findings(context, route, parent, ir_key));
    for rule in ServedRule::at_parent(context, route, parent) {
        findings.extend(paths::literal_star(&rule));
        findings.extend(backends::split_cluster_finding(&rule));
        findings.extend(filters::unused(&rule));
        findings.extend(redirect::finding(&rule, gateway));
        findings.extend(setting_findings(&rule, ir_key));
    }
    findings
}

/// The findings for the policy `subject`.
pub(crate) fn policy_findings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
) -> Vec<Finding> {
    let mut findings = bypass::forward_auth::policy_findings(context, subject, policy);
    if policy.id.kind != RawKind::SecurityPolicy {
        findings.extend(targets::without_effect(context, subject, policy));
        findings.extend(http3::not_used(context, subject, policy));
    }
    if policy.id.kind == RawKind::ClientTrafficPolicy {
        findings.extend(ports::conflicting_socket_settings(context, subject, policy));
        findings.extend(client_certificates::not_optional(subject, policy));
    }
    if policy.id.kind == RawKind::EnvoyExtensionPolicy {
        findings.extend(extensions::long_wasm_names(subject, policy));
    }

    let is_checked_by_rule = matches!(
        policy.id.kind,
        RawKind::SecurityPolicy | RawKind::BackendTrafficPolicy | RawKind::ClientTrafficPolicy
    );
    if is_checked_by_rule {
        let by_object = context
            .policy_findings
            .get_or_init(|| setting_findings_by_object(context));
        if let Some(from_rules) = by_object.get(subject) {
            findings.extend_from_slice(from_rules);
        }
    }
    findings
}

/// The findings for the settings that apply to `rule`, which are on the Route or on a policy.
fn setting_findings(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Finding> {
    let mut findings = security::findings(rule, ir_key);
    findings.extend(bypass::displaced_policy::finding(rule));
    findings.extend(paths::unmatched_oidc_paths(rule));
    findings.extend(unreachable::findings(rule, ir_key));
    findings.extend(protocols::findings(rule, ir_key));
    findings.extend(ports::chosen_client_address(rule, ir_key));
    findings.extend(http3::excluded(rule));
    findings.extend(filters::rate_limit(rule));
    findings.extend(response_override::findings(rule, ir_key));
    findings
}

/// The findings for the settings of all rules, by the object that has the setting. Policies can be merged, so they are
/// checked as they apply to each rule.
fn setting_findings_by_object(context: &ExplainContext<'_>) -> BTreeMap<ReportedObject, Vec<Finding>> {
    let mut by_object = BTreeMap::new();
    for route in context.outcome.translation.routes.values() {
        for parent in &route.parents {
            let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else {
                continue;
            };
            for rule in ServedRule::at_parent(context, route, parent) {
                add_new_findings(&mut by_object, setting_findings(&rule, ir_key));
            }
            add_new_findings(&mut by_object, ports::container_port(context, route, parent));
        }
    }
    by_object
}

/// Adds each of `findings` to its object, unless that has a finding with the same code and field.
fn add_new_findings(by_object: &mut BTreeMap<ReportedObject, Vec<Finding>>, findings: Vec<Finding>) {
    for finding in findings {
        let known = by_object.entry(finding.object.clone()).or_default();
        let is_duplicate = known
            .iter()
            .any(|other| other.code == finding.code && other.path == finding.path);
        if !is_duplicate {
            known.push(finding);
        }
    }
}
