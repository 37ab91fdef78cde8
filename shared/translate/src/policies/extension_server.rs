//! Policies of kinds defined by extension servers. All attached ones apply, and are passed to the servers along with
//! their targets.

use std::collections::BTreeSet;

use gateway_api::config::Config;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_api::raw_object::{RawObject, TargetKind};
use gateway_ir::route::extension_ref::UnstructuredRef;

use crate::decision::{ParentDecision, ParentOutcome, RouteKind};
use crate::engine::view::TrackedResources;
use crate::listeners::parents::ListenerParent;
use crate::policies::attachment::attached::{AttachedPolicy, TargetObject, attached};
use crate::policies::attachment::decision::{PolicyDecision, ancestor, reason};
use crate::policies::attachment::spec::INVALID;

/// Whether any extension server registers the object's kind as a policy.
fn is_policy(config: &Config, object: &RawObject) -> bool {
    config
        .extension_servers
        .iter()
        .any(|server| server.handles_policy(object.id.group_kind()))
}

/// Whether any extension server registers a policy kind.
fn has_policy_kinds(config: &Config) -> bool {
    config
        .extension_servers
        .iter()
        .any(|server| !server.policies.is_empty())
}

/// Why a policy can't target a route of `kind`, or its rule `section`.
fn route_target_fault(kind: RouteKind, section: Option<&str>, rule_names: &[Option<&str>]) -> Option<Diagnostic> {
    if !kind.is_http() {
        let message = format!(
            "extension server policies can target HTTPRoutes and GRPCRoutes, not a {}",
            kind.kind()
        );
        return Some(fault(INVALID, message));
    }
    if let Some(name) = section
        && !rule_names.contains(&section)
    {
        return Some(fault(
            reason::TARGET_NOT_FOUND,
            format!("the route has no rule named {name}"),
        ));
    }
    None
}

/// Why a policy can't target a Gateway or ListenerSet, or its listener `section`.
fn parent_target_fault(parent: &ListenerParent<'_>, section: Option<&str>) -> Option<Diagnostic> {
    if !parent.is_allowed {
        let message = format!("{} is not allowed by allowedListeners of its Gateway", parent.name);
        return Some(fault(INVALID, message));
    }
    if let Some(name) = section
        && !parent.has_listener(name)
    {
        let message = format!("{} has no listener named {name}", parent.name);
        return Some(fault(reason::TARGET_NOT_FOUND, message));
    }
    None
}

fn fault(reason: &'static str, message: String) -> Diagnostic {
    Diagnostic::new(FieldPath::field("targetRefs").within("spec"), reason, message)
}

/// The policies on one route.
#[derive(Debug, Default)]
pub struct ExtensionServerPolicies<'a> {
    attached: Vec<AttachedPolicy<'a>>,
}

impl<'a> ExtensionServerPolicies<'a> {
    /// Looks up the policies attached to the route.
    pub fn find(view: &TrackedResources<'a>, route: TargetObject<'_>) -> Self {
        if !has_policy_kinds(view.config()) {
            return Self::default();
        }
        let mut attached = attached(view, route);
        attached.retain(|found| is_policy(view.config(), found.policy));
        Self { attached }
    }

    /// The policies passed to servers with a rule: those on the rule, then those on the whole route.
    pub fn of_rule(&self, rule: Option<&str>) -> Vec<UnstructuredRef> {
        let on_rule = self
            .attached
            .iter()
            .filter(|attached| attached.section.is_some() && attached.section == rule);
        let on_route = self.attached.iter().filter(|attached| attached.section.is_none());
        on_rule.chain(on_route).map(|attached| attached.policy.into()).collect()
    }

    /// The decision for each policy under each parent. `names` are the names of all rules.
    pub fn decisions(
        &self,
        kind: RouteKind,
        names: &[Option<&str>],
        parents: &[ParentDecision],
    ) -> Vec<PolicyDecision> {
        let mut decisions = Vec::new();
        for AttachedPolicy { policy, section } in &self.attached {
            let fault = route_target_fault(kind, *section, names);
            for parent_decision in parents {
                let ParentOutcome::Ours { parent, listeners, .. } = &parent_decision.outcome else {
                    continue;
                };
                let is_attached = listeners.iter().any(|listener| listener.is_attached());
                if is_attached || fault.is_some() {
                    let ancestor = parent.ancestor(parent_decision.parent.section_name.as_deref());
                    let mut decision = PolicyDecision::accepted(policy.id.clone(), ancestor);
                    decision.faults.extend(fault.clone());
                    decisions.push(decision);
                }
            }
        }
        decisions
    }
}

