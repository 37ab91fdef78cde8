//! Gives a connection manager a new set of slots, for a proxy in which pinned filters have used up the old set.
//!
//! The names of a route configuration and of its slots share a hash. A renewal adds one to that hash, so Envoy drains the
//! filter chain as for any other layout. The names that a proxy has show how often that has happened.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use memchr::memmem;

use super::plan::{slot_names, slot_prefix};
use crate::table::hashed_name::{HASH_MARK, NameHash, PlainName, UsualName};
use crate::table::slot_plan::SlotPlan;
use crate::table::{FleetSlots, Resource, ResourceType, XdsResources};

/// The lowest bit of a hash that a name shows.
const STEP: u64 = 1 << 16;
/// A hash that is further from that of a layout belongs to another layout.
const MAX_RENEWALS: u64 = 1 << 24;

/// One proxy's names of route configurations, by their names in the table.
pub type Renewals = BTreeMap<Arc<str>, Arc<str>>;

fn hash_of(name: &str) -> Option<NameHash> {
    let digits = name
        .strip_prefix(UsualName::of(name).as_str())?
        .strip_prefix(HASH_MARK)?;
    // Another control plane may have chosen the name.
    let shown = u64::from_str_radix(digits, 16).ok()?;
    Some(NameHash(shown.wrapping_mul(STEP)))
}

/// The name of the route configuration `name` after its next renewal. `None` if the name has no hash.
pub fn renewed_name(name: &str) -> Option<Arc<str>> {
    let hash = NameHash(hash_of(name)?.0.wrapping_add(STEP));
    Some(format!("{}{hash}", UsualName::of(name)).into())
}

/// The latest renewal among `names` of each route configuration in `table`.
pub fn latest_renewals(table: &XdsResources, names: &BTreeSet<Arc<str>>) -> Renewals {
    let mut counts = BTreeMap::new();
    let mut renewals = Renewals::new();
    for name in names {
        for routes in table.of(ResourceType::Route).with_usual_name(UsualName::of(name)) {
            if table.slot_plan(&routes.name).is_some()
                && let Some(first) = hash_of(&routes.name)
                && let Some(hash) = hash_of(name)
            {
                let count = hash.0.wrapping_sub(first.0) / STEP;
                let highest = counts.entry(&routes.name).or_insert(0);
                if *highest < count && count < MAX_RENEWALS {
                    *highest = count;
                    renewals.insert(Arc::clone(&routes.name), Arc::clone(name));
                }
            }
        }
    }
    renewals
}

/// `table` for a proxy with these `renewals`. Route configurations keep their versions.
pub fn with_renewals(table: &XdsResources, renewals: &Renewals) -> XdsResources {
    let mut renewed = table.clone();
    let Some(slots) = &table.slots else { return renewed };
    let mut plans = slots.plans.clone();
    let mut replacements = Vec::new();
    for (old_name, name) in renewals {
        if let Some(routes) = table.of(ResourceType::Route).get(old_name)
            && let Some(old_hash) = hash_of(old_name)
            && let Some(hash) = hash_of(name)
            && let Some(plan) = plans.remove(old_name)
        {
            let mut plan = Arc::unwrap_or_clone(plan);
            plan.slots = slot_names(hash, plan.slots.len());
            plans.insert(Arc::clone(name), Arc::new(plan));
            renewed.of_mut(ResourceType::Route).remove(old_name);
            renewed.of_mut(ResourceType::Route).insert(Arc::new(Resource {
                name: Arc::clone(name),
                ..Resource::clone(routes)
            }));
            replacements.push((old_name.to_string(), name.to_string()));
            replacements.push((slot_prefix(old_hash), slot_prefix(hash)));
        }
    }

    for listener in table.of(ResourceType::Listener).iter() {
        if let Some(body) = with_replacements(&listener.body, &replacements) {
            let listener = Resource::new(Arc::clone(&listener.name), body);
            renewed.of_mut(ResourceType::Listener).insert(Arc::new(listener));
        }
    }
    renewed.slots = Some(Arc::new(FleetSlots {
        inputs: Arc::clone(&slots.inputs),
        plans,
        listed: Arc::clone(&slots.listed),
    }));
    renewed
}

/// `plan` with the slots that it would have if its route configuration had this `plain_name`.
pub(crate) fn plan_under(plan: &SlotPlan, plain_name: PlainName<'_>) -> SlotPlan {
    SlotPlan {
        slots: slot_names(plan.layout.hash_for(plain_name), plan.slots.len()),
        ..plan.clone()
    }
}

/// The encoded `listener` with the slots of the route configuration `new` in the place of those of `old`.
pub(crate) fn with_slot_names(listener: Vec<u8>, old: &str, new: &str) -> Vec<u8> {
    let (Some(old_hash), Some(hash)) = (hash_of(old), hash_of(new)) else {
        return listener;
    };
    with_replacements(&listener, &[(slot_prefix(old_hash), slot_prefix(hash))]).unwrap_or(listener)
}

/// `encoded` with each old text replaced by a new one of equal length. `None` if it has none of them.
fn with_replacements(encoded: &[u8], replacements: &[(String, String)]) -> Option<Vec<u8>> {
    let mut result = None;
    for (old, new) in replacements {
        for start in memmem::find_iter(encoded, old) {
            let copy: &mut Vec<u8> = result.get_or_insert_with(|| encoded.to_vec());
            for (byte, new_byte) in copy.iter_mut().skip(start).zip(new.bytes()) {
                *byte = new_byte;
            }
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renewed_name_has_the_next_hash_and_the_same_length() {
        assert_eq!(renewed_name("a/b~~00000000000f").as_deref(), Some("a/b~~000000000010"));
        assert_eq!(renewed_name("a/b~~ffffffffffff").as_deref(), Some("a/b~~000000000000"));
        assert_eq!(renewed_name("a/b"), None);
    }
}
