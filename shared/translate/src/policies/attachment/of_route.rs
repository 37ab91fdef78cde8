//! The policies of one route: which apply to each rule at a listener, and which rules they close.

use std::cell::RefCell;
use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_gateway::behavior::Conventions;
use gateway_api::envoy_proxy::RoutingType;
use gateway_api::kubernetes::labels::Labels;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{RawKind, RawObject, TargetKind};
use gateway_ir::protection::TargetRequirement;

use crate::budget::large_policies::{MANY_TARGETS, PolicyUse};
use crate::decision::{ClosedRule, RouteKind};
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::{GatewayContext, ListenerContext};
use crate::parent::{Parent, ParentKind};
use crate::policies::attachment::applied::{
    AppliedPolicy, InheritedPolicy, KINDS, has_cluster_settings_besides_http1, is_merged,
};
use crate::policies::attachment::apply::apply;
use crate::policies::attachment::attached::{AttachedPolicy, TargetObject, attached, winner};
use crate::policies::attachment::decision::reason;
use crate::policies::attachment::source::PolicyContext;
use crate::policies::enforcement::{FailClosedCause, FailClosedScope, unknown_field_causes};
use crate::policies::placement::{unenforceable, wrong_target};
use crate::policies::routing::{Routing, routing_type};

/// The policies on one route.
#[derive(Debug)]
pub struct RoutePolicies<'v, 'a> {
    pub(super) view: &'v TrackedResources<'a>,
    pub(super) kind: RouteKind,
    pub(super) key: &'v ObjectKey,
    pub(super) attached: Vec<AttachedPolicy<'a>>,
    /// Cache of translated policies: most rules and listeners share the same ones.
    cache: RefCell<Vec<CachedPolicy>>,
}

/// A policy as it is translated for one Gateway.
#[derive(Debug)]
struct CachedPolicy {
    gateway: Option<ObjectKey>,
    applied: Arc<AppliedPolicy>,
}

/// The effect of a route's policies on its rules at one listener.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PoliciesAtListener {
    /// The policies that apply to each rule; empty if no rule has any.
    pub rules: Vec<Vec<Arc<AppliedPolicy>>>,
    /// The rules that are closed, in order.
    pub closed: Vec<ClosedRule>,
}

impl<'v, 'a> RoutePolicies<'v, 'a> {
    /// Looks up the policies attached to the route.
    pub fn find(view: &'v TrackedResources<'a>, kind: RouteKind, key: &'v ObjectKey, labels: &Labels) -> Self {
        let route = TargetObject {
            kind: target_kind(kind),
            key,
            labels,
        };
        Self {
            view,
            kind,
            key,
            attached: attached(view, route),
            cache: RefCell::default(),
        }
    }

    /// The effect on the rules at a listener; `names` are the names of all rules.
    pub fn at(
        &self,
        names: &[Option<&str>],
        gateway: Option<&GatewayContext>,
        listener: &ListenerContext,
    ) -> PoliciesAtListener {
        if self.attached.is_empty() && listener.closing_routes.is_empty() && listener.above.is_empty() {
            return PoliciesAtListener::default();
        }
        let mut rules = Vec::with_capacity(names.len());
        let mut closed = Vec::new();
        for (rule, name) in names.iter().enumerate() {
            let policies = self.effective_policies(*name, gateway, listener);
            let cause = if let Some(cause) = self.wrong_target_cause(*name, names) {
                Some(cause)
            } else if self.kind.is_http() {
                http_fail_closed_cause(&policies, listener)
            } else {
                self.layer4_fail_closed_cause(*name, &policies, listener)
                    .or_else(|| self.udp_fail_closed_cause(&policies, gateway, listener))
            };
            if let Some(because) = cause {
                closed.push(ClosedRule { rule, because });
            }
            rules.push(policies);
        }
        PoliciesAtListener { rules, closed }
    }

