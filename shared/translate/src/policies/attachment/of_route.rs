//! The policies of one route: which apply to each rule at a listener, and the decision for each policy.

use std::cell::RefCell;
use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_gateway::behavior::Conventions;
use gateway_api::envoy_proxy::RoutingType;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::labels::Labels;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{RawKind, RawObject, TargetKind};

use crate::decision::{ClosedRule, ParentDecision, ParentOutcome, RouteKind};
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::{GatewayContext, ListenerContext};
use crate::parent::{Parent, ParentKind};
use crate::policies::attachment::applied::{AppliedPolicy, KINDS, has_cluster_settings_besides_http1, is_merged};
use crate::policies::attachment::apply::apply;
use crate::policies::attachment::attached::{AttachedPolicy, TargetObject, attached, attachment_fault, winner};
use crate::policies::attachment::decision::{PolicyDecision, reason};
use crate::policies::attachment::deprecated;
use crate::policies::attachment::source::PolicyContext;
use crate::policies::enforcement::{FailClosedCause, FailClosedScope, unknown_field_causes};
use crate::policies::routing::{Routing, routing_type};

/// The policies on one route.
#[derive(Debug)]
pub struct RoutePolicies<'v, 'a> {
    view: &'v TrackedResources<'a>,
    kind: RouteKind,
    key: &'v ObjectKey,
    attached: Vec<AttachedPolicy<'a>>,
    /// Cache of translated policies: most rules and listeners share the same ones.
    applied: RefCell<Vec<(Option<ObjectKey>, Arc<AppliedPolicy>)>>,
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
        let attached = attached(
            view,
            TargetObject {
                kind: target_kind(kind),
                key,
                labels,
            },
        );
        Self {
            view,
            kind,
            key,
            attached,
            applied: RefCell::default(),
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
        let rules: Vec<Vec<Arc<AppliedPolicy>>> = names
            .iter()
            .map(|name| self.effective_policies(*name, gateway, listener))
            .collect();
        let closed = names
            .iter()
            .zip(&rules)
            .enumerate()
            .filter_map(|(rule, (name, applied))| {
                let because = self
                    .fail_closed_cause(*name, applied, listener)
                    .or_else(|| self.udp_fail_closed_cause(applied, gateway, listener))?;
                Some(ClosedRule { rule, because })
            });
        PoliciesAtListener {
            closed: closed.collect(),
            rules,
        }
    }

    /// The policies that apply to the rule `name`: the most specific of each kind. For non-HTTP routes, the listener's
    /// policies fill in unset fields.
    fn effective_policies(
        &self,
        name: Option<&str>,
        gateway: Option<&GatewayContext>,
        listener: &ListenerContext,
    ) -> Vec<Arc<AppliedPolicy>> {
        let one = |kind: RawKind| {
            let above = listener.above.iter().find(|above| above.policy.id.kind == kind);
            let own = name.and_then(|name| winner(&self.attached, kind, Some(name)));
            match own.or_else(|| winner(&self.attached, kind, None)) {
                Some(own) => Some(self.apply(
                    gateway,
                    own,
                    above.map(|above| &*above.policy).filter(|_| is_merged(own)),
                )),
                None => above.map(|above| Arc::clone(&above.applied)),
            }
        };
        let mut effective: Vec<Arc<AppliedPolicy>> = KINDS.into_iter().filter_map(one).collect();
        if self.kind.is_http() {
            let whole = gateway.and_then(|gateway| gateway.traffic.as_ref());
            let above = || listener.above.iter().chain(whole).map(|above| &above.applied);
            let instead = |closed: &Arc<AppliedPolicy>| {
                let mut others =
                    above().filter(|it| it.policy.kind == closed.policy.kind && it.policy != closed.policy);
                others.find(|it| !it.falls_back_to_parent()).map(Arc::clone)
            };
            let instead: Vec<_> = effective
                .iter()
                .filter(|it| it.falls_back_to_parent())
                .filter_map(instead)
                .collect();
            effective.extend(instead);
        } else {
            let rest = listener
                .above
                .iter()
                .filter(|above| !effective.iter().any(|it| it.policy == above.policy.id));
            let rest: Vec<Arc<AppliedPolicy>> = rest.map(|above| Arc::clone(&above.applied)).collect();
            effective.extend(rest);
        }
        effective
    }

    /// The `routingType` that policies set under `parent`, at its listener `section`.
    pub fn routing(
        &self,
        names: &[Option<&str>],
        gateway: &GatewayContext,
        parent: &Parent,
        section: Option<&str>,
    ) -> Routing {
        let default = gateway.traffic.as_ref().and_then(|above| routing_type(&above.policy));
        let listener = section.and_then(|name| gateway.listeners_of(parent).iter().find(|it| it.listener.name == name));
        let of_listener = listener.and_then(routing_type_at);
        let above = of_listener.or_else(|| self.routing_of_set(gateway, parent)).or(default);
        let kind = RawKind::BackendTrafficPolicy;
        let of = |name: Option<&str>| {
            let own = name.and_then(|name| winner(&self.attached, kind, Some(name)));
            match own.or_else(|| winner(&self.attached, kind, None)) {
                // An unmerged policy inherits nothing from its parent policies.
                Some(own) => routing_type(own).or_else(|| above.filter(|_| is_merged(own))),
                None => above,
            }
        };
        let route = of(None);
        let rules: Vec<_> = names.iter().map(|name| of(*name)).collect();
        Routing {
            rules: if rules.iter().all(|it| *it == route) {
                Vec::new()
            } else {
                rules
            },
            route,
            default,
        }
    }

