//! The status of a policy, derived from its decision at each ancestor.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::condition::{Condition, ConditionStatus};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::policy::status::{PolicyAncestorStatus, PolicyStatus};
use gateway_api::raw_object::{RawId, RawKind, RawObject};
use gateway_api::status::{false_condition, find, is_true, set, true_condition};
use gateway_ir::patch::{EnvoyPatchPolicyStatus, PatchResult};
use serde_json::Value;

use super::object::{ObjectStatus, Statuses, value};
use crate::decision::{ParentDecision, ParentOutcome};
use crate::engine::assembly::RouteId;
use crate::engine::policy_index::Decider;
use crate::fleets::fleet::Fleet;
use crate::parent::{Parent, ParentKind};
use crate::policies::attachment::applied::KINDS;
use crate::policies::attachment::decision::{PolicyDecision, decisions_for, reason};
use crate::policies::attachment::spec::INVALID;
use crate::policies::enforcement::not_enforced;
use crate::translate::Translation;

/// The most ancestors a status can have (the CRDs' limit).
const MAX_ANCESTORS: usize = 16;

/// All decisions about one policy.
pub fn decisions<'t>(translation: &'t Translation, policy: &'t RawObject) -> impl Iterator<Item = &'t PolicyDecision> {
    by_decider(translation, &policy.id).map(|(_, decision)| decision)
}

/// The IR keys of the fleets in which something has decided about a policy.
pub fn deciding_fleets(translation: &Translation, policy: &RawObject) -> BTreeSet<Arc<str>> {
    let mut fleets = BTreeSet::new();
    for decider in translation.policies.of(&policy.id) {
        match decider {
            Decider::Fleet(key) => fleets.extend([Arc::clone(key)]),
            Decider::Route(id) => {
                let parents = translation.routes.get(id).into_iter().flat_map(|route| &route.parents);
                fleets.extend(parents.filter_map(|parent| match &parent.outcome {
                    ParentOutcome::Ours { ir_key, .. } => Some(Arc::clone(ir_key)),
                    _ => None,
                }));
            }
        }
    }
    fleets
}

/// Like `decisions`, each with the fleet or route that made it.
fn by_decider<'t>(
    translation: &'t Translation,
    policy: &'t RawId,
) -> impl Iterator<Item = (&'t Decider, &'t PolicyDecision)> {
    let every = move || {
        translation.policies.of(policy).flat_map(move |decider| {
            let all = match decider {
                Decider::Fleet(key) => translation.fleets.get(key).map(|fleet| fleet.policies.as_slice()),
                Decider::Route(id) => translation.routes.get(id).map(|route| route.policies.as_slice()),
            };
            decisions_for(all.unwrap_or_default(), policy)
                .iter()
                .map(move |decision| (decider, decision))
        })
    };
    // A policy on a backend is accepted at a Gateway if any route there uses the shared cluster.
    let is_not_merged = |it: &PolicyDecision| it.faults.iter().any(|fault| fault.reason == reason::NOT_MERGED);
    let mut merged_at: Vec<&ParentReference> = Vec::new();
    for (_, it) in every().filter(|(_, it)| it.is_about_backend && !it.is_partial && it.faults.is_empty()) {
        if !merged_at.contains(&&it.ancestor) {
            merged_at.push(&it.ancestor);
        }
    }
    every().filter(move |(_, it)| !(is_not_merged(it) && merged_at.contains(&&it.ancestor)))
}

