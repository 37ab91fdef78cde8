//! Chooses a slot for each filter of a plan, given what one proxy has in its slots.

use crate::table::slot_plan::{SlotFilter, SlotPlan};

/// What a proxy has in one slot. A filter is known by its version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SlotContent {
    /// No filter.
    Free,
    /// A filter that no route names. It is replaced only if the free slots don't suffice.
    Unused(u64),
    /// A route may name the slot, so it takes no other filter.
    InUse(Option<u64>),
    /// A filter that no route names, and that is never replaced. It has a version if routes may return to it.
    Pinned(Option<u64>),
}

/// Whether a filter with keys, counts or variables may move to another slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StateLoss {
    /// More slots are about to become free.
    Avoid,
    /// Waiting wouldn't help.
    Accept,
}

impl SlotPlan {
    /// The slot of each filter. Filters stay where they are if their order allows it. With [`StateLoss::Accept`], there is
    /// a result whenever at most half of each block is in use or pinned.
    pub fn assign(&self, slots: &[SlotContent], state_loss: StateLoss) -> Option<Vec<usize>> {
        let current: Vec<Option<usize>> = self.filters.iter().map(|filter| current_slot(filter, slots)).collect();
        if let Some(assignment) = self.around(&current, slots) {
            return Some(assignment);
        }

        let filters = self.filters.iter().zip(&current);
        let with_state: Vec<Option<usize>> = filters
            .map(|(filter, slot)| if filter.has_state { *slot } else { None })
            .collect();
        match self.around(&with_state, slots) {
            None if state_loss == StateLoss::Accept => self.around_most(&with_state, slots),
            assignment => assignment,
        }
    }

    /// An assignment that keeps each of the `wanted` slots if it can. Later filters, such as limits, are preferred.
    fn around_most(&self, wanted: &[Option<usize>], slots: &[SlotContent]) -> Option<Vec<usize>> {
        let mut kept = vec![None; wanted.len()];
        let mut best = self.around(&kept, slots)?;
        for (index, slot) in wanted.iter().enumerate().rev().filter(|(_, slot)| slot.is_some()) {
            *kept.get_mut(index)? = *slot;
            match self.around(&kept, slots) {
                Some(assignment) => best = assignment,
                None => *kept.get_mut(index)? = None,
            }
        }
        Some(best)
    }

    /// An assignment in which the `kept` filters stay in their slots.
    fn around(&self, kept: &[Option<usize>], slots: &[SlotContent]) -> Option<Vec<usize>> {
        for (replaces_unused, is_packed) in [(false, false), (true, false), (true, true)] {
            let is_open = |(index, content): (usize, &SlotContent)| match content {
                SlotContent::Free => true,
                SlotContent::Unused(_) => replaces_unused && !kept.contains(&Some(index)),
                SlotContent::InUse(_) | SlotContent::Pinned(_) => false,
            };
            if let Some(assignment) = self.place(kept, slots.iter().enumerate().map(is_open).collect(), is_packed) {
                return Some(assignment);
            }
        }
        None
    }

    /// Puts the filters that aren't `kept` into open slots: near their usual places, or else as early as possible.
    fn place(&self, kept: &[Option<usize>], mut is_open: Vec<bool>, is_packed: bool) -> Option<Vec<usize>> {
        // Each filter has to leave slots for those after it.
        let mut ends: Vec<usize> = self.filters.iter().map(|filter| filter.allowed.end).collect();
        for (index, (filter, kept)) in self.filters.iter().zip(kept).enumerate().rev() {
            let mut possible = filter.allowed.start..*ends.get(index)?;
            let last = kept.or_else(|| possible.rfind(|slot| is_open.get(*slot) == Some(&true)))?;
            for earlier in &filter.after {
                let end = ends.get_mut(*earlier)?;
                *end = last.min(*end);
            }
        }

        let mut assignment: Vec<usize> = Vec::new();
        for ((filter, kept), end) in self.filters.iter().zip(kept).zip(ends) {
            let after_earlier = filter
                .after
                .iter()
                .filter_map(|earlier| Some(assignment.get(*earlier)? + 1));
            let possible = after_earlier.fold(filter.allowed.start, usize::max)..end;
            let percent = if is_packed { 0 } else { filter.preferred_percent };
            let preferred = filter.allowed.start + filter.allowed.len() * percent / 100;
            let slot = match kept {
                Some(slot) => possible.contains(slot).then_some(*slot)?,
                None => possible
                    .filter(|slot| is_open.get(*slot) == Some(&true))
                    .min_by_key(|slot| slot.abs_diff(preferred))?,
            };
            *is_open.get_mut(slot)? = false;
            assignment.push(slot);
        }
        Some(assignment)
    }
}

