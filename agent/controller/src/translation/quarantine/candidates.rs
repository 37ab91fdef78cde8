//! The objects that can be quarantined, in the order in which they build on each other: certificates, ListenerSets,
//! Routes, policies, patches, and last the changed settings of the fleet.
//!
//! A Backend, a filter, or a Secret of a policy is no candidate. The Route rule or the policy that uses it is.

use std::collections::BTreeSet;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{PolicyTarget, RawKind, RawObject, TargetKind};
use gateway_pipeline::PipelineOutput;
use gateway_resources::Resources;
use gateway_resources::references::referenced_by_value;
use gateway_translate::decision::{ParentOutcome, RouteFragment, RouteKind};
use gateway_translate::fleets::fleet::Fleet;
use gateway_translate::policies::attachment::decision::PolicyDecision;
use serde_json::Value;

use super::bisection::{BlameOrder, ClosedPart, ServingState};
use super::entry::{QuarantinedObject, is_setting, spec_of};

/// The kinds that have certificates and CAs. One that is marked as rejected is an invalid reference.
const TLS_KINDS: [ObjectKind; 3] = [
    ObjectKind::Secret,
    ObjectKind::ConfigMap,
    ObjectKind::ClusterTrustBundle,
];

/// An object that may have caused a NACK.
#[derive(Debug)]
pub(super) struct CandidateObject {
    pub(super) object: AnyObject,
    /// Its accepted version, if that is another one and can be served in its place.
    pub(super) previous: Option<AnyObject>,
    pub(super) blame_order: BlameOrder,
}

impl CandidateObject {
    /// The parts at which the object can be closed, from the one that closes the least.
    pub(super) fn ways_to_close(&self) -> Vec<ClosedPart> {
        let rules = match &self.object {
            AnyObject::HttpRoute(route) => route.spec.rules.len(),
            AnyObject::GrpcRoute(route) => route.spec.rules.len(),
            object if is_setting(object.row()) => return vec![ClosedPart::Change],
            _ if self.previous.is_some() => return vec![ClosedPart::Change, ClosedPart::Object],
            _ => return vec![ClosedPart::Object],
        };
        let mut parts: Vec<ClosedPart> = (0..rules).map(ClosedPart::Rule).collect();
        parts.push(ClosedPart::Object);
        parts.extend((0..rules).map(ClosedPart::Matches));
        parts.push(ClosedPart::Spec);
        parts
    }
}

/// The objects whose configuration the proxies of a fleet last accepted.
pub(super) struct AcceptedObjects {
    objects: Resources,
    /// The ListenerSets, Routes and policies among them that were in effect.
    serving: BTreeSet<(ObjectKind, ObjectKey)>,
}

impl AcceptedObjects {
    /// `translation` is that of `objects`.
    pub(super) fn new(objects: Resources, translation: &PipelineOutput, ir_key: &str) -> Self {
        let serving = objects_of_fleet(translation, ir_key, |decision| decision.faults.is_empty());
        Self { objects, serving }
    }
}

/// What the candidates of one fleet are found in.
pub(super) struct FleetObjects<'f> {
    pub(super) fleet: &'f Fleet,
    /// The translation that is searched.
    pub(super) outcome: &'f PipelineOutput,
    /// The objects as users wrote them.
    pub(super) written: &'f Resources,
    /// `None` if the fleet is new, or if the agent doesn't know what its proxies accepted.
    pub(super) accepted: Option<AcceptedObjects>,
    /// The quarantine that `outcome` was made without.
    pub(super) lifted: &'f [QuarantinedObject],
}