impl Statuses<'_> {
    /// The status of a listener or route policy; `None` if it is attached to none of our objects.
    pub(super) fn status_from_decisions(&self, policy: &RawObject) -> Option<Value> {
        let generation = policy.metadata.generation;
        let mut ancestors: Vec<PolicyAncestorStatus> = Vec::new();
        for (decider, decision) in by_decider(self.translation, &policy.id) {
            let of_backend = policy.id.kind == RawKind::BackendTlsPolicy;
            let mut conditions = if of_backend {
                backend_tls_conditions(decision, generation)
            } else {
                conditions(decision, generation)
            };
            // Only fleet-level policies can be overridden here. An invalid policy still holds its target.
            let has_place = decision.faults.iter().all(|fault| fault.reason == INVALID);
            if let Decider::Fleet(key) = decider
                && has_place
                && let Some(fleet) = self.translation.fleets.get(key)
            {
                conditions.extend(self.merged_and_overridden_conditions(fleet, decision, generation));
            }
            if decision.faults.is_empty() && !decision.is_partial {
                conditions.extend(
                    not_enforced(policy).map(|words| false_condition("Accepted", "Invalid", words, generation)),
                );
            }
            if decision.faults.is_empty() {
                conditions.extend(self.patched(policy));
            }
            // A partial decision may have no conditions.
            if conditions.is_empty() {
                continue;
            }
            let place = ancestors
                .iter()
                .position(|there| there.ancestor_ref == decision.ancestor);
            let place = place.unwrap_or_else(|| {
                ancestors.push(PolicyAncestorStatus {
                    ancestor_ref: decision.ancestor.clone(),
                    controller_name: self.config.controller_name.clone(),
                    conditions: Vec::new(),
                });
                ancestors.len() - 1
            });
            let Some(there) = ancestors.get_mut(place) else {
                continue;
            };
            for condition in conditions {
                // A false condition is never overwritten by a true one.
                if !(condition.status == ConditionStatus::True && is_false(&there.conditions, &condition.r#type)) {
                    set(&mut there.conditions, condition);
                }
            }
        }
        let ancestors = truncate_ancestors(ancestors, generation);
        // An unused BackendTLSPolicy gets a status with no ancestors.
        let has_status = !ancestors.is_empty() || policy.id.kind == RawKind::BackendTlsPolicy;
        has_status.then(|| value(&PolicyStatus { ancestors }))
    }

    /// The Gateway or ListenerSet that an ancestor refers to, and its Gateway.
    fn parent_of(&self, ancestor: &ParentReference) -> Option<(Parent, ObjectKey)> {
        let parent = Parent::named(ancestor, "")?;
        let gateway = match parent.kind {
            ParentKind::Gateway => parent.key.clone(),
            ParentKind::ListenerSet => self.resources.listener_sets().get(&parent.key)?.gateway()?,
        };
        Some((parent, gateway))
    }

    /// The `Programmed` condition: whether the policy's patches are in its fleet's served configuration. `None` if it
    /// has no patches.
    fn patched(&self, policy: &RawObject) -> Option<Condition> {
        let patched = self.served.patched.iter().find(|patched| patched.is_of(&policy.id))?;
        Some(programmed(patched, policy.metadata.generation))
    }

    /// The `Merged` and `Overridden` conditions of a policy on a Gateway or listener of `fleet`, caused by more
    /// specific policies of its kind.
    fn merged_and_overridden_conditions(
        &self,
        fleet: &Fleet,
        decision: &PolicyDecision,
        generation: i64,
    ) -> Vec<Condition> {
        let kind = decision.policy.kind;
        if !KINDS.contains(&kind) {
            return Vec::new();
        }
        let Some((place, gateway)) = self.parent_of(&decision.ancestor) else {
            return Vec::new();
        };
        let section = decision.ancestor.section_name.as_deref();
        // A ListenerSet is more specific than its whole Gateway.
        let is_below = |parent: &Parent, of: &ObjectKey| {
            *parent == place || section.is_none() && place.kind == ParentKind::Gateway && *of == gateway
        };
        let is_here = |reference: &ParentDecision| match &reference.outcome {
            ParentOutcome::Ours { parent, gateway, .. } => {
                let own = reference.parent.section_name.as_deref();
                is_below(parent, gateway) && (section.is_none() || own.is_none() || own == section)
            }
            _ => false,
        };
        let mut overridden = Vec::new();
        let mut merged = Vec::new();
        let with_own: BTreeSet<&RouteId> = self.translation.policies.routes(kind).collect();
        for id in with_own {
            let Some(fragment) = self.translation.routes.get(id) else {
                continue;
            };
            let has_own = fragment
                .policies
                .iter()
                .any(|it| it.policy.kind == kind && !it.is_about_backend);
            if !has_own || !fragment.parents.iter().any(is_here) {
                continue;
            }
            let listeners = fragment
                .parents
                .iter()
                .filter(|parent| is_here(parent))
                .flat_map(ParentDecision::listeners);
            let mut applied = listeners.flat_map(|listener| &listener.policies).flatten();
            let with_this = applied.any(|it| it.merged_with.as_ref() == Some(&decision.policy) && it.faults.is_empty());
            if with_this { &mut merged } else { &mut overridden }.push(format!("{} {}", id.kind.kind(), id.key));
        }
        if section.is_none() {
            let has_place = |it: &&PolicyDecision| it.faults.iter().all(|fault| fault.reason == INVALID);
            let of_kind = fleet
                .policies
                .iter()
                .filter(|it| it.policy.kind == kind)
                .filter(has_place);
            overridden.extend(of_kind.filter_map(|it| {
                let (parent, gateway) = self.parent_of(&it.ancestor)?;
                let listener = it.ancestor.section_name.as_ref();
                let is_closer = listener.is_some() || parent != place;
                (is_closer && is_below(&parent, &gateway)).then(|| match listener {
                    Some(listener) => format!("listener {listener} of {parent}"),
                    None => parent.to_string(),
                })
            }));
        }
        let condition_for = |condition: &str, words: &str, places: Vec<String>| {
            (!places.is_empty()).then(|| {
                true_condition(
                    condition,
                    condition,
                    format!("{words} {}", places.join(", ")),
                    generation,
                )
            })
        };
        [
            condition_for("Merged", "merged with the policies of", merged),
            condition_for("Overridden", "overridden for", overridden),
        ]
        .into_iter()
        .flatten()
        .collect()
    }
}

fn programmed(patched: &PatchResult, generation: i64) -> Condition {
    let PatchResult {
        name: _,
        namespace: _,
        fault,
    } = patched;
    match fault {
        Some(fault) => false_condition(
            "Programmed",
            fault.reason,
            format!("none of its patches is applied: {fault}"),
            generation,
        ),
        None => true_condition("Programmed", "Programmed", "all its patches are applied", generation),
    }
}

