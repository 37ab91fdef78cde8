//! The decision for each policy on a route, under each of the route's parents.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawKind, RawObject};

use crate::decision::{ListenerDecision, ParentDecision, ParentOutcome};
use crate::fleets::fleet::{GatewayContext, ListenerContext};
use crate::parent::Parent;
use crate::policies::attachment::applied::{KINDS, is_merged};
use crate::policies::attachment::attached::{AttachedPolicy, attachment_fault};
use crate::policies::attachment::decision::PolicyDecision;
use crate::policies::attachment::deprecated;
use crate::policies::attachment::of_route::{RoutePolicies, inherited_policy, target_kind};
use crate::policies::placement::wrong_target;

/// A policy on the route, with the part of its decision that is the same under every parent.
struct CheckedAttachment<'p> {
    policy: &'p RawObject,
    /// Why it can't be attached to its target.
    refusal: Option<Diagnostic>,
    /// A message naming the rules that have their own policies.
    overridden: Option<String>,
}

/// Looks up a listener by its Gateway and its IR name.
type FindListener<'f, 'l> = &'f dyn Fn(&ObjectKey, &str) -> Option<&'l ListenerContext>;

/// A parentRef of the route that resolves to a Gateway or ListenerSet of this controller.
struct ResolvedParent<'p, 'l> {
    reference: &'p ParentReference,
    parent: &'p Parent,
    gateway_key: &'p ObjectKey,
    gateway: Option<&'p GatewayContext>,
    listeners: &'p [ListenerDecision],
    find_listener: FindListener<'p, 'l>,
}

impl<'l> ResolvedParent<'_, 'l> {
    /// The ancestor that the parentRef names.
    fn ancestor(&self) -> ParentReference {
        self.ancestor_at(self.reference.section_name.as_deref())
    }

    /// That ancestor with another section.
    fn ancestor_at(&self, section: Option<&str>) -> ParentReference {
        ParentReference {
            port: self.reference.port,
            ..self.parent.ancestor(section)
        }
    }

    /// The listener that `decision` is about, if the route is attached to it.
    fn attached_listener(&self, decision: &ListenerDecision) -> Option<&'l ListenerContext> {
        if !decision.is_attached() {
            return None;
        }
        (self.find_listener)(self.gateway_key, &decision.ir_name)
    }
}

