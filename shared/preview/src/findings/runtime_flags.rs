//! Notes on requests that are routed as the Gateway API specifies only with a runtime flag. They name no other object,
//! which the caller may not be allowed to read.

use std::collections::BTreeMap;

use gateway_api::envoy_gateway::RuntimeFlags;
use gateway_evidence::requests::RuleId;
use gateway_findings::catalogue::{HOST_FALLS_THROUGH, MATCH_ORDER_DIFFERS};
use gateway_findings::problem::Problem;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::overlap::MatchOverlap;
use gateway_ir::route::string_match::StringMatch;
use gateway_ir::xds::Xds;
use gateway_reports::facts::ExplainContext;
use gateway_translate::attachment::hostnames::closeness;
use gateway_translate::attachment::isolation::unrouted_hostnames;
use gateway_translate::decision::RouteFragment;
use gateway_translate::engine::precedence::MatchOrder;
use gateway_translate::fleets::fleet::Fleet;
use rustc_hash::FxHashMap;

/// The most matches that one is compared with.
const MAX_COMPARED: usize = 32;

/// The notes for all fleets.
pub(super) fn problems(context: &ExplainContext<'_>) -> Vec<Problem> {
    let outcome = context.outcome;
    let mut problems = Vec::new();
    for (ir_key, xds) in &outcome.translation.xds {
        if !outcome.resources.has_runtime_flag(RuntimeFlags::LISTENER_ISOLATION)
            && let Some(fleet) = outcome.translation.fleets.get(ir_key)
        {
            problems.extend(unrouted_listeners(context, fleet, xds));
        }
        if MatchOrder::of(&outcome.resources) == MatchOrder::EnvoyGateway {
            for listener in xds.http.iter().filter(|listener| !listener.preserve_route_order) {
                problems.extend(outranked_rules(context, listener));
            }
        }
    }
    problems
}

fn unrouted_listeners(context: &ExplainContext<'_>, fleet: &Fleet, xds: &Xds) -> Vec<Problem> {
    let all_ports = unrouted_hostnames(fleet, xds).into_values().flatten();
    let mut unrouted: BTreeMap<_, _> = all_ports.map(|name| (name.listener, name.hostname)).collect();

    // The hosts of a listener get 421 instead, if it has a protection that the wildcard listeners lack.
    for listener in xds.unready_listeners.iter().filter(|listener| listener.is_protected) {
        unrouted.remove(listener.name.as_str());
    }
    let mut shared_policies = BTreeMap::new();
    for listener in &xds.http {
        if listener.hostnames.iter().any(|name| name.starts_with('*')) {
            let shared = shared_policies
                .entry(listener.core.port)
                .or_insert_with(|| listener.protecting_policies.clone());
            shared.retain(|policy| listener.protecting_policies.contains(policy));
        }
    }
    for listener in &xds.http {
        if let Some(shared) = shared_policies.get(&listener.core.port)
            && listener
                .protecting_policies
                .iter()
                .any(|policy| !shared.contains(policy))
        {
            unrouted.remove(listener.core.name.as_str());
        }
    }

    let mut problems = Vec::new();
    for listener in fleet.gateways.iter().flat_map(|gateway| gateway.listeners.iter()) {
        let Some(hostname) = unrouted.get(&listener.ir_name) else {
            continue;
        };
        let name = &listener.listener.name;
        let requests = if listener.ready {
            format!("that have no Route on listener {name}")
        } else {
            format!("while listener {name} lacks its certificate")
        };
        let cause = format!("a less specific listener serves the requests for {hostname} {requests}");
        let subject = context.subject(listener.parent.kind.kind(), &listener.parent.key);
        problems.push(
            HOST_FALLS_THROUGH
                .problem(subject, cause)
                .at("spec.listeners".to_owned())
                .fix(HOST_FALLS_THROUGH.fix),
        );
    }
    problems
}

fn outranked_rules(context: &ExplainContext<'_>, listener: &HttpListener) -> Vec<Problem> {
    let order = MatchOrder::GatewayApi;
    let mut problems = Vec::new();
    let mut by_path: FxHashMap<_, Vec<(RuleMatch<'_>, _)>> = FxHashMap::default();
    for later in listener.routes.iter().filter_map(|ir| RuleMatch::new(context, ir)) {
        let RuleMatch { route, rule, ir } = later;
        // The same order as in assembly.
        let rank = (
            closeness(&route.ranked_hostnames, &ir.hostname),
            order.precedence(ir),
            route.kind,
            route.created,
            order.name_rank(&route.key),
            rule,
        );
        let earlier = by_path.entry((&*ir.hostname, path_of(ir))).or_default();
        let mut nearest = earlier.iter().rev().take(MAX_COMPARED);
        if nearest.any(|(other, other_rank)| rank.lt(other_rank) && later.competes_with(other)) {
            let cause =
                format!("the Gateway API ranks rule {rule} first, but another rule gets the requests that match both");
            let subject = context.subject(route.kind.kind(), &route.key);
            problems.push(
                MATCH_ORDER_DIFFERS
                    .problem(subject, cause)
                    .at(format!("spec.rules[{rule}]"))
                    .fix(MATCH_ORDER_DIFFERS.fix),
            );
        }
        earlier.push((later, rank));
    }
    problems
}

/// One match of a rule.
#[derive(Clone, Copy)]
struct RuleMatch<'a> {
    route: &'a RouteFragment,
    rule: usize,
    ir: &'a HttpRoute,
}

impl<'a> RuleMatch<'a> {
    /// `None` for a route that the user didn't write.
    fn new(context: &'a ExplainContext<'_>, ir: &'a HttpRoute) -> Option<Self> {
        if ir.name.contains("/cors-preflight") {
            return None;
        }
        let (id, rule) = RuleId::parse(&ir.name)?;
        let route = context.outcome.translation.routes.get(&id)?;
        Some(Self { route, rule, ir })
    }

    /// Whether `other` belongs to another rule, and one request may meet the conditions of both.
    fn competes_with(&self, other: &Self) -> bool {
        let is_same_rule = std::ptr::eq(self.route, other.route) && self.rule == other.rule;
        !is_same_rule && MatchOverlap::of(self.ir, other.ir) != MatchOverlap::Never
    }
}

/// The type and the value of the path match.
fn path_of(route: &HttpRoute) -> (&'static str, &str) {
    match &route.path_match {
        Some(StringMatch { exact: Some(path), .. }) => ("Exact", path.as_str()),
        Some(StringMatch {
            safe_regex: Some(pattern),
            ..
        }) => ("RegularExpression", pattern.as_str()),
        Some(StringMatch { prefix: Some(path), .. }) => ("PathPrefix", path.as_str()),
        _ => ("PathPrefix", "/"),
    }
}
