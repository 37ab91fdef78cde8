//! The `Merged` and `Overridden` conditions of a policy on a Gateway, ListenerSet or listener. More specific policies of
//! the same kind cause them.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::condition::Condition;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{RawId, RawKind, RawObject, TargetKind};
use gateway_api::status::true_condition;
use gateway_resources::{LookupKey, LookupKind, Resources};

use crate::decision::{ParentDecision, ParentOutcome, RouteFragment};
use crate::fleets::fleet::Fleet;
use crate::parent::{Parent, ParentKind};
use crate::policies::attachment::applied::KINDS;
use crate::policies::attachment::applied::left_out_settings;
use crate::policies::attachment::decision::{PolicyDecision, decisions_for};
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
    let mut routes = Vec::new();
    for id in translation.policies.routes_below(&target.parent, kind) {
        let Some(route) = translation.routes.get(id) else {
            continue;
        };
        if route.parents.iter().any(|parent| target.covers_reference(parent)) {
            routes.push(route.as_ref());
        }
    }
    routes
}

/// Whether a valid policy of the route is merged with `policy` at some listener below `target`.
fn is_merged_with(route: &RouteFragment, policy: &RawId, target: &Target<'_>) -> bool {
    let covered = route.parents.iter().filter(|parent| target.covers_reference(parent));
    covered.flat_map(merged_policies).any(|merged| merged == policy)
}

/// The policies with which those of a route are merged under one parentRef, if they apply at least in part.
fn merged_policies(parent: &ParentDecision) -> impl Iterator<Item = &RawId> {
    let effective_policies = parent
        .listeners()
        .iter()
        .flat_map(|listener| &listener.policies)
        .flatten();
    effective_policies
        .filter(|applied| applied.faults.is_empty() || !left_out_settings(applied).is_empty())
        .filter_map(|applied| applied.merged_with.as_ref())
}

/// Whether two versions of a route with equal policy decisions cause the same conditions on the policies above it.
pub(super) fn has_same_effect(old: &RouteFragment, new: &RouteFragment) -> bool {
    let is_same = |(old, new): (&ParentDecision, &ParentDecision)| {
        old.parent == new.parent && resolved(old) == resolved(new) && merged_policies(old).eq(merged_policies(new))
    };
    old.parents.len() == new.parents.len() && old.parents.iter().zip(&new.parents).all(is_same)
}

/// The parent that a parentRef names and its Gateway, if they are ours.
pub(super) const fn resolved(decision: &ParentDecision) -> Option<(&Parent, &ObjectKey)> {
    match &decision.outcome {
        ParentOutcome::Ours { parent, gateway, .. } => Some((parent, gateway)),
        _ => None,
    }
}

/// The policies that may be on a listener or ListenerSet below `parent`.
fn policies_below<'r>(resources: &'r Resources, parent: &Parent) -> BTreeSet<&'r RawId> {
    let policies = resources.raw_objects();
    let targeting =
        |kind: TargetKind, key: ObjectKey| policies.looked_up(LookupKey::new(LookupKind::AttachedTo(kind), key));

    // A policy can target a listener only by name.
    let mut found: Vec<&Arc<RawObject>> = targeting(parent.kind.target(), parent.key.clone()).collect();
    if parent.kind == ParentKind::Gateway {
        for set in resources.listener_sets_of(&parent.key) {
            let key = set.key();
            found.extend(policies.maybe_selecting(TargetKind::ListenerSet, &key.namespace, &set.metadata.labels));
            found.extend(targeting(TargetKind::ListenerSet, key));
        }
    }
    found.into_iter().map(|policy| &policy.id).collect()
}

/// The names of the listeners and ListenerSets below `target` that have their own policy of this kind.
fn more_specific_targets(resources: &Resources, fleet: &Fleet, kind: RawKind, target: &Target<'_>) -> Vec<String> {
    let mut names = Vec::new();
    // Only routes are more specific than a listener.
    if target.listener.is_some() {
        return names;
    }

    let mut policies = policies_below(resources, &target.parent);
    policies.retain(|id| id.kind == kind);
    for decision in policies.into_iter().flat_map(|id| decisions_for(&fleet.policies, id)) {
        if !holds_its_target(decision) {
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
