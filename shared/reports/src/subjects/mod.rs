//! Builds the layers for each kind of object that can be explained.

mod approximate;
pub(crate) mod effective_policies;
mod extension;
pub(crate) mod gateway;
pub(crate) mod gateway_class;
pub mod listener;
pub(crate) mod listener_set;
pub(crate) mod missing;
pub(crate) mod policy;
pub(crate) mod referenced;
pub(crate) mod route;
pub mod rule;
mod target;
mod unknowns;

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue::NO_EFFECT_YET;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::{Finding, Layer, ReportedObject};
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::ignored_fields::{self, IgnoredField};

use crate::direct::reconcile;
use crate::facts::{ExplainContext, sources, stale, suppression};

/// The layers of an object that serves traffic or configures how others do; `None` if it doesn't exist.
pub(crate) fn layers(context: &ExplainContext<'_>, kind: ExplainKind, key: &ObjectKey) -> Option<Vec<Layer>> {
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

/// Adds to `layers` the findings from the object's source: file faults, or the status in the cluster.
pub(crate) fn with_source_findings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    layers: Vec<Layer>,
) -> Vec<Layer> {
    let layers = reconcile::object_layers(context, subject, layers);
    let layers = unknowns::apply(&context.sources.unknowns, subject, layers);
    let layers = approximate::apply(&context.sources.unknowns, subject, layers);
    let layers = sources::with_file_findings(context, subject, layers);
    let mut layers = sources::with_dependency_file_findings(context, subject, layers);

    if let Some(attachment) = layers.first_mut() {
        attachment.findings.extend(stale::finding(context, subject));
        let ignored = ignored_fields(context, subject, &attachment.findings);
        attachment.findings.extend(ignored);
    }
    for layer in &mut layers {
        layer.findings = merge_duplicates(std::mem::take(&mut layer.findings));
    }
    suppression::acknowledged_layers(context, subject, layers)
}

/// `findings` with those merged that differ only in their evidence, such as the proxy that shows them.
fn merge_duplicates(findings: Vec<Finding>) -> Vec<Finding> {
    let mut merged: Vec<Finding> = Vec::new();
    let mut index_by_identity = BTreeMap::new();
    for mut finding in findings {
        let Finding {
            code,
            object,
            path,
            cause,
            ..
        } = &finding;
        let identity = (code.clone(), object.clone(), path.clone(), cause.clone());
        // A new identity gets the index past the end.
        let index = *index_by_identity.entry(identity).or_insert(merged.len());
        match merged.get_mut(index) {
            Some(earlier) => {
                finding.evidence.retain(|fact| !earlier.evidence.contains(fact));
                earlier.evidence.extend(finding.evidence);
            }
            None => merged.push(finding),
        }
    }
    merged
}

/// A warning for each field that has no effect, or is unknown and harmless, unless it is among the `reported` findings.
fn ignored_fields(context: &ExplainContext<'_>, subject: &ReportedObject, reported: &[Finding]) -> Vec<Finding> {
    let Some(object) = context.outcome.resources.get(&subject.kind, &subject.object_key()) else {
        return Vec::new();
    };

    let mut findings = Vec::new();
    for path in object.metadata().unknown_fields.harmless() {
        if reported.iter().any(|finding| finding.path.as_deref() == Some(path)) {
            continue;
        }
        let cause = format!("{path} has no effect: this version doesn't support the field");
        let finding = NO_EFFECT_YET.found(subject.clone(), cause).at(path);
        findings.push(finding.fix("upgrade the agent, or remove the field"));
    }
    for IgnoredField { path, reason, fix } in ignored_fields::ignored_fields(&object) {
        let cause = format!("{path} has no effect: {reason}");
        findings.push(NO_EFFECT_YET.found(subject.clone(), cause).at(path).fix(fix));
    }
    findings
}
