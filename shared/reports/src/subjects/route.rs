//! A Route, layer by layer.

use gateway_findings::problem::LayerResult;
use gateway_findings::report::{LayerName, ReportedObject, Verdict};
use gateway_translate::decision::{ParentDecision, ParentOutcome, RouteFragment};

use crate::direct::reconcile;
use crate::facts::{ExplainContext, provenance, suppression};
use crate::gaps::{self, GapResponse};
use crate::indexes::resource_sets;
use crate::layers::parent_fault::other_controller;
use crate::layers::{attachment, delivery, intermediate, patches, reference_fault, snapshot, traffic};

/// The five layers of `route` as a whole. Parents that are [`served_elsewhere`] are mentioned and not judged.
pub(super) fn at_all_parents(context: &ExplainContext<'_>, route: &RouteFragment) -> Vec<LayerResult> {
    let mut judged = Vec::new();
    let mut notes = Vec::new();
    for parent in &route.parents {
        match served_elsewhere(context, route, parent) {
            Some(note) => notes.push(note),
            None => judged.push(parent),
        }
    }

    let mut layers = layers(context, route, &judged);
    if let Some(attachment) = layers.first_mut() {
        for note in notes {
            attachment.summary = format!("{}; {note}", attachment.summary);
        }
    }
    layers
}

/// Says what serves `parent`, if that is another controller or a mesh and `route` also names one of our Gateways. A
/// Route may have several implementations, as during a migration.
pub(crate) fn served_elsewhere(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Option<String> {
    route.gateways().next()?;
    match &parent.outcome {
        ParentOutcome::ForeignClass { gateway, class } => {
            other_controller(context, class).map(|controller| format!("Gateway {gateway} is managed by {controller}"))
        }
        // GEP-1294
        ParentOutcome::ForeignKind if parent.parent.kind.as_deref() == Some("Service") => {
            Some(format!("Service {} is left to a service mesh", parent.parent.name))
        }
        _ => None,
    }
}

/// The IR layer of a Route that no listener accepts. If that is uncertain, the faults of its rules are still reported.
fn unattached_ir_layer(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parents: &[&ParentDecision],
    subject: &ReportedObject,
    attachment: &LayerResult,
) -> LayerResult {
    let mut problems = Vec::new();
    let mut refusals = attachment.problems.iter();
    if refusals.any(|problem| {
        gaps::under(context, subject, &[], problem).is_some_and(|gap| gap.response != GapResponse::AskStatus)
    }) {
        for parent in parents {
            problems.extend(reference_fault::others(context, route, parent));
        }
    }
    match problems.iter().find(|problem| problem.breaks_layer()) {
        Some(error) => LayerResult::no(LayerName::Ir, error.cause.clone(), problems),
        None => LayerResult::unknown(LayerName::Ir, "no listener accepts it, so it wasn't translated"),
    }
}

/// The five layers of `route`, considering only `parents`.
pub(crate) fn layers(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parents: &[&ParentDecision],
) -> Vec<LayerResult> {
    let attachment = attachment::layer(context, route, parents);
    let is_attached = parents.iter().any(|parent| parent.attachments().next().is_some());
    let subject = context.subject(route.kind.kind(), &route.key);
    let ir = if attachment.verdict == Verdict::No && !is_attached {
        unattached_ir_layer(context, route, parents, &subject, &attachment)
    } else {
        intermediate::layer(context, route, parents)
    };
    let provenance = resource_sets::own(provenance::of_route(context, parents));
    let mut snapshot = snapshot::layer(context, &subject, &provenance);
    for parent in parents {
        patches::add_for_route(context, route, parent, &mut snapshot);
    }
    let layers = vec![
        attachment,
        ir,
        snapshot,
        delivery::layer(context, &subject, &provenance),
        traffic::layer(context, &subject, &provenance),
    ];
    let layers = reconcile::route_layers(context, route, parents, layers);
    suppression::acknowledged_layers(context, &subject, layers)
}
