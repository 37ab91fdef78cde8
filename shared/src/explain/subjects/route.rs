//! A Route, layer by layer.

use crate::explain::facts::{Facts, provenance};
use crate::explain::layers::{attachment, delivery, intermediate, snapshot, warming};
use crate::explain::report::{Layer, LayerName, Verdict};
use crate::gatewayapi::decision::{ParentDecision, RouteFragment};

/// The five layers of `route`, considering only `parents`.
pub(in crate::explain) fn layers(facts: &Facts<'_>, route: &RouteFragment, parents: &[&ParentDecision]) -> Vec<Layer> {
    let subject = facts.subject(route.kind.kind(), &route.key);
    let attached = attachment::layer(facts, route, parents);
    let provenance = provenance::of_route(facts, parents);
    let became =
        if attached.verdict == Verdict::No && parents.iter().all(|parent| parent.attachments().next().is_none()) {
            Layer::unknown(LayerName::Ir, "no listener takes it, so nothing came of it")
        } else {
            intermediate::layer(facts, route, parents)
        };
    vec![
        attached,
        became,
        snapshot::layer(facts, &subject, &provenance),
        delivery::layer(facts, &subject, &provenance),
        warming::layer(facts, &subject, &provenance),
    ]
}