/// The policies on a GatewayClass, and their decisions. They apply only if its Gateways are `merged`.
pub(crate) fn on_class(
    view: &TrackedResources<'_>,
    class: &GatewayClass,
    merged: bool,
) -> (Vec<UnstructuredRef>, Vec<PolicyDecision>) {
    let mut policies = Vec::new();
    let mut decisions = Vec::new();
    if !has_policy_kinds(view.config()) {
        return (policies, decisions);
    }

    let key = class.key();
    let target = TargetObject {
        kind: TargetKind::GatewayClass,
        key: &key,
        labels: &class.metadata.labels,
    };
    for AttachedPolicy { policy, section } in attached(view, target) {
        if !is_policy(view.config(), policy) {
            continue;
        }
        let mut decision = PolicyDecision::accepted(policy.id.clone(), ancestor(GatewayClass::KIND, &key, None));
        if section.is_some() {
            let message = "a GatewayClass has no sections: remove sectionName, or target a Gateway";
            decision.faults.push(fault(INVALID, message.to_owned()));
        } else if !merged {
            let message = "a GatewayClass can be a target only with mergeGateways: target its Gateways instead";
            decision.faults.push(fault(INVALID, message.to_owned()));
        } else {
            policies.push(UnstructuredRef::from(policy));
        }
        decisions.push(decision);
    }
    (policies, decisions)
}

/// Appends the policies in `more` that `policies` doesn't have yet.
pub(crate) fn extend(policies: &mut Vec<UnstructuredRef>, more: impl IntoIterator<Item = UnstructuredRef>) {
    for policy in more {
        if !policies.contains(&policy) {
            policies.push(policy);
        }
    }
}

/// The policies passed to servers with `listener` of `parent`, which is `gateway` or one of its ListenerSets: those on
/// the listener, on `parent`, on the Gateway, then `class_policies`.
pub(crate) fn on_listener(
    view: &TrackedResources<'_>,
    class_policies: &[UnstructuredRef],
    gateway: &ListenerParent<'_>,
    parent: &ListenerParent<'_>,
    listener: &str,
) -> Vec<UnstructuredRef> {
    let config = view.config();
    if !has_policy_kinds(config) {
        return Vec::new();
    }
    let mut policies = on_section(config, parent, Some(listener));
    policies.extend(on_section(config, parent, None));
    extend(&mut policies, on_section(config, gateway, None));
    extend(&mut policies, class_policies.iter().cloned());
    policies
}

/// The policies on one listener of `parent`, or on the whole of it.
fn on_section(config: &Config, parent: &ListenerParent<'_>, section: Option<&str>) -> Vec<UnstructuredRef> {
    parent
        .attached
        .iter()
        .filter(|attached| attached.section == section && is_policy(config, attached.policy))
        .map(|attached| attached.policy.into())
        .collect()
}

/// The policies on Gateways, ListenerSets and their listeners, deduplicated, and their decisions.
pub(crate) fn on_gateways(
    view: &TrackedResources<'_>,
    parents: &[ListenerParent<'_>],
) -> (Vec<UnstructuredRef>, Vec<PolicyDecision>) {
    let mut accepted = Vec::new();
    let mut decisions = Vec::new();
    for parent in parents {
        for attached in &parent.attached {
            if !is_policy(view.config(), attached.policy) {
                continue;
            }
            let ancestor = parent.name.ancestor(attached.section);
            let mut decision = PolicyDecision::accepted(attached.policy.id.clone(), ancestor);
            match parent_target_fault(parent, attached.section) {
                Some(fault) => decision.faults.push(fault),
                None => accepted.push(attached),
            }
            decisions.push(decision);
        }
    }

    // The policies on listeners come first.
    accepted.sort_by_key(|attached| attached.section.is_none());
    let mut seen = BTreeSet::new();
    let mut policies = Vec::new();
    for attached in accepted {
        if seen.insert(&attached.policy.id) {
            policies.push(UnstructuredRef::from(attached.policy));
        }
    }
    (policies, decisions)
}
