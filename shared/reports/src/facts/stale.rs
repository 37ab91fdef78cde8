//! Detects statuses in a cluster that are missing or older than their object's generation, and so are out of date.

use gateway_findings::catalogue;
use gateway_findings::report::{Finding, ReportedObject};
use serde::Deserialize;

use super::ExplainContext;

/// The parts of a status, or of an entry in it, that hold `observedGeneration`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ObservedGenerations {
    controller_name: Option<String>,
    observed_generation: Option<i64>,
    conditions: Vec<Self>,
    parents: Vec<Self>,
    ancestors: Vec<Self>,
}

impl ObservedGenerations {
    /// The latest generation that `controller` has observed.
    pub fn by(&self, controller: &str) -> Option<i64> {
        let Self {
            controller_name,
            observed_generation,
            conditions,
            parents,
            ancestors,
        } = self;
        if controller_name.as_ref().is_some_and(|name| name != controller) {
            return None;
        }
        let mut latest = *observed_generation;
        for entry in conditions.iter().chain(parents).chain(ancestors) {
            latest = latest.max(entry.by(controller));
        }
        latest
    }
}

/// The finding for an object whose status is stale.
pub(crate) fn finding(context: &ExplainContext<'_>, subject: &ReportedObject) -> Option<Finding> {
    let stale = &context.live?.stale;
    if stale.is_empty() {
        return None;
    }
    let cause = match stale.get(&(subject.kind.clone(), subject.object_key()))? {
        Some(observed) => {
            let current = subject.generation?;
            format!("its status describes generation {observed}, not {current}")
        }
        None => "it has no status".to_owned(),
    };
    let fix = "run `kubectl gateway check` to see whether an agent is the leader, and check its log for write errors";
    Some(catalogue::STATUS_STALE.found(subject.clone(), cause).fix(fix))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn observed_generation_ignores_entries_of_other_controllers() {
        let entry = |controller, generation| json!({"controllerName": controller, "conditions": [{"observedGeneration": generation}]});
        let route =
            ObservedGenerations::deserialize(json!({"parents": [entry("ours", 3), entry("theirs", 4)]})).unwrap();
        assert_eq!(
            ["ours", "theirs", "nobody"].map(|controller| route.by(controller)),
            [Some(3), Some(4), None]
        );
    }
}