    /// Closes the rule `name` if a protection that can't target routes is attached to it. A section that is none of the
    /// rules' `names` stands for the whole route.
    fn wrong_target_cause(&self, name: Option<&str>, names: &[Option<&str>]) -> Option<FailClosedCause> {
        self.attached.iter().find_map(|AttachedPolicy { policy, section }| {
            let cause = wrong_target(policy, target_kind(self.kind))?.closing?;
            let is_on_other_rule = section.is_some() && *section != name && names.contains(section);
            (!is_on_other_rule).then_some(cause)
        })
    }

    /// The policies that apply to the rule `name`: the most specific of each kind. For non-HTTP routes, the listener's
    /// policies fill in unset fields.
    fn effective_policies(
        &self,
        name: Option<&str>,
        gateway: Option<&GatewayContext>,
        listener: &ListenerContext,
    ) -> Vec<Arc<AppliedPolicy>> {
        let mut effective: Vec<Arc<AppliedPolicy>> = KINDS
            .into_iter()
            .filter_map(|kind| self.most_specific_policy(kind, name, gateway, listener))
            .collect();

        if self.kind.is_http() {
            let fallbacks: Vec<Arc<AppliedPolicy>> = effective
                .iter()
                .filter_map(|applied| fallback_policy(applied, gateway, listener))
                .collect();
            effective.extend(fallbacks);
        } else {
            for inherited in &listener.above {
                if !effective.iter().any(|applied| applied.policy == inherited.policy.id) {
                    effective.push(Arc::clone(&inherited.applied));
                }
            }
        }
        effective
    }

    /// The policy of `kind` for a rule: the route's own, merged with the inherited one if it sets `mergeType`, or else
    /// the inherited one.
    fn most_specific_policy(
        &self,
        kind: RawKind,
        rule_name: Option<&str>,
        gateway: Option<&GatewayContext>,
        listener: &ListenerContext,
    ) -> Option<Arc<AppliedPolicy>> {
        let inherited = inherited_policy(listener, kind);
        let Some(policy) = self.own_policy(kind, rule_name) else {
            return inherited.map(|inherited| Arc::clone(&inherited.applied));
        };
        let parent_policy = match inherited {
            Some(inherited) if is_merged(policy) => Some(&*inherited.policy),
            _ => None,
        };
        Some(self.apply(gateway, policy, parent_policy))
    }

