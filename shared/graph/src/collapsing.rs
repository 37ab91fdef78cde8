//! Collapses surplus nodes into a count, to keep large graphs readable.

use std::collections::BTreeMap;

use gateway_reports::status::ObjectState;

use crate::links::Links;
use crate::node::Tier;
use crate::part::GraphPart;
use crate::state_resolver::StateResolver;

/// Keeps the worst `limit` parts of each tier. The rest are collapsed into a count below their parent, and their
/// descendants are dropped.
pub(crate) fn collapse(mut links: Links, limit: usize, resolver: &StateResolver<'_>) -> Links {
    for tier in Tier::ALL {
        links = collapse_tier(links, tier, limit, resolver);
    }
    links
}

fn collapse_tier(links: Links, tier: Tier, limit: usize, resolver: &StateResolver<'_>) -> Links {
    let surplus = surplus_parts(&links, tier, limit, resolver);
    if surplus.is_empty() {
        return links;
    }

    let mut states_by_parent: BTreeMap<Option<&GraphPart>, Vec<ObjectState>> = BTreeMap::new();
    for (state, part) in &surplus {
        // A part with several parents is counted once.
        let first_parent = links.parents(part).next();
        states_by_parent.entry(first_parent).or_default().push(*state);
    }

    let mut remaining = links.without(surplus.iter().map(|(_, part)| *part).collect());
    for (parent, states) in states_by_parent {
        let group = GraphPart::More {
            tier,
            below: parent.map(|parent| Box::new(parent.clone())),
            states,
        };
        match parent {
            Some(parent) => remaining.link(parent, &group),
            None => remaining.insert(&group),
        }
    }
    remaining
}

/// The parts of `tier` that come after the worst `limit` ones, each with its state, worst first.
fn surplus_parts<'l>(
    links: &'l Links,
    tier: Tier,
    limit: usize,
    resolver: &StateResolver<'_>,
) -> Vec<(ObjectState, &'l GraphPart)> {
    let parts: Vec<&GraphPart> = links
        .parts()
        .filter(|part| part.tier() == tier && part.collapsed_count().is_none())
        .collect();
    if parts.len() <= limit {
        return Vec::new();
    }
    let mut worst_first: Vec<(ObjectState, &GraphPart)> =
        parts.into_iter().map(|part| (resolver.row(part).state, part)).collect();
    worst_first.sort();
    worst_first.split_off(limit)
}