impl FleetObjects<'_> {
    /// The candidates, in order. Of `tls_objects`, they include those that are `rejected_alone`, and newer versions.
    pub(super) fn candidates(
        &self,
        tls_objects: &[AnyObject],
        rejected_alone: impl Fn(&AnyObject) -> bool,
    ) -> Vec<CandidateObject> {
        let mut candidates = Vec::new();
        for object in tls_objects {
            if rejected_alone(object) || self.lifted_entry(object).is_some() || self.other_version(object).is_some() {
                candidates.push(self.candidate(object.clone()));
            }
        }

        let resources = &self.outcome.resources;
        for (kind, key) in self.object_ids() {
            let Some(object) = resources.get(kind.names().kind, &key) else {
                continue;
            };
            // A quarantined object adds nothing, but a quarantined Route may have other rules.
            let is_closed = object.metadata().refused.is_some() && RouteKind::of(kind).is_none();
            let is_as_written = || {
                self.written
                    .get(object.kind(), &key)
                    .is_some_and(|written| written == object)
            };
            if is_closed || (is_setting(kind) && !is_as_written()) {
                continue;
            }
            let candidate = self.candidate(object);
            if candidate.previous.is_some() || !is_setting(kind) {
                candidates.push(candidate);
            }
        }
        candidates.sort_by_cached_key(
            |CandidateObject {
                 object,
                 blame_order,
                 previous: _,
             }| {
                (
                    position(object),
                    blame_order.state,
                    object.metadata().creation_timestamp,
                )
            },
        );
        candidates
    }

    /// The objects that the fleet's Gateways name in `spec.tls`.
    pub(super) fn gateway_tls_objects(&self) -> Vec<AnyObject> {
        let mut objects = Vec::new();
        for context in &self.fleet.gateways {
            // A spec that was decoded from JSON can always be written as JSON.
            let tls = serde_json::to_value(&context.gateway.spec.tls).unwrap_or_default();
            for kind in TLS_KINDS {
                for key in referenced_by_value(&tls, &context.gateway.key().namespace, kind) {
                    // A reference has a namespace even if its kind has none.
                    let key = if kind.names().namespaced {
                        key
                    } else {
                        ObjectKey::cluster(&key.name)
                    };
                    objects.extend(self.outcome.resources.get(kind.names().kind, &key));
                }
            }
        }
        objects
    }

    /// The fleet's ListenerSets, Routes and policies, and all settings that may have changed.
    fn object_ids(&self) -> BTreeSet<(ObjectKind, ObjectKey)> {
        let mut ids = objects_of_fleet(self.outcome, &self.fleet.ir_key, |_| true);
        let changed = self
            .accepted
            .iter()
            .flat_map(|accepted| accepted.objects.changed_objects(&self.outcome.resources));
        let lifted = self.lifted.iter().map(|entry| (entry.kind, &entry.key));
        let settings = changed.chain(lifted).filter(|(kind, _)| is_setting(*kind));
        ids.extend(settings.map(|(kind, key)| (kind, key.clone())));
        ids
    }

    fn candidate(&self, object: AnyObject) -> CandidateObject {
        let entry = self.lifted_entry(&object);
        let state = match entry {
            // It only loses against what serves.
            Some(_) if is_setting(object.row()) && self.accepted.is_some() => ServingState::Changed,
            Some(_) => ServingState::Quarantined,
            None if self.was_serving(&object) => ServingState::Serving,
            None => ServingState::Changed,
        };
        // All else fails closed, as it would with an agent that doesn't know the previous version.
        let previous = match entry {
            _ if !is_setting(object.row()) && object.row() != ObjectKind::EnvoyPatchPolicy => None,
            Some(entry) => entry.last_acked.clone(),
            None => self.other_version(&object),
        };
        let blame_order = BlameOrder {
            state,
            narrowness: narrowness(&object),
        };
        CandidateObject {
            object,
            previous,
            blame_order,
        }
    }

    fn lifted_entry(&self, object: &AnyObject) -> Option<&QuarantinedObject> {
        let key = object.key();
        self.lifted
            .iter()
            .find(|entry| entry.kind == object.row() && entry.key == key)
    }

    /// The version of `object` that the proxies accepted, unless it was closed.
    fn accepted_version(&self, object: &AnyObject) -> Option<AnyObject> {
        match self.accepted.as_ref()?.objects.get(object.kind(), &object.key())? {
            AnyObject::Raw(policy) if !policy.refusals.is_empty() => None,
            accepted => Some(accepted),
        }
    }

    fn other_version(&self, object: &AnyObject) -> Option<AnyObject> {
        self.accepted_version(object)
            .filter(|accepted| !has_same_spec(accepted, object))
    }

    fn was_serving(&self, object: &AnyObject) -> bool {
        let Some(accepted) = &self.accepted else { return false };
        if !TLS_KINDS.contains(&object.row()) && !accepted.serving.contains(&(object.row(), object.key())) {
            return false;
        }
        self.accepted_version(object)
            .is_some_and(|accepted| has_same_spec(&accepted, object))
    }
}

