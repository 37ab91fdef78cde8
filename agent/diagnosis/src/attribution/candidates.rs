//! The objects that can be quarantined for a NACK, in the order in which they build on each other.
//!
//! Of two objects that are only rejected together, the later one is blamed: a policy rather than the Route that it
//! covers, and a patch rather than what it changes. The order doesn't depend on which of them changed last.
//!
//! A Backend, a filter, or a Secret of a policy is no candidate. The Route rule or the policy that uses it is.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_agent_controller::translation::PublishedTranslation;
use gateway_agent_controller::translation::quarantine::{TLS_KINDS, referenced_object, spec_of};
use gateway_agent_xds::trial::TrialTarget;
use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_api::raw_object::{PolicyTarget, RawKind, RawObject, TargetKind};
use gateway_pipeline::PipelineOutput;
use gateway_reports::facts::ExplainContext;
use gateway_reports::layers::nack::objects_in_fleet;
use gateway_resources::Resources;
use gateway_resources::references::{referenced_by_object, referenced_by_value};
use gateway_xds::table::ResourceType;
use gateway_xds::without_content_hash;
use serde_json::Value;

/// An object that may have caused a NACK.
#[derive(Debug)]
pub(super) struct Candidate {
    /// The object as it was translated.
    pub(super) object: AnyObject,
    /// The version that is served in its place, if it is a setting that everything else depends on.
    pub(super) previous: Option<AnyObject>,
}

/// What a mark of rejection closes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClosedPart {
    /// This rule responds with 500.
    Rule(usize),
    /// All that the object covers responds with 500.
    Object,
    /// This rule is left out. Its matches are rejected, so it can't respond with 500.
    Matches(usize),
    /// All rules are left out.
    Spec,
}

impl ClosedPart {
    /// The path of the mark.
    pub(super) fn path(self) -> String {
        match self {
            Self::Rule(rule) => format!("spec.rules[{rule}]"),
            Self::Object => String::new(),
            Self::Matches(rule) => format!("spec.rules[{rule}].matches"),
            Self::Spec => "spec".to_owned(),
        }
    }

    /// Whether a mark at the `field` of a Route closes just this part.
    pub(super) fn is_closed_by(self, field: &str) -> bool {
        let is_in = |part: Self| field.starts_with(&part.path());
        match self {
            Self::Rule(rule) => is_in(self) && !is_in(Self::Matches(rule)),
            Self::Matches(_) => is_in(self),
            Self::Object | Self::Spec => false,
        }
    }
}

impl Candidate {
    const fn new(object: AnyObject) -> Self {
        Self { object, previous: None }
    }

    /// The parts at which the object can be marked as rejected, from the one that closes the least.
    pub(super) fn ways_to_close(&self) -> Vec<ClosedPart> {
        let rules = match &self.object {
            AnyObject::HttpRoute(route) => route.spec.rules.len(),
            AnyObject::GrpcRoute(route) => route.spec.rules.len(),
            _ => return vec![ClosedPart::Object],
        };
        let mut parts: Vec<ClosedPart> = (0..rules).map(ClosedPart::Rule).collect();
        parts.push(ClosedPart::Object);
        parts.extend((0..rules).map(ClosedPart::Matches));
        parts.push(ClosedPart::Spec);
        parts
    }
}

/// The candidates for `target` in `translated`. `accepted` are the objects from which the proxy last accepted it.
pub(super) fn find_candidates(
    target: &TrialTarget,
    translated: &PublishedTranslation,
    context: &ExplainContext<'_>,
    accepted: Option<&Resources>,
) -> Vec<Candidate> {
    let resources = &translated.outcome.resources;
    let changed = accepted.map_or_else(Vec::new, |accepted| changed_settings(accepted, translated));
    let (proxy_settings, mut candidates): (Vec<_>, Vec<_>) = changed
        .into_iter()
        .partition(|candidate| candidate.object.row() == ObjectKind::EnvoyProxy);

    if target.kind == ResourceType::Secret {
        candidates.extend(
            listener_secrets(target, &translated.outcome)
                .into_iter()
                .map(Candidate::new),
        );
    }

    let mut policies = Vec::new();
    for (kind, key) in objects_in_fleet(context, &target.ir_key) {
        match resources.get(&kind, &key) {
            // A quarantined policy adds nothing, but a quarantined Route may have other rules.
            Some(AnyObject::Raw(policy)) if policy.metadata.refused.is_some() => {}
            Some(AnyObject::Raw(policy)) if policy.id.kind == RawKind::Extension => {}
            Some(AnyObject::Raw(policy)) => policies.push(policy),
            Some(route) => candidates.push(Candidate::new(route)),
            None => {}
        }
    }
    policies.sort_by_key(|policy| (rank(policy), policy.metadata.creation_timestamp));
    candidates.extend(policies.into_iter().map(AnyObject::Raw).map(Candidate::new));

    // A setting of the proxies may only be rejected in what a Route or policy generates.
    candidates.extend(proxy_settings);
    candidates
}

