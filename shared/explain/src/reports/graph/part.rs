//! What a graph node represents: an object, or a part of one.

use std::fmt;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::parent::Parent;

use super::node::Tier;
use crate::reports::question::Kind;
use crate::reports::status::State;

/// What a graph node represents.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum Part {
    /// A class, Gateway, ListenerSet, Route or policy.
    Object(Kind, ObjectKey),
    /// A listener, by its parent and name.
    Listener(Parent, String),
    /// A rule, by its index.
    Rule(RouteId, usize),
    /// A backend of a rule.
    Backend(Backend),
    /// The collapsed children of a part in one tier.
    More {
        /// Their tier.
        tier: Tier,
        /// Their parent, if any.
        below: Option<Box<Self>>,
        /// The state of each, the worst first.
        states: Vec<State>,
    },
}

/// The target of a rule's backend reference.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Backend {
    /// The kind: mostly Service.
    pub(super) kind: String,
    /// Its namespace and name.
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
        use gateway_translate::parent::ParentKind;
        let kind = match parent.kind {
            ParentKind::Gateway => Kind::Gateway,
            ParentKind::ListenerSet => Kind::ListenerSet,
        };
        Self::Object(kind, parent.key.clone())
    }

    /// Its tier.
    pub(super) const fn tier(&self) -> Tier {
        match self {
            Self::Object(Kind::GatewayClass, _) => Tier::Class,
            Self::Object(Kind::Gateway, _) => Tier::Gateway,
            Self::Object(Kind::ListenerSet, _) => Tier::ListenerSet,
            Self::Object(Kind::Route(_), _) => Tier::Route,
            Self::Object(Kind::Raw(_), _) => Tier::Policy,
            Self::Listener(..) => Tier::Listener,
            Self::Rule(..) => Tier::Rule,
            Self::Backend(_) | Self::Object(Kind::Used(_), _) => Tier::Backend,
            Self::More { tier, .. } => *tier,
        }
    }

    /// How many parts it represents, if it is a collapsed group.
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
