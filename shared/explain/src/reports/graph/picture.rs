//! Renders the graph as SVG. Nodes show their state by a symbol, a word and a colour, and may be links.

use std::cmp::Reverse;
use std::fmt::{self, Write as _};

use super::layout::{HEADING_HEIGHT, HEIGHT, Layout, POLICY_HEIGHT, PlacedNode, WIDTH};
use super::node::{Edge, Graph, Node};
use crate::reports::escape::is_unprintable;
use crate::reports::status::ObjectState;

/// The picture's CSS; a page that embeds a picture must include it.
pub const STYLE: &str = include_str!("picture.css");

/// How many characters fit on each of the two lines of a box, in most fonts.
const MAX_LINE_CHARS: (usize, usize) = (22, 29);

/// Provides the links of a picture's nodes.
pub trait NodeLinks {
    /// The node's link target, if any.
    fn to(&self, node: &Node) -> Option<String>;
}

/// A picture without links.
impl NodeLinks for () {
    fn to(&self, _: &Node) -> Option<String> {
        None
    }
}

/// A standalone SVG file.
pub fn file(graph: &Graph) -> String {
    let style = format!("<style>{STYLE}</style>");
    let mut text = String::from("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
    text.push_str(&svg(graph, "img", &style, &()));
    text
}

/// An SVG for embedding in a page.
pub fn inline(graph: &Graph, links: &impl NodeLinks) -> String {
    svg(graph, "group", "", links)
}

fn svg(graph: &Graph, role: &str, style: &str, links: &impl NodeLinks) -> String {
    let layout = Layout::new(graph);
    let mut text = String::new();
    // Writing into a String never fails.
    let _ = draw(&mut text, graph, &layout, (role, style), links);
    text
}

fn draw(
    out: &mut String,
    graph: &Graph,
    layout: &Layout<'_>,
    (role, style): (&str, &str),
    links: &impl NodeLinks,
) -> fmt::Result {
    // Strokes extend outside the box as far as inside it.
    let width = layout.width + 2;
    let height = layout.height + 2;
    writeln!(
        out,
        "<svg xmlns=\"http://www.w3.org/2000/svg\" class=\"graph\" viewBox=\"-1 0 {width} {height}\" width=\"{width}\" \
         height=\"{height}\" role=\"{role}\" aria-label=\"Dependency graph\">{style}"
    )?;
    for (tier, x) in &layout.columns {
        writeln!(
            out,
            "<text class=\"faint\" x=\"{x}\" y=\"{}\">{}</text>",
            HEADING_HEIGHT - 10,
            tier.label()
        )?;
    }
    let ends = |edge: &Edge| {
        Some((
            layout.placed.get(edge.from.as_str())?,
            layout.placed.get(edge.to.as_str())?,
        ))
    };
    let mut lines: Vec<(&PlacedNode<'_>, &PlacedNode<'_>)> = graph.edges.iter().filter_map(ends).collect();
    // Edges to broken nodes are drawn on top.
    lines.sort_by_key(|(_, to)| Reverse(to.node.state));
    for (from, to) in lines {
        line(out, from, to)?;
    }
    // In keyboard tab order.
    for placed in graph
        .nodes
        .iter()
        .filter_map(|node| layout.placed.get(node.id.as_str()))
    {
        node(out, placed, links)?;
    }
    writeln!(out, "</svg>")
}

/// Draws an edge. Edges from one node share a vertical lane; those from neighbouring nodes use other lanes.
fn line(out: &mut String, from: &PlacedNode<'_>, to: &PlacedNode<'_>) -> fmt::Result {
    const LANES: usize = 4;
    let x = from.x + WIDTH;
    let y = from.y + HEIGHT / 2;
    let lane = x + 9 + from.y / HEIGHT % LANES * 4;
    let class = if to.node.state == ObjectState::Broken {
        "edge broken"
    } else {
        "edge"
    };
    writeln!(
        out,
        "<path class=\"{class}\" d=\"M{x} {y}H{lane}V{}H{}\"/>",
        to.y + HEIGHT / 2,
        to.x
    )
}

fn node(out: &mut String, placed: &PlacedNode<'_>, links: &impl NodeLinks) -> fmt::Result {
    let PlacedNode { node, policies, x, y } = placed;
    let is_fine = matches!(node.state, ObjectState::Serving | ObjectState::Valid);
    let (class, second) = if (is_fine || node.why.is_empty()) && node.stands_for.is_none() {
        ("faint", &node.detail)
    } else {
        ("faint why", &node.why)
    };
    // The nested SVG clips its content.
    writeln!(
        out,
        "<svg x=\"{x}\" y=\"{y}\" width=\"{}\" height=\"{HEIGHT}\" overflow=\"hidden\">",
        WIDTH + 1
    )?;
    open_node(out, node, links)?;
    writeln!(
        out,
        "<rect class=\"box\" x=\".5\" y=\".5\" width=\"{WIDTH}\" height=\"{}\" rx=\"3\"/><rect class=\"bar\" width=\"3\" \
         height=\"{HEIGHT}\"/><text class=\"sign\" x=\"10\" y=\"17\">{}</text><text x=\"25\" y=\"17\">{}</text><text \
         class=\"{class}\" x=\"10\" y=\"32\">{}</text>",
        HEIGHT - 1,
        node.state.sign(),
        escaped(&truncate(&node.name, MAX_LINE_CHARS.0)),
        escaped(&truncate(second, MAX_LINE_CHARS.1)),
    )?;
    close_node(out, node, links)?;
    for (index, policy) in policies.iter().enumerate() {
        let y = y + HEIGHT + index * POLICY_HEIGHT;
        writeln!(
            out,
            "<svg x=\"{x}\" y=\"{y}\" width=\"{WIDTH}\" height=\"{POLICY_HEIGHT}\" overflow=\"hidden\">"
        )?;
        open_node(out, policy, links)?;
        let name = if policy.stands_for.is_some() {
            &policy.name
        } else {
            &format!("{} {}", policy.detail, policy.name)
        };
        writeln!(
            out,
            "<rect class=\"bar\" x=\"8\" width=\"2\" height=\"{POLICY_HEIGHT}\"/><text class=\"sign\" x=\"15\" y=\"14\">{}</text><text \
             class=\"faint\" x=\"29\" y=\"14\">{}</text>",
            policy.state.sign(),
            escaped(&truncate(name, MAX_LINE_CHARS.1 - 3)),
        )?;
        close_node(out, policy, links)?;
    }
    Ok(())
}

/// Opens a node's element, with a title for screen readers and tooltips.
fn open_node(out: &mut String, node: &Node, links: &impl NodeLinks) -> fmt::Result {
    let more = if node.stands_for.is_some() { " more" } else { "" };
    if let Some(to) = links.to(node) {
        write!(out, "<a href=\"{}\">", escaped(&to))?;
    }
    write!(
        out,
        "<g class=\"{}{more}\"><title>{}</title>",
        node.state.name(),
        escaped(&node.in_words())
    )
}

fn close_node(out: &mut String, node: &Node, links: &impl NodeLinks) -> fmt::Result {
    let link = if links.to(node).is_some() { "</a>" } else { "" };
    writeln!(out, "</g>{link}</svg>")
}

impl Node {
    /// A one-line description: `Route shop/checkout (HTTPRoute): delivery: 1 of 3 proxies rejected it (EGX-4102)`.
    pub fn in_words(&self) -> String {
        let Self {
            tier,
            name,
            detail,
            state,
            layer,
            why,
            code,
            ..
        } = self;
        let detail = if detail.is_empty() {
            String::new()
        } else {
            format!(" ({detail})")
        };
        let why = if why.is_empty() {
            String::new()
        } else {
            format!(": {why}")
        };
        let code = code.as_ref().map(|code| format!(" ({code})")).unwrap_or_default();
        format!("{} {name}{detail}: {}{why}{code}", tier.label(), state.word(*layer))
    }
}

/// Truncates `text` to `fits` characters, with an ellipsis.
fn truncate(text: &str, fits: usize) -> String {
    if text.chars().count() <= fits {
        return text.to_owned();
    }
    text.chars().take(fits.saturating_sub(1)).chain(['…']).collect()
}

/// Escapes untrusted text for XML.
fn escaped(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => safe.push_str("&amp;"),
            '<' => safe.push_str("&lt;"),
            '>' => safe.push_str("&gt;"),
            '"' => safe.push_str("&quot;"),
            '\'' => safe.push_str("&#39;"),
            // XML can't represent these characters.
            '\u{fffe}' | '\u{ffff}' => safe.push('\u{fffd}'),
            c if is_unprintable(c) => safe.push(' '),
            // `##[` is a command to a CI system.
            '#' if safe.ends_with('#') => safe.push_str("&#35;"),
            c => safe.push(c),
        }
    }
    safe
}
