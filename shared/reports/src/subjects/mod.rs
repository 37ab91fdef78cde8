//! Builds the layers for each kind of object that can be explained.

pub(crate) mod effective_policies;
mod extension;
mod filter_slots;
pub(crate) mod gateway;
pub(crate) mod gateway_class;
pub mod listener;
pub(crate) mod listener_set;
pub(crate) mod missing;
pub(crate) mod policy;
mod policy_effect;
pub(crate) mod referenced;
pub(crate) mod route;
pub mod rule;
mod target;

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue::NO_EFFECT_YET;
use gateway_findings::problem::{LayerResult, Problem};
use gateway_findings::query::ExplainKind;
use gateway_findings::report::ReportedObject;
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::ignored_fields::{self, IgnoredField};

use crate::direct::reconcile;
use crate::facts::{ExplainContext, sources, stale, suppression};
use crate::gaps;

/// The layers of an object that serves traffic or configures how others do; `None` if it doesn't exist.
pub(crate) fn layers(context: &ExplainContext<'_>, kind: ExplainKind, key: &ObjectKey) -> Option<Vec<LayerResult>> {
    let resources = &context.outcome.resources;
    let layers = match kind {
        ExplainKind::GatewayClass => gateway_class::layers(context, resources.gateway_classes().get(key)?),
        ExplainKind::Gateway => gateway::layers(context, resources.gateways().get(key)?),
        ExplainKind::ListenerSet => listener_set::layers(context, resources.listener_sets().get(key)?),
        ExplainKind::Raw(kind) => {
            let object = resources.raw_objects().get(kind.names().kind, key)?;
            let (_first_target, layers) = policy::layers(context, object);
            layers
        }
        ExplainKind::Route(kind) => {
            let id = RouteId { kind, key: key.clone() };
            route::at_all_parents(context, context.outcome.translation.routes.get(&id)?)
        }
        // These need their users to be resolved first.
        ExplainKind::Used(_) => return None,
    };
    Some(layers)
}

/// Adds to `layers` the problems from the object's source: file faults, or the status in the cluster.
pub(crate) fn with_source_problems(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    layers: Vec<LayerResult>,
) -> Vec<LayerResult> {
    let layers = reconcile::object_layers(context, subject, layers);
    let layers = gaps::apply(context, subject, layers);
    let layers = sources::with_file_problems(context, subject, layers);
    let mut layers = sources::with_dependency_file_problems(context, subject, layers);

    if let Some(attachment) = layers.first_mut() {
        attachment.problems.extend(stale::problem(context, subject));
        let ignored = ignored_fields(context, subject, &attachment.problems);
        attachment.problems.extend(ignored);
    }
    for layer in &mut layers {
        layer.problems = merge_duplicates(std::mem::take(&mut layer.problems));
    }
    suppression::acknowledged_layers(context, subject, layers)
}

/// `problems` with those merged that differ only in their evidence, such as the proxy that shows them.
fn merge_duplicates(problems: Vec<Problem>) -> Vec<Problem> {
    let mut merged: Vec<Problem> = Vec::new();
    let mut index_by_identity = BTreeMap::new();
    for mut problem in problems {
        let Problem {
            code,
            object,
            path,
            cause,
            ..
        } = &problem;
        let identity = (code.number, object.clone(), path.clone(), cause.clone());
        // A new identity gets the index past the end.
        let index = *index_by_identity.entry(identity).or_insert(merged.len());
        match merged.get_mut(index) {
            Some(earlier) => {
                problem.evidence.retain(|fact| !earlier.evidence.contains(fact));
                earlier.evidence.extend(problem.evidence);
                earlier.breaks.extend(problem.breaks);
            }
            None => merged.push(problem),
        }
    }
    merged
}

/// A warning for each field that has no effect, or is unknown and harmless, unless it is among the `reported` problems.
fn ignored_fields(context: &ExplainContext<'_>, subject: &ReportedObject, reported: &[Problem]) -> Vec<Problem> {
    let Some(object) = context.outcome.resources.get(&subject.kind, &subject.object_key()) else {
        return Vec::new();
    };

    let mut problems = Vec::new();
    for path in object.metadata().unknown_fields.harmless() {
        if reported.iter().any(|problem| problem.path.as_deref() == Some(path)) {
            continue;
        }
        let cause = format!("{path} has no effect: this version doesn't support the field");
        let problem = NO_EFFECT_YET.problem(subject.clone(), cause).at(path);
        problems.push(problem.fix("upgrade the agent, or remove the field"));
    }
    for IgnoredField { path, reason, fix } in ignored_fields::ignored_fields(&object) {
        let cause = format!("{path} has no effect: {reason}");
        problems.push(NO_EFFECT_YET.problem(subject.clone(), cause).at(path).fix(fix));
    }
    problems
}