/// The slot that has `filter`. After a move there are two, and the one in use has the state.
fn current_slot(filter: &SlotFilter, slots: &[SlotContent]) -> Option<usize> {
    let slot_with = |content| filter.allowed.clone().find(|index| slots.get(*index) == Some(&content));
    slot_with(SlotContent::InUse(Some(filter.version)))
        .or_else(|| slot_with(SlotContent::Unused(filter.version)))
        .or_else(|| slot_with(SlotContent::Pinned(Some(filter.version))))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::table::slot_plan::FilterReach;

    const SLOTS: usize = 12;

    /// A plan of filters with these versions, each with those before it. Those with an odd version have state.
    fn plan(filters: &[(u64, Vec<usize>)]) -> SlotPlan {
        let filters = filters
            .iter()
            .enumerate()
            .map(|(position, (version, after))| SlotFilter {
                name: "filter".into(),
                version: *version,
                config: bytes::Bytes::new(),
                key_servers: std::collections::BTreeSet::new(),
                position,
                reach: FilterReach::FirstRoute,
                has_state: version % 2 == 1,
                allowed: 0..SLOTS,
                preferred_percent: 50,
                after: after.iter().copied().filter(|earlier| *earlier < position).collect(),
            });
        SlotPlan {
            filters: filters.collect(),
            ..SlotPlan::default()
        }
    }

    fn in_use(filters: &[(usize, u64)]) -> Vec<SlotContent> {
        let mut slots = vec![SlotContent::Free; SLOTS];
        for (slot, version) in filters {
            slots[*slot] = SlotContent::InUse(Some(*version));
        }
        slots
    }

    #[test]
    fn filter_between_two_adjacent_ones_moves_the_one_without_state() {
        let plan = plan(&[(1, vec![]), (4, vec![0]), (2, vec![1])]);
        assert_eq!(
            plan.assign(&in_use(&[(5, 1), (6, 2)]), StateLoss::Avoid),
            Some(vec![5, 7, 8])
        );
    }

    #[test]
    fn filter_between_two_with_state_leaves_those_of_other_routes_in_place() {
        let plan = plan(&[(1, vec![]), (4, vec![0]), (3, vec![1]), (5, vec![])]);
        let slots = in_use(&[(5, 1), (6, 3), (2, 5)]);
        assert_eq!(plan.assign(&slots, StateLoss::Avoid), None);
        assert_eq!(plan.assign(&slots, StateLoss::Accept).unwrap()[3], 2);
    }

    #[test]
    fn pinned_slot_takes_only_the_filter_that_it_has() {
        let mut slots = vec![SlotContent::Pinned(None); SLOTS];
        slots[3] = SlotContent::Pinned(Some(1));
        assert_eq!(plan(&[(1, vec![])]).assign(&slots, StateLoss::Avoid), Some(vec![3]));
        assert_eq!(plan(&[(3, vec![])]).assign(&slots, StateLoss::Accept), None);
    }

    fn any_plan() -> impl Strategy<Value = SlotPlan> {
        let after = prop::collection::vec(0..SLOTS / 2, 0..4);
        let filters = prop::collection::btree_map(0..10_u64, after, 0..=SLOTS / 2);
        filters
            .prop_map(Vec::from_iter)
            .prop_shuffle()
            .prop_map(|filters| plan(&filters))
    }

    proptest! {
        #[test]
        fn any_plan_after_any_other_fits_in_order_and_replaces_no_filter_in_use(plans in prop::collection::vec(any_plan(), 8)) {
            let mut slots = in_use(&[]);
            for plan in plans {
                let assignment = plan.assign(&slots, StateLoss::Accept).unwrap();
                let before = slots.clone();
                for content in &mut slots {
                    if let SlotContent::InUse(Some(version)) = *content {
                        *content = SlotContent::Unused(version);
                    }
                }
                for (filter, slot) in plan.filters.iter().zip(&assignment) {
                    let content = SlotContent::InUse(Some(filter.version));
                    prop_assert!(before[*slot] == content || !matches!(before[*slot], SlotContent::InUse(_)));
                    prop_assert!(!matches!(slots[*slot], SlotContent::InUse(_)));
                    prop_assert!(filter.after.iter().all(|earlier| assignment[*earlier] < *slot));
                    slots[*slot] = content;
                }
                // A replica that takes the proxy over finds the same assignment.
                prop_assert_eq!(plan.assign(&slots, StateLoss::Avoid), Some(assignment));
            }
        }
    }
}
