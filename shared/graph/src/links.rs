//! Parent-child links between parts, traversable in both directions.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;

use crate::node::Tier;
use crate::part::GraphPart;

/// Parts and the parent-child links between them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Links {
    /// Every part, with its (few) parents, sorted.
    parents: BTreeMap<GraphPart, Vec<GraphPart>>,
    /// The children of each part that has any.
    children: BTreeMap<GraphPart, BTreeSet<GraphPart>>,
}

impl Links {
    /// Adds a part without linking it.
    pub(crate) fn insert(&mut self, part: &GraphPart) {
        self.parents.entry(part.clone()).or_default();
    }

    /// Adds two parts and links `child` below `parent`.
    pub(crate) fn link(&mut self, parent: &GraphPart, child: &GraphPart) {
        if !self.children.contains_key(parent) {
            self.insert(parent);
        }
        let is_new = self.children.entry(parent.clone()).or_default().insert(child.clone());
        if is_new {
            let parents = self.parents.entry(child.clone()).or_default();
            let sorted_position = parents.partition_point(|other| other < parent);
            parents.insert(sorted_position, parent.clone());
        }
    }

    /// Whether the part is in the graph.
    pub(crate) fn has(&self, part: &GraphPart) -> bool {
        self.parents.contains_key(part)
    }

    /// Every part, in order.
    pub(crate) fn parts(&self) -> impl Iterator<Item = &GraphPart> {
        self.parents.keys()
    }

    /// Every (parent, child) pair.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&GraphPart, &GraphPart)> {
        self.children
            .iter()
            .flat_map(|(parent, children)| children.iter().map(move |child| (parent, child)))
    }

    /// The parents of `part`.
    pub(crate) fn parents<'l>(&'l self, part: &GraphPart) -> impl Iterator<Item = &'l GraphPart> + use<'l> {
        self.parents.get(part).into_iter().flatten()
    }

    /// The children of `part`.
    fn children<'l>(&'l self, part: &GraphPart) -> impl Iterator<Item = &'l GraphPart> + use<'l> {
        self.children.get(part).into_iter().flatten()
    }

    /// The subgraph of these parts, their ancestors and descendants, and the policies on any of them.
    pub(crate) fn connected_to(&self, start: &[GraphPart]) -> Self {
        let mut kept = reachable(start, |part| self.parents(part));
        kept.extend(reachable(start, |part| self.children(part)));

        let mut policies = Vec::new();
        for part in &kept {
            policies.extend(self.children(part).filter(|child| child.tier() == Tier::Policy));
        }
        kept.extend(policies);
        self.only(&|part| kept.contains(part))
    }

    /// The subgraph of the parts for which `is_kept` is true.
    fn only(&self, is_kept: &dyn Fn(&GraphPart) -> bool) -> Self {
        let mut subgraph = Self::default();
        for (part, parents) in &self.parents {
            if is_kept(part) {
                let parents = parents.iter().filter(|parent| is_kept(parent));
                subgraph.parents.insert(part.clone(), parents.cloned().collect());
            }
        }
        for (part, children) in &self.children {
            if is_kept(part) {
                let children = children.iter().filter(|child| is_kept(child));
                subgraph.children.insert(part.clone(), children.cloned().collect());
            }
        }
        subgraph
    }

    /// The graph without these parts and without the descendants that this orphans.
    pub(crate) fn without<'l>(&'l self, mut to_remove: Vec<&'l GraphPart>) -> Self {
        let mut removed = FxHashSet::default();
        while let Some(part) = to_remove.pop() {
            if !removed.insert(part) {
                continue;
            }
            for child in self.children(part) {
                let is_orphan = self.parents(child).all(|parent| removed.contains(parent));
                if is_orphan {
                    to_remove.push(child);
                }
            }
        }
        self.only(&|part| !removed.contains(part))
    }
}

/// The parts reachable from `start`, including `start`.
fn reachable<'p, N: Iterator<Item = &'p GraphPart>>(
    start: &'p [GraphPart],
    next: impl Fn(&GraphPart) -> N,
) -> FxHashSet<&'p GraphPart> {
    let mut reached = FxHashSet::default();
    let mut pending = Vec::from_iter(start);
    while let Some(part) = pending.pop() {
        if reached.insert(part) {
            pending.extend(next(part));
        }
    }
    reached
}
