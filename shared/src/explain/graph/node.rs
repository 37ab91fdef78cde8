//! A graph as data: nodes, each in its state, and which stands below which.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::explain::report::{LayerName, Subject};
use crate::explain::status::State;

/// Objects and parts of them, and which stands on which.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Graph {
    /// The version of this document.
    pub api_version: String,
    /// `Graph`.
    pub kind: String,
    /// By tier, and in each the worst first.
    pub nodes: Vec<Node>,
    /// Which node stands below which.
    pub edges: Vec<Edge>,
    /// What was asked for and is left out, since who asks may not read it: one sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hidden: Vec<String>,
}

/// One object, a part of one, or several that aren't shown one by one.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Node {
    /// What edges call it: `HTTPRoute/shop/checkout/rule/0`.
    pub id: String,
    /// What it is.
    pub tier: Tier,
    /// The object it is or is a part of; none where it stands for several.
    pub object: Option<Subject>,
    /// What people call it beside others of its tier.
    pub name: String,
    /// What else tells it from them: a kind, a port, what a rule matches.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
    /// For how many it stands, where these aren't shown one by one.
    pub stands_for: Option<usize>,
    /// Whether it serves.
    pub state: State,
    /// The layer that is broken, unknown or has a warning.
    pub layer: Option<LayerName>,
    /// Why, in one line.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// The code of the finding behind it.
    pub code: Option<String>,
}

/// One thing that stands below another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Edge {
    /// The upper one.
    pub from: String,
    /// The lower one.
    pub to: String,
}

/// What a node is, from where traffic is let in to where it goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum Tier {
    /// A GatewayClass.
    Class,
    /// A Gateway.
    Gateway,
    /// A ListenerSet.
    ListenerSet,
    /// A listener of one of these.
    Listener,
    /// A Route of any kind.
    Route,
    /// A rule of a Route.
    Rule,
    /// What a rule sends to.
    Backend,
    /// A policy, which stands below what it is attached to.
    Policy,
}

impl Tier {
    /// Every tier, in order.
    pub const ALL: [Self; 8] = [
        Self::Class,
        Self::Gateway,
        Self::ListenerSet,
        Self::Listener,
        Self::Route,
        Self::Rule,
        Self::Backend,
        Self::Policy,
    ];

    /// What people call one of it.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Class => "GatewayClass",
            Self::Gateway => "Gateway",
            Self::ListenerSet => "ListenerSet",
            Self::Listener => "listener",
            Self::Route => "Route",
            Self::Rule => "rule",
            Self::Backend => "backend",
            Self::Policy => "policy",
        }
    }
}

impl Graph {
    /// Its nodes by what edges call them.
    #[must_use]
    pub fn by_id(&self) -> BTreeMap<&str, &Node> {
        self.nodes.iter().map(|node| (node.id.as_str(), node)).collect()
    }
}
