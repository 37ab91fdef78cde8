//! The cached fragments of one listener's routes. They are keyed by the route's pointer identity, so a run only
//! rebuilds those whose route is a new object.

use std::sync::Arc;

use gateway_ir::route::http::HttpRoute;
use rustc_hash::FxHashMap;

use super::fragment::{RouteContext, XdsFragment, fragment};
use super::resources::Contribution;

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
    match replaced(before, routes) {
        Some(indexes) => replace(slots, routes, indexes, context),
        None => rearrange(slots, routes, common_ends(before, routes), context),
    }
}

/// How many routes at the start, and how many at the end, are the same objects in both lists.
pub(crate) fn common_ends(before: &[Arc<HttpRoute>], routes: &[Arc<HttpRoute>]) -> (usize, usize) {
    let is_same = |(old, new): &(&Arc<HttpRoute>, &Arc<HttpRoute>)| Arc::ptr_eq(old, new);
    let start = before.iter().zip(routes).take_while(is_same).count();
    let end = before
        .iter()
        .skip(start)
        .rev()
        .zip(routes.iter().skip(start).rev())
        .take_while(is_same)
        .count();
    (start, end)
}

/// The indexes of routes that are new objects, if all routes kept their positions and names.
fn replaced(before: &[Arc<HttpRoute>], routes: &[Arc<HttpRoute>]) -> Option<Vec<usize>> {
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

fn replace(
    slots: &mut [RouteSlot],
    routes: &[Arc<HttpRoute>],
    indexes: Vec<usize>,
    context: &RouteContext<'_>,
) -> SlotChanges {
    let mut update = SlotChanges::default();
    for index in indexes {
        let (Some(slot), Some(route)) = (slots.get_mut(index), routes.get(index)) else {
            continue;
        };
        let mut new = RouteSlot::new(route, context);
        if (&slot.fragment.route, &slot.fragment.backend_routes) == (&new.fragment.route, &new.fragment.backend_routes)
            && (&slot.source.hostname, &slot.source.direct_response) == (&route.hostname, &route.direct_response)
        {
            // The route is unchanged, as when only endpoints change: keep sharing memory with its virtual host.
            (new.fragment.route, new.host) = (slot.fragment.route.take(), slot.host);
        } else {
            update
                .hosts
                .extend([&slot.source.hostname, &route.hostname].map(Arc::clone));
        }
        update.chain |= slot.fragment.needs_http_filters || new.fragment.needs_http_filters;
        update.problems |= !slot.fragment.problems.is_empty() || !new.fragment.problems.is_empty();
        diff_contributions(
            &slot.fragment.contributions,
            &mut new.fragment.contributions,
            &mut update,
        );
        *slot = new;
    }
    update
}

/// Diffs the contributions of a route's old and new fragments, reusing the unchanged ones.
fn diff_contributions(old: &[Contribution], new: &mut [Contribution], update: &mut SlotChanges) {
    let mut gone: Vec<&Contribution> = old.iter().collect();
    for contribution in new {
        let kept = gone
            .iter()
            .position(|(kind, resource)| *kind == contribution.0 && *resource == contribution.1);
        match kept {
            Some(at) => contribution.1 = Arc::clone(&gone.swap_remove(at).1),
            None => update.added.push(contribution.clone()),
        }
    }
    update.removed.extend(gone.into_iter().cloned());
}

/// Replaces the slots between the unchanged ones at both ends.
fn rearrange(
    slots: &mut Vec<RouteSlot>,
    routes: &[Arc<HttpRoute>],
    (start, end): (usize, usize),
    context: &RouteContext<'_>,
) -> SlotChanges {
    let mut update = SlotChanges::default();
    let between: Vec<RouteSlot> = slots.drain(start..slots.len() - end).collect();
    let places: FxHashMap<_, _> = between.iter().map(|slot| Arc::as_ptr(&slot.source)).zip(0..).collect();
    let mut old: Vec<Option<RouteSlot>> = between.into_iter().map(Some).collect();
    let mut furthest = 0_usize;
    let routes = routes.get(start..routes.len() - end).unwrap_or_default();
    let new = routes.iter().map(|route| {
        let kept = places
            .get(&Arc::as_ptr(route))
            .and_then(|at| Some((*at, old.get_mut(*at)?.take()?)));
        let Some((at, slot)) = kept else {
            let slot = RouteSlot::new(route, context);
            update.touch(&slot);
            update.added.extend(slot.fragment.contributions.iter().cloned());
            return slot;
        };
        // Of two routes that have changed order, this finds the one that is now later.
        if at < furthest {
            update.touch(&slot);
        }
        furthest = furthest.max(at);
        slot
    });
    slots.splice(start..start, new);
    for slot in old.into_iter().flatten() {
        update.touch(&slot);
        update.removed.extend(slot.fragment.contributions);
    }
    update
}
