//! The status conditions that would change, on the applied objects and on those that depend on them.

use gateway_api::config::Config;
use gateway_translate::status::differences::{FlatCondition, flat_conditions};
use gateway_translate::status::object::{HeldFleets, Statuses};

use super::report::StatusChange;
use crate::reports::facts::ExplainContext;

/// The conditions that differ, by object.
pub(super) fn changes(
    current: &ExplainContext<'_>,
    proposed: &ExplainContext<'_>,
    config: &Config,
) -> Vec<StatusChange> {
    let held = HeldFleets::new();
    let served = [current, proposed].map(|context| context.outcome.xds_build_report());
    let [served_before, served_after] = &served;
    // Conditions that depend on live state are left out.
    let [before, after] =
        [(current.outcome, served_before), (proposed.outcome, served_after)].map(|(outcome, served)| Statuses {
            resources: &outcome.resources,
            config,
            translation: &outcome.translation,
            live: None,
            held: &held,
            served,
        });
    let mut found = Vec::new();
    for subject in after.changed_since(&before) {
        // Skip statuses that are created or deleted together with their object.
        let (Some(current), Some(will_be)) = (&before.of(&subject), &after.of(&subject)) else {
            continue;
        };
        if current == will_be {
            continue;
        }
        let current = flat_conditions(current, &config.controller_name);
        let will_be = flat_conditions(will_be, &config.controller_name);
        let object = proposed.subject(subject.kind.names().kind, &subject.key);
        let same = |a: &FlatCondition<'_>, b: &FlatCondition<'_>| (&a.place, a.about) == (&b.place, b.about);
        for now in &will_be {
            let then = current.iter().find(|then| same(then, now));
            if then.is_none_or(|then| (then.status, then.reason) != (now.status, now.reason)) {
                found.push(StatusChange {
                    object: object.clone(),
                    place: now.place.clone(),
                    condition: now.about.to_owned(),
                    before: then.map(status_and_reason),
                    after: Some(status_and_reason(now)),
                    message: now.message.to_owned(),
                });
            }
        }
        for then in current.iter().filter(|then| !will_be.iter().any(|now| same(now, then))) {
            found.push(StatusChange {
                object: object.clone(),
                place: then.place.clone(),
                condition: then.about.to_owned(),
                before: Some(status_and_reason(then)),
                after: None,
                message: String::new(),
            });
        }
    }
    found
}

fn status_and_reason(condition: &FlatCondition<'_>) -> String {
    format!("{} ({})", condition.status, condition.reason)
}
