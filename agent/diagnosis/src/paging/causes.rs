//! Groups the Routes with a problem by its cause, so that one cause is one alert.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use gateway_translate::engine::assembly::RouteId;

use super::problems::Problem;

/// The labels of a group's alert. They stay while the group has a Route, because other labels would restart the alert.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CauseLabels {
    /// The first Route that had the problem.
    pub(super) route: RouteId,
    /// The object that was to blame for it.
    pub(super) culprit: String,
}

/// The group of each Route.
#[derive(Debug, Default)]
pub(super) struct CauseGroups(BTreeMap<RouteId, CauseLabels>);

impl CauseGroups {
    /// Takes in the present `problems`. A Route stays in its group until it recovers, also if its cause changes. A new
    /// one, or one that is alone in its group, joins a Route with the same culprit and code.
    pub(super) fn update<'p>(&mut self, problems: impl Iterator<Item = (&'p RouteId, &'p Problem)>) {
        let present: BTreeMap<&RouteId, &Problem> = problems.collect();
        self.0.retain(|route, _| present.contains_key(route));

        let sizes = self.sizes();
        let mut by_size = Vec::new();
        for (route, problem) in present {
            let size = self
                .0
                .get(route)
                .and_then(|labels| sizes.get(labels))
                .copied()
                .unwrap_or_default();
            by_size.push((size, route, problem));
        }
        by_size.sort_by_key(|(size, _, _)| Reverse(*size));

        let mut by_cause = BTreeMap::new();
        for (size, route, problem) in by_size {
            let own = self.0.entry(route.clone()).or_insert_with(|| CauseLabels {
                route: route.clone(),
                culprit: problem.culprit.clone(),
            });
            let cause = (&problem.culprit, &problem.code);
            match by_cause.get(&cause) {
                Some(labels) if size <= 1 => own.clone_from(labels),
                // An alert that names another object takes no further Routes.
                None if own.culprit == problem.culprit => {
                    by_cause.insert(cause, own.clone());
                }
                _ => {}
            }
        }
    }

    /// How many Routes each group has.
    pub(super) fn sizes(&self) -> BTreeMap<&CauseLabels, u32> {
        let mut sizes = BTreeMap::new();
        for labels in self.0.values() {
            *sizes.entry(labels).or_default() += 1;
        }
        sizes
    }
}

#[cfg(test)]
mod tests {
    use gateway_findings::report::Severity;

    use super::*;
    use crate::paging::state::tests::round;

    fn sizes(groups: &CauseGroups) -> Vec<String> {
        let sizes = groups.sizes().into_iter();
        sizes
            .map(|(labels, size)| format!("{} {}: {size}", labels.route.key.name, labels.culprit))
            .collect()
    }

    #[test]
    fn group_keeps_its_labels_while_routes_join_leave_and_change_their_cause() {
        let mut groups = CauseGroups::default();
        let mut problems = round(4, Some(Severity::Error)).problems;
        groups.update(problems.iter().skip(3));
        groups.update(problems.iter());
        assert_eq!(sizes(&groups), ["route-3 Service shop/db: 4"]);

        problems.values_mut().next().unwrap().code = "EGX-5105".to_owned();
        groups.update(problems.iter().take(2));
        assert_eq!(sizes(&groups), ["route-3 Service shop/db: 2"]);
    }

    #[test]
    fn route_with_another_culprit_has_its_own_group_until_it_has_the_same() {
        let mut groups = CauseGroups::default();
        let mut problems = round(3, Some(Severity::Error)).problems;
        problems.values_mut().next().unwrap().culprit = "Service shop/cart".to_owned();
        groups.update(problems.iter());
        assert_eq!(
            sizes(&groups),
            ["route-0 Service shop/cart: 1", "route-1 Service shop/db: 2"]
        );

        groups.update(round(3, Some(Severity::Error)).problems.iter());
        assert_eq!(sizes(&groups), ["route-1 Service shop/db: 3"]);
    }
}
