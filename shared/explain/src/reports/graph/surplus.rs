//! Collapses surplus nodes into a count, to keep large graphs readable.

use std::collections::BTreeMap;

use super::judge::StateResolver;
use super::links::Links;
use super::node::Tier;
use super::part::Part;
use crate::reports::status::State;

/// Keeps the worst `limit` parts of each tier. The rest are collapsed into a count below their parent, and their
/// descendants are dropped.
pub(super) fn counted(links: Links, limit: usize, judge: &StateResolver<'_>) -> Links {
    Tier::ALL.into_iter().fold(links, |links, tier| of_tier(links, tier, limit, judge))
}

fn of_tier(links: Links, tier: Tier, limit: usize, judge: &StateResolver<'_>) -> Links {
    let parts: Vec<&Part> = links.parts().filter(|part| part.tier() == tier && part.stands_for().is_none()).collect();
    if parts.len() <= limit {
        return links;
    }
    let mut parts: Vec<(State, &Part)> = parts.into_iter().map(|part| (judge.row(part).state, part)).collect();
    parts.sort();
    let surplus = parts.split_off(limit);
    let mut more: BTreeMap<Option<&Part>, Vec<State>> = BTreeMap::new();
    for (state, part) in &surplus {
        // A part with several parents is counted once.
        more.entry(links.above(part).next()).or_default().push(*state);
    }
    let mut left = links.without(surplus.iter().map(|(_, part)| *part).collect());
    for (above, states) in more {
        let counted = Part::More { tier, below: above.map(|above| Box::new(above.clone())), states };
        match above {
            Some(above) => left.add(above, &counted),
            None => left.put(&counted),
        }
    }
    left
}
