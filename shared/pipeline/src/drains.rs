//! The connections that a change closes, by Gateway.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_translate::fleets::fleet::Fleet;
use gateway_xds::table::XdsResources;
use gateway_xds::{WireCache, XdsBuildOptions};

use super::{NameInputs, PipelineOutput};

/// The connections of one Gateway that Envoy drains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayDrain {
    /// The Gateway.
    pub gateway: ObjectKey,
    /// The names of its listeners that have such connections.
    pub listeners: BTreeSet<String>,
    /// The names of the IR routes that they are for.
    pub routes: Vec<Arc<str>>,
}

/// What a change would close.
#[derive(Clone, Debug, Default)]
pub struct PredictedClosings {
    /// The connections of listeners that drain.
    pub drains: Vec<GatewayDrain>,
    /// The streams that lose their external processor.
    pub cuts: Vec<GatewayDrain>,
}

/// What each fleet of `before` would close if it went to `after`, by IR key. Both are outputs of [`super::run`].
pub fn predicted(before: &PipelineOutput, after: &PipelineOutput) -> BTreeMap<Arc<str>, PredictedClosings> {
    let old_inputs = before.name_inputs();
    let mut new_inputs = old_inputs.clone();
    new_inputs.update(after);

    let mut closings = BTreeMap::new();
    for ir_key in before.snapshots.keys() {
        let of_fleet = predicted_in_fleet(ir_key, (before, &old_inputs), (after, &new_inputs));
        closings.insert(Arc::clone(ir_key), of_fleet);
    }
    closings
}

fn predicted_in_fleet(
    ir_key: &str,
    (before, old_inputs): (&PipelineOutput, &NameInputs),
    (after, new_inputs): (&PipelineOutput, &NameInputs),
) -> PredictedClosings {
    let (Some(old), Some(new)) = (before.snapshots.get(ir_key), after.snapshots.get(ir_key)) else {
        return PredictedClosings::default();
    };
    // A patch that isn't applied, or another version of Envoy, can end the slots of an unchanged table. A backend without
    // endpoints can rename its credential.
    let is_changed = !old.table.has_versions_of(&new.table)
        || before.try_slot_inputs(ir_key).is_ok() != after.try_slot_inputs(ir_key).is_ok()
        || old_inputs.recipients.of_fleet(ir_key) != new_inputs.recipients.of_fleet(ir_key);
    let mut cache = WireCache::default();
    if is_changed
        && new.open.is_empty() == old.open.is_empty()
        && !after.translation.keeps_current_config(ir_key)
        && let Some(ir) = before.translation.xds.get(ir_key)
        && let Some(fleet) = before.translation.fleets.get(ir_key)
        && let Some(old) = before.wire(ir_key, old_inputs, &mut cache)
        && let Some(new) = after.wire(ir_key, new_inputs, &mut cache)
    {
        return PredictedClosings {
            drains: drains(before, ir_key, &old.resources, &new.resources),
            cuts: by_gateway(fleet, &old.resources.cut_by(&new.resources, ir)),
        };
    }
    PredictedClosings::default()
}

/// What drains in the fleet `ir_key` between two outputs of [`super::run_for_proxies`].
pub fn published(before: &PipelineOutput, after: &PipelineOutput, ir_key: &str) -> Vec<GatewayDrain> {
    match (before.snapshots.get(ir_key), after.snapshots.get(ir_key)) {
        (Some(old), Some(new)) if !after.translation.keeps_current_config(ir_key) => {
            drains(before, ir_key, &old.wire, &new.wire)
        }
        _ => Vec::new(),
    }
}

fn drains(before: &PipelineOutput, ir_key: &str, old: &XdsResources, new: &XdsResources) -> Vec<GatewayDrain> {
    let (Some(ir), Some(fleet)) = (
        before.translation.xds.get(ir_key),
        before.translation.fleets.get(ir_key),
    ) else {
        return Vec::new();
    };
    by_gateway(fleet, &old.drained_by(new, ir, &XdsBuildOptions::from(&before.config)))
}

/// Groups the `drained` IR routes of each IR listener.
fn by_gateway(fleet: &Fleet, drained: &BTreeMap<&str, Vec<Arc<str>>>) -> Vec<GatewayDrain> {
    let mut drains = Vec::new();
    for context in &fleet.gateways {
        let mut drain = GatewayDrain {
            gateway: context.gateway.key(),
            listeners: BTreeSet::new(),
            routes: Vec::new(),
        };
        for (ir_name, routes) in drained {
            if let Some(listener) = context.listener(ir_name)
                && !routes.is_empty()
            {
                drain.listeners.insert(listener.listener.name.to_string());
                drain.routes.extend_from_slice(routes);
            }
        }
        if !drain.routes.is_empty() {
            drains.push(drain);
        }
    }
    drains
}