/// The indexes of the `candidates` that differ from their `accepted` versions.
pub(super) fn changed_since(accepted: &Resources, candidates: &[Candidate]) -> BTreeSet<usize> {
    let mut changed = BTreeSet::new();
    for (index, Candidate { object, previous: _ }) in candidates.iter().enumerate() {
        if accepted.get(object.kind(), &object.key()).as_ref() != Some(object) {
            changed.insert(index);
        }
    }
    changed
}

/// The settings of fleets and listeners that have another version in `accepted`.
fn changed_settings(accepted: &Resources, translated: &PublishedTranslation) -> Vec<Candidate> {
    const SETTINGS: [ObjectKind; 4] = [
        ObjectKind::GatewayClass,
        ObjectKind::Gateway,
        ObjectKind::ListenerSet,
        ObjectKind::EnvoyProxy,
    ];
    let resources = &translated.outcome.resources;
    let mut candidates = Vec::new();
    for (kind, key) in accepted.changed_objects(resources) {
        if !SETTINGS.contains(&kind) {
            continue;
        }
        let version_in = |resources: &Resources| resources.get(kind.names().kind, key);
        let (Some(previous), Some(object), Some(written)) = (
            version_in(accepted),
            version_in(resources),
            version_in(&translated.loaded.resources),
        ) else {
            continue;
        };
        let is_quarantined = spec_of(&object) != spec_of(&written);
        if spec_of(&previous) != spec_of(&object) && !is_quarantined {
            let previous = Some(previous);
            candidates.push(Candidate { object, previous });
        }
    }
    candidates
}

/// The objects that the rejected secret may be made from, if the fleet's listeners refer to them: the certificate that
/// it is named after, and what is in `spec.tls` of the Gateways.
fn listener_secrets(target: &TrialTarget, outcome: &PipelineOutput) -> Vec<AnyObject> {
    let resources = &outcome.resources;
    let fleet = outcome.translation.fleets.get(&target.ir_key);
    let mut ids = BTreeSet::new();
    for member in fleet.into_iter().flat_map(|fleet| &fleet.gateways) {
        let key = member.gateway.key();
        let sets = resources.listener_sets_of(&key).into_iter().cloned();
        let gateway = AnyObject::Gateway(Arc::clone(&member.gateway));
        for parent in sets.map(AnyObject::ListenerSet).chain([gateway]) {
            let mut certificates = referenced_by_object(&parent, ObjectKind::Secret);
            certificates.retain(|secret| secret.to_string() == without_content_hash(&target.name));
            ids.extend(certificates.into_iter().map(|secret| (ObjectKind::Secret, secret)));
        }

        // A spec that was decoded from JSON can always be written as JSON.
        let tls = serde_json::to_value(&member.gateway.spec.tls).unwrap_or_default();
        for kind in TLS_KINDS {
            let referenced = referenced_by_value(&tls, &key.namespace, kind);
            ids.extend(referenced.into_iter().map(|object| (kind, object)));
        }
    }
    let objects = ids
        .iter()
        .filter_map(|(kind, key)| referenced_object(resources, *kind, key));
    objects.collect()
}

/// Where `policy` stands among the others: after those that it can be merged with, and patches in the order in which
/// they apply.
fn rank(policy: &RawObject) -> (bool, i64) {
    if policy.id.kind == RawKind::EnvoyPatchPolicy {
        return (true, policy.spec.get("priority").and_then(Value::as_i64).unwrap_or(0));
    }
    (false, policy.targets.iter().map(depth).min().unwrap_or(0))
}

/// How far below the Gateway `target` is.
fn depth(target: &PolicyTarget) -> i64 {
    let (kind, is_section) = match target {
        PolicyTarget::Named { kind, name: _, section } => (kind, section.is_some()),
        PolicyTarget::Selected { kind, .. } => (kind, false),
    };
    let of_kind = match kind {
        TargetKind::GatewayClass | TargetKind::Gateway => 0,
        TargetKind::ListenerSet => 2,
        _ => 4,
    };
    of_kind + i64::from(is_section)
}
