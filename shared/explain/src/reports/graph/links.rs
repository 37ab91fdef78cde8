//! Parent-child links between parts, traversable in both directions.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;

use super::node::Tier;
use super::part::Part;

/// Parts and the parent-child links between them.
#[derive(Clone, Debug, Default)]
pub(super) struct Links {
    /// Every part, with its (few) parents, sorted.
    above: BTreeMap<Part, Vec<Part>>,
    /// The children of each part that has any.
    below: BTreeMap<Part, BTreeSet<Part>>,
}

impl Links {
    /// Adds a part without linking it.
    pub(super) fn put(&mut self, part: &Part) {
        self.above.entry(part.clone()).or_default();
    }

    /// Adds two parts and links `lower` as a child of `upper`.
    pub(super) fn add(&mut self, upper: &Part, lower: &Part) {
        if !self.below.contains_key(upper) {
            self.put(upper);
        }
        if self.below.entry(upper.clone()).or_default().insert(lower.clone()) {
            let above = self.above.entry(lower.clone()).or_default();
            above.insert(above.partition_point(|other| other < upper), upper.clone());
        }
    }

    /// Whether the part is in the graph.
    pub(super) fn has(&self, part: &Part) -> bool {
        self.above.contains_key(part)
    }

    /// Every part, in order.
    pub(super) fn parts(&self) -> impl Iterator<Item = &Part> {
        self.above.keys()
    }

    /// Every (parent, child) pair.
    pub(super) fn pairs(&self) -> impl Iterator<Item = (&Part, &Part)> {
        self.below.iter().flat_map(|(upper, lower)| lower.iter().map(move |lower| (upper, lower)))
    }

    /// The parents of `part`.
    pub(super) fn above<'l>(&'l self, part: &Part) -> impl Iterator<Item = &'l Part> + use<'l> {
        self.above.get(part).into_iter().flatten()
    }

    /// The children of `part`.
    fn below<'l>(&'l self, part: &Part) -> impl Iterator<Item = &'l Part> + use<'l> {
        self.below.get(part).into_iter().flatten()
    }

    /// The subgraph of these parts, their ancestors and descendants, and the policies on any of them.
    pub(super) fn around(&self, start: &[Part]) -> Self {
        let mut kept = reach(start, |part| self.above(part));
        kept.extend(reach(start, |part| self.below(part)));
        let policies = kept.iter().flat_map(|part| self.below(part)).filter(|it| it.tier() == Tier::Policy);
        kept.extend(policies.collect::<Vec<_>>());
        self.only(&|part| kept.contains(part))
    }

    /// The subgraph of the parts for which `is_kept` is true.
    fn only(&self, is_kept: &dyn Fn(&Part) -> bool) -> Self {
        let kept = |part: &&Part| is_kept(part);
        let above = self.above.iter().filter(|(part, _)| is_kept(part));
        let below = self.below.iter().filter(|(part, _)| is_kept(part));
        Self {
            above: above.map(|(part, next)| (part.clone(), next.iter().filter(kept).cloned().collect())).collect(),
            below: below.map(|(part, next)| (part.clone(), next.iter().filter(kept).cloned().collect())).collect(),
        }
    }

    /// The graph without these parts and without the descendants that this orphans.
    pub(super) fn without<'l>(&'l self, mut going: Vec<&'l Part>) -> Self {
        let mut gone = FxHashSet::default();
        while let Some(part) = going.pop() {
            if gone.insert(part) {
                going.extend(self.below(part).filter(|lower| self.above(lower).all(|upper| gone.contains(upper))));
            }
        }
        self.only(&|part| !gone.contains(part))
    }
}

/// The parts reachable from `start`, including `start`.
fn reach<'p, N: Iterator<Item = &'p Part>>(start: &'p [Part], next: impl Fn(&Part) -> N) -> FxHashSet<&'p Part> {
    let (mut reached, mut ahead) = (FxHashSet::default(), Vec::from_iter(start));
    while let Some(part) = ahead.pop() {
        if reached.insert(part) {
            ahead.extend(next(part));
        }
    }
    reached
}