impl<'a> RoutePolicies<'_, 'a> {
    /// The decision for each policy under each parent. `names` are the names of all rules; `listeners` looks up a
    /// listener by its IR name.
    pub fn decisions<'l>(
        &self,
        names: &[Option<&str>],
        parents: &[ParentDecision],
        listeners: impl Fn(&ObjectKey, &str) -> Option<&'l ListenerContext>,
    ) -> Vec<PolicyDecision> {
        let mut decisions = Vec::new();
        for (index, attached) in self.attached.iter().enumerate() {
            let attachment = match wrong_target(attached.policy, target_kind(self.kind)) {
                Some(wrong) => CheckedAttachment {
                    policy: attached.policy,
                    refusal: Some(wrong.fault),
                    overridden: None,
                },
                None if KINDS.contains(&attached.policy.id.kind) => self.check_attachment(index, attached, names),
                None => continue,
            };
            for parent in parents {
                if let Some(parent) = self.resolve_parent(parent, &listeners) {
                    self.add_decisions(&attachment, &parent, &mut decisions);
                }
            }
        }
        decisions
    }

    /// Checks the target of `attached`, which is the one at `index` of the route's policies.
    fn check_attachment(
        &self,
        index: usize,
        attached: &AttachedPolicy<'a>,
        rule_names: &[Option<&str>],
    ) -> CheckedAttachment<'a> {
        let &AttachedPolicy { policy, section } = attached;
        let has_section = |section: &str| rule_names.contains(&Some(section));
        let target = format!("{} {}", self.kind.kind(), self.key);
        let refusal = attachment_fault(&self.attached, index, has_section, &target);

        let applies_to_all_rules = refusal.is_none() && section.is_none();
        let overridden = if applies_to_all_rules {
            self.overridden_message(policy.id.kind, rule_names)
        } else {
            None
        };
        CheckedAttachment {
            policy,
            refusal,
            overridden,
        }
    }

    /// `None` for a parent that isn't this controller's.
    fn resolve_parent<'p, 'l>(
        &'p self,
        decision: &'p ParentDecision,
        find_listener: FindListener<'p, 'l>,
    ) -> Option<ResolvedParent<'p, 'l>> {
        let ParentOutcome::Ours {
            parent,
            gateway,
            listeners,
            ..
        } = &decision.outcome
        else {
            return None;
        };
        Some(ResolvedParent {
            reference: &decision.parent,
            parent,
            gateway_key: gateway,
            gateway: self.view.parent_context(gateway, parent).map(|context| &**context),
            listeners,
            find_listener,
        })
    }

    /// Adds the decision for one policy under one parent. A merged policy also gets one for each listener.
    fn add_decisions(
        &self,
        attachment: &CheckedAttachment<'_>,
        parent: &ResolvedParent<'_, '_>,
        decisions: &mut Vec<PolicyDecision>,
    ) {
        let policy = attachment.policy;
        let mut decision = PolicyDecision::accepted(policy.id.clone(), parent.ancestor());
        if let Some(refusal) = &attachment.refusal {
            decision.faults.push(refusal.clone());
            decisions.push(decision);
            return;
        }

        // On a non-HTTP route, a SecurityPolicy must be valid even without merging.
        let must_be_valid_alone = !self.kind.is_http() && policy.id.kind == RawKind::SecurityPolicy;
        if must_be_valid_alone || !is_merged(policy) {
            decision.faults = self.unmerged_faults(policy, parent);
        }
        if must_be_valid_alone && !decision.faults.is_empty() {
            decisions.push(decision);
            return;
        }

        decision.overridden.clone_from(&attachment.overridden);
        decision.warnings = deprecated::warnings(policy);
        decision.warnings.extend(self.unused_http1(policy));
        let first_added = decisions.len();
        decisions.push(decision);

        if is_merged(policy) {
            self.add_listener_decisions(policy, parent, decisions);
            if let Some([for_parent, at_listeners @ ..]) = decisions.get_mut(first_added..) {
                reject_if_every_merge_fails(for_parent, at_listeners);
            }
        }
    }

    /// The faults of a policy by itself, and the first that it has only at one of the route's listeners.
    fn unmerged_faults(&self, policy: &RawObject, parent: &ResolvedParent<'_, '_>) -> Vec<Diagnostic> {
        let applied = self.apply(parent.gateway, policy, None);
        let listener_fault = parent
            .listeners
            .iter()
            .filter_map(|decision| parent.attached_listener(decision))
            .find_map(|listener| applied.fault_at(&listener.geo_ip));

        let mut faults = applied.faults.clone();
        faults.extend(listener_fault);
        faults
    }

    /// Adds a partial decision for each ready listener of the route, where `policy` is merged with the inherited one.
    fn add_listener_decisions(
        &self,
        policy: &RawObject,
        parent: &ResolvedParent<'_, '_>,
        decisions: &mut Vec<PolicyDecision>,
    ) {
        let is_reported_on_parent = self.conventions(parent.gateway).merges_reported_on_parent;
        for listener_decision in parent.listeners {
            let Some(listener) = parent.attached_listener(listener_decision) else {
                continue;
            };
            if !listener.ready {
                continue;
            }

            let parent_policy = inherited_policy(listener, policy.id.kind).map(|inherited| &*inherited.policy);
            let applied = self.apply(parent.gateway, policy, parent_policy);

            let ancestor = if is_reported_on_parent {
                parent.ancestor()
            } else {
                parent.ancestor_at(Some(&listener_decision.listener))
            };
            let mut decision = PolicyDecision::accepted(policy.id.clone(), ancestor);
            decision.is_partial = true;
            decision.faults.clone_from(&applied.faults);
            decision.faults.extend(applied.fault_at(&listener.geo_ip));
            if decision.faults.is_empty()
                && let Some(parent_policy) = parent_policy
            {
                decision.merged = Some(format!("merged with {}", parent_policy.id));
            }
            decisions.push(decision);
        }
    }

    /// A message naming the rules that have their own policy of `kind`.
    fn overridden_message(&self, kind: RawKind, rule_names: &[Option<&str>]) -> Option<String> {
        let mut overridden = Vec::new();
        for &AttachedPolicy { policy, section } in &self.attached {
            if policy.id.kind == kind
                && let Some(name) = section
                && rule_names.contains(&section)
            {
                overridden.push(name);
            }
        }
        if overridden.is_empty() {
            return None;
        }
        Some(format!("rules {} have their own policies", overridden.join(", ")))
    }
}

/// A policy whose merge fails at every listener isn't accepted for the parent either.
fn reject_if_every_merge_fails(for_parent: &mut PolicyDecision, at_listeners: &[PolicyDecision]) {
    let all_fail = at_listeners.iter().all(|decision| !decision.faults.is_empty());
    if all_fail && let Some(first) = at_listeners.first() {
        for_parent.faults.clone_from(&first.faults);
    }
}
