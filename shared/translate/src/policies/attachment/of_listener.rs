//! Policies on a Gateway, ListenerSet or listener, as inherited by routes that have none of their own.

use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::diagnostic::Diagnostic;
use gateway_api::raw_object::{RawKind, RawObject};

use crate::budget::limits::{LimitScope, Limits};
use crate::budget::refusal::{Overrun, policy_path};
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::ListenerContext;
use crate::listeners::candidate::GatewayInput;
use crate::listeners::parents::ListenerParent;
use crate::parent::ParentKind;
use crate::policies::attachment::applied::{AppliedPolicy, InheritedPolicy, KINDS, has_cluster_settings};
use crate::policies::attachment::apply::apply;
use crate::policies::attachment::attached::{AttachedPolicy, attachment_fault, winner};
use crate::policies::attachment::decision::PolicyDecision;
use crate::policies::attachment::deprecated;
use crate::policies::attachment::source::PolicyContext;
use crate::policies::attachment::spec::INVALID;
use crate::policies::enforcement::{FailClosedCause, FailClosedScope};

/// `applied`, or its refusal if no Route could inherit it, or if its namespace has too many such policies in the fleet.
fn within_limits(
    view: &TrackedResources<'_>,
    limits: Limits,
    policy: &RawObject,
    applied: AppliedPolicy,
) -> AppliedPolicy {
    let measured = applied.measure();
    let cost = measured.per_route;
    let mut sum = view.listener_policy_cost(&policy.id.key.namespace);
    let new_sum = sum.plus(cost.minus(limits.allowance()));
    let (scope, quantity) = if let Some(quantity) = cost.excess(limits.route) {
        (LimitScope::Route, quantity)
    } else if let Some(quantity) = new_sum.excess(limits.namespace) {
        (LimitScope::Namespace, quantity)
    } else {
        *sum = new_sum;
        return applied;
    };

    let overrun = Overrun {
        scope,
        quantity,
        cost,
        limits,
    };
    let message = overrun.message("the policy", "Make this field smaller");
    let fault = Diagnostic::new(policy_path(policy, &measured.largest_field), INVALID, message);
    let covered = match policy.id.kind {
        RawKind::SecurityPolicy => FailClosedScope::Routes,
        _ => FailClosedScope::HttpRoutes,
    };
    AppliedPolicy {
        closing: Some(FailClosedCause::because_of(&policy.id, covered, &fault)),
        faults: vec![fault],
        ..AppliedPolicy::without_effect(&policy.id)
    }
}

/// The route-level policies attached to one Gateway or ListenerSet.
#[derive(Debug)]
pub(crate) struct ListenerPolicies<'p, 'a> {
    pub(crate) parent: &'p ListenerParent<'a>,
    /// The winning policies, each with its section.
    inherited: Vec<(Option<&'a str>, InheritedPolicy)>,
}

impl<'p, 'a> ListenerPolicies<'p, 'a> {
    /// Translates them for the Gateway that they, or their ListenerSet, are attached to.
    pub(crate) fn new(view: &TrackedResources<'_>, parent: &'p ListenerParent<'a>, input: &GatewayInput<'_>) -> Self {
        let mut inherited = Vec::new();
        for &AttachedPolicy { policy, section } in &parent.attached {
            let kind = policy.id.kind;
            if !KINDS.contains(&kind)
                || winner(&parent.attached, kind, section).is_none_or(|oldest| oldest.id != policy.id)
            {
                continue;
            }

            // Only TLS, TCP and UDP listeners can lack what such a policy needs.
            let unenforceable = parent.unenforceable(policy, section);
            let context = PolicyContext {
                gateway: Some(input.gateway),
                envoy_proxy: input.envoy_proxy,
                merges_backends: input.merges_backends,
                is_layer4: unenforceable.is_some(),
            };
            let mut applied = apply(view, context, policy, None);
            if let Some(fault) = unenforceable {
                applied.close_all_routes(fault);
            }
            let translated = InheritedPolicy {
                policy: Arc::clone(policy),
                applied: Arc::new(within_limits(view, view.limits(input.gateway), policy, applied)),
            };
            inherited.push((section, translated));
        }
        Self { parent, inherited }
    }

