//! Builds the layers for each kind of object that can be explained.

pub(super) mod effective_policies;
mod extension;
pub(super) mod gateway;
pub(super) mod gateway_class;
pub(super) mod listener;
pub(super) mod listener_set;
pub(super) mod missing;
pub(super) mod policy;
pub(super) mod referenced;
pub(super) mod route;
pub(super) mod rule;
mod target;
mod unknowns;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::ignored_fields::{self, IgnoredField};

use super::direct::reconcile;
use super::facts::{ExplainContext, sources, stale};
use super::findings::NO_EFFECT_YET;
use super::question::ExplainKind;
use super::report::{Finding, Layer, ReportedObject};

/// The layers of an object that serves traffic or configures how others do; `None` if it doesn't exist.
pub(super) fn layers(context: &ExplainContext<'_>, kind: ExplainKind, key: &ObjectKey) -> Option<Vec<Layer>> {
    let resources = &context.outcome.resources;
    match kind {
        ExplainKind::GatewayClass => resources
            .gateway_classes()
            .get(key)
            .map(|class| gateway_class::layers(context, class)),
        ExplainKind::Gateway => resources
            .gateways()
            .get(key)
            .map(|gateway| gateway::layers(context, gateway)),
        ExplainKind::ListenerSet => resources
            .listener_sets()
            .get(key)
            .map(|set| listener_set::layers(context, set)),
        ExplainKind::Raw(kind) => resources
            .raw_objects()
            .get(kind.names().kind, key)
            .map(|object| policy::layers(context, object).1),
        ExplainKind::Route(kind) => {
            let fragment = context
                .outcome
                .translation
                .routes
                .get(&RouteId { kind, key: key.clone() })?;
            Some(route::at_all_parents(context, fragment))
        }
        // These need their users to be resolved first.
        ExplainKind::Used(_) => None,
    }
}

/// Adds to `layers` the findings from the object's source: file faults, or the status in the cluster.
pub(super) fn with_source_findings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    layers: Vec<Layer>,
) -> Vec<Layer> {
    let layers = unknowns::apply(
        &context.sources.unknowns,
        reconcile::of_object(context, subject, layers),
    );
    let mut layers =
        sources::with_dependency_file_findings(context, subject, sources::with_file_findings(context, subject, layers));
    if let Some(attachment) = layers.first_mut() {
        attachment.findings.extend(stale::finding(context, subject));
        let ignored = ignored_fields(context, subject, &attachment.findings);
        attachment.findings.extend(ignored);
    }
    layers
        .iter_mut()
        .for_each(|layer| layer.findings = merge_duplicates(std::mem::take(&mut layer.findings)));
    layers
}

/// `findings` with those merged that differ only in their evidence, such as the proxy that shows them.
fn merge_duplicates(findings: Vec<Finding>) -> Vec<Finding> {
    let mut merged: Vec<Finding> = Vec::new();
    let mut places = std::collections::BTreeMap::new();
    for finding in findings {
        let identity = (
            finding.code.clone(),
            finding.object.clone(),
            finding.path.clone(),
            finding.cause.clone(),
        );
        let place = *places.entry(identity).or_insert(merged.len());
        match merged.get_mut(place) {
            Some(known) => {
                let more: Vec<_> = finding
                    .evidence
                    .into_iter()
                    .filter(|fact| !known.evidence.contains(fact))
                    .collect();
                known.evidence.extend(more);
            }
            None => merged.push(finding),
        }
    }
    merged
}

/// A warning for each field that has no effect, or is unknown and harmless, unless it is among the `reported` findings.
fn ignored_fields(context: &ExplainContext<'_>, subject: &ReportedObject, reported: &[Finding]) -> Vec<Finding> {
    let object = context.outcome.resources.get(&subject.kind, &subject.object_key());
    let paths = object
        .iter()
        .flat_map(|object| object.metadata().unknown_fields.harmless());
    let finding = |path: &str| {
        let cause = format!("{path} has no effect: this version doesn't support the field");
        NO_EFFECT_YET
            .found(subject.clone(), cause)
            .at(path)
            .fix("upgrade the agent, or remove the field")
    };
    let known = object
        .iter()
        .flat_map(ignored_fields::ignored_fields)
        .map(|IgnoredField { path, reason, fix }| {
            NO_EFFECT_YET
                .found(subject.clone(), format!("{path} has no effect: {reason}"))
                .at(path)
                .fix(fix)
        });
    paths
        .filter(|path| reported.iter().all(|it| it.path.as_deref() != Some(path)))
        .map(finding)
        .chain(known)
        .collect()
}
