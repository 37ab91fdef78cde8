//! Parts and which stands below which, to be walked both ways.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;

use super::node::Tier;
use super::part::Part;

/// Parts, some of which stand below others.
#[derive(Clone, Debug, Default)]
pub(super) struct Links {
    /// Every part, with the few that it stands on, in order.
    above: BTreeMap<Part, Vec<Part>>,
    /// The parts that others stand on, with these.
    below: BTreeMap<Part, BTreeSet<Part>>,
}

impl Links {
    /// Adds a part, whatever it stands on.
    pub(super) fn put(&mut self, part: &Part) {
        self.above.entry(part.clone()).or_default();
    }

    /// Adds two parts, one below the other.
    pub(super) fn add(&mut self, upper: &Part, lower: &Part) {
        if !self.below.contains_key(upper) {
            self.put(upper);
        }
        if self.below.entry(upper.clone()).or_default().insert(lower.clone()) {
            let above = self.above.entry(lower.clone()).or_default();
            above.insert(above.partition_point(|other| other < upper), upper.clone());
        }
    }

    /// Whether a part is among them.
    pub(super) fn has(&self, part: &Part) -> bool {
        self.above.contains_key(part)
    }

    /// Every part, in order.
    pub(super) fn parts(&self) -> impl Iterator<Item = &Part> {
        self.above.keys()
    }

    /// Every two parts of which the second stands below the first.
    pub(super) fn pairs(&self) -> impl Iterator<Item = (&Part, &Part)> {
        self.below.iter().flat_map(|(upper, lower)| lower.iter().map(move |lower| (upper, lower)))
    }

    /// What `part` stands directly below.
    pub(super) fn above<'l>(&'l self, part: &Part) -> impl Iterator<Item = &'l Part> + use<'l> {
        self.above.get(part).into_iter().flatten()
    }

    /// What stands directly below `part`.
    fn below<'l>(&'l self, part: &Part) -> impl Iterator<Item = &'l Part> + use<'l> {
        self.below.get(part).into_iter().flatten()
    }

    /// These parts with all they stand on and all that stands on them, and the policies on any of it.
    pub(super) fn around(&self, start: &[Part]) -> Self {
        let mut kept = reach(start, |part| self.above(part));
        kept.extend(reach(start, |part| self.below(part)));
        let policies = kept.iter().flat_map(|part| self.below(part)).filter(|it| it.tier() == Tier::Policy);
        kept.extend(policies.collect::<Vec<_>>());
        self.only(&|part| kept.contains(part))
    }

    /// Nothing but the parts that are kept.
    fn only(&self, is_kept: &dyn Fn(&Part) -> bool) -> Self {
        let kept = |part: &&Part| is_kept(part);
        let above = self.above.iter().filter(|(part, _)| is_kept(part));
        let below = self.below.iter().filter(|(part, _)| is_kept(part));
        Self {
            above: above.map(|(part, next)| (part.clone(), next.iter().filter(kept).cloned().collect())).collect(),
            below: below.map(|(part, next)| (part.clone(), next.iter().filter(kept).cloned().collect())).collect(),
        }
    }

    /// Without these parts, and without what stood on nothing but them.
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

/// What is reached from `start` step by step, `start` included.
fn reach<'p, N: Iterator<Item = &'p Part>>(start: &'p [Part], next: impl Fn(&Part) -> N) -> FxHashSet<&'p Part> {
    let (mut reached, mut ahead) = (FxHashSet::default(), Vec::from_iter(start));
    while let Some(part) = ahead.pop() {
        if reached.insert(part) {
            ahead.extend(next(part));
        }
    }
    reached
}
