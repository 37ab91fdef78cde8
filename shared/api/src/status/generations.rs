//! The generation of an object that a stored status describes.

use serde::Deserialize;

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
