//! Says whether a Gateway has filter slots, and whether a patch ends them. That is evidence, and never a problem.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawId, RawKind};
use gateway_findings::report::Fact;
use gateway_findings::words::proxies;
use gateway_xds::filter_slots::{NoSlots, patch_that_ends_slots};

use crate::facts::ExplainContext;

const LABEL: &str = "filters";
const EFFECT: &str = "most edits of a policy drain a listener";

/// The facts for a Gateway of the fleet `ir_key`. None if it serves no HTTP.
pub(super) fn of_fleet(context: &ExplainContext<'_>, ir_key: &str) -> Vec<Fact> {
    context
        .indexes
        .filter_slots
        .get(ir_key, || describe_slots(context, ir_key))
        .to_vec()
}

fn describe_slots(context: &ExplainContext<'_>, ir_key: &str) -> Vec<Fact> {
    let ir = context.outcome.translation.xds.get(ir_key);
    if !context.is_of_agent() || ir.is_none_or(|ir| ir.http.is_empty()) {
        return Vec::new();
    }
    match context.outcome.try_slot_inputs(ir_key) {
        Ok(_) => with_slots(context, ir_key),
        Err(NoSlots::NotServed) => Vec::new(),
        Err(cause) => {
            let cause = cause.naming(|policy| context.may_name(ObjectKind::EnvoyPatchPolicy, policy));
            let text = format!(
                "no filter slots, because {cause}. So {EFFECT}; to get slots, {}",
                cause.remedy()
            );
            vec![Fact::new(LABEL, text)]
        }
    }
}

/// The facts for a fleet with slots, of which single proxies may get none.
fn with_slots(context: &ExplainContext<'_>, ir_key: &str) -> Vec<Fact> {
    let mut by_cause: BTreeMap<&str, usize> = BTreeMap::new();
    for (fleet, cause) in &context.proxies_without_slots {
        if **fleet == *ir_key {
            *by_cause.entry(*cause).or_default() += 1;
        }
    }
    if by_cause.is_empty() {
        return vec![Fact::new(
            LABEL,
            "in filter slots, so most edits of a policy drain nothing",
        )];
    }
    let mut facts = Vec::new();
    for (cause, number) in by_cause {
        let text = format!("no filter slots on {} with {cause}, where {EFFECT}", proxies(number));
        facts.push(Fact::new(LABEL, text));
    }
    facts
}

/// The fact for an EnvoyPatchPolicy that ends the slots of its fleet, or would do so without another cause.
pub(super) fn of_patch(context: &ExplainContext<'_>, id: &RawId) -> Option<Fact> {
    if !context.is_of_agent() || id.kind != RawKind::EnvoyPatchPolicy {
        return None;
    }
    let fleets = &context.outcome.translation.xds;
    let places = context.indexes.patch_places.once(|| {
        let mut places: BTreeMap<ObjectKey, (Arc<str>, usize)> = BTreeMap::new();
        for (ir_key, ir) in fleets {
            for (position, policy) in ir.envoy_patch_policies.iter().enumerate() {
                let key = ObjectKey::new(&policy.status.namespace, &policy.status.name);
                places.entry(key).or_insert_with(|| (Arc::clone(ir_key), position));
            }
        }
        places
    });
    let (ir_key, position) = places.get(&id.key)?;
    let policy = fleets.get(ir_key)?.envoy_patch_policies.get(*position)?;
    let index = patch_that_ends_slots(policy)?;
    let cause = NoSlots::Patch { policy: None, index };
    let text = format!(
        "spec.jsonPatches[{index}] can change HTTP filters, so its proxies get no filter slots, and {EFFECT}; to get \
         slots, {}",
        cause.remedy()
    );
    Some(Fact::new(LABEL, text))
}