    /// The winning policy of `kind` on a rule, or else on the whole route.
    fn own_policy(&self, kind: RawKind, rule_name: Option<&str>) -> Option<&'a Arc<RawObject>> {
        let on_rule = rule_name.and_then(|name| winner(&self.attached, kind, Some(name)));
        on_rule.or_else(|| winner(&self.attached, kind, None))
    }

    /// The `routingType` that policies set under `parent`, at its listener `section`.
    pub fn routing(
        &self,
        names: &[Option<&str>],
        gateway: &GatewayContext,
        parent: &Parent,
        section: Option<&str>,
    ) -> Routing {
        let default = gateway
            .traffic
            .as_ref()
            .and_then(|inherited| routing_type(&inherited.policy));
        let inherited = routing_of_listener(gateway, parent, section)
            .or_else(|| self.routing_of_set(parent))
            .or(default);

        let route = self.routing_of_rule(None, inherited);
        let mut rules: Vec<_> = names
            .iter()
            .map(|name| self.routing_of_rule(*name, inherited))
            .collect();
        if rules.iter().all(|rule| *rule == route) {
            rules = Vec::new();
        }
        Routing { rules, route, default }
    }

    /// The `routingType` for a rule, given the one that the route inherits.
    fn routing_of_rule(&self, rule_name: Option<&str>, inherited: Option<RoutingType>) -> Option<RoutingType> {
        match self.own_policy(RawKind::BackendTrafficPolicy, rule_name) {
            Some(policy) if is_merged(policy) => routing_type(policy).or(inherited),
            // An unmerged policy inherits nothing from its parent policies.
            Some(policy) => routing_type(policy),
            None => inherited,
        }
    }

    /// The `routingType` of the policy on a whole ListenerSet.
    fn routing_of_set(&self, parent: &Parent) -> Option<RoutingType> {
        if parent.kind != ParentKind::ListenerSet {
            return None;
        }
        let set = self.view.listener_set(&parent.key)?;
        let target = TargetObject {
            kind: TargetKind::ListenerSet,
            key: &parent.key,
            labels: &set.metadata.labels,
        };
        let policy = winner(&attached(self.view, target), RawKind::BackendTrafficPolicy, None)?;
        routing_type(policy)
    }

    /// Translates a policy merged with its parent policy, cached per Gateway.
    pub(super) fn apply(
        &self,
        gateway: Option<&GatewayContext>,
        policy: &RawObject,
        parent_policy: Option<&RawObject>,
    ) -> Arc<AppliedPolicy> {
        let gateway_key = gateway.map(|context| context.gateway.key());
        let parent_id = parent_policy.map(|parent_policy| &parent_policy.id);
        let mut cache = self.cache.borrow_mut();
        for cached in cache.iter() {
            if cached.gateway == gateway_key
                && cached.applied.policy == policy.id
                && cached.applied.merged_with.as_ref() == parent_id
            {
                return Arc::clone(&cached.applied);
            }
        }

        if self.view.meter().is_exhausted() {
            return Arc::new(AppliedPolicy::without_effect(&policy.id));
        }
        let context = PolicyContext::for_routes(gateway, !self.kind.is_http());
        let key = PolicyUse {
            policy: policy.id.clone(),
            merged_with: parent_id.cloned(),
            gateway: gateway_key.clone(),
            is_layer4: context.is_layer4,
            has_many_targets: policy.targets.len() > MANY_TARGETS,
        };
        let mut applied = self
            .view
            .shared_policy(key, || apply(self.view, context, policy, parent_policy));
        self.view.meter().charge_policy(&policy.id, applied.measure());
        let is_met = |need| self.kind.is_http() || need != TargetRequirement::Requests;
        if let Some(fault) = unenforceable(policy, is_met, || format!("{} {}", self.kind.kind(), self.key)) {
            applied.close_all_routes(fault);
        }
        if is_merged(policy) && self.unused_http1(policy).is_some() {
            applied.shapes_clusters = has_cluster_settings_besides_http1(policy);
        }

        let applied = Arc::new(applied);
        cache.push(CachedPolicy {
            gateway: gateway_key,
            applied: Arc::clone(&applied),
        });
        applied
    }

    /// For non-HTTP routes, any policy can close the rule. A listener's policies do so only if their scope isn't
    /// limited to HTTP.
    fn layer4_fail_closed_cause(
        &self,
        rule_name: Option<&str>,
        policies: &[Arc<AppliedPolicy>],
        listener: &ListenerContext,
    ) -> Option<FailClosedCause> {
        for AttachedPolicy { policy, section } in &self.attached {
            let covers_rule = section.is_none() || *section == rule_name;
            if covers_rule && let Some(cause) = unknown_field_causes(policy).into_iter().next() {
                return Some(cause);
            }
        }

        let policy_causes = policies.iter().filter_map(|applied| applied.closing.as_ref());
        let mut causes = policy_causes.chain(&listener.closing_routes);
        causes.find(|cause| cause.covered == FailClosedScope::Routes).cloned()
    }

    /// Closes a UDP route whose authorization rules are inherited, unless the conventions apply those to UDP.
    fn udp_fail_closed_cause(
        &self,
        policies: &[Arc<AppliedPolicy>],
        gateway: Option<&GatewayContext>,
        listener: &ListenerContext,
    ) -> Option<FailClosedCause> {
        if self.kind != RouteKind::Udp {
            return None;
        }
        // The first policy with authorization rules is the one that is enforced.
        let (enforced, cause) = policies
            .iter()
            .find_map(|applied| Some((applied, applied.udp_fail_closed_cause()?)))?;

        let is_inherited = listener
            .above
            .iter()
            .any(|inherited| Arc::ptr_eq(&inherited.applied, enforced));
        if !is_inherited || self.conventions(gateway).gateway_policies_cover_udp {
            return None;
        }
        Some(cause)
    }

    pub(super) fn conventions(&self, gateway: Option<&GatewayContext>) -> Conventions {
        let context = PolicyContext::for_routes(gateway, !self.kind.is_http());
        self.view.conventions(context.gateway, context.envoy_proxy)
    }

    /// The warning for a BackendTrafficPolicy with `http1` on a route of a kind that never uses HTTP/1.
    pub(super) fn unused_http1(&self, policy: &RawObject) -> Option<Diagnostic> {
        let is_set = policy.id.kind == RawKind::BackendTrafficPolicy && policy.spec.get("http1").is_some();
        if !is_set || self.kind == RouteKind::Http {
            return None;
        }
        let path = FieldPath::field("http1").within("spec");
        let message = format!(
            "has no effect on {} {}, which doesn't use HTTP/1",
            self.kind.kind(),
            self.key
        );
        Some(Diagnostic::new(path, reason::HTTP1_NOT_USED, message))
    }
}