/// The ListenerSets and Routes of the fleet `ir_key` in `outcome`, and its policies with a decision that `counts`.
pub(super) fn objects_of_fleet(
    outcome: &PipelineOutput,
    ir_key: &str,
    counts: fn(&PolicyDecision) -> bool,
) -> BTreeSet<(ObjectKind, ObjectKey)> {
    let mut ids = BTreeSet::new();
    let Some(fleet) = outcome.translation.fleets.get(ir_key) else {
        return ids;
    };
    for context in &fleet.gateways {
        ids.extend(
            context
                .listener_sets
                .iter()
                .map(|key| (ObjectKind::ListenerSet, key.clone())),
        );
    }
    let mut decisions: Vec<_> = fleet.policies.iter().collect();
    for route in outcome
        .translation
        .routes
        .values()
        .filter(|route| has_routes_in(route, ir_key))
    {
        ids.extend(ObjectKind::named(route.kind.kind()).map(|kind| (kind, route.key.clone())));
        decisions.extend(&route.policies);
    }
    for decision in decisions {
        let PolicyDecision { policy, ancestor, .. } = decision;
        let ancestor_key = ObjectKey::new(ancestor.namespace.as_deref().unwrap_or_default(), &ancestor.name);
        // A ListenerSet that its Gateway doesn't allow has decisions too.
        let is_on_set = ancestor.kind.as_deref() == Some(ObjectKind::ListenerSet.names().kind);
        let is_attached = !is_on_set || ids.contains(&(ObjectKind::ListenerSet, ancestor_key));
        if policy.kind != RawKind::Extension && is_attached && counts(decision) {
            ids.insert((policy.kind.row(), policy.key.clone()));
        }
    }
    ids
}

/// Whether a Route has Envoy routes in the fleet `fleet`.
fn has_routes_in(route: &RouteFragment, fleet: &str) -> bool {
    route.parents.iter().any(|parent| {
        let is_in_fleet = matches!(&parent.outcome, ParentOutcome::Ours { ir_key, .. } if **ir_key == *fleet);
        let has_http_routes = parent.attachments().any(|(_, _, routes)| !routes.is_empty());
        is_in_fleet && (has_http_routes || parent.layer4_routes().next().is_some())
    })
}

fn has_same_spec(one: &AnyObject, other: &AnyObject) -> bool {
    one == other || spec_of(one) == spec_of(other)
}

/// Where `object` comes in the order. A policy follows those that it can be merged with, and patches are in the order in
/// which they apply.
fn position(object: &AnyObject) -> (u8, i64) {
    match object {
        _ if TLS_KINDS.contains(&object.row()) => (0, 0),
        AnyObject::ListenerSet(_) => (1, 0),
        AnyObject::Raw(patch) if patch.id.kind == RawKind::EnvoyPatchPolicy => {
            (4, patch.spec.get("priority").and_then(Value::as_i64).unwrap_or(0))
        }
        AnyObject::Raw(policy) => (3, depth(policy).into()),
        _ if is_setting(object.row()) => (5, 0),
        _ => (2, 0),
    }
}

/// Grows as less depends on `object`. Listeners and their certificates are wider than policies, which would otherwise
/// pass their mistakes on to each listener that they cover.
fn narrowness(object: &AnyObject) -> u8 {
    match object {
        _ if is_setting(object.row()) => 0,
        AnyObject::Raw(policy) if policy.id.kind == RawKind::EnvoyPatchPolicy => 1,
        AnyObject::Raw(policy) => 3 + depth(policy),
        _ if RouteKind::of(object.row()).is_some() => u8::MAX,
        _ => 2,
    }
}

/// How far below the Gateway the highest target of `policy` is.
fn depth(policy: &RawObject) -> u8 {
    let of_target = |target: &PolicyTarget| {
        let (kind, is_section) = match target {
            PolicyTarget::Named { kind, name: _, section } => (kind, section.is_some()),
            PolicyTarget::Selected { kind, .. } => (kind, false),
        };
        let of_kind = match kind {
            TargetKind::GatewayClass | TargetKind::Gateway => 0,
            TargetKind::ListenerSet => 2,
            _ => 4,
        };
        of_kind + u8::from(is_section)
    };
    policy.targets.iter().map(of_target).min().unwrap_or(0)
}
