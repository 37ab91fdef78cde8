//! Renders the dependency graph: as an indented tree for a terminal, or for Graphviz and Mermaid.

use std::collections::{BTreeMap, BTreeSet};

use comfy_table::Cell;
use gateway_shared::reports::escape::one_line;
use gateway_shared::reports::graph::{Graph, Node, Tier};
use gateway_shared::reports::status::ObjectState;

use super::status::mark;
use super::style::Style;
use super::table::{state, table};

/// The graph as a tree. A node with several parents is shown in full below the first, and only by name below the
/// others.
pub fn tree(graph: &Graph, style: &Style) -> String {
    if graph.nodes.is_empty() {
        return String::new();
    }
    let mut tree = Tree {
        children: children_by_node(graph),
        seen: BTreeSet::new(),
        lines: Vec::new(),
        unicode: style.unicode,
    };
    let hanging: BTreeSet<&str> = graph.edges.iter().map(|edge| edge.to.as_str()).collect();
    for root in graph.nodes.iter().filter(|node| !hanging.contains(node.id.as_str())) {
        tree.add(root, "", "");
    }
    let rows = tree.lines.into_iter().map(|(text, node)| match node {
        Some(node) => {
            let code = node.code.as_ref().map(|code| format!(" ({code})")).unwrap_or_default();
            let state = state(mark(node.state), node.state.word(node.layer), style);
            vec![Cell::new(text), state, Cell::new(format!("{}{code}", node.why))]
        }
        None => vec![Cell::new(text), Cell::new("above"), Cell::new("")],
    });
    table(vec!["OBJECT", "STATE", "WHY"], rows, style, false)
}

struct Tree<'g> {
    children: BTreeMap<&'g str, Vec<&'g Node>>,
    seen: BTreeSet<&'g str>,
    /// Each line, and the node whose state is shown beside it.
    lines: Vec<(String, Option<&'g Node>)>,
    unicode: bool,
}

impl<'g> Tree<'g> {
    /// Adds a node with the line prefix `first`, and its children with the prefix `others`.
    fn add(&mut self, node: &'g Node, first: &str, others: &str) {
        let is_new = self.seen.insert(&node.id);
        self.lines
            .push((format!("{first}{}", node_title(node)), is_new.then_some(node)));
        if !is_new {
            return;
        }
        let (branch, last, line) = if self.unicode {
            ("├ ", "└ ", "│ ")
        } else {
            ("|- ", "`- ", "|  ")
        };
        let rest = " ".repeat(line.chars().count());
        let mut hanging = self.children.get(node.id.as_str()).cloned().unwrap_or_default();
        // Policies are about the node itself, so they come first.
        hanging.sort_by_key(|node| node.tier != Tier::Policy);
        let count = hanging.len();
        for (index, node) in hanging.into_iter().enumerate() {
            let (first, next) = if index + 1 == count {
                (last, rest.as_str())
            } else {
                (branch, line)
            };
            self.add(node, &format!("{others}{first}"), &format!("{others}{next}"));
        }
    }
}

/// `HTTPRoute shop/checkout`, `listener https (HTTPS 443)`, `7 more`.
fn node_title(node: &Node) -> String {
    let Node {
        tier,
        name,
        detail,
        stands_for,
        ..
    } = node;
    match tier {
        _ if stands_for.is_some() => name.clone(),
        Tier::Listener => format!("listener {name} ({detail})"),
        Tier::Rule => format!("{name} ({detail})"),
        _ => format!("{detail} {name}"),
    }
}

fn children_by_node(graph: &Graph) -> BTreeMap<&str, Vec<&Node>> {
    let nodes = graph.by_id();
    let mut below: BTreeMap<&str, Vec<&Node>> = BTreeMap::new();
    for edge in &graph.edges {
        below.entry(&edge.from).or_default().extend(nodes.get(edge.to.as_str()));
    }
    below
        .values_mut()
        .for_each(|nodes| nodes.sort_by_key(|node| (node.stands_for.is_some(), node.state)));
    below
}

/// The colour of a state in Graphviz and Mermaid output.
const fn color(state: ObjectState) -> &'static str {
    match state {
        ObjectState::Broken => "#c4241c",
        ObjectState::Warning | ObjectState::Unknown => "#8a5a00",
        ObjectState::Valid | ObjectState::Serving => "#18794e",
        ObjectState::Unused | ObjectState::Foreign => "#5c636d",
    }
}

/// The lines of a node's label.
fn label_lines(node: &Node) -> Vec<String> {
    let state = format!("{} {}", node.state.sign(), node.state.word(node.layer));
    let is_fine = matches!(node.state, ObjectState::Serving | ObjectState::Valid) && node.stands_for.is_none();
    let why = Some(node.why.clone()).filter(|why| !is_fine && !why.is_empty());
    [node_title(node), state].into_iter().chain(why).collect()
}

