//! Compares who can reach what before and after a change, so that a fix that opens something can be refused.
//!
//! Sample requests would miss regular expressions and connections, so this compares all matches of all Routes. Matches
//! that may overlap are taken to overlap.

mod overlap;
mod protection;
pub mod review;
mod served;

use std::collections::BTreeMap;

use gateway_pipeline::PipelineOutput;
use gateway_translate::decision::{ListenerOutcome, ParentOutcome};
use gateway_translate::routes::reason::REF_NOT_PERMITTED;
use serde::{Deserialize, Serialize};

pub use self::protection::Protection;
use self::served::{ServedMatch, ServedMatches};
use crate::reports::report::ReportedObject;

/// What a change does to the requests of one match of a Route.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
pub struct AccessChange {
    /// What happens to the requests.
    pub effect: AccessEffect,
    /// The Route; absent if the caller may not get it.
    pub route: Option<ReportedObject>,
    /// A description of the requests.
    pub requests: String,
    /// The Gateway, ListenerSet, policies and backends that handle the requests.
    pub through: Vec<ReportedObject>,
    /// What the requests lose if they are [`AccessEffect::Unprotected`], and else what they need afterwards.
    pub protections: Vec<Protection>,
}

/// What happens to requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum AccessEffect {
    /// They lose a protection.
    Unprotected,
    /// Another Route gets them.
    Taken,
    /// They are served, and weren't allowed or matched before.
    Reachable,
    /// They are served as their Route asks, which an invalid object prevented before.
    Repaired,
    /// They are handled differently, or no longer at all.
    #[serde(other)]
    Changed,
}

/// All changes from `before` to `after`, the worst first.
pub fn changes(before: &PipelineOutput, after: &PipelineOutput) -> Vec<AccessChange> {
    let old = ServedMatches::of(before);
    let new = ServedMatches::of(after);
    let mut found = Vec::new();
    for current in new.all() {
        match old.same_as(current) {
            Some(previous) => compare(before, previous, current, &mut found),
            None => check_added(before, &old, &new, current, &mut found),
        }
    }
    for previous in old.all().filter(|previous| new.same_as(previous).is_none()) {
        check_removed(&old, &new, previous, &mut found);
    }
    // A Route needs one entry to show that it changes.
    let mut distinct = BTreeMap::new();
    for change in found {
        let requests = if change.effect == AccessEffect::Changed {
            String::new()
        } else {
            change.requests.clone()
        };
        distinct
            .entry((change.effect, change.route.clone(), change.through.clone(), requests))
            .or_insert(change);
    }
    distinct.into_values().collect()
}

fn change(effect: AccessEffect, of: &ServedMatch<'_>, protections: Vec<Protection>) -> AccessChange {
    AccessChange {
        effect,
        route: Some(of.route_object()),
        requests: of.describe(),
        through: of.through(),
        protections,
    }
}

/// Records what the requests of `previous` lose if `current` gets them.
fn check_protections(previous: &ServedMatch<'_>, current: &ServedMatch<'_>, found: &mut Vec<AccessChange>) {
    let lost = protection::lost(previous, current);
    if !lost.is_empty() {
        found.push(change(AccessEffect::Unprotected, current, lost));
    }
}

/// Compares a match that is served before and after.
fn compare(
    before: &PipelineOutput,
    previous: &ServedMatch<'_>,
    current: &ServedMatch<'_>,
    found: &mut Vec<AccessChange>,
) {
    check_protections(previous, current, found);
    if previous.is_handled_like(current) {
        return;
    }
    let effect = if !previous.fails() || current.fails() {
        AccessEffect::Changed
    } else if lacked_a_grant(before, previous) {
        AccessEffect::Reachable
    } else {
        AccessEffect::Repaired
    };
    let mut change = change(effect, current, protection::required(current));
    for object in previous.through() {
        if !change.through.contains(&object) {
            change.through.push(object);
        }
    }
    found.push(change);
}