    /// The winning policy of `kind` on one listener, or on the whole parent.
    fn winner_at(&self, kind: RawKind, section: Option<&str>) -> Option<&InheritedPolicy> {
        for (target_section, inherited) in &self.inherited {
            if *target_section == section && inherited.policy.id.kind == kind {
                return Some(inherited);
            }
        }
        None
    }

    /// The policies that the routes of `listener` inherit. For each kind: the policy on the listener, else the one on
    /// its whole parent, else (for a ListenerSet) the one on the whole Gateway.
    pub(crate) fn inherited(&self, listener: &str, gateway: Option<&Self>) -> Vec<InheritedPolicy> {
        let mut policies = Vec::new();
        for kind in KINDS {
            let on_listener = self.winner_at(kind, Some(listener));
            let on_parent = self.winner_at(kind, None);
            let on_gateway = gateway.and_then(|gateway| gateway.winner_at(kind, None));
            if let Some(policy) = on_listener.or(on_parent).or(on_gateway) {
                policies.push(policy.clone());
            }
        }
        policies
    }

    /// The BackendTrafficPolicy on the Gateway as a whole.
    pub(crate) fn traffic(&self) -> Option<InheritedPolicy> {
        self.winner_at(RawKind::BackendTrafficPolicy, None).cloned()
    }

    /// Whether a policy on `listener`, or on its ListenerSet, has cluster settings, so that its clusters differ from
    /// the Gateway-wide ones.
    pub(crate) fn has_cluster_settings_for(&self, listener: &str, config: &Config) -> bool {
        let backend_policy = self.policy_below_gateway(RawKind::BackendTrafficPolicy, listener);
        if backend_policy.is_some_and(|policy| has_cluster_settings(policy)) {
            return true;
        }
        let client_policy = self.policy_below_gateway(RawKind::ClientTrafficPolicy, listener);
        !config.http1_for_clients_only && client_policy.is_some_and(|policy| policy.spec.get("http1").is_some())
    }

    /// The winning policy of `kind` on `listener`, or else on its ListenerSet.
    fn policy_below_gateway(&self, kind: RawKind, listener: &str) -> Option<&'a Arc<RawObject>> {
        let on_listener = winner(&self.parent.attached, kind, Some(listener));
        match self.parent.name.kind {
            ParentKind::Gateway => on_listener,
            ParentKind::ListenerSet => on_listener.or_else(|| winner(&self.parent.attached, kind, None)),
        }
    }

    /// The decision for each policy at its target, given the listeners below it. Overrides by route policies are added
    /// later, when the status is built.
    pub(crate) fn decisions(&self, listeners: &[ListenerContext]) -> impl Iterator<Item = PolicyDecision> {
        let attached = self.parent.attached.iter().enumerate();
        attached
            .filter(|(_, attached)| KINDS.contains(&attached.policy.id.kind))
            .map(move |(index, attached)| self.decision(index, attached, listeners))
    }

    /// The decision for `attached`, which is the one at `index` of the parent's policies.
    fn decision(&self, index: usize, attached: &AttachedPolicy<'_>, listeners: &[ListenerContext]) -> PolicyDecision {
        let &AttachedPolicy { policy, section } = attached;
        let parent = self.parent;
        let mut decision = PolicyDecision::accepted(policy.id.clone(), parent.name.ancestor(section));

        let has_section = |section: &str| parent.has_listener(section);
        if let Some(refusal) = attachment_fault(&parent.attached, index, has_section, &parent.name.to_string()) {
            decision.faults.push(refusal);
            return decision;
        }

        decision.warnings = deprecated::warnings(policy);
        // A policy without an attachment fault is the winner at its target.
        if let Some(InheritedPolicy { applied, .. }) = self.winner_at(policy.id.kind, section) {
            decision.faults.clone_from(&applied.faults);
            let listener_fault = listeners
                .iter()
                .filter(|listener| listener.ready && self.covers(section, listener))
                .find_map(|listener| applied.fault_at(&listener.geo_ip));
            decision.faults.extend(listener_fault);
        }
        decision
    }

    /// Whether a policy on `section` of the parent, or on the whole parent, covers a listener of the Gateway.
    fn covers(&self, section: Option<&str>, listener: &ListenerContext) -> bool {
        let belongs_to_parent = listener.parent == self.parent.name;
        match section {
            Some(section) => belongs_to_parent && section == listener.listener.name,
            None => belongs_to_parent || self.parent.name.kind == ParentKind::Gateway,
        }
    }
}