/// The status of an EnvoyPatchPolicy in the IR, after its patches were applied.
pub fn patched_status(policy: &EnvoyPatchPolicyStatus, patched: &PatchResult) -> ObjectStatus {
    let EnvoyPatchPolicyStatus {
        name,
        namespace,
        generation,
        status,
    } = policy;
    let mut status = status.clone().unwrap_or_default();
    for ancestor in &mut status.ancestors {
        set(&mut ancestor.conditions, programmed(patched, *generation));
    }
    let names = RawKind::EnvoyPatchPolicy.names();
    let metadata = BTreeMap::from([("name", name.as_str().into()), ("namespace", namespace.as_str().into())]);
    ObjectStatus {
        api_version: names.api_version(),
        kind: names.kind.into(),
        metadata,
        status: value(&status),
    }
}

fn is_false(conditions: &[Condition], kind: &str) -> bool {
    find(conditions, kind).is_some_and(|condition| condition.status == ConditionStatus::False)
}

fn conditions(decision: &PolicyDecision, generation: i64) -> Vec<Condition> {
    let PolicyDecision {
        policy: _,
        ancestor: _,
        faults,
        overridden,
        merged,
        is_partial,
        is_about_backend: _,
        warnings,
        default_host_from_routes: _,
    } = decision;
    let join_messages = |faults: &[Diagnostic]| faults.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
    let mut conditions = Vec::new();
    match faults.first() {
        // The outcome is still pending, so the condition is `Unknown`.
        Some(_) if faults.iter().all(Diagnostic::is_awaiting_fetch) => conditions.push(Condition {
            status: ConditionStatus::Unknown,
            ..true_condition("Accepted", "Pending", join_messages(faults), generation)
        }),
        Some(first) => conditions.push(false_condition(
            "Accepted",
            first.reason,
            join_messages(faults),
            generation,
        )),
        None if *is_partial => {}
        None => conditions.push(true_condition(
            "Accepted",
            "Accepted",
            "the policy is accepted",
            generation,
        )),
    }
    if let Some(overridden) = overridden {
        conditions.push(true_condition(
            "Overridden",
            "Overridden",
            overridden.as_str(),
            generation,
        ));
    }
    if let Some(merged) = merged {
        conditions.push(true_condition("Merged", "Merged", merged.as_str(), generation));
    }
    if let Some(first) = warnings.first() {
        let alike = warnings.iter().all(|warning| warning.reason == first.reason);
        let reason = if alike { first.reason } else { "Warnings" };
        conditions.push(true_condition("Warning", reason, join_messages(warnings), generation));
    }
    conditions
}

/// Truncates the ancestors to the limit, keeping those with the worst conditions and marking the last as `Aggregated`.
fn truncate_ancestors(mut ancestors: Vec<PolicyAncestorStatus>, generation: i64) -> Vec<PolicyAncestorStatus> {
    if ancestors.len() <= MAX_ANCESTORS {
        return ancestors;
    }
    let rank = |it: &PolicyAncestorStatus| {
        let accepted = is_true(&it.conditions, "Accepted");
        (accepted, accepted && !is_true(&it.conditions, "Overridden"))
    };
    ancestors.sort_by(|a, b| {
        let name = |it: &PolicyAncestorStatus| (it.ancestor_ref.namespace.clone(), it.ancestor_ref.name.clone());
        (rank(a), name(a)).cmp(&(rank(b), name(b)))
    });
    ancestors.truncate(MAX_ANCESTORS);
    if let Some(last) = ancestors.last_mut() {
        let message = format!("the policy has more than {MAX_ANCESTORS} ancestors; the list is truncated");
        set(
            &mut last.conditions,
            true_condition("Aggregated", "Aggregated", message, generation),
        );
    }
    ancestors
}

const ACCEPTED: &str = "Accepted";
const RESOLVED_REFS: &str = "ResolvedRefs";

/// The conditions of one decision.
fn backend_tls_conditions(decision: &PolicyDecision, generation: i64) -> Vec<Condition> {
    let Some(fault) = decision.faults.first() else {
        return vec![
            true_condition(
                RESOLVED_REFS,
                RESOLVED_REFS,
                "all CA certificate references are resolved",
                generation,
            ),
            true_condition(
                ACCEPTED,
                ACCEPTED,
                "connections to the backend use TLS, and its certificate is verified",
                generation,
            ),
        ];
    };
    let message = fault.to_string();
    // For a bad CA reference, the Gateway API defines one reason for `Accepted` and another for `ResolvedRefs`.
    let of_reference = match fault.reason {
        "InvalidCACertificateKind" => "InvalidKind",
        "InvalidCACertificateRef" | "NoValidCACertificate" | "RefNotPermitted" => "InvalidCACertificateRef",
        reason => return vec![false_condition(ACCEPTED, reason, message, generation)],
    };
    vec![
        false_condition(ACCEPTED, "NoValidCACertificate", message.clone(), generation),
        false_condition(RESOLVED_REFS, of_reference, message, generation),
    ]
}