    /// The `routingType` of the policy on a whole ListenerSet.
    fn routing_of_set(&self, gateway: &GatewayContext, parent: &Parent) -> Option<RoutingType> {
        if parent.kind != ParentKind::ListenerSet {
            return None;
        }
        let set = self
            .view
            .listener_sets_of(&gateway.gateway.key())
            .into_iter()
            .find(|set| set.key() == parent.key)?;
        let holder = TargetObject {
            kind: TargetKind::ListenerSet,
            key: &parent.key,
            labels: &set.metadata.labels,
        };
        routing_type(winner(
            &attached(self.view, holder),
            RawKind::BackendTrafficPolicy,
            None,
        )?)
    }

    /// Translates a policy merged with its parent policy, cached per Gateway.
    fn apply(
        &self,
        gateway: Option<&GatewayContext>,
        policy: &RawObject,
        above: Option<&RawObject>,
    ) -> Arc<AppliedPolicy> {
        let place = gateway.map(|context| context.gateway.key());
        let mut applied = self.applied.borrow_mut();
        let cached = applied.iter().find(|(of, it)| {
            *of == place && it.policy == policy.id && it.merged_with.as_ref() == above.map(|it| &it.id)
        });
        if let Some((_, cached)) = cached {
            return Arc::clone(cached);
        }
        let mut new = apply(
            self.view,
            PolicyContext::of(gateway, !self.kind.is_http()),
            policy,
            above,
        );
        if is_merged(policy) && self.unused_http1(policy).is_some() {
            new.shapes_clusters = has_cluster_settings_besides_http1(policy);
        }
        let new = Arc::new(new);
        applied.push((place, Arc::clone(&new)));
        new
    }

    /// Why the rule `name` is closed, if it is.
    fn fail_closed_cause(
        &self,
        name: Option<&str>,
        applied: &[Arc<AppliedPolicy>],
        listener: &ListenerContext,
    ) -> Option<FailClosedCause> {
        if !self.kind.is_http() {
            return self.layer4_fail_closed_cause(name, applied, listener);
        }
        // A cause that closes the whole listener takes precedence.
        let of_listener = listener.closing_routes.first();
        of_listener.cloned().or_else(|| {
            applied
                .iter()
                .find_map(|applied| applied.fail_closed_cause_at(&listener.geo_ip))
        })
    }

    /// For non-HTTP routes, any policy can close the rule. A listener's policies do so only if their scope isn't
    /// limited to HTTP.
    fn layer4_fail_closed_cause(
        &self,
        name: Option<&str>,
        applied: &[Arc<AppliedPolicy>],
        listener: &ListenerContext,
    ) -> Option<FailClosedCause> {
        let covers = |section: Option<&str>| section.is_none() || section == name;
        let own = self
            .attached
            .iter()
            .filter(|it| covers(it.section))
            .flat_map(|it| unknown_field_causes(it.policy));
        let above = applied.iter().filter_map(|applied| applied.closing.clone());
        let above = above.chain(listener.closing_routes.iter().cloned());
        own.chain(above.filter(|closing| closing.covered == FailClosedScope::Routes))
            .next()
    }

    /// Closes a UDP route whose authorization rules are inherited, unless the conventions apply those to UDP.
    fn udp_fail_closed_cause(
        &self,
        applied: &[Arc<AppliedPolicy>],
        gateway: Option<&GatewayContext>,
        listener: &ListenerContext,
    ) -> Option<FailClosedCause> {
        let mut of_udp = applied.iter().filter(|_| self.kind == RouteKind::Udp);
        // The first policy with rules is the one that is enforced.
        let (first, closing) = of_udp.find_map(|it| Some((it, it.udp_fail_closed_cause()?)))?;
        let is_inherited = listener.above.iter().any(|above| Arc::ptr_eq(&above.applied, first));
        (is_inherited && !self.conventions(gateway).gateway_policies_cover_udp).then_some(closing)
    }

    fn conventions(&self, gateway: Option<&GatewayContext>) -> Conventions {
        let place = PolicyContext::of(gateway, !self.kind.is_http());
        self.view.conventions(place.gateway, place.envoy_proxy)
    }

