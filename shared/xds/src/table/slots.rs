//! The cached fragments of one listener's routes. They are keyed by the route's pointer identity, so a run only
//! rebuilds those whose route is a new object.

use std::sync::Arc;

use gateway_ir::route::http::HttpRoute;
use rustc_hash::FxHashMap;

use super::fragment::{RouteContext, XdsFragment, fragment};
use super::resources::Contribution;
use crate::http_filters::need_same_filters;

/// One route with its fragment.
#[derive(Clone, Debug)]
pub(crate) struct RouteSlot {
    /// The route it was made from; the same object means the same fragment.
    pub(crate) source: Arc<HttpRoute>,
    pub(crate) fragment: XdsFragment,
    /// The index of its virtual host, once it is in one.
    pub(crate) host: Option<usize>,
}

impl RouteSlot {
    fn new(source: &Arc<HttpRoute>, context: &RouteContext<'_>) -> Self {
        Self {
            source: Arc::clone(source),
            fragment: fragment(source, context),
            host: None,
        }
    }
}

/// The effects of an update, besides those on the slots.
#[derive(Debug, Default)]
pub(crate) struct SlotChanges {
    /// The hostnames whose virtual hosts may look different.
    pub(crate) hosts: Vec<Arc<str>>,
    /// Whether the connection manager may look different.
    pub(crate) chain: bool,
    /// Whether the problems may have changed.
    pub(crate) problems: bool,
    /// Contributions that are no longer made.
    pub(crate) removed: Vec<Contribution>,
    /// Contributions that are new.
    pub(crate) added: Vec<Contribution>,
}

impl SlotChanges {
    /// Notes that `slot` was added, removed or moved.
    fn touch(&mut self, slot: &RouteSlot) {
        self.hosts.push(Arc::clone(&slot.source.hostname));
        self.chain |= slot.fragment.needs_http_filters;
        self.problems |= !slot.fragment.problems.is_empty();
    }
}

/// Updates `slots` to match `routes`. The slots are either those of `before` or empty.
pub(crate) fn update_slots(
    slots: &mut Vec<RouteSlot>,
    before: &[Arc<HttpRoute>],
    routes: &[Arc<HttpRoute>],
    context: &RouteContext<'_>,
) -> SlotChanges {
    let before = if slots.is_empty() { &[] } else { before };
    match replaced_indexes(before, routes) {
        Some(indexes) => replace(slots, routes, indexes, context),
        None => rearrange(slots, routes, common_ends(before, routes), context),
    }
}

/// How many routes at each end of two lists are the same objects.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CommonEnds {
    pub(crate) at_start: usize,
    pub(crate) at_end: usize,
}

/// Compares the two lists from both ends. No route is counted twice.
pub(crate) fn common_ends(before: &[Arc<HttpRoute>], routes: &[Arc<HttpRoute>]) -> CommonEnds {
    let is_same = |(old, new): &(&Arc<HttpRoute>, &Arc<HttpRoute>)| Arc::ptr_eq(old, new);
    let at_start = before.iter().zip(routes).take_while(is_same).count();

    let old_from_end = before.iter().skip(at_start).rev();
    let new_from_end = routes.iter().skip(at_start).rev();
    let at_end = old_from_end.zip(new_from_end).take_while(is_same).count();
    CommonEnds { at_start, at_end }
}

/// The indexes of routes that are new objects, if all routes kept their positions and names.
fn replaced_indexes(before: &[Arc<HttpRoute>], routes: &[Arc<HttpRoute>]) -> Option<Vec<usize>> {
    if before.len() != routes.len() {
        return None;
    }
    let mut indexes = Vec::new();
    for (index, (old, route)) in before.iter().zip(routes).enumerate() {
        if Arc::ptr_eq(old, route) {
            continue;
        }
        if old.name != route.name {
            return None;
        }
        indexes.push(index);
    }
    Some(indexes)
}

/// Rebuilds the slots at `indexes`.
fn replace(
    slots: &mut [RouteSlot],
    routes: &[Arc<HttpRoute>],
    indexes: Vec<usize>,
    context: &RouteContext<'_>,
) -> SlotChanges {
    let mut changes = SlotChanges::default();
    for index in indexes {
        if let Some(slot) = slots.get_mut(index)
            && let Some(route) = routes.get(index)
        {
            replace_slot(slot, RouteSlot::new(route, context), &mut changes);
        }
    }
    changes
}

