//! Reports the policy fields that aren't enforced, and what is closed as a result.

use std::collections::BTreeMap;

use gateway_api::raw_object::RawId;
use gateway_resources::Resources;
use serde_json::Value;

use super::object::Statuses;
use super::places::PolicyAncestors;
use crate::policies::attachment::decision::faults_of;
pub use crate::policies::enforcement::not_enforced;
use crate::translate::Translation;

impl Statuses<'_> {
    /// The status of a policy; `None` if it affects none of our objects.
    pub(crate) fn policy_status(&self, id: &RawId) -> Option<Value> {
        self.status_from_decisions(self.resources.raw_objects().with_id(id)?)
    }
}

/// The policies that affect our objects but aren't enforced as written, each with a message saying why.
pub fn unenforced_policies(resources: &Resources, translation: &Translation) -> Vec<(RawId, String)> {
    if resources.raw_objects().is_empty() {
        return Vec::new();
    }
    let mut found: BTreeMap<&RawId, Vec<String>> = BTreeMap::new();
    let mut report = |policy, message: String| {
        let messages: &mut Vec<String> = found.entry(policy).or_default();
        if !messages.contains(&message) {
            messages.push(message);
        }
    };
    let routes = || {
        translation
            .policies
            .faulty_routes()
            .filter_map(|id| translation.routes.get(id))
    };
    let of_fleets = translation.fleets.values().flat_map(|fleet| faults_of(&fleet.policies));
    let of_routes = routes().flat_map(|fragment| fragment.policy_faults());
    let of_listeners = routes().flat_map(|fragment| fragment.closing_policy_faults());
    of_fleets
        .chain(of_routes)
        .chain(of_listeners)
        .for_each(|(policy, fault)| report(policy, fault.to_string()));
    let places = PolicyAncestors { resources, translation };
    // Nearly all policies are fully enforced, so compute ancestors only for the rest.
    let unfinished = resources
        .raw_objects()
        .iter()
        .filter_map(|object| Some((object, not_enforced(object)?)));
    for (object, message) in unfinished.filter(|(object, _)| !places.of(object).is_empty()) {
        report(&object.id, message);
    }
    found
        .into_iter()
        .map(|(policy, messages)| (policy.clone(), messages.join("; ")))
        .collect()
}
