//! Policies of kinds defined by extension servers. All attached ones apply, and are passed to the servers along with
//! their targets.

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
        if view
            .config()
            .extension_servers
            .iter()
            .all(|server| server.policies.is_empty())
        {
            return Self::default();
        }
        let mut attached = attached(view, route);
        attached.retain(|it| is_policy(view.config(), it.policy));
        Self { attached }
    }

    /// The policies passed to servers with a rule: those on the rule, then those on the whole route.
    pub fn of_rule(&self, rule: Option<&str>) -> Vec<UnstructuredRef> {
        let on_rule = self
            .attached
            .iter()
            .filter(|it| it.section.is_some() && it.section == rule);
        let on_all = self.attached.iter().filter(|it| it.section.is_none());
        on_rule.chain(on_all).map(|it| it.policy.into()).collect()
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
            let missing = section.filter(|section| !names.contains(&Some(section)));
            let fault = if !kind.is_http() {
                Some(fault(
                    INVALID,
                    format!(
                        "extension server policies can target HTTPRoutes and GRPCRoutes, not a {}",
                        kind.kind()
                    ),
                ))
            } else {
                missing.map(|section| {
                    fault(
                        reason::TARGET_NOT_FOUND,
                        format!("the route has no rule named {section}"),
                    )
                })
            };
            for parent in parents {
                let ParentOutcome::Ours {
                    parent: named,
                    listeners,
                    ..
                } = &parent.outcome
                else {
                    continue;
                };
                if fault.is_some() || listeners.iter().any(|listener| listener.is_attached()) {
                    let place = named.ancestor(parent.parent.section_name.as_deref());
                    let mut decision = PolicyDecision::accepted(policy.id.clone(), place);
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
    if view
        .config()
        .extension_servers
        .iter()
        .all(|server| server.policies.is_empty())
    {
        return (policies, decisions);
    }
    let key = class.key();
    let holder = TargetObject {
        kind: TargetKind::GatewayClass,
        key: &key,
        labels: &class.metadata.labels,
    };
    for AttachedPolicy { policy, section } in attached(view, holder)
        .iter()
        .filter(|it| is_policy(view.config(), it.policy))
    {
        let mut decision = PolicyDecision::accepted(policy.id.clone(), ancestor(GatewayClass::KIND, &key, None));
        if section.is_some() {
            let message = "a GatewayClass has no sections: remove sectionName, or target a Gateway";
            decision.faults.push(fault(INVALID, message.to_owned()));
        } else if merged {
            policies.push(UnstructuredRef::from(*policy));
        } else {
            let message = "a GatewayClass can be a target only with mergeGateways: target its Gateways instead";
            decision.faults.push(fault(INVALID, message.to_owned()));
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
/// the listener, on `parent`, on the Gateway, then `of_class`.
pub(crate) fn on_listener(
    view: &TrackedResources<'_>,
    of_class: &[UnstructuredRef],
    gateway: &ListenerParent<'_>,
    parent: &ListenerParent<'_>,
    listener: &str,
) -> Vec<UnstructuredRef> {
    let on = |holder: &ListenerParent<'_>, section: Option<&str>| -> Vec<UnstructuredRef> {
        let here = holder
            .attached
            .iter()
            .filter(|it| it.section == section && is_policy(view.config(), it.policy));
        here.map(|it| it.policy.into()).collect()
    };
    let mut policies = [on(parent, Some(listener)), on(parent, None)].concat();
    extend(
        &mut policies,
        on(gateway, None).into_iter().chain(of_class.iter().cloned()),
    );
    policies
}

/// The policies on Gateways, ListenerSets and their listeners, deduplicated, and their decisions.
pub(crate) fn on_gateways(
    view: &TrackedResources<'_>,
    parents: &[ListenerParent<'_>],
) -> (Vec<UnstructuredRef>, Vec<PolicyDecision>) {
    let mut policies = Vec::new();
    let mut decisions = Vec::new();
    for parent in parents {
        for AttachedPolicy { policy, section } in
            parent.attached.iter().filter(|it| is_policy(view.config(), it.policy))
        {
            let mut decision = PolicyDecision::accepted(policy.id.clone(), parent.name.ancestor(*section));
            if !parent.is_allowed {
                let message = format!("{} is not allowed by allowedListeners of its Gateway", parent.name);
                decision.faults.push(fault(INVALID, message));
            } else if let Some(section) = section.filter(|section| !parent.has_listener(section)) {
                let message = format!("{} has no listener named {section}", parent.name);
                decision.faults.push(fault(reason::TARGET_NOT_FOUND, message));
            } else {
                policies.push((section.is_none(), &policy.id, UnstructuredRef::from(*policy)));
            }
            decisions.push(decision);
        }
    }
    policies.sort_by_key(|(on_all, ..)| *on_all);
    let mut each: Vec<(&_, UnstructuredRef)> = Vec::new();
    for (_, id, policy) in policies {
        if !each.iter().any(|(known, _)| *known == id) {
            each.push((id, policy));
        }
    }
    (each.into_iter().map(|(_, policy)| policy).collect(), decisions)
}
