//! A GatewayClass, layer by layer: is it ours and accepted, and then all its fleets together.

use std::sync::Arc;

use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::kubernetes::metadata::Object as _;

use crate::reports::facts::{ExplainContext, files_only_layer, provenance};
use crate::reports::findings as catalogue;
use crate::reports::layers::intermediate::describe_fleets;
use crate::reports::layers::parent_fault::refused_class;
use crate::reports::layers::{delivery, snapshot, warming};
use crate::reports::report::{Layer, LayerName};
use crate::reports::words::count;

/// The five layers of `class`.
pub(in crate::reports) fn layers(context: &ExplainContext<'_>, class: &GatewayClass) -> Vec<Layer> {
    let key = class.key();
    let subject = context.subject("GatewayClass", &key);
    let translation = &context.outcome.translation;
    let fleets = translation.fleets.values().filter(|fleet| *fleet.class == *key.name);
    let keys: Vec<Arc<str>> = fleets.map(|fleet| Arc::clone(&fleet.ir_key)).collect();
    let used = context
        .outcome
        .resources
        .gateways()
        .iter()
        .filter(|gateway| *gateway.spec.gateway_class_name == *key.name);
    let attachment = match translation.classes.get(&key.name) {
        None => {
            let controller = &class.spec.controller_name;
            let finding = catalogue::FOREIGN_CLASS
                .found(
                    subject.clone(),
                    format!("its controllerName {controller} doesn't match this controller"),
                )
                .at("spec.controllerName")
                .fix(
                    "no action is needed if it is for another controller; otherwise recreate the GatewayClass (the \
                     field is immutable)",
                );
            Layer::no(
                LayerName::Attachment,
                format!("it belongs to another controller: {controller}"),
                vec![finding],
            )
        }
        Some(decision) if decision.refusal().is_some() => Layer::no(
            LayerName::Attachment,
            "it isn't accepted",
            vec![refused_class(context, &key.name)],
        ),
        Some(_) => Layer::yes(
            LayerName::Attachment,
            format!("accepted, used by {}", count(used.count(), "Gateway")),
        ),
    };
    if keys.is_empty() {
        let idle = |name| match name {
            LayerName::Delivery | LayerName::Warming if context.live.is_none() => files_only_layer(name),
            _ => Layer::yes(name, "no Gateway uses the class"),
        };
        let rest = LayerName::ALL
            .into_iter()
            .filter(|name| *name != LayerName::Attachment)
            .map(idle);
        return std::iter::once(attachment).chain(rest).collect();
    }
    let provenance = provenance::of_fleets(context, &keys);
    vec![
        attachment,
        Layer::yes(LayerName::Ir, describe_fleets(context, &keys)),
        snapshot::layer(context, &subject, &provenance),
        delivery::layer(context, &subject, &provenance),
        warming::layer(context, &subject, &provenance),
    ]
}
