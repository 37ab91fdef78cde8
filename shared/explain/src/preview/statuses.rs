//! The status conditions that would change, on the applied objects and on those that depend on them.

use gateway_api::config::Config;
use gateway_translate::status::differences::{FlatCondition, told};
use gateway_translate::status::object::{HeldFleets, Statuses};

use super::report::StatusChange;
use crate::reports::facts::Facts;

/// The conditions that differ, by object.
pub(super) fn changes(was: &Facts<'_>, will: &Facts<'_>, config: &Config) -> Vec<StatusChange> {
    let (held, served) = (HeldFleets::new(), [was, will].map(|facts| facts.outcome.served()));
    let [served_before, served_after] = &served;
    // Conditions that depend on live state are left out.
    let [before, after] =
        [(was.outcome, served_before), (will.outcome, served_after)].map(|(outcome, served)| Statuses {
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
        let (Some(was), Some(will_be)) = (&before.of(&subject), &after.of(&subject)) else { continue };
        if was == will_be {
            continue;
        }
        let (was, will_be) = (told(was, &config.controller_name), told(will_be, &config.controller_name));
        let object = will.subject(subject.kind.names().kind, &subject.key);
        let same = |a: &FlatCondition<'_>, b: &FlatCondition<'_>| (&a.place, a.about) == (&b.place, b.about);
        for now in &will_be {
            let then = was.iter().find(|then| same(then, now));
            if then.is_none_or(|then| (then.status, then.reason) != (now.status, now.reason)) {
                found.push(StatusChange {
                    object: object.clone(),
                    place: now.place.clone(),
                    condition: now.about.to_owned(),
                    before: then.map(in_words),
                    after: Some(in_words(now)),
                    message: now.message.to_owned(),
                });
            }
        }
        for then in was.iter().filter(|then| !will_be.iter().any(|now| same(now, then))) {
            found.push(StatusChange {
                object: object.clone(),
                place: then.place.clone(),
                condition: then.about.to_owned(),
                before: Some(in_words(then)),
                after: None,
                message: String::new(),
            });
        }
    }
    found
}

fn in_words(told: &FlatCondition<'_>) -> String {
    format!("{} ({})", told.status, told.reason)
}
