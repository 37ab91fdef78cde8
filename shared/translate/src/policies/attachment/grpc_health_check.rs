//! A gRPC health check needs HTTP/2. It is reported and left out for each rule or mirror with a backend that uses
//! HTTP/1.1.

use std::sync::Arc;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::raw_object::RawId;
use gateway_ir::destination::{AppProtocol, DestinationSetting, grpc_check_obstacle};
use gateway_ir::listener::client_settings::Http1Settings;
use gateway_ir::route::http::HttpRoute;

use crate::decision::ListenerDecision;
use crate::fleets::fleet::GatewayContext;
use crate::policies::attachment::applied::{AppliedPolicy, PolicySettings, left_out_settings};
use crate::policies::attachment::decision::reason;
use crate::policies::attachment::rule_backends::{forwarding_route, shared_backends};
use crate::policies::cluster_settings::{grpc_check_fault, grpc_check_path};
use crate::policies::left_out::LeftOut;

/// Removes the check from the rules that can't have it. Returns whether there are any.
/// The IR routes in `decisions` must then be made again.
pub(crate) fn leave_out_of_rules(decisions: &mut [ListenerDecision], gateway: Option<&GatewayContext>) -> bool {
    let mut has_changed = false;
    for decision in decisions {
        for rule in 0..decision.policies.len() {
            if let Some(fault) = rule_fault(decision, rule, gateway) {
                leave_out_of_rule(decision, rule, &fault);
                has_changed = true;
            }
        }
    }
    has_changed
}

/// The check that [`leave_out`] removed from this policy, if any.
pub(crate) fn refusal(applied: &AppliedPolicy) -> Option<&LeftOut> {
    let mut left_out = left_out_settings(applied).iter();
    left_out.find(|setting| setting.fault.path == grpc_check_path().within("spec"))
}

/// A warning for each mirror of a rule that doesn't get the rule's check, with the policy that has the check.
pub(super) fn mirror_warnings<'d>(
    decision: &'d ListenerDecision,
    rule: usize,
    gateway: &GatewayContext,
) -> Option<(&'d RawId, Vec<Diagnostic>)> {
    let policy = decision
        .policies_of_rule(rule)
        .iter()
        .find_map(|applied| policy_of_check(applied))?;
    let route = forwarding_route(decision, rule)?;
    if route.follows_client_protocol() {
        return None;
    }
    let mut warnings = Vec::new();
    for mirror in &route.mirrors {
        if let Some(backend) = grpc_check_obstacle(&mirror.destination, listener_http1(decision, Some(gateway))) {
            let mut warning = grpc_check_fault(Some(backend)).within("spec");
            warning.reason = reason::MIRROR_NOT_CHECKED;
            warning.message = format!("a mirror has no active health check: {}", warning.message);
            warnings.push(warning);
        }
    }
    if warnings.is_empty() {
        return None;
    }
    Some((policy, warnings))
}

/// The fault of a policy on the backend `setting`, for its shared cluster.
pub(super) fn shared_cluster_fault(applied: &AppliedPolicy, setting: &DestinationSetting) -> Option<Diagnostic> {
    let Some(PolicySettings::Traffic(traffic)) = &applied.effect else {
        return None;
    };
    let is_http = !matches!(setting.protocol, Some(AppProtocol::Tcp | AppProtocol::Udp));
    if !is_http || traffic.grpc_check_policy().is_none() || traffic.uses_client_protocol() || setting.can_use_http2() {
        return None;
    }
    Some(grpc_check_fault(Some(setting)))
}

/// The policy from which `applied` has a gRPC health check that it enforces.
fn policy_of_check(applied: &AppliedPolicy) -> Option<&RawId> {
    match &applied.effect {
        Some(PolicySettings::Traffic(traffic)) if applied.closing.is_none() => traffic.grpc_check_policy(),
        _ => None,
    }
}

fn enforces_check(applied: &AppliedPolicy) -> bool {
    policy_of_check(applied).is_some()
}

/// The fault for a rule that has a gRPC health check and a backend that gets HTTP/1.1.
fn rule_fault(decision: &ListenerDecision, rule: usize, gateway: Option<&GatewayContext>) -> Option<Diagnostic> {
    let policies = decision.policies.get(rule)?;
    if !policies.iter().any(|applied| enforces_check(applied)) {
        return None;
    }
    let route = forwarding_route(decision, rule)?;
    if route.use_client_protocol == Some(true) {
        return None;
    }

    let in_own_cluster = grpc_check_obstacle(route.destination.as_ref()?, listener_http1(decision, gateway));
    let backend = in_own_cluster.or_else(|| shared_http1_backend(route, decision))?;
    Some(grpc_check_fault(Some(backend)))
}

/// The HTTP/1 settings of a listener that also apply to backends.
fn listener_http1<'g>(decision: &ListenerDecision, gateway: Option<&'g GatewayContext>) -> Option<&'g Http1Settings> {
    gateway?.listener(&decision.ir_name)?.http1.as_ref()
}

/// The first backend in a shared cluster that gets HTTP/1.1. A policy on the backend replaces the rule's check.
fn shared_http1_backend<'d>(route: &'d HttpRoute, decision: &'d ListenerDecision) -> Option<&'d DestinationSetting> {
    for (cluster, setting) in shared_backends(route, decision) {
        let has_own_policy = cluster.traffic.is_some();
        if !has_own_policy && !setting.can_use_http2() {
            return Some(setting);
        }
    }
    None
}

/// Removes the gRPC health check from the policies of a rule.
fn leave_out_of_rule(decision: &mut ListenerDecision, rule: usize, fault: &Diagnostic) {
    let Some(policies) = decision.policies.get_mut(rule) else {
        return;
    };
    for applied in policies {
        if enforces_check(applied) {
            leave_out(Arc::make_mut(applied), fault.clone());
        }
    }
}

/// Removes the check from a policy, and records `fault` as the reason. Its path is relative to `spec`.
pub(super) fn leave_out(applied: &mut AppliedPolicy, fault: Diagnostic) {
    if let Some(PolicySettings::Traffic(traffic)) = &mut applied.effect
        && let Some(left_out) = traffic.leave_out_grpc_check(fault)
        && left_out.policy == applied.policy
    {
        applied.faults.push(left_out.fault.clone());
    }
}
