//! Charges a Route's rules and policies for each hostname and listener, before they are copied.

use std::sync::Arc;

use crate::budget::cost::Cost;
use crate::budget::meter::{CostSource, Meter, RuleCosts};
use crate::decision::{ListenerDecision, ListenerOutcome, RouteKind};
use crate::fleets::fleet::GatewayContext;
use crate::policies::attachment::applied::AppliedPolicy;

/// The bytes that an Envoy route has besides its IR.
const ROUTE_BYTES: u64 = 128;

/// What one empty Envoy route for each of `hostnames` costs.
pub(super) fn empty_routes(hostnames: &[String]) -> Cost {
    Cost::of_bytes(
        hostnames
            .iter()
            .map(|hostname| ROUTE_BYTES + hostname.len() as u64)
            .sum(),
    )
}

/// The copies of one translation of a Route's rules.
#[derive(Debug)]
pub(crate) struct Copies {
    kind: RouteKind,
    rules: RuleCosts,
    /// How many copies were charged during translation, and aren't used yet.
    prepaid: usize,
    policies: Vec<(Arc<AppliedPolicy>, CostSource, Cost)>,
}

impl Copies {
    pub(crate) const fn new(kind: RouteKind, rules: RuleCosts) -> Self {
        Self {
            kind,
            rules,
            prepaid: 1,
            policies: Vec::new(),
        }
    }

    /// Charges the copies for one listener.
    pub(crate) fn charge(&mut self, meter: &mut Meter, gateway: Option<&GatewayContext>, listener: &ListenerDecision) {
        let ListenerOutcome::Attached { hostnames, .. } = &listener.outcome else {
            return;
        };
        let prepaid = std::mem::take(&mut self.prepaid);
        for (source, cost) in &self.rules.per_hostname {
            meter.charge(source, cost.times(hostnames.len().saturating_sub(prepaid)));
        }
        for (source, cost) in &self.rules.per_listener {
            meter.charge(source, cost.times(1 - prepaid));
        }
        let routes: usize = self.rules.routes.iter().sum();
        meter.charge(&CostSource::Rules, empty_routes(hostnames).times(routes.max(1)));

        for (rule, policies) in listener.policies.iter().enumerate() {
            let copies = if self.kind.is_http() {
                hostnames
                    .len()
                    .saturating_mul(self.rules.routes.get(rule).copied().unwrap_or(0))
            } else {
                // The whole route has the policies of its first rule.
                usize::from(rule == 0)
            };
            for policy in policies {
                self.charge_policy(meter, gateway, policy, copies);
            }
        }
    }

    fn charge_policy(
        &mut self,
        meter: &mut Meter,
        gateway: Option<&GatewayContext>,
        policy: &Arc<AppliedPolicy>,
        copies: usize,
    ) {
        if let Some((_, source, cost)) = self.policies.iter().find(|(known, ..)| Arc::ptr_eq(known, policy)) {
            meter.charge(source, cost.times(copies));
            return;
        }
        let measured = policy.measure();
        let source = if gateway.is_some_and(|gateway| is_inherited(gateway, policy)) {
            CostSource::InheritedPolicy(policy.policy.clone())
        } else {
            CostSource::OwnPolicy(policy.policy.clone(), measured.largest_field)
        };
        meter.charge(&source, measured.per_route.times(copies));
        self.policies.push((Arc::clone(policy), source, measured.per_route));
    }
}

fn is_inherited(gateway: &GatewayContext, policy: &Arc<AppliedPolicy>) -> bool {
    let on_listeners = gateway.listeners.iter().flat_map(|listener| &listener.above);
    on_listeners
        .chain(&gateway.traffic)
        .any(|inherited| Arc::ptr_eq(&inherited.applied, policy))
}
