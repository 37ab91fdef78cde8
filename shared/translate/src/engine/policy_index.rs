//! An index from each policy to the fleets and routes that hold decisions about it, the only source of its status.

use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawId, RawKind};
use imbl::OrdSet;

use super::assembly::RouteId;
use crate::decision::RouteFragment;
use crate::policies::attachment::decision::PolicyDecision;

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

    /// Records the decisions and faults of the route `id`.
    pub(crate) fn add_route(&mut self, id: &RouteId, fragment: &RouteFragment) {
        self.add(&Decider::Route(id.clone()), &fragment.policies);
        let mut faults = fragment.policy_faults().chain(fragment.closing_policy_faults());
        if faults.next().is_some() {
            self.faulty_routes.insert(id.clone());
        }
    }

    /// Removes what [`PolicyIndex::add_route`] recorded.
    pub(crate) fn remove_route(&mut self, id: &RouteId, fragment: &RouteFragment) {
        self.remove(&Decider::Route(id.clone()), &fragment.policies);
        self.faulty_routes.remove(id);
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
