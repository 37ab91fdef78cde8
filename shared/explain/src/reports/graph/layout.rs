//! Lays out the graph: one column per tier, children beside their parent, the worst state on top.

use std::collections::{BTreeMap, BTreeSet};

use super::node::{Graph, Node, Tier};

/// The width of a box, and the gap to the next column.
pub(super) const WIDTH: usize = 190;
const ASIDE: usize = 30;

/// The height of a box, the height of a policy below it, and the gap to the next box.
pub(super) const HEIGHT: usize = 40;
pub(super) const POLICY: usize = 20;
const BELOW: usize = 10;

/// The height of the column headings.
pub(super) const HEAD: usize = 24;

/// One node with the policies on it, and its upper left corner.
pub(super) struct Placed<'g> {
    pub(super) node: &'g Node,
    pub(super) policies: Vec<&'g Node>,
    pub(super) x: usize,
    pub(super) y: usize,
}

/// The positions of all nodes.
#[derive(Default)]
pub(super) struct Layout<'g> {
    /// By id.
    pub(super) placed: BTreeMap<&'g str, Placed<'g>>,
    /// The x offset of each column that is drawn.
    pub(super) columns: BTreeMap<Tier, usize>,
    pub(super) width: usize,
    pub(super) height: usize,
}

/// The children of each node, and how far down each column is filled.
struct Filling<'g> {
    below: BTreeMap<&'g str, Vec<&'g Node>>,
    filled: BTreeMap<Tier, usize>,
}

impl<'g> Layout<'g> {
    pub(super) fn new(graph: &'g Graph) -> Self {
        let nodes = graph.by_id();
        let mut below: BTreeMap<&str, Vec<&Node>> = BTreeMap::new();
        let mut hanging = BTreeSet::new();
        for edge in &graph.edges {
            below.entry(&edge.from).or_default().extend(nodes.get(edge.to.as_str()));
            hanging.insert(edge.to.as_str());
        }
        // Keep the order of the nodes, which is worst first.
        let order: BTreeMap<&str, usize> =
            graph.nodes.iter().enumerate().map(|(place, node)| (node.id.as_str(), place)).collect();
        below.values_mut().for_each(|nodes| nodes.sort_by_key(|node| order.get(node.id.as_str())));
        let hangs = |node: &Node| hanging.contains(node.id.as_str());
        let roots: Vec<&Node> = graph.nodes.iter().filter(|node| !hangs(node)).collect();
        let mut layout = Self::default();
        let is_drawn = |tier: Tier| {
            let mut of_tier = graph.nodes.iter().filter(|node| node.tier == tier);
            // A policy is drawn below its target; only an unattached one needs its own column.
            of_tier.any(|node| tier != Tier::Policy || !hangs(node))
        };
        for (column, tier) in Tier::ALL.into_iter().filter(|tier| is_drawn(*tier)).enumerate() {
            layout.columns.insert(tier, column * (WIDTH + ASIDE));
            layout.width = column * (WIDTH + ASIDE) + WIDTH;
        }
        let mut filling = Filling { below, filled: BTreeMap::new() };
        for root in roots {
            layout.place(root, HEAD, &mut filling);
        }
        layout
    }

    /// Places a node and its descendants, no higher than `from`; returns the node's y position.
    fn place(&mut self, node: &'g Node, from: usize, filling: &mut Filling<'g>) -> usize {
        if let Some(placed) = self.placed.get(node.id.as_str()) {
            return placed.y;
        }
        let from = from.max(filling.filled.get(&node.tier).copied().unwrap_or_default());
        let hanging = filling.below.get(node.id.as_str()).cloned().unwrap_or_default();
        let (policies, others): (Vec<&Node>, Vec<&Node>) = hanging.into_iter().partition(|it| it.tier == Tier::Policy);
        let fresh = others.into_iter().filter(|it| !self.placed.contains_key(it.id.as_str())).collect::<Vec<_>>();
        let beside = fresh.into_iter().map(|it| self.place(it, from, filling)).min();
        let y = beside.unwrap_or(from).max(from);
        let end = y + HEIGHT + policies.len() * POLICY;
        filling.filled.insert(node.tier, end + BELOW);
        self.height = self.height.max(end);
        if let Some(x) = self.columns.get(&node.tier) {
            self.placed.insert(&node.id, Placed { node, policies, x: *x, y });
        }
        y
    }
}
