//! A gRPC health check needs HTTP/2. Its BackendTrafficPolicy is invalid for each rule with a backend that uses HTTP/1.1.

use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_ir::destination::{AppProtocol, DestinationSetting};
use gateway_ir::listener::client_settings::Http1Settings;
use gateway_ir::route::http::HttpRoute;

use crate::decision::{ClosedRule, ListenerDecision};
use crate::fleets::fleet::GatewayContext;
use crate::policies::attachment::applied::{AppliedPolicy, PolicySettings};
use crate::policies::attachment::rule_backends::{forwarding_route, shared_backends};
use crate::policies::cluster_settings::{grpc_check_fault, grpc_check_path};
use crate::policies::enforcement::{FailClosedCause, FailClosedScope};

/// Makes the policy invalid for the rules that can't have its check, and closes them. Returns whether there are any.
/// The IR routes in `decisions` must then be made again.
pub(crate) fn close_rules(decisions: &mut [ListenerDecision], gateway: Option<&GatewayContext>) -> bool {
    let mut has_closed = false;
    for decision in decisions {
        for rule in 0..decision.policies.len() {
            if let Some(fault) = rule_fault(decision, rule, gateway) {
                close_rule(decision, rule, &fault);
                has_closed = true;
            }
        }
    }
    has_closed
}

/// The fault that [`close_rules`] gave to this policy, if any.
pub(crate) fn refusal(applied: &AppliedPolicy) -> Option<&Diagnostic> {
    if !has_check(applied) {
        return None;
    }
    applied.faults.first().filter(|fault| fault.path == check_path())
}

/// The fault of a policy on the backend `setting`, for its shared cluster.
pub(super) fn shared_cluster_fault(applied: &AppliedPolicy, setting: &DestinationSetting) -> Option<Diagnostic> {
    let Some(PolicySettings::Traffic(traffic)) = &applied.effect else {
        return None;
    };
    let is_http = !matches!(setting.protocol, Some(AppProtocol::Tcp | AppProtocol::Udp));
    if !is_http || !traffic.has_grpc_health_check() || traffic.uses_client_protocol() || setting.can_use_http2() {
        return None;
    }
    Some(grpc_check_fault(Some(setting)).within("spec"))
}

fn check_path() -> FieldPath {
    grpc_check_path().within("spec")
}

fn has_check(applied: &AppliedPolicy) -> bool {
    matches!(&applied.effect, Some(PolicySettings::Traffic(traffic)) if traffic.has_grpc_health_check())
}

fn enforces_check(applied: &AppliedPolicy) -> bool {
    applied.faults.is_empty() && has_check(applied)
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

    let listener = gateway.and_then(|gateway| gateway.listener(&decision.ir_name));
    let listener_http1 = listener.and_then(|listener| listener.http1.as_ref());
    let backend = own_http1_backend(route, listener_http1).or_else(|| shared_http1_backend(route, decision))?;
    Some(grpc_check_fault(Some(backend)).within("spec"))
}

/// The first backend in the route's own clusters that gets HTTP/1.1.
fn own_http1_backend<'r>(route: &'r HttpRoute, listener: Option<&Http1Settings>) -> Option<&'r DestinationSetting> {
    // With these settings of the listener, Envoy doesn't negotiate the version.
    let prefers_http1 =
        listener.is_some_and(|http1| http1.enable_trailers || http1.preserve_header_case || http1.http10.is_some());
    route.destination.as_ref()?.settings.iter().find(|setting| {
        let is_used = !setting.endpoints.is_empty() || setting.is_dynamic_resolver;
        let gets_http1 = !setting.can_use_http2() || (prefers_http1 && !setting.speaks_http2());
        is_used && gets_http1
    })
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

/// Gives `fault` to the rule's policies that have a gRPC health check, and closes the rule.
fn close_rule(decision: &mut ListenerDecision, rule: usize, fault: &Diagnostic) {
    let Some(policies) = decision.policies.get_mut(rule) else {
        return;
    };
    for applied in policies {
        if !enforces_check(applied) {
            continue;
        }
        let because = FailClosedCause::because_of(&applied.policy, FailClosedScope::HttpRoutes, fault);
        let invalid = Arc::make_mut(applied);
        invalid.faults.push(fault.clone());
        invalid.closing.get_or_insert_with(|| because.clone());

        // The closed rules are sorted. A rule that is already closed keeps its cause.
        if let Err(position) = decision.closed.binary_search_by_key(&rule, |closed| closed.rule) {
            decision.closed.insert(position, ClosedRule { rule, because });
        }
    }
}