/// Checks a match that is only served afterwards.
fn check_added(
    before: &PipelineOutput,
    old: &ServedMatches<'_>,
    new: &ServedMatches<'_>,
    added: &ServedMatch<'_>,
    found: &mut Vec<AccessChange>,
) {
    let effect = if added.fails() {
        AccessEffect::Changed
    } else if had_invalid_parent(before, old, added) {
        AccessEffect::Repaired
    } else {
        AccessEffect::Reachable
    };
    found.push(change(effect, added, protection::required(added)));

    for previous in old.covering(added) {
        // The first match for a hostname hides all matches of the wider hostnames.
        let is_taken = if previous.hostname != added.hostname {
            !old.has_hostname_of(added) || overlap::of_matches(previous, added)
        } else {
            let comes_first = new.same_as(previous).is_none_or(|kept| added.rank < kept.rank);
            comes_first && overlap::of_matches(previous, added)
        };
        if !is_taken {
            continue;
        }
        if overlap::of_matches(previous, added) {
            check_protections(previous, added, found);
        }
        if !previous.is_of_same_route(added) {
            found.push(change(AccessEffect::Taken, previous, Vec::new()));
        }
    }

    // A second way to the same rule must be protected like one that exists.
    let ways: Vec<_> = old
        .of_route(added)
        .filter(|it| it.forwards() && overlap::of_matches(it, added))
        .collect();
    if let Some(way) = ways.iter().min_by_key(|way| protection::lost(way, added).len()) {
        check_protections(way, added, found);
    }
}

/// Checks a match that is no longer served. Its requests go to the matches that it has hidden.
fn check_removed(
    old: &ServedMatches<'_>,
    new: &ServedMatches<'_>,
    removed: &ServedMatch<'_>,
    found: &mut Vec<AccessChange>,
) {
    found.push(change(AccessEffect::Changed, removed, Vec::new()));
    for next in new
        .covering(removed)
        .into_iter()
        .filter(|next| overlap::of_matches(removed, next))
    {
        let came_first =
            next.hostname == removed.hostname && old.same_as(next).is_some_and(|it| it.rank < removed.rank);
        if came_first {
            continue;
        }
        check_protections(removed, next, found);
        if !next.is_of_same_route(removed) {
            found.push(change(AccessEffect::Changed, next, Vec::new()));
        }
    }
}

/// Whether the Route of `served` has a reference that no ReferenceGrant permitted.
fn lacked_a_grant(before: &PipelineOutput, served: &ServedMatch<'_>) -> bool {
    let Some(route) = before.translation.routes.get(served.id) else {
        return false;
    };
    let mut faults = route.parents.iter().flat_map(|parent| &parent.faults);
    faults.any(|fault| fault.diagnostic.reason == REF_NOT_PERMITTED)
}

/// Whether an error of the Gateway or the listener kept `added` from being served, and no rule that excludes its Route.
fn had_invalid_parent(before: &PipelineOutput, old: &ServedMatches<'_>, added: &ServedMatch<'_>) -> bool {
    let route = before.translation.routes.get(added.id);
    let Some(parent) = route.and_then(|route| route.parents.iter().find(|it| it.parent == added.parent.parent)) else {
        return false;
    };
    match &parent.outcome {
        ParentOutcome::ForeignClass { .. } | ParentOutcome::FailedGateway { .. } => true,
        ParentOutcome::ForeignKind | ParentOutcome::NoSuchGateway { .. } | ParentOutcome::UnattachedSet { .. } => false,
        ParentOutcome::Ours { listeners, .. } => {
            let listener = listeners.iter().find(|it| it.listener == added.decision.listener);
            match listener.map(|it| &it.outcome) {
                Some(ListenerOutcome::Attached { listener_ready, .. }) => !listener_ready,
                // With the wrong protocol or kinds, the only listener of a Route serves nothing.
                Some(ListenerOutcome::KindNotAllowed { .. }) => old.of_route(added).next().is_none(),
                _ => false,
            }
        }
    }
}
