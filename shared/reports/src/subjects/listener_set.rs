//! A ListenerSet, layer by layer: does its Gateway accept it, are its listeners valid, and what is served for them
//! and their Routes?

use std::sync::Arc;

use gateway_api::gateway_api::gateway::listener_set::ListenerSet;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_findings::problem::{LayerResult, Problem};
use gateway_findings::report::LayerName;
use gateway_findings::words::count;
use gateway_translate::parent::Parent;

use super::gateway::{conflict_layer, ir_layer};
use crate::facts::ExplainContext;
use crate::indexes::resource_sets;
use crate::layers::parent_fault::unattached_set;
use crate::layers::{delivery, patches, snapshot, traffic};

/// The five layers of `set`.
pub(crate) fn layers(context: &ExplainContext<'_>, set: &ListenerSet) -> Vec<LayerResult> {
    let key = set.key();
    if let Some((summary, problem)) = unattached_set(context, &key) {
        return unattached_layers(summary, vec![problem]);
    }
    // `unattached_set` reports every set that has no translated Gateway.
    let Some(gateway_context) = set.gateway().and_then(|gateway| context.gateway(&gateway)) else {
        return unattached_layers(String::new(), Vec::new());
    };

    let subject = context.subject(ListenerSet::KIND, &key);
    let parent = Parent::listener_set(key);
    let gateway = gateway_context.gateway.key();
    let listeners = context.listeners_of(gateway_context, &parent);
    let attachment = conflict_layer(context, &gateway, listeners).unwrap_or_else(|| {
        let summary = format!("{gateway}, {}", count(listeners.len(), "listener"));
        LayerResult::yes(LayerName::Attachment, summary)
    });

    let ir_keys = [Arc::clone(&gateway_context.ir_key)];
    let provenance = resource_sets::of_parent(context, gateway_context, &parent);
    let mut snapshot = snapshot::layer(context, &subject, &provenance);
    patches::add_for_listeners(context, &gateway_context.ir_key, listeners, &mut snapshot);
    vec![
        attachment,
        ir_layer(context, gateway_context, &parent, &ir_keys),
        snapshot,
        delivery::layer(context, &subject, &provenance),
        traffic::layer(context, &subject, &provenance),
    ]
}

/// The five layers of a set that no Gateway accepts.
fn unattached_layers(summary: String, problems: Vec<Problem>) -> Vec<LayerResult> {
    let mut layers = vec![LayerResult::no(LayerName::Attachment, summary, problems)];
    for name in LayerName::ALL.into_iter().skip(1) {
        layers.push(LayerResult::unknown(name, "it isn't attached to a Gateway"));
    }
    layers
}
