//! Collapses surplus nodes into a count, to keep large graphs readable.

use std::collections::BTreeMap;

use super::links::Links;
use super::node::Tier;
use super::part::GraphPart;
use super::state_resolver::StateResolver;
use crate::reports::status::ObjectState;

/// Keeps the worst `limit` parts of each tier. The rest are collapsed into a count below their parent, and their
/// descendants are dropped.
pub(super) fn collapse(links: Links, limit: usize, resolver: &StateResolver<'_>) -> Links {
    Tier::ALL
        .into_iter()
        .fold(links, |links, tier| collapse_tier(links, tier, limit, resolver))
}

fn collapse_tier(links: Links, tier: Tier, limit: usize, resolver: &StateResolver<'_>) -> Links {
    let parts: Vec<&GraphPart> = links
        .parts()
        .filter(|part| part.tier() == tier && part.collapsed_count().is_none())
        .collect();
    if parts.len() <= limit {
        return links;
    }
    let mut parts: Vec<(ObjectState, &GraphPart)> =
        parts.into_iter().map(|part| (resolver.row(part).state, part)).collect();
    parts.sort();
    let surplus = parts.split_off(limit);
    let mut more: BTreeMap<Option<&GraphPart>, Vec<ObjectState>> = BTreeMap::new();
    for (state, part) in &surplus {
        // A part with several parents is counted once.
        more.entry(links.parents(part).next()).or_default().push(*state);
    }
    let mut left = links.without(surplus.iter().map(|(_, part)| *part).collect());
    for (above, states) in more {
        let counted = GraphPart::More {
            tier,
            below: above.map(|above| Box::new(above.clone())),
            states,
        };
        match above {
            Some(above) => left.link(above, &counted),
            None => left.insert(&counted),
        }
    }
    left
}
