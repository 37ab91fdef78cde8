//! Finds the objects that may have caused a NACK: the one that Envoy's error quotes, or else those that changed since
//! proxies last accepted the resource.

use std::sync::Arc;

use gateway_agent_controller::translation::quarantine::{Suspect, can_be_marked, is_marked, spec_of};
use gateway_api::any_object::AnyObject;
use gateway_api::kinds::{Capability, ObjectKind};
use gateway_api::kubernetes::metadata::{AdmissionError, ObjectKey};
use gateway_pipeline::PipelineOutput;
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::Sources;
use gateway_reports::layers::nack::{culprit, objects_in_fleet};
use gateway_resources::Resources;
use gateway_translate::decision::RouteKind;
use serde_json::Value;

use super::history::Rejection;

/// The objects that may have caused a NACK, and can be quarantined.
#[derive(Debug, Default)]
pub(super) struct Suspects {
    /// Those that haven't changed since.
    pub(super) unchanged: Vec<Suspect>,
    /// Whether there is another one, which has been changed, deleted or quarantined since.
    pub(super) has_changed: bool,
}

/// An object that may have caused a rejection.
struct Candidate {
    kind: ObjectKind,
    key: ObjectKey,
    /// The path of the field; empty if it isn't known.
    path: String,
}

impl Candidate {
    fn object_in(&self, resources: &Resources) -> Option<AnyObject> {
        resources.get(self.kind.names().kind, &self.key)
    }

    /// Whether `latest` has the object as it was rejected.
    fn is_unchanged(&self, rejection: &Rejection<'_>, latest: &Resources) -> bool {
        let state = |resources| {
            let object = self.object_in(resources)?;
            Some((spec_of(&object), is_marked(&object)))
        };
        state(rejection.rejected) == state(latest)
    }

    /// The suspect, if the object existed and can be quarantined.
    fn into_suspect(self, rejection: &Rejection<'_>) -> Option<Suspect> {
        let spec = spec_of(&self.object_in(rejection.rejected)?)?;
        let last_acked = rejection.accepted.and_then(|accepted| self.object_in(accepted));
        let Self { kind, key, path } = self;
        let suspect = Suspect {
            ir_key: Arc::clone(&rejection.resource.ir_key),
            spec,
            last_acked,
            refusal: AdmissionError {
                path,
                message: format!("rejected by Envoy: {}", rejection.resource.text),
            },
            kind,
            key,
        };
        suspect.can_be_quarantined().then_some(suspect)
    }
}

/// The object that caused a rejection, or the candidates of which at least one did; none if that can't be determined.
pub(super) fn find_suspects(rejection: &Rejection<'_>, latest: &PipelineOutput) -> Suspects {
    let sources = Sources::default();
    let context = ExplainContext::new(latest, &sources, None);
    let mut changed = Vec::new();
    if let Some(accepted) = rejection.accepted {
        changed = changed_objects(accepted, rejection.rejected);
    }

    if let Some(quoted) = quoted_object(&context, rejection)
        && quoted.is_unchanged(rejection, &latest.resources)
        && is_quote_reliable(&quoted, &changed, rejection, &latest.resources)
        && let Some(proven) = quoted.into_suspect(rejection)
    {
        return Suspects {
            unchanged: vec![proven],
            has_changed: false,
        };
    }

    let in_fleet = objects_in_fleet(&context, &rejection.resource.ir_key);
    let mut suspects = Suspects::default();
    for candidate in changed {
        // Only for routes and policies is it known which fleets they affect.
        let kind_and_key = (candidate.kind.names().kind.to_owned(), candidate.key.clone());
        if !candidate.is_unchanged(rejection, &latest.resources) {
            suspects.has_changed = true;
        } else if !can_be_marked(candidate.kind) || in_fleet.contains(&kind_and_key) {
            suspects.unchanged.extend(candidate.into_suspect(rejection));
        }
    }
    suspects
}

/// The object of the latest translation that Envoy's error quotes, with the field path.
fn quoted_object(context: &ExplainContext<'_>, rejection: &Rejection<'_>) -> Option<Candidate> {
    let resource = rejection.resource;
    let culprit = culprit(context, &resource.ir_key, &resource.text).filter(|culprit| culprit.proven)?;
    Some(Candidate {
        kind: ObjectKind::named(&culprit.object.kind)?,
        key: ObjectKey::new(&culprit.object.namespace, &culprit.object.name),
        path: culprit.path.unwrap_or_default(),
    })
}

/// Whether a quote from the `latest` objects holds for the rejected ones. An error may quote a value of two objects,
/// such as a domain, and only the innocent one is left if the other has been corrected since.
fn is_quote_reliable(quoted: &Candidate, changed: &[Candidate], rejection: &Rejection<'_>, latest: &Resources) -> bool {
    if rejection.is_latest {
        return true;
    }
    if rejection.accepted.is_none() {
        let since = changed_objects(rejection.rejected, latest);
        return since.iter().all(|object| RouteKind::of(object.kind).is_some());
    }
    changed
        .iter()
        .any(|object| object.kind == quoted.kind && object.key == quoted.key)
}

/// The objects that differ between `old` and `new`, of the kinds that can be quarantined.
fn changed_objects(old: &Resources, new: &Resources) -> Vec<Candidate> {
    let mut candidates = Vec::new();
    for (kind, key) in old.changed_objects(new).chain(old.changed_policies(new)) {
        if kind.has(Capability::NeverQuarantined) {
            continue;
        }
        let candidate = Candidate {
            kind,
            key: key.clone(),
            path: String::new(),
        };
        let before = candidate.object_in(old);
        let after = candidate.object_in(new);
        // An object that is quarantined differs by its mark alone, and so does a policy that bisection tries again.
        let is_released = before.as_ref().is_some_and(is_marked) && !after.as_ref().is_some_and(is_marked);
        if is_released || manifest(before) != manifest(after) {
            candidates.push(candidate);
        }
    }
    candidates
}

fn manifest(object: Option<AnyObject>) -> Option<Value> {
    // An object that was decoded from JSON can always be written as JSON.
    object?.manifest().ok()
}
