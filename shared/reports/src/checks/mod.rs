//! Finds mistakes that translation accepts: the configuration is valid, and can't do what its author means.

pub(crate) mod backends;
pub(crate) mod bypass;
pub(crate) mod certificate;
mod client_certificates;
pub(crate) mod extensions;
mod filters;
mod http3;
mod limits;
mod paths;
mod ports;
mod protocols;
mod rate_limit;
mod redirect;
mod request_changes;
mod response_override;
mod security;
pub(crate) mod targets;
mod unreachable;
mod variables;

use std::collections::BTreeMap;

use gateway_api::raw_object::{RawKind, RawObject};
use gateway_findings::fix::Action;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_translate::decision::{ParentDecision, ParentOutcome, RouteFragment};

use crate::facts::ExplainContext;
use crate::traffic::rule::ServedRule;

/// The problems for `route` under `parent`.
pub(crate) fn route_problems(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Vec<Problem> {
    let ParentOutcome::Ours { gateway, ir_key, .. } = &parent.outcome else {
        return Vec::new();
    };
    let Some(gateway) = context.gateway(gateway) else {
        return Vec::new();
    };

    let mut problems = bypass::forward_auth::route_problems(context, route, parent);
    problems.extend(certificate::route_problems(context, gateway, parent));
    problems.extend(certificate::expiry::route_problems(context, gateway, parent));
    problems.extend(backends::empty_backend_problems(context, route, parent));
    problems.extend(ports::container_port(context, route, parent));
    problems.extend(bypass::problems(context, route, parent, ir_key));
    problems.extend(bypass::displaced_policy::route_problems(context, route, parent));
    problems.extend(bypass::connection_rules::problem(context, route, parent));
    problems.extend(bypass::https_redirect::problem(context, route, parent, gateway));
    for rule in ServedRule::at_parent(context, route, parent) {
        problems.extend(bypass::withheld_hostname::problem(&rule, ir_key));
        problems.extend(variables::literal::rule_problems(&rule));
        problems.extend(variables::attributes::rule_problems(&rule));
        problems.extend(request_changes::paths::rule_problems(&rule));
        problems.extend(request_changes::headers::problems(&rule));
        problems.extend(paths::literal_star(&rule));
        problems.extend(backends::split_cluster_problem(&rule));
        problems.extend(filters::unused(&rule));
        problems.extend(redirect::problem(&rule, gateway));
        problems.extend(setting_problems(&rule, ir_key));
    }
    problems
}

/// The problems for the policy `subject`.
pub(crate) fn policy_problems(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
) -> Vec<Problem> {
    let mut problems = bypass::forward_auth::policy_problems(context, subject, policy);
    problems.extend(targets::problems(context, subject, policy));
    problems.extend(variables::attributes::policy_problems(context, subject, policy));
    if policy.id.kind != RawKind::SecurityPolicy {
        problems.extend(http3::not_used(context, subject, policy));
    }
    if policy.id.kind == RawKind::ClientTrafficPolicy {
        problems.extend(ports::conflicting_socket_settings(context, subject, policy));
        problems.extend(client_certificates::not_optional(subject, policy));
        problems.extend(client_certificates::ignored_checks(subject, policy));
        problems.extend(variables::literal::policy_problems(subject, policy));
    }
    if policy.id.kind == RawKind::EnvoyExtensionPolicy {
        problems.extend(extensions::long_wasm_names(subject, policy));
    }

    let is_checked_by_rule = matches!(
        policy.id.kind,
        RawKind::SecurityPolicy
            | RawKind::BackendTrafficPolicy
            | RawKind::ClientTrafficPolicy
            | RawKind::EnvoyExtensionPolicy
    );
    if is_checked_by_rule {
        let by_object = context
            .policy_problems
            .get_or_init(|| setting_problems_by_object(context));
        if let Some(from_rules) = by_object.get(subject) {
            problems.extend_from_slice(from_rules);
        }
    }
    problems
}

/// The problems for the settings that apply to `rule`, which are on the Route or on a policy.
fn setting_problems(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Problem> {
    let mut problems = security::problems(rule, ir_key);
    problems.extend(bypass::recomputed_route::problems(rule, ir_key));
    problems.extend(paths::unmatched_oidc_paths(rule));
    problems.extend(request_changes::paths::authorizer_problem(rule));
    problems.extend(variables::header_patterns::problems(rule));
    problems.extend(unreachable::problems(rule, ir_key));
    problems.extend(protocols::problems(rule, ir_key));
    problems.extend(ports::chosen_client_address(rule, ir_key));
    problems.extend(variables::client_address::problems(rule, ir_key));
    problems.extend(http3::excluded(rule));
    problems.extend(filters::rate_limit(rule));
    problems.extend(rate_limit::problems(rule));
    problems.extend(response_override::problems(rule, ir_key));
    problems
}

/// The problems for the settings of all rules, by the object that has the setting. Policies can be merged, so they are
/// checked as they apply to each rule.
fn setting_problems_by_object(context: &ExplainContext<'_>) -> BTreeMap<ReportedObject, Vec<Problem>> {
    let mut by_object = BTreeMap::new();
    for route in context.outcome.translation.routes.values() {
        for parent in &route.parents {
            let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else {
                continue;
            };
            let mut problems = Vec::new();
            for rule in ServedRule::at_parent(context, route, parent) {
                problems.extend(setting_problems(&rule, ir_key));
            }
            problems.extend(ports::container_port(context, route, parent));
            problems.extend(bypass::displaced_policy::route_problems(context, route, parent));
            if !context.may_name(route.kind.object_kind(), &route.key) {
                // The policy of a shared Gateway applies to the Routes of all namespaces, and a patch would quote this one.
                for problem in &mut problems {
                    problem.fix.retain(
                        |fix| !matches!(&fix.action, Some(Action::Patch(patch)) if patch.kind == route.kind.kind()),
                    );
                }
            }
            add_new_problems(&mut by_object, problems);
        }
    }
    add_new_problems(&mut by_object, bypass::displaced_policy::listener_problems(context));
    by_object
}

/// Adds each of `problems` to its object, unless that has a problem with the same code and field.
fn add_new_problems(by_object: &mut BTreeMap<ReportedObject, Vec<Problem>>, problems: Vec<Problem>) {
    for problem in problems {
        let known = by_object.entry(problem.object.clone()).or_default();
        let is_duplicate = known
            .iter()
            .any(|other| other.code == problem.code && other.path == problem.path);
        if !is_duplicate {
            known.push(problem);
        }
    }
}
