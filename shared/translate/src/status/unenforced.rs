//! Reports the policy fields that aren't enforced, and what is closed as a result.

use std::collections::BTreeMap;

use gateway_api::diagnostic::Diagnostic;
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

    let mut messages_by_policy: BTreeMap<&RawId, Vec<String>> = BTreeMap::new();
    let mut report = |policy, message: String| {
        let messages: &mut Vec<String> = messages_by_policy.entry(policy).or_default();
        if !messages.contains(&message) {
            messages.push(message);
        }
    };

    for (policy, fault) in policy_faults(translation) {
        report(policy, fault.to_string());
    }

    let ancestors = PolicyAncestors { resources, translation };
    for object in resources.raw_objects().iter() {
        // Nearly all policies are fully enforced, so compute ancestors only for the rest.
        if let Some(message) = not_enforced(object)
            && !ancestors.of(object).is_empty()
        {
            report(&object.id, message);
        }
    }

    messages_by_policy
        .into_iter()
        .map(|(policy, messages)| (policy.clone(), messages.join("; ")))
        .collect()
}

/// The faults of all policies: those that fleets found, then those that routes found, then those that close rules.
fn policy_faults(translation: &Translation) -> impl Iterator<Item = (&RawId, &Diagnostic)> {
    let faulty_routes = || {
        let ids = translation.policies.faulty_routes();
        ids.filter_map(|id| translation.routes.get(id))
    };
    let at_fleets = translation.fleets.values().flat_map(|fleet| faults_of(&fleet.policies));
    let at_routes = faulty_routes().flat_map(|fragment| fragment.policy_faults());
    let at_closed_rules = faulty_routes().flat_map(|fragment| fragment.closing_policy_faults());
    at_fleets.chain(at_routes).chain(at_closed_rules)
}
