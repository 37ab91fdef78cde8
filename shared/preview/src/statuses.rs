//! The status conditions that would change, on the applied objects and on those that depend on them.

use gateway_api::config::Config;
use gateway_findings::report::ReportedObject;
use gateway_ir::build_report::XdsBuildReport;
use gateway_pipeline::PipelineOutput;
use gateway_reports::facts::ExplainContext;
use gateway_translate::status::differences::{FlatCondition, flat_conditions};
use gateway_translate::status::object::{HeldFleets, Statuses};

use crate::report::StatusChange;

/// The conditions that differ, by object.
pub fn changes(current: &ExplainContext<'_>, proposed: &ExplainContext<'_>, config: &Config) -> Vec<StatusChange> {
    let held = HeldFleets::new();
    let served_before = current.outcome.xds_build_report();
    let served_after = proposed.outcome.xds_build_report();
    let before = statuses_without_live_state(current.outcome, config, &held, &served_before);
    let after = statuses_without_live_state(proposed.outcome, config, &held, &served_after);

    let mut changes = Vec::new();
    for subject in after.changed_since(&before) {
        // Skip statuses that are created or deleted together with their object.
        let (Some(old), Some(new)) = (&before.of(&subject), &after.of(&subject)) else {
            continue;
        };
        if old == new {
            continue;
        }
        let old = flat_conditions(old, &config.controller_name);
        let new = flat_conditions(new, &config.controller_name);
        let object = proposed.subject(subject.kind.names().kind, &subject.key);
        changes.extend(condition_changes(&object, &old, &new));
    }
    changes
}

/// The statuses of `output`, without the conditions that depend on live state.
fn statuses_without_live_state<'a>(
    output: &'a PipelineOutput,
    config: &'a Config,
    held: &'a HeldFleets,
    served: &'a XdsBuildReport,
) -> Statuses<'a> {
    Statuses {
        resources: &output.resources,
        config,
        translation: &output.translation,
        live: None,
        held,
        served,
    }
}

/// The conditions of `object` that are new or get another status or reason, followed by those that are removed.
fn condition_changes(
    object: &ReportedObject,
    before: &[FlatCondition<'_>],
    after: &[FlatCondition<'_>],
) -> Vec<StatusChange> {
    let mut changes = Vec::new();
    for new in after {
        let old = before.iter().find(|old| is_same_condition(old, new));
        if old.is_some_and(|old| old.status == new.status && old.reason == new.reason) {
            continue;
        }
        changes.push(StatusChange {
            object: object.clone(),
            place: new.place.clone(),
            condition: new.about.to_owned(),
            before: old.map(status_and_reason),
            after: Some(status_and_reason(new)),
            message: new.message.to_owned(),
        });
    }

    for old in before {
        if after.iter().any(|new| is_same_condition(old, new)) {
            continue;
        }
        changes.push(StatusChange {
            object: object.clone(),
            place: old.place.clone(),
            condition: old.about.to_owned(),
            before: Some(status_and_reason(old)),
            after: None,
            message: String::new(),
        });
    }
    changes
}

/// Whether both have the same type, and are for the same listener or parent.
fn is_same_condition(a: &FlatCondition<'_>, b: &FlatCondition<'_>) -> bool {
    a.place == b.place && a.about == b.about
}

fn status_and_reason(condition: &FlatCondition<'_>) -> String {
    format!("{} ({})", condition.status, condition.reason)
}
