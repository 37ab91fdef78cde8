//! Lays out the graph: one column per tier, children beside their parent, the worst state on top.

use std::collections::{BTreeMap, BTreeSet};

use crate::node::{Graph, Node, Tier};

/// The width of a box, and the gap to the next column.
pub(crate) const WIDTH: usize = 190;
const COLUMN_GAP: usize = 30;

/// The height of a box, the height of a policy below it, and the gap to the next box.
pub(crate) const HEIGHT: usize = 40;
pub(crate) const POLICY_HEIGHT: usize = 20;
const ROW_GAP: usize = 10;

/// The height of the column headings.
pub(crate) const HEADING_HEIGHT: usize = 24;

/// One node with the policies on it, and its upper left corner.
pub(crate) struct PlacedNode<'g> {
    pub(crate) node: &'g Node,
    pub(crate) policies: Vec<&'g Node>,
    pub(crate) x: usize,
    pub(crate) y: usize,
}

/// The positions of all nodes.
#[derive(Default)]
pub(crate) struct Layout<'g> {
    /// By id.
    pub(crate) placed: BTreeMap<&'g str, PlacedNode<'g>>,
    /// The x offset of each column that is drawn.
    pub(crate) columns: BTreeMap<Tier, usize>,
    pub(crate) width: usize,
    pub(crate) height: usize,
}

/// The children of each node, and how far down each column is filled.
struct LayoutProgress<'g> {
    children: BTreeMap<&'g str, Vec<&'g Node>>,
    filled: BTreeMap<Tier, usize>,
}

/// The children of each node by its ID. They keep the order of the nodes, which is worst first.
fn children_by_parent(graph: &Graph) -> BTreeMap<&str, Vec<&Node>> {
    let nodes = graph.by_id();
    let mut children: BTreeMap<&str, Vec<&Node>> = BTreeMap::new();
    for edge in &graph.edges {
        if let Some(child) = nodes.get(edge.to.as_str()) {
            children.entry(&edge.from).or_default().push(child);
        }
    }

    let mut positions: BTreeMap<&str, usize> = BTreeMap::new();
    for (position, node) in graph.nodes.iter().enumerate() {
        positions.insert(&node.id, position);
    }
    for siblings in children.values_mut() {
        siblings.sort_by_key(|node| positions.get(node.id.as_str()));
    }
    children
}

impl<'g> Layout<'g> {
    pub(crate) fn new(graph: &'g Graph) -> Self {
        let with_parent: BTreeSet<&str> = graph.edges.iter().map(|edge| edge.to.as_str()).collect();
        let is_root = |node: &Node| !with_parent.contains(node.id.as_str());

        let mut layout = Self::default();
        for tier in Tier::ALL {
            // A policy is drawn below its target; only an unattached one needs its own column.
            let needs_column = |node: &Node| node.tier == tier && (tier != Tier::Policy || is_root(node));
            if graph.nodes.iter().any(needs_column) {
                layout.add_column(tier);
            }
        }

        let mut progress = LayoutProgress {
            children: children_by_parent(graph),
            filled: BTreeMap::new(),
        };
        for root in graph.nodes.iter().filter(|node| is_root(node)) {
            layout.place(root, HEADING_HEIGHT, &mut progress);
        }
        layout
    }

    /// Adds a column for `tier` to the right of the others.
    fn add_column(&mut self, tier: Tier) {
        let x = self.columns.len() * (WIDTH + COLUMN_GAP);
        self.columns.insert(tier, x);
        self.width = x + WIDTH;
    }

    /// Places a node and its descendants, no higher than `min_y`; returns the node's y position.
    fn place(&mut self, node: &'g Node, min_y: usize, progress: &mut LayoutProgress<'g>) -> usize {
        if let Some(placed) = self.placed.get(node.id.as_str()) {
            return placed.y;
        }
        let filled = progress.filled.get(&node.tier).copied().unwrap_or_default();
        let min_y = min_y.max(filled);

        let mut policies = Vec::new();
        let mut unplaced = Vec::new();
        for &child in progress.children.get(node.id.as_str()).into_iter().flatten() {
            if child.tier == Tier::Policy {
                policies.push(child);
            } else if !self.placed.contains_key(child.id.as_str()) {
                unplaced.push(child);
            }
        }

        // The node goes beside the highest of the children that it places.
        let mut child_positions = Vec::new();
        for child in unplaced {
            child_positions.push(self.place(child, min_y, progress));
        }
        let y = child_positions.into_iter().min().unwrap_or(min_y).max(min_y);

        let bottom = y + HEIGHT + policies.len() * POLICY_HEIGHT;
        progress.filled.insert(node.tier, bottom + ROW_GAP);
        self.height = self.height.max(bottom);
        if let Some(&x) = self.columns.get(&node.tier) {
            self.placed.insert(&node.id, PlacedNode { node, policies, x, y });
        }
        y
    }
}
