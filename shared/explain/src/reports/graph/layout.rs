//! Lays out the graph: one column per tier, children beside their parent, the worst state on top.

use std::collections::{BTreeMap, BTreeSet};

use super::node::{Graph, Node, Tier};

/// The width of a box, and the gap to the next column.
pub(super) const WIDTH: usize = 190;
const COLUMN_GAP: usize = 30;

/// The height of a box, the height of a policy below it, and the gap to the next box.
pub(super) const HEIGHT: usize = 40;
pub(super) const POLICY_HEIGHT: usize = 20;
const ROW_GAP: usize = 10;

/// The height of the column headings.
pub(super) const HEADING_HEIGHT: usize = 24;

/// One node with the policies on it, and its upper left corner.
pub(super) struct PlacedNode<'g> {
    pub(super) node: &'g Node,
    pub(super) policies: Vec<&'g Node>,
    pub(super) x: usize,
    pub(super) y: usize,
}

/// The positions of all nodes.
#[derive(Default)]
pub(super) struct Layout<'g> {
    /// By id.
    pub(super) placed: BTreeMap<&'g str, PlacedNode<'g>>,
    /// The x offset of each column that is drawn.
    pub(super) columns: BTreeMap<Tier, usize>,
    pub(super) width: usize,
    pub(super) height: usize,
}

/// The children of each node, and how far down each column is filled.
struct LayoutProgress<'g> {
    children: BTreeMap<&'g str, Vec<&'g Node>>,
    filled: BTreeMap<Tier, usize>,
}

impl<'g> Layout<'g> {
    pub(super) fn new(graph: &'g Graph) -> Self {
        let nodes = graph.by_id();
        let mut children: BTreeMap<&str, Vec<&Node>> = BTreeMap::new();
        let mut with_parent = BTreeSet::new();
        for edge in &graph.edges {
            children
                .entry(&edge.from)
                .or_default()
                .extend(nodes.get(edge.to.as_str()));
            with_parent.insert(edge.to.as_str());
        }
        // Keep the order of the nodes, which is worst first.
        let order: BTreeMap<&str, usize> = graph
            .nodes
            .iter()
            .enumerate()
            .map(|(place, node)| (node.id.as_str(), place))
            .collect();
        children
            .values_mut()
            .for_each(|nodes| nodes.sort_by_key(|node| order.get(node.id.as_str())));
        let has_parent = |node: &Node| with_parent.contains(node.id.as_str());
        let roots: Vec<&Node> = graph.nodes.iter().filter(|node| !has_parent(node)).collect();
        let mut layout = Self::default();
        let is_drawn = |tier: Tier| {
            let mut of_tier = graph.nodes.iter().filter(|node| node.tier == tier);
            // A policy is drawn below its target; only an unattached one needs its own column.
            of_tier.any(|node| tier != Tier::Policy || !has_parent(node))
        };
        for (column, tier) in Tier::ALL.into_iter().filter(|tier| is_drawn(*tier)).enumerate() {
            layout.columns.insert(tier, column * (WIDTH + COLUMN_GAP));
            layout.width = column * (WIDTH + COLUMN_GAP) + WIDTH;
        }
        let mut progress = LayoutProgress {
            children,
            filled: BTreeMap::new(),
        };
        for root in roots {
            layout.place(root, HEADING_HEIGHT, &mut progress);
        }
        layout
    }

    /// Places a node and its descendants, no higher than `from`; returns the node's y position.
    fn place(&mut self, node: &'g Node, from: usize, progress: &mut LayoutProgress<'g>) -> usize {
        if let Some(placed) = self.placed.get(node.id.as_str()) {
            return placed.y;
        }
        let from = from.max(progress.filled.get(&node.tier).copied().unwrap_or_default());
        let children = progress.children.get(node.id.as_str()).cloned().unwrap_or_default();
        let (policies, others): (Vec<&Node>, Vec<&Node>) = children.into_iter().partition(|it| it.tier == Tier::Policy);
        let fresh = others
            .into_iter()
            .filter(|it| !self.placed.contains_key(it.id.as_str()))
            .collect::<Vec<_>>();
        let beside = fresh.into_iter().map(|it| self.place(it, from, progress)).min();
        let y = beside.unwrap_or(from).max(from);
        let end = y + HEIGHT + policies.len() * POLICY_HEIGHT;
        progress.filled.insert(node.tier, end + ROW_GAP);
        self.height = self.height.max(end);
        if let Some(x) = self.columns.get(&node.tier) {
            self.placed.insert(
                &node.id,
                PlacedNode {
                    node,
                    policies,
                    x: *x,
                    y,
                },
            );
        }
        y
    }
}