/// The policy of `kind` that routes inherit at a listener.
pub(super) fn inherited_policy(listener: &ListenerContext, kind: RawKind) -> Option<&InheritedPolicy> {
    listener.above.iter().find(|inherited| inherited.policy.id.kind == kind)
}

/// The policy that a rule gets in addition to `applied`, if that falls back to its parent policy: the valid one of the
/// same kind at the listener, or else on the whole Gateway.
fn fallback_policy(
    applied: &AppliedPolicy,
    gateway: Option<&GatewayContext>,
    listener: &ListenerContext,
) -> Option<Arc<AppliedPolicy>> {
    if !applied.falls_back_to_parent() {
        return None;
    }
    let on_gateway = gateway.and_then(|gateway| gateway.traffic.as_ref());
    for InheritedPolicy { applied: candidate, .. } in listener.above.iter().chain(on_gateway) {
        let is_other_of_kind = candidate.policy.kind == applied.policy.kind && candidate.policy != applied.policy;
        if is_other_of_kind && !candidate.falls_back_to_parent() {
            return Some(Arc::clone(candidate));
        }
    }
    None
}

/// Why a rule of an HTTP route with these policies is closed, if it is.
fn http_fail_closed_cause(policies: &[Arc<AppliedPolicy>], listener: &ListenerContext) -> Option<FailClosedCause> {
    // A cause that closes the whole listener takes precedence.
    if let Some(cause) = listener.closing_routes.first() {
        return Some(cause.clone());
    }
    policies
        .iter()
        .find_map(|applied| applied.fail_closed_cause_at(&listener.geo_ip))
}

/// The `routingType` that routes inherit at the listener `section` of `parent`.
fn routing_of_listener(gateway: &GatewayContext, parent: &Parent, section: Option<&str>) -> Option<RoutingType> {
    let name = section?;
    let listeners = gateway.listeners_of(parent);
    let listener = listeners.iter().find(|context| context.listener.name == name)?;
    routing_type_at(listener)
}

/// The `routingType` that routes inherit at a listener.
pub(crate) fn routing_type_at(listener: &ListenerContext) -> Option<RoutingType> {
    listener.above.iter().find_map(|above| routing_type(&above.policy))
}

/// The policy target kind for a route kind.
pub const fn target_kind(kind: RouteKind) -> TargetKind {
    match kind {
        RouteKind::Http => TargetKind::HttpRoute,
        RouteKind::Grpc => TargetKind::GrpcRoute,
        RouteKind::Tls => TargetKind::TlsRoute,
        RouteKind::Tcp => TargetKind::TcpRoute,
        RouteKind::Udp => TargetKind::UdpRoute,
    }
}
