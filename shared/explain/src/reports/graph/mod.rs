//! The graph of GatewayClasses, Gateways, ListenerSets, listeners, Routes, rules, backends and their policies, each
//! with the state that `status` and `explain` report for it.

mod judge;
mod layout;
mod links;
mod node;
mod part;
pub mod picture;
mod selection;
mod surplus;
#[cfg(test)]
mod tests;

use self::judge::StateResolver;
use self::links::Links;
pub use self::node::{Edge, Graph, Node, Tier};
use self::part::Part;
pub use self::selection::{Readable, Selection};
use super::facts::Facts;
use super::report::API_VERSION;
use super::status::Row;

/// The graph of `selection`. Each tier shows at most `limit` nodes, the worst ones; the rest are collapsed into a
/// count.
pub fn graph(facts: &Facts<'_>, selection: &Selection, limit: usize) -> Graph {
    let judge = StateResolver::new(facts, selection.readable());
    let objects = surplus::counted(selection.links().clone(), limit, &judge);
    let whole = surplus::counted(with_rules(&judge, selection, objects), limit, &judge);
    drawn(&whole, &judge)
}

/// Adds the rules of the Routes in `links`, their backends, and the policies on those backends.
fn with_rules(judge: &StateResolver<'_>, selection: &Selection, mut links: Links) -> Links {
    let routes: Vec<Part> = links.parts().filter(|part| part.tier() == Tier::Route).cloned().collect();
    for route in routes {
        for (rule, backends) in judge.rules(&route) {
            links.add(&route, &rule);
            for backend in backends {
                links.add(&rule, &backend);
                selection.policies_on(&backend).for_each(|policy| links.add(&backend, policy));
            }
        }
    }
    links
}

fn drawn(links: &Links, judge: &StateResolver<'_>) -> Graph {
    let mut nodes: Vec<Node> = links.parts().map(|part| node(part, judge)).collect();
    let edges = links.pairs().map(|(from, to)| Edge { from: from.to_string(), to: to.to_string() }).collect();
    nodes.sort_by(|a, b| {
        (a.tier, a.stands_for, a.state, &a.name, &a.id).cmp(&(b.tier, b.stands_for, b.state, &b.name, &b.id))
    });
    Graph {
        api_version: API_VERSION.to_owned(),
        kind: "Graph".to_owned(),
        nodes,
        edges,
        hidden: Vec::new(),
        source: None,
    }
}

fn node(part: &Part, judge: &StateResolver<'_>) -> Node {
    let Row { object, parent: _, state, layer, why, code } = judge.row(part);
    let (name, detail) = judge.called(part);
    let stands_for = part.stands_for();
    let object = (stands_for.is_none() && !object.name.is_empty()).then_some(object);
    Node { id: part.to_string(), tier: part.tier(), object, name, detail, stands_for, state, layer, why, code }
}
