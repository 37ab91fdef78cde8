//! Recognizes a rule in another version of its Route, where it may have another index.

use std::hash::BuildHasher as _;

use gateway_resources::Resources;
use gateway_translate::decision::RouteFragment;
use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Hashes of the parts of a rule. A part that it doesn't have is 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleIdentity {
    name: u64,
    matches: u64,
    backends: u64,
}

/// The ways in which two rules are the same one, the most certain first.
const LIKENESSES: [fn(RuleIdentity, RuleIdentity) -> bool; 4] = [
    |old, new| old.name != 0 && old.name == new.name,
    |old, new| old.matches == new.matches && old.backends == new.backends,
    |old, new| old.matches == new.matches,
    |old, new| old.backends != 0 && old.backends == new.backends,
];

/// The identity of each rule of `route`. A TCP or TLS route is counted as one rule.
pub fn identities(route: &RouteFragment, resources: &Resources) -> Vec<RuleIdentity> {
    let mut identities = Vec::new();
    if route.kind.is_http()
        && let Some(object) = resources.get(route.kind.kind(), &route.key)
        && let Ok(manifest) = object.manifest()
        && let Some(Value::Array(rules)) = manifest.pointer("/spec/rules")
    {
        for rule in rules {
            let hash = |field: &str| {
                rule.get(field)
                    .map_or(0, |part| FxBuildHasher.hash_one(part.to_string()))
            };
            identities.push(RuleIdentity {
                name: hash("name"),
                matches: hash("matches"),
                backends: hash("backendRefs"),
            });
        }
    }
    // An HTTPRoute without rules has a default one.
    if identities.is_empty() {
        identities.push(RuleIdentity::default());
    }
    identities
}

/// For each of the `old` rules, given with its index unless it was removed earlier, its index among the `new` ones.
pub fn follow(old: &[(Option<usize>, RuleIdentity)], new: &[RuleIdentity]) -> Vec<Option<usize>> {
    let mut moved: Vec<Option<usize>> = vec![None; old.len()];
    let mut unclaimed: Vec<(usize, RuleIdentity)> = new.iter().copied().enumerate().collect();
    let mut claim = |is_same: &dyn Fn((Option<usize>, RuleIdentity), (usize, RuleIdentity)) -> bool| {
        for (old_rule, target) in old.iter().zip(&mut moved) {
            if target.is_none()
                && let Some(position) = unclaimed.iter().position(|new_rule| is_same(*old_rule, *new_rule))
            {
                let (index, _) = unclaimed.remove(position);
                *target = Some(index);
            }
        }
    };

    for is_alike in LIKENESSES {
        claim(&|(_, old), (_, new)| is_alike(old, new));
    }
    // If no rule was added or removed, what remains was edited in its place.
    if old.iter().filter(|(index, _)| index.is_some()).count() == new.len() {
        claim(&|(old_index, _), (new_index, _)| old_index == Some(new_index));
    }
    moved
}
