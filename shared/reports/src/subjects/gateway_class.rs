//! A GatewayClass, layer by layer: is it ours and accepted, and then all its fleets together.

use std::collections::BTreeMap;

use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_findings::catalogue;
use gateway_findings::problem::LayerResult;
use gateway_findings::report::{LayerName, ReportedObject};
use gateway_findings::words::count;

use crate::facts::{ExplainContext, files_only_layer};
use crate::indexes::resource_sets;
use crate::layers::intermediate::describe_fleets;
use crate::layers::parent_fault::refused_class;
use crate::layers::{delivery, snapshot, traffic};

/// The five layers of `class`.
pub(crate) fn layers(context: &ExplainContext<'_>, class: &GatewayClass) -> Vec<LayerResult> {
    let key = class.key();
    let subject = context.subject("GatewayClass", &key);
    let attachment = attachment_layer(context, class, &subject);

    let ir_keys = context.fleets_of_class(&key.name);
    if ir_keys.is_empty() {
        let mut layers = vec![attachment];
        layers.extend(
            LayerName::ALL
                .into_iter()
                .skip(1)
                .map(|name| unused_layer(context, name)),
        );
        return layers;
    }

    let provenance = resource_sets::of_fleets(context, &ir_keys);
    vec![
        attachment,
        LayerResult::yes(LayerName::Ir, describe_fleets(context, &ir_keys)),
        snapshot::layer(context, &subject, &provenance),
        delivery::layer(context, &subject, &provenance),
        traffic::layer(context, &subject, &provenance),
    ]
}

/// Layer 1: does the class belong to this controller, and is it accepted?
fn attachment_layer(context: &ExplainContext<'_>, class: &GatewayClass, subject: &ReportedObject) -> LayerResult {
    let name = subject.name.as_str();
    let Some(decision) = context.outcome.translation.classes.get(name) else {
        let controller = &class.spec.controller_name;
        let cause = format!("its controllerName {controller} doesn't match this controller");
        let fix = "no action is needed if it is for another controller; otherwise recreate the GatewayClass (the field \
                   is immutable)";
        let problem = catalogue::FOREIGN_CLASS
            .problem(subject.clone(), cause)
            .at("spec.controllerName")
            .fix(fix);
        let summary = format!("it belongs to another controller: {controller}");
        return LayerResult::no(LayerName::Attachment, summary, vec![problem]);
    };
    if decision.refusal().is_some() {
        return LayerResult::no(
            LayerName::Attachment,
            "it isn't accepted",
            vec![refused_class(context, name)],
        );
    }

    let by_class = context.indexes.gateways_per_class.once(|| {
        let mut by_class: BTreeMap<String, usize> = BTreeMap::new();
        for gateway in context.outcome.resources.gateways().iter() {
            *by_class.entry(gateway.spec.gateway_class_name.clone()).or_default() += 1;
        }
        by_class
    });
    let users = by_class.get(name).copied().unwrap_or_default();
    LayerResult::yes(
        LayerName::Attachment,
        format!("accepted, used by {}", count(users, "Gateway")),
    )
}

/// One of the later layers of a class that has no fleet.
fn unused_layer(context: &ExplainContext<'_>, name: LayerName) -> LayerResult {
    match name {
        LayerName::Delivery | LayerName::Warming if context.live.is_none() => files_only_layer(name),
        _ => LayerResult::yes(name, "no Gateway uses the class"),
    }
}
