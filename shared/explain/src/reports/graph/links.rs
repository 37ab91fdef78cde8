//! Parent-child links between parts, traversable in both directions.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;

use super::node::Tier;
use super::part::GraphPart;

/// Parts and the parent-child links between them.
#[derive(Clone, Debug, Default)]
pub(super) struct Links {
    /// Every part, with its (few) parents, sorted.
    parents: BTreeMap<GraphPart, Vec<GraphPart>>,
    /// The children of each part that has any.
    children: BTreeMap<GraphPart, BTreeSet<GraphPart>>,
}

impl Links {
    /// Adds a part without linking it.
    pub(super) fn insert(&mut self, part: &GraphPart) {
        self.parents.entry(part.clone()).or_default();
    }

    /// Adds two parts and links `lower` as a child of `upper`.
    pub(super) fn link(&mut self, upper: &GraphPart, lower: &GraphPart) {
        if !self.children.contains_key(upper) {
            self.insert(upper);
        }
        if self.children.entry(upper.clone()).or_default().insert(lower.clone()) {
            let above = self.parents.entry(lower.clone()).or_default();
            above.insert(above.partition_point(|other| other < upper), upper.clone());
        }
    }

    /// Whether the part is in the graph.
    pub(super) fn has(&self, part: &GraphPart) -> bool {
        self.parents.contains_key(part)
    }

    /// Every part, in order.
    pub(super) fn parts(&self) -> impl Iterator<Item = &GraphPart> {
        self.parents.keys()
    }

    /// Every (parent, child) pair.
    pub(super) fn pairs(&self) -> impl Iterator<Item = (&GraphPart, &GraphPart)> {
        self.children
            .iter()
            .flat_map(|(upper, lower)| lower.iter().map(move |lower| (upper, lower)))
    }

    /// The parents of `part`.
    pub(super) fn parents<'l>(&'l self, part: &GraphPart) -> impl Iterator<Item = &'l GraphPart> + use<'l> {
        self.parents.get(part).into_iter().flatten()
    }

    /// The children of `part`.
    fn children<'l>(&'l self, part: &GraphPart) -> impl Iterator<Item = &'l GraphPart> + use<'l> {
        self.children.get(part).into_iter().flatten()
    }

    /// The subgraph of these parts, their ancestors and descendants, and the policies on any of them.
    pub(super) fn connected_to(&self, start: &[GraphPart]) -> Self {
        let mut kept = reachable(start, |part| self.parents(part));
        kept.extend(reachable(start, |part| self.children(part)));
        let policies = kept
            .iter()
            .flat_map(|part| self.children(part))
            .filter(|it| it.tier() == Tier::Policy);
        kept.extend(policies.collect::<Vec<_>>());
        self.only(&|part| kept.contains(part))
    }

    /// The subgraph of the parts for which `is_kept` is true.
    fn only(&self, is_kept: &dyn Fn(&GraphPart) -> bool) -> Self {
        let kept = |part: &&GraphPart| is_kept(part);
        let above = self.parents.iter().filter(|(part, _)| is_kept(part));
        let below = self.children.iter().filter(|(part, _)| is_kept(part));
        Self {
            parents: above
                .map(|(part, next)| (part.clone(), next.iter().filter(kept).cloned().collect()))
                .collect(),
            children: below
                .map(|(part, next)| (part.clone(), next.iter().filter(kept).cloned().collect()))
                .collect(),
        }
    }

    /// The graph without these parts and without the descendants that this orphans.
    pub(super) fn without<'l>(&'l self, mut going: Vec<&'l GraphPart>) -> Self {
        let mut gone = FxHashSet::default();
        while let Some(part) = going.pop() {
            if gone.insert(part) {
                going.extend(
                    self.children(part)
                        .filter(|lower| self.parents(lower).all(|upper| gone.contains(upper))),
                );
            }
        }
        self.only(&|part| !gone.contains(part))
    }
}

/// The parts reachable from `start`, including `start`.
fn reachable<'p, N: Iterator<Item = &'p GraphPart>>(
    start: &'p [GraphPart],
    next: impl Fn(&GraphPart) -> N,
) -> FxHashSet<&'p GraphPart> {
    let mut reached = FxHashSet::default();
    let mut ahead = Vec::from_iter(start);
    while let Some(part) = ahead.pop() {
        if reached.insert(part) {
            ahead.extend(next(part));
        }
    }
    reached
}
