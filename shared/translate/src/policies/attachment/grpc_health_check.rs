//! A gRPC health check needs HTTP/2. Its BackendTrafficPolicy is invalid for each rule with a backend that uses HTTP/1.1.

use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_ir::destination::{AppProtocol, DestinationSetting};
use gateway_ir::listener::client_settings::Http1Settings;
use gateway_ir::route::http::HttpRoute;

use crate::decision::{ClosedRule, ListenerDecision, ListenerOutcome};
use crate::fleets::fleet::GatewayContext;
use crate::policies::attachment::applied::{AppliedPolicy, PolicySettings};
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
    let fault = applied.faults.first().filter(|_| has_check(applied))?;
    (fault.path == check_path()).then_some(fault)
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

fn rule_fault(decision: &ListenerDecision, rule: usize, gateway: Option<&GatewayContext>) -> Option<Diagnostic> {
    if !decision
        .policies
        .get(rule)?
        .iter()
        .any(|applied| enforces_check(applied))
    {
        return None;
    }
    let ListenerOutcome::Attached { routes, .. } = &decision.outcome else {
        return None;
    };
    let of_rule = format!("/rule/{rule}/match/");
    let route = routes
        .iter()
        .find(|route| route.name.contains(&of_rule) && route.destination.is_some())?;
    if route.use_client_protocol == Some(true) {
        return None;
    }
    let listener_http1 = gateway.and_then(|gateway| gateway.listener(&decision.ir_name)?.http1.as_ref());
    let backend = own_http1_backend(route, listener_http1).or_else(|| shared_http1_backend(route, decision))?;
    Some(grpc_check_fault(Some(backend)).within("spec"))
}

/// The first backend in the route's own clusters that gets HTTP/1.1.
fn own_http1_backend<'r>(route: &'r HttpRoute, listener: Option<&Http1Settings>) -> Option<&'r DestinationSetting> {
    // With these settings of the listener, Envoy doesn't negotiate the version.
    let prefers_http1 = listener.is_some_and(|it| it.enable_trailers || it.preserve_header_case || it.http10.is_some());
    let settings = &route.destination.as_ref()?.settings;
    let mut used = settings
        .iter()
        .filter(|it| !it.endpoints.is_empty() || it.is_dynamic_resolver);
    used.find(|it| !it.can_use_http2() || (prefers_http1 && !it.speaks_http2()))
}

/// The first backend in a shared cluster that gets HTTP/1.1. A policy on the backend replaces the rule's check.
fn shared_http1_backend<'d>(route: &HttpRoute, decision: &'d ListenerDecision) -> Option<&'d DestinationSetting> {
    let references = &route.destination.as_ref()?.backend_cluster_refs;
    let used = decision
        .clusters
        .iter()
        .filter(|cluster| references.iter().any(|it| it.name == cluster.name));
    let without_own_policy = used.filter(|cluster| cluster.traffic.is_none());
    without_own_policy
        .filter_map(|cluster| cluster.setting.as_ref())
        .find(|it| !it.can_use_http2())
}

fn close_rule(decision: &mut ListenerDecision, rule: usize, fault: &Diagnostic) {
    let policies = decision.policies.get_mut(rule).into_iter().flatten();
    for applied in policies.filter(|applied| enforces_check(applied)) {
        let because = FailClosedCause::because_of(&applied.policy, FailClosedScope::HttpRoutes, fault);
        let invalid = Arc::make_mut(applied);
        invalid.faults.push(fault.clone());
        invalid.closing.get_or_insert_with(|| because.clone());
        if let Err(position) = decision.closed.binary_search_by_key(&rule, |closed| closed.rule) {
            decision.closed.insert(position, ClosedRule { rule, because });
        }
    }
}
