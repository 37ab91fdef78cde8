//! A ListenerSet, layer by layer: does its Gateway accept it, are its listeners valid, and what is served to their
//! fleet?

use std::sync::Arc;

use gateway_api::gateway_api::gateway::listener_set::ListenerSet;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_translate::parent::Parent;

use super::gateway::{conflict_layer, ir_layer};
use crate::reports::facts::{ExplainContext, provenance};
use crate::reports::layers::parent_fault::unattached_set;
use crate::reports::layers::{delivery, snapshot, warming};
use crate::reports::report::{Layer, LayerName};
use crate::reports::words::count;

/// The five layers of `set`.
pub(in crate::reports) fn layers(context: &ExplainContext<'_>, set: &ListenerSet) -> Vec<Layer> {
    let key = set.key();
    let gateway_context = set
        .gateway()
        .and_then(|gateway| context.outcome.translation.gateway(&gateway));
    let fault = unattached_set(context, &key);
    let (Some(gateway_context), None) = (gateway_context, &fault) else {
        let (summary, finding) = fault.unzip();
        let finding = finding.into_iter().collect();
        let mut layers = vec![Layer::no(LayerName::Attachment, summary.unwrap_or_default(), finding)];
        let rest = LayerName::ALL.into_iter().skip(1);
        layers.extend(rest.map(|name| Layer::unknown(name, "it isn't attached to a Gateway")));
        return layers;
    };
    let subject = context.subject(ListenerSet::KIND, &key);
    let parent = Parent::listener_set(key);
    let gateway = gateway_context.gateway.key();
    let listeners = gateway_context.listeners_of(&parent);
    let attachment = conflict_layer(context, &gateway, listeners).unwrap_or_else(|| {
        Layer::yes(
            LayerName::Attachment,
            format!("{gateway}, {}", count(listeners.len(), "listener")),
        )
    });
    let keys = [Arc::clone(&gateway_context.ir_key)];
    let provenance = provenance::of_fleets(context, &keys);
    vec![
        attachment,
        ir_layer(context, gateway_context, &parent, &keys),
        snapshot::layer(context, &subject, &provenance),
        delivery::layer(context, &subject, &provenance),
        warming::layer(context, &subject, &provenance),
    ]
}