/// Puts `new` in the place of `old`, and notes what differs between them.
fn replace_slot(old: &mut RouteSlot, mut new: RouteSlot, changes: &mut SlotChanges) {
    if is_same_in_virtual_host(old, &new) {
        // This happens when only endpoints change. The old bytes share their memory with the virtual host, so keep them.
        new.fragment.route = old.fragment.route.take();
        new.host = old.host;
    } else {
        changes.hosts.push(Arc::clone(&old.source.hostname));
        changes.hosts.push(Arc::clone(&new.source.hostname));
    }

    changes.chain = changes.chain || !is_same_in_filter_chain(old, &new);
    changes.problems |= !old.fragment.problems.is_empty() || !new.fragment.problems.is_empty();
    diff_contributions(&old.fragment.contributions, &mut new.fragment.contributions, changes);
    *old = new;
}

/// Whether a connection manager is the same with either slot.
fn is_same_in_filter_chain(old: &RouteSlot, new: &RouteSlot) -> bool {
    match (old.fragment.needs_http_filters, new.fragment.needs_http_filters) {
        (false, false) => true,
        (true, true) => need_same_filters(&old.source, &new.source),
        (true, false) | (false, true) => false,
    }
}

/// Whether a virtual host is the same with either slot.
fn is_same_in_virtual_host(old: &RouteSlot, new: &RouteSlot) -> bool {
    old.fragment.route == new.fragment.route
        && old.fragment.backend_routes == new.fragment.backend_routes
        && old.source.hostname == new.source.hostname
        && old.source.direct_response == new.source.direct_response
}

/// Diffs the contributions of a route's old and new fragments, reusing the unchanged ones.
fn diff_contributions(old: &[Contribution], new: &mut [Contribution], changes: &mut SlotChanges) {
    let mut unmatched: Vec<&Contribution> = old.iter().collect();
    for contribution in new {
        match unmatched.iter().position(|candidate| **candidate == *contribution) {
            Some(index) => *contribution = unmatched.swap_remove(index).clone(),
            None => changes.added.push(contribution.clone()),
        }
    }
    changes.removed.extend(unmatched.into_iter().cloned());
}

/// Replaces the slots between the unchanged ones at both ends.
fn rearrange(
    slots: &mut Vec<RouteSlot>,
    routes: &[Arc<HttpRoute>],
    common: CommonEnds,
    context: &RouteContext<'_>,
) -> SlotChanges {
    let CommonEnds { at_start, at_end } = common;
    let mut changes = SlotChanges::default();
    let mut old_slots = OldSlots::new(slots.drain(at_start..slots.len() - at_end).collect());

    let new_routes = routes.get(at_start..routes.len() - at_end).unwrap_or_default();
    let new_slots = new_routes
        .iter()
        .map(|route| old_slots.reuse_or_build(route, context, &mut changes));
    slots.splice(at_start..at_start, new_slots);

    for unused in old_slots.slots.into_iter().flatten() {
        changes.touch(&unused);
        changes.removed.extend(unused.fragment.contributions);
    }
    changes
}

/// The slots that [`rearrange`] took out, and may put back.
struct OldSlots {
    /// In their old order. A slot that was reused is `None`.
    slots: Vec<Option<RouteSlot>>,
    /// The index of each slot, by the address of its route.
    indexes: FxHashMap<*const HttpRoute, usize>,
    /// The highest index that was reused so far.
    highest_reused: usize,
}

impl OldSlots {
    fn new(slots: Vec<RouteSlot>) -> Self {
        let addresses = slots.iter().map(|slot| Arc::as_ptr(&slot.source));
        let indexes = addresses.zip(0..).collect();
        Self {
            slots: slots.into_iter().map(Some).collect(),
            indexes,
            highest_reused: 0,
        }
    }

    /// The old slot of `route`, or else a new one. Call it for the routes in their new order.
    fn reuse_or_build(
        &mut self,
        route: &Arc<HttpRoute>,
        context: &RouteContext<'_>,
        changes: &mut SlotChanges,
    ) -> RouteSlot {
        if let Some(&index) = self.indexes.get(&Arc::as_ptr(route))
            && let Some(slot) = self.slots.get_mut(index).and_then(Option::take)
        {
            let has_moved_back = index < self.highest_reused;
            if has_moved_back {
                changes.touch(&slot);
            }
            self.highest_reused = self.highest_reused.max(index);
            return slot;
        }

        let slot = RouteSlot::new(route, context);
        changes.touch(&slot);
        changes.added.extend(slot.fragment.contributions.iter().cloned());
        slot
    }
}
