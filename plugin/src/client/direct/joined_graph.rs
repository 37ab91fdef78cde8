//! Joins the agent's graph with the graph of what it leaves to other controllers.

use std::collections::{BTreeMap, BTreeSet};

use gateway_findings::report::ReportedObject;
use gateway_graph::{Graph, Node};

/// The graph `of_agent`, in which each object that `is_theirs` and all below it come from the graph `of_cluster`. A
/// node that is also below one of the agent's Gateways keeps the agent's state.
pub(super) fn join(mut of_agent: Graph, mut of_cluster: Graph, is_theirs: impl Fn(&ReportedObject) -> bool) -> Graph {
    let is_their_node = |node: &Node| node.object.as_ref().is_some_and(&is_theirs);
    let children: BTreeSet<&String> = of_agent.edges.iter().map(|edge| &edge.to).collect();
    let ours = reachable(
        &of_agent,
        |node| !children.contains(&node.id),
        |node| !is_their_node(node),
    );
    let theirs = reachable(&of_cluster, is_their_node, |_| true);

    of_agent.nodes.retain(|node| ours.contains(&node.id));
    of_agent
        .edges
        .retain(|edge| ours.contains(&edge.from) && ours.contains(&edge.to));
    of_cluster
        .nodes
        .retain(|node| theirs.contains(&node.id) && !ours.contains(&node.id));
    of_cluster
        .edges
        .retain(|edge| theirs.contains(&edge.from) && !(ours.contains(&edge.from) && ours.contains(&edge.to)));

    of_agent.nodes.extend(of_cluster.nodes);
    of_agent.edges.extend(of_cluster.edges);
    of_agent
        .nodes
        .sort_by_key(|node| (node.tier, node.stands_for, node.state));
    of_agent
}

/// The IDs of the nodes on paths that begin at a node that `is_start`, and on which each node `is_allowed`.
fn reachable(graph: &Graph, is_start: impl Fn(&Node) -> bool, is_allowed: impl Fn(&Node) -> bool) -> BTreeSet<String> {
    let by_id = graph.by_id();
    let mut children: BTreeMap<&str, Vec<&Node>> = BTreeMap::new();
    for edge in &graph.edges {
        children
            .entry(&edge.from)
            .or_default()
            .extend(by_id.get(edge.to.as_str()).copied());
    }

    let mut found = BTreeSet::new();
    let mut pending: Vec<&Node> = graph.nodes.iter().filter(|node| is_start(node)).collect();
    while let Some(node) = pending.pop() {
        if is_allowed(node) && found.insert(node.id.clone()) {
            pending.extend(children.remove(node.id.as_str()).unwrap_or_default());
        }
    }
    found
}
