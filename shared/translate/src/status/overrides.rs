//! The `Merged` and `Overridden` conditions of a policy on a Gateway, ListenerSet or listener. More specific policies of
//! the same kind cause them.

use std::collections::BTreeSet;

use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::condition::Condition;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawId, RawKind};
use gateway_api::status::true_condition;
use gateway_resources::Resources;

use crate::decision::{ParentDecision, ParentOutcome, RouteFragment};
use crate::engine::assembly::RouteId;
use crate::fleets::fleet::Fleet;
use crate::parent::{Parent, ParentKind};
use crate::policies::attachment::applied::KINDS;
use crate::policies::attachment::decision::PolicyDecision;
use crate::policies::attachment::spec::INVALID;
use crate::translate::Translation;

/// The conditions for `decision`, which `fleet` made.
pub(super) fn conditions(
    resources: &Resources,
    translation: &Translation,
    fleet: &Fleet,
    decision: &PolicyDecision,
    generation: i64,
) -> Vec<Condition> {
    let kind = decision.policy.kind;
    if !KINDS.contains(&kind) || !holds_its_target(decision) {
        return Vec::new();
    }
    let Some(target) = Target::from_ancestor(resources, &decision.ancestor) else {
        return Vec::new();
    };

    let mut merged = Vec::new();
    let mut overridden = Vec::new();
    for route in routes_with_own_policy(translation, kind, &target) {
        let name = format!("{} {}", route.kind.kind(), route.key);
        if is_merged_with(route, &decision.policy, &target) {
            merged.push(name);
        } else {
            overridden.push(name);
        }
    }
    overridden.extend(more_specific_targets(resources, fleet, kind, &target));

    let mut conditions = Vec::new();
    if !merged.is_empty() {
        let message = format!("merged with the policies of {}", merged.join(", "));
        conditions.push(true_condition("Merged", "Merged", message, generation));
    }
    if !overridden.is_empty() {
        let message = format!("overridden for {}", overridden.join(", "));
        conditions.push(true_condition("Overridden", "Overridden", message, generation));
    }
    conditions
}

/// Whether the policy is the one that applies to its target. An invalid policy still does.
fn holds_its_target(decision: &PolicyDecision) -> bool {
    decision.faults.iter().all(|fault| fault.reason == INVALID)
}

/// The Gateway, ListenerSet or listener that a policy is on.
struct Target<'d> {
    parent: Parent,
    /// The parent itself, or the Gateway of the ListenerSet.
    gateway: ObjectKey,
    listener: Option<&'d str>,
}

impl<'d> Target<'d> {
    fn from_ancestor(resources: &Resources, ancestor: &'d ParentReference) -> Option<Self> {
        let parent = Parent::from_reference(ancestor, "")?;
        let gateway = match parent.kind {
            ParentKind::Gateway => parent.key.clone(),
            ParentKind::ListenerSet => resources.listener_sets().get(&parent.key)?.gateway()?,
        };
        Some(Self {
            parent,
            gateway,
            listener: ancestor.section_name.as_deref(),
        })
    }

    /// Whether the policy reaches `parent`, which belongs to `gateway`. A whole Gateway includes its ListenerSets.
    fn covers_parent(&self, parent: &Parent, gateway: &ObjectKey) -> bool {
        let is_whole_gateway = self.listener.is_none() && self.parent.kind == ParentKind::Gateway;
        *parent == self.parent || (is_whole_gateway && *gateway == self.gateway)
    }

    /// Whether the policy reaches a route through this parentRef.
    fn covers_reference(&self, reference: &ParentDecision) -> bool {
        let ParentOutcome::Ours { parent, gateway, .. } = &reference.outcome else {
            return false;
        };
        let covers_listener = match (self.listener, reference.parent.section_name.as_deref()) {
            (Some(listener), Some(section)) => listener == section,
            _ => true,
        };
        covers_listener && self.covers_parent(parent, gateway)
    }
}

/// The routes below `target` that have their own policy of this kind, sorted.
fn routes_with_own_policy<'t>(
    translation: &'t Translation,
    kind: RawKind,
    target: &Target<'_>,
) -> Vec<&'t RouteFragment> {
    let deciding_routes: BTreeSet<&RouteId> = translation.policies.routes(kind).collect();
    let mut routes = Vec::new();
    for id in deciding_routes {
        let Some(route) = translation.routes.get(id) else {
            continue;
        };
        let has_own_policy = route
            .policies
            .iter()
            .any(|decision| decision.policy.kind == kind && !decision.is_about_backend);
        if has_own_policy && route.parents.iter().any(|parent| target.covers_reference(parent)) {
            routes.push(route.as_ref());
        }
    }
    routes
}

/// Whether a valid policy of the route is merged with `policy` at some listener below `target`.
fn is_merged_with(route: &RouteFragment, policy: &RawId, target: &Target<'_>) -> bool {
    let listeners = route
        .parents
        .iter()
        .filter(|parent| target.covers_reference(parent))
        .flat_map(ParentDecision::listeners);
    let mut effective_policies = listeners.flat_map(|listener| &listener.policies).flatten();
    effective_policies.any(|applied| applied.merged_with.as_ref() == Some(policy) && applied.faults.is_empty())
}

/// The names of the listeners and ListenerSets below `target` that have their own policy of this kind.
fn more_specific_targets(resources: &Resources, fleet: &Fleet, kind: RawKind, target: &Target<'_>) -> Vec<String> {
    let mut names = Vec::new();
    // Only routes are more specific than a listener.
    if target.listener.is_some() {
        return names;
    }

    for decision in &fleet.policies {
        if decision.policy.kind != kind || !holds_its_target(decision) {
            continue;
        }
        let Some(other) = Target::from_ancestor(resources, &decision.ancestor) else {
            continue;
        };
        if !target.covers_parent(&other.parent, &other.gateway) {
            continue;
        }
        match other.listener {
            Some(listener) => names.push(format!("listener {listener} of {}", other.parent)),
            None if other.parent != target.parent => names.push(other.parent.to_string()),
            None => {}
        }
    }
    names
}