    /// The decision for each policy under each parent. `names` are the names of all rules; `listeners` looks up a
    /// listener by its IR name.
    pub fn decisions<'l>(
        &self,
        names: &[Option<&str>],
        parents: &[ParentDecision],
        listeners: impl Fn(&ObjectKey, &str) -> Option<&'l ListenerContext>,
    ) -> Vec<PolicyDecision> {
        let mut decisions = Vec::new();
        let of_routes = self
            .attached
            .iter()
            .enumerate()
            .filter(|(_, it)| KINDS.contains(&it.policy.id.kind));
        for (index, AttachedPolicy { policy, section }) in of_routes {
            let has_section = |section: &str| names.contains(&Some(section));
            let target = format!("{} {}", self.kind.kind(), self.key);
            let refusal = attachment_fault(&self.attached, index, has_section, &target);
            let applies_to_all_rules = refusal.is_none() && section.is_none();
            let overridden = applies_to_all_rules
                .then(|| self.overridden_message(policy.id.kind, &has_section))
                .flatten();
            for parent in parents {
                let ParentOutcome::Ours {
                    parent: named,
                    gateway,
                    listeners: met,
                    ..
                } = &parent.outcome
                else {
                    continue;
                };
                let context = self.view.attachment(gateway).map(|context| &**context);
                let port = parent.parent.port;
                let place = ParentReference {
                    port,
                    ..named.ancestor(parent.parent.section_name.as_deref())
                };
                let mut decision = PolicyDecision::accepted(policy.id.clone(), place);
                decision.faults.extend(refusal.clone());
                // On a non-HTTP route, a SecurityPolicy must be valid even without merging.
                let stands_alone = !self.kind.is_http() && policy.id.kind == RawKind::SecurityPolicy;
                let by_itself = !is_merged(policy) || stands_alone;
                if refusal.is_none() && by_itself {
                    let applied = self.apply(context, policy, None);
                    let attached = met.iter().filter(|met| met.is_attached());
                    let mut attached = attached.filter_map(|met| listeners(gateway, &met.ir_name));
                    decision.faults.extend(applied.faults.iter().cloned());
                    decision
                        .faults
                        .extend(attached.find_map(|listener| applied.fault_at(&listener.geo_ip)));
                }
                let is_in_force = refusal.is_none() && (!stands_alone || decision.faults.is_empty());
                if is_in_force {
                    decision.overridden.clone_from(&overridden);
                    decision.warnings = deprecated::warnings(policy);
                    decision.warnings.extend(self.unused_http1(policy));
                }
                let whole = decisions.len();
                decisions.push(decision);
                if !is_in_force || !is_merged(policy) {
                    continue;
                }
                let on_parent = self.conventions(context).merges_reported_on_parent;
                for listener in met.iter().filter(|met| met.is_attached()) {
                    let here = listeners(gateway, &listener.ir_name).filter(|listener| listener.ready);
                    if here.is_none() {
                        continue;
                    }
                    let above = here.and_then(|context| {
                        context
                            .above
                            .iter()
                            .find(|above| above.policy.id.kind == policy.id.kind)
                    });
                    let applied = self.apply(context, policy, above.map(|above| &*above.policy));
                    let section = if on_parent {
                        parent.parent.section_name.as_deref()
                    } else {
                        Some(&*listener.listener)
                    };
                    let place = ParentReference {
                        port,
                        ..named.ancestor(section)
                    };
                    let mut decision = PolicyDecision::accepted(policy.id.clone(), place);
                    decision.faults.clone_from(&applied.faults);
                    decision
                        .faults
                        .extend(here.and_then(|listener| applied.fault_at(&listener.geo_ip)));
                    let merged = above.filter(|_| decision.faults.is_empty());
                    decision.merged = merged.map(|above| format!("merged with {}", above.policy.id));
                    decision.is_partial = true;
                    decisions.push(decision);
                }
                // A policy whose merge fails at every listener isn't accepted for the parent either.
                if let Some([whole, at_listeners @ ..]) = decisions.get_mut(whole..)
                    && at_listeners.iter().all(|it| !it.faults.is_empty())
                    && let Some(first) = at_listeners.first()
                {
                    whole.faults.clone_from(&first.faults);
                }
            }
        }
        decisions
    }

    /// The warning for a BackendTrafficPolicy with `http1` on a route of a kind that never uses HTTP/1.
    fn unused_http1(&self, policy: &RawObject) -> Option<Diagnostic> {
        let is_set = policy.id.kind == RawKind::BackendTrafficPolicy && policy.spec.get("http1").is_some();
        (is_set && self.kind != RouteKind::Http).then(|| {
            let message = format!(
                "has no effect on {} {}, which doesn't use HTTP/1",
                self.kind.kind(),
                self.key
            );
            Diagnostic::new(
                FieldPath::field("http1").within("spec"),
                reason::HTTP1_NOT_USED,
                message,
            )
        })
    }

    /// A message naming the rules that have their own policy of `kind`.
    fn overridden_message(&self, kind: RawKind, has_section: &impl Fn(&str) -> bool) -> Option<String> {
        let own = self
            .attached
            .iter()
            .filter(|it| it.policy.id.kind == kind)
            .filter_map(|it| it.section);
        let own: Vec<&str> = own.filter(|section| has_section(section)).collect();
        (!own.is_empty()).then(|| format!("rules {} have their own policies", own.join(", ")))
    }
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
