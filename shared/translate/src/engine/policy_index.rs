//! An index from each policy to the fleets and routes that hold decisions about it, the only source of its status.

use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawId, RawKind};
use imbl::{OrdMap, OrdSet};

use super::assembly::RouteId;
use crate::decision::{ParentOutcome, RouteFragment, RouteKind};
use crate::parent::Parent;
use crate::policies::attachment::decision::{PolicyDecision, decisions_for};
use crate::routes::rules::route_fault::RuleFault;

/// A fleet or route whose translation makes decisions about policies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Decider {
    /// The fleet with this IR key, for the policies on its Gateways and their listeners.
    Fleet(Arc<str>),
    /// A route, for the policies on it and on its backends.
    Route(RouteId),
}

/// For every policy the fleets and routes that decided about it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PolicyIndex {
    deciders: OrdSet<(RawId, Decider)>,
    /// The routes at which a policy has a fault.
    faulty_routes: OrdSet<RouteId>,
    /// The routes that have their own policy of a kind, under each of their parents and those parents' Gateways.
    routes_by_parent: OrdSet<(RawKind, Parent, RouteId)>,
    /// The faults of each route that fail no request. No other part of a translation can take a field.
    pub(crate) tolerated_faults: OrdMap<RouteId, Vec<RuleFault>>,
}

impl PolicyIndex {
    /// Records that `decider` made these decisions.
    pub(crate) fn add(&mut self, decider: &Decider, decisions: &[PolicyDecision]) {
        for decision in decisions {
            self.deciders.insert((decision.policy.clone(), decider.clone()));
        }
    }

    /// Removes the record that `decider` made these decisions.
    pub(crate) fn remove(&mut self, decider: &Decider, decisions: &[PolicyDecision]) {
        for decision in decisions {
            self.deciders.remove(&(decision.policy.clone(), decider.clone()));
        }
    }

    /// Records that `decider` made the `new` decisions in place of the `old` ones. Both are in policy order.
    pub(crate) fn replace(&mut self, decider: &Decider, old: &[PolicyDecision], new: &[PolicyDecision]) {
        for decision in old {
            if decisions_for(new, &decision.policy).is_empty() {
                self.deciders.remove(&(decision.policy.clone(), decider.clone()));
            }
        }
        for decision in new {
            if decisions_for(old, &decision.policy).is_empty() {
                self.deciders.insert((decision.policy.clone(), decider.clone()));
            }
        }
    }

    /// Records the decisions and faults of the route `id`.
    pub(crate) fn add_route(&mut self, id: &RouteId, fragment: &RouteFragment) {
        self.add(&Decider::Route(id.clone()), &fragment.policies);
        for entry in entries_by_parent(id, fragment) {
            self.routes_by_parent.insert(entry);
        }
        let mut faults = fragment.policy_faults().chain(fragment.closing_policy_faults());
        if faults.next().is_some() {
            self.faulty_routes.insert(id.clone());
        }
    }

    /// Removes what [`PolicyIndex::add_route`] recorded.
    pub(crate) fn remove_route(&mut self, id: &RouteId, fragment: &RouteFragment) {
        self.remove(&Decider::Route(id.clone()), &fragment.policies);
        for entry in entries_by_parent(id, fragment) {
            self.routes_by_parent.remove(&entry);
        }
        self.faulty_routes.remove(id);
    }

    /// The routes of `parent` that have their own policy of `kind`, in order. A Gateway includes its ListenerSets.
    pub(crate) fn routes_below(&self, parent: &Parent, kind: RawKind) -> Vec<&RouteId> {
        let first_route = RouteId {
            kind: RouteKind::Http,
            key: ObjectKey::cluster(""),
        };
        self.routes_by_parent
            .range((kind, parent.clone(), first_route)..)
            .take_while(|(found_kind, found_parent, _)| *found_kind == kind && found_parent == parent)
            .map(|(_, _, id)| id)
            .collect()
    }

    /// The routes at which a policy has a fault, in order.
    pub(crate) fn faulty_routes(&self) -> impl Iterator<Item = &RouteId> {
        self.faulty_routes.iter()
    }

    /// The fleets, then the routes, that decided about `policy`.
    pub fn deciders_of<'i>(&'i self, policy: &'i RawId) -> impl Iterator<Item = &'i Decider> {
        self.starting_at(policy.clone())
            .take_while(move |(id, _)| id == policy)
            .map(|(_, decider)| decider)
    }

    /// The routes that decided about policies of `kind`; may contain duplicates.
    pub fn routes(&self, kind: RawKind) -> impl Iterator<Item = &RouteId> {
        let first = RawId {
            kind,
            key: ObjectKey::cluster(""),
        };
        self.starting_at(first)
            .take_while(move |(id, _)| id.kind == kind)
            .filter_map(|(_, decider)| match decider {
                Decider::Route(id) => Some(id),
                Decider::Fleet(_) => None,
            })
    }

    /// The entries for `first` and all later entries.
    fn starting_at(&self, first: RawId) -> impl Iterator<Item = &(RawId, Decider)> {
        self.deciders.range((first, Decider::Fleet(Arc::default()))..)
    }
}

fn entries_by_parent(id: &RouteId, fragment: &RouteFragment) -> Vec<(RawKind, Parent, RouteId)> {
    let own_policies = fragment.policies.iter().filter(|decision| !decision.is_about_backend);
    let mut kinds: Vec<RawKind> = own_policies.map(|decision| decision.policy.kind).collect();
    kinds.dedup();

    let mut entries = Vec::new();
    for kind in kinds {
        for decision in &fragment.parents {
            if let ParentOutcome::Ours { parent, gateway, .. } = &decision.outcome {
                entries.push((kind, parent.clone(), id.clone()));
                entries.push((kind, Parent::gateway(gateway.clone()), id.clone()));
            }
        }
    }
    entries
}
