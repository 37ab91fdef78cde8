//! The object graph: a picture in wide windows, a nested list in narrow ones.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Query;
use axum::response::Html;
use gateway_graph::picture::{NodeLinks, inline};
use gateway_graph::{Graph, Node, Tier};
use gateway_proto::v1::GraphRequest;
use gateway_proto::v1::agent_server::Agent as _;
use maud::{Markup, PreEscaped, html};
use serde::Deserialize;

use super::api_client::{ErrorPage, PageClient, read};
use super::layout::{Tab, code, hidden_note, layout, no_objects, object_url, state};

/// How many nodes of each tier are shown individually.
pub(super) const NODES_PER_TIER: u32 = 30;

/// What the picture is of.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct GraphQuery {
    namespace: String,
}

pub(super) async fn page(client: PageClient, Query(wanted): Query<GraphQuery>) -> Result<Html<String>, ErrorPage> {
    let namespace = Some(wanted.namespace.trim().to_owned()).filter(|namespace| !namespace.is_empty());
    let question = GraphRequest {
        targets: Vec::new(),
        namespace,
        limit: NODES_PER_TIER,
        selector: String::new(),
    };
    let answer = client.service.graph(client.request(question)).await?.into_inner();
    let graph: Graph = read(&answer.graph)?;
    let has_summary_nodes = graph.nodes.iter().any(|node| node.stands_for.is_some());
    let content = html! {
        h1 { "Dependency graph" }
        form.filter role="search" {
            label { span { "Namespace" } input type="search" name="namespace" value=(wanted.namespace) placeholder="all namespaces"; }
            button { "Show" }
        }
        (hidden_note(&graph.hidden))
        @if has_summary_nodes { p.faint { "Showing up to " (NODES_PER_TIER) " objects of each kind, most severe first. The rest are counted. Open an object to see its own graph." } }
        @if graph.nodes.is_empty() { p.nothing { (no_objects(&graph.hidden)) } } @else { (figure(&graph)) }
    };
    Ok(layout("Graph", Tab::Picture, &content))
}

/// Links nodes to the pages of their objects.
struct ObjectPageLinks;

impl NodeLinks for ObjectPageLinks {
    fn to(&self, node: &Node) -> Option<String> {
        node.object.as_ref().and_then(object_url)
    }
}

/// The graph for both wide and narrow windows; only one of the two is displayed.
pub(super) fn figure(graph: &Graph) -> Markup {
    html! {
        div.picture { (PreEscaped(inline(graph, &ObjectPageLinks))) }
        div.outline { (outline(graph)) }
    }
}

/// The graph as nested lists. A node with several parents appears under the first.
fn outline(graph: &Graph) -> Markup {
    let nodes = graph.by_id();
    let mut children: BTreeMap<&str, Vec<&Node>> = BTreeMap::new();
    for edge in &graph.edges {
        children
            .entry(&edge.from)
            .or_default()
            .extend(nodes.get(edge.to.as_str()));
    }
    let with_parent: BTreeSet<&str> = graph.edges.iter().map(|edge| edge.to.as_str()).collect();
    let roots: Vec<&Node> = graph
        .nodes
        .iter()
        .filter(|node| !with_parent.contains(node.id.as_str()))
        .collect();
    list(&roots, &children, &mut BTreeSet::new())
}

/// The `nodes` that aren't `seen` yet, each with the list of its children.
fn list<'g>(nodes: &[&'g Node], children: &BTreeMap<&str, Vec<&'g Node>>, seen: &mut BTreeSet<&'g str>) -> Markup {
    let mut fresh = Vec::new();
    for &node in nodes {
        if seen.insert(&node.id) {
            fresh.push(node);
        }
    }
    html! {
        @if !fresh.is_empty() {
            ul { @for node in fresh { li {
                (state(node.state, node.layer)) " "
                @if let Some(to) = ObjectPageLinks.to(node) { a href=(to) { (node.name) } } @else { (node.name) }
                " " span.kind { @if node.tier == Tier::Listener { "listener " } (node.detail) }
                @if !node.why.is_empty() { " " span.faint { (node.why) } }
                @if let Some(found) = &node.code { " " (code(found)) }
                @if let Some(below) = children.get(node.id.as_str()) { (list(below, children, seen)) }
            } } }
        }
    }
}