/// The graph in the language of Graphviz.
pub fn dot(graph: &Graph) -> String {
    let quoted = |text: &str| format!("\"{}\"", one_line(text).replace('\\', "\\\\").replace('"', "\\\""));
    let mut text =
        "digraph gateway {\n  rankdir=LR;\n  node [shape=box, style=rounded, fontname=\"sans-serif\"];\n".to_owned();
    for node in &graph.nodes {
        let lines: Vec<String> = label_lines(node)
            .iter()
            .map(|line| line.replace(char::is_control, " "))
            .collect();
        let label = lines
            .iter()
            .map(|line| line.replace('\\', "\\\\").replace('"', "\\\""))
            .collect::<Vec<_>>()
            .join("\\n");
        let dashed = if node.tier == Tier::Policy {
            ", style=\"rounded,dashed\""
        } else {
            ""
        };
        text.push_str(&format!(
            "  {} [label=\"{label}\", color=\"{}\"{dashed}];\n",
            quoted(&node.id),
            color(node.state)
        ));
    }
    for edge in &graph.edges {
        text.push_str(&format!("  {} -> {};\n", quoted(&edge.from), quoted(&edge.to)));
    }
    text + "}\n"
}

/// The graph as a Mermaid flowchart.
pub fn mermaid(graph: &Graph) -> String {
    // Escape special characters, which Mermaid or the embedding page might interpret.
    let escape = |text: &str| -> String {
        let plain = |c: char| c.is_alphanumeric() || " /.,:-_()✗‼?✓·…".contains(c);
        text.chars()
            .map(|c| {
                if plain(c) {
                    c.to_string()
                } else {
                    format!("#{};", u32::from(c))
                }
            })
            .collect()
    };
    let numbers: BTreeMap<&str, usize> = graph
        .nodes
        .iter()
        .enumerate()
        .map(|(number, node)| (node.id.as_str(), number))
        .collect();
    let mut text = "flowchart LR\n".to_owned();
    for (number, node) in graph.nodes.iter().enumerate() {
        let label = label_lines(node)
            .iter()
            .map(|line| escape(line))
            .collect::<Vec<_>>()
            .join("<br>");
        text.push_str(&format!("  n{number}[\"{label}\"]:::{}\n", node.state.name()));
    }
    for edge in &graph.edges {
        if let (Some(from), Some(to)) = (numbers.get(edge.from.as_str()), numbers.get(edge.to.as_str())) {
            text.push_str(&format!("  n{from} --> n{to}\n"));
        }
    }
    for state in [
        ObjectState::Broken,
        ObjectState::Warning,
        ObjectState::Unknown,
        ObjectState::Valid,
        ObjectState::Serving,
        ObjectState::Foreign,
    ] {
        text.push_str(&format!("  classDef {} stroke:{}\n", state.name(), color(state)));
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::snapshots::{check, check_wide, documents};
    use super::*;

    fn graph() -> Graph {
        let node = |id: &str, tier: &str, name: &str, detail: &str, state: &str| json!({"id": id, "tier": tier, "name": name, "detail": detail, "state": state});
        let mut rule = node("rule", "rule", "rule 0", "PathPrefix /\"a\\<b>", "broken");
        rule["why"] = json!("there is no Service shop/cart");
        rule["layer"] = json!("IR");
        rule["code"] = json!("EGX-2103");
        let mut more = node("more", "route", "7 more", "", "serving");
        (more["standsFor"], more["why"]) = (json!(7), json!("7 serving"));
        let edge = |from: &str, to: &str| json!({"from": from, "to": to});
        let graph = json!({
            "apiVersion": "v", "kind": "Graph",
            "nodes": [
                node("class", "class", "eg", "GatewayClass", "serving"),
                node("gateway", "gateway", "infra/edge", "Gateway", "serving"),
                node("http", "listener", "http", "HTTP 80", "serving"),
                node("https", "listener", "https", "HTTPS 443", "serving"),
                node("route", "route", "shop/cart", "HTTPRoute", "broken"),
                more, rule,
                node("policy", "policy", "shop/browsers", "SecurityPolicy", "serving"),
            ],
            "edges": [
                edge("class", "gateway"), edge("gateway", "http"), edge("gateway", "https"), edge("http", "route"),
                edge("https", "route"), edge("http", "more"), edge("route", "rule"), edge("route", "policy"),
            ],
        });
        serde_json::from_value(graph).unwrap()
    }

    #[test]
    fn graph_output_matches_snapshots() {
        check("graph", |style| tree(&graph(), style));
        documents("graph", &graph());
        check_wide("graph-dot", |_| dot(&graph()));
        check_wide("graph-mermaid", |_| mermaid(&graph()));
    }
}
