//! What a node of the graph is made of: an object, or what stands in one.

use std::fmt;

use super::node::Tier;
use crate::api::kubernetes::metadata::ObjectKey;
use crate::explain::question::Kind;
use crate::explain::status::State;
use crate::gatewayapi::engine::assembly::RouteId;
use crate::gatewayapi::parent::Parent;

/// One thing that others stand on, or that stands on others.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum Part {
    /// A class, Gateway, ListenerSet, Route or policy.
    Object(Kind, ObjectKey),
    /// A listener, by its name in what it stands in.
    Listener(Parent, String),
    /// A rule, by its place.
    Rule(RouteId, usize),
    /// What a rule sends to.
    Backend(Backend),
    /// Those of a tier below a part that aren't shown one by one.
    More {
        /// What they are.
        tier: Tier,
        /// What they stand below, if anything.
        below: Option<Box<Self>>,
        /// The state of each, the worst first.
        states: Vec<State>,
    },
}

/// What a reference of a rule names.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Backend {
    /// The kind: mostly Service.
    pub(super) kind: String,
    /// Which one.
    pub(super) key: ObjectKey,
    /// The port, where the reference names one.
    pub(super) port: Option<i64>,
}

impl Part {
    /// A Route.
    pub(super) fn route(id: &RouteId) -> Self {
        Self::Object(Kind::Route(id.kind), id.key.clone())
    }

    /// A Gateway or ListenerSet.
    pub(super) fn parent(parent: &Parent) -> Self {
        use crate::gatewayapi::parent::ParentKind;
        let kind = match parent.kind {
            ParentKind::Gateway => Kind::Gateway,
            ParentKind::ListenerSet => Kind::ListenerSet,
        };
        Self::Object(kind, parent.key.clone())
    }

    /// What it is.
    pub(super) const fn tier(&self) -> Tier {
        match self {
            Self::Object(Kind::GatewayClass, _) => Tier::Class,
            Self::Object(Kind::Gateway, _) => Tier::Gateway,
            Self::Object(Kind::ListenerSet, _) => Tier::ListenerSet,
            Self::Object(Kind::Route(_), _) => Tier::Route,
            Self::Object(Kind::Written(_), _) => Tier::Policy,
            Self::Listener(..) => Tier::Listener,
            Self::Rule(..) => Tier::Rule,
            Self::Backend(_) | Self::Object(Kind::Used(_), _) => Tier::Backend,
            Self::More { tier, .. } => *tier,
        }
    }

    /// For how many it stands, if for more than itself.
    pub(super) const fn stands_for(&self) -> Option<usize> {
        match self {
            Self::More { states, .. } => Some(states.len()),
            _ => None,
        }
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Object(kind, key) => write!(f, "{}/{key}", kind.kind()),
            Self::Listener(parent, name) => write!(f, "{}/{}/listener/{name}", parent.kind.kind(), parent.key),
            Self::Rule(route, rule) => write!(f, "{}/{}/rule/{rule}", route.kind.kind(), route.key),
            Self::Backend(Backend { kind, key, port: Some(port) }) => write!(f, "{kind}/{key}:{port}"),
            Self::Backend(Backend { kind, key, port: None }) => write!(f, "{kind}/{key}"),
            Self::More { tier, below: Some(below), .. } => write!(f, "{below}/more/{}", tier.label()),
            Self::More { tier, below: None, .. } => write!(f, "more/{}", tier.label()),
        }
    }
}
