//! An object that defines listeners and that routes name as their parent: a Gateway or a ListenerSet.

use std::fmt;

use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::gateway::listener_set::ListenerSet;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::raw_object::TargetKind;

/// The most listeners that one Gateway or ListenerSet can have (the CRDs' limit).
pub(crate) const MAX_LISTENERS: usize = 64;

/// The kinds with listeners.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ParentKind {
    /// Gateway.
    Gateway,
    /// ListenerSet.
    ListenerSet,
}

impl ParentKind {
    /// The `kind` string used in manifests.
    pub const fn kind(self) -> &'static str {
        match self {
            Self::Gateway => Gateway::KIND,
            Self::ListenerSet => ListenerSet::KIND,
        }
    }

    /// This kind as a policy target kind.
    pub const fn target(self) -> TargetKind {
        match self {
            Self::Gateway => TargetKind::Gateway,
            Self::ListenerSet => TargetKind::ListenerSet,
        }
    }
}

/// One object with listeners.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Parent {
    /// Its kind.
    pub kind: ParentKind,
    /// Its namespace and name.
    pub key: ObjectKey,
}

impl Parent {
    /// A Gateway.
    pub const fn gateway(key: ObjectKey) -> Self {
        Self {
            kind: ParentKind::Gateway,
            key,
        }
    }

    /// A ListenerSet.
    pub const fn listener_set(key: ObjectKey) -> Self {
        Self {
            kind: ParentKind::ListenerSet,
            key,
        }
    }

    /// The parent named by a parentRef of an object in `namespace`; `None` if it is neither a Gateway nor a
    /// ListenerSet.
    pub fn from_reference(reference: &ParentReference, namespace: &str) -> Option<Self> {
        if reference.group() != Gateway::GROUP {
            return None;
        }
        let kinds = [ParentKind::Gateway, ParentKind::ListenerSet];
        let kind = kinds.into_iter().find(|kind| kind.kind() == reference.kind())?;
        let key = ObjectKey::new(reference.namespace.as_deref().unwrap_or(namespace), &reference.name);
        Some(Self { kind, key })
    }

    /// The object, or one of its listeners, as an ancestorRef in policy status.
    pub fn ancestor(&self, section: Option<&str>) -> ParentReference {
        crate::policies::attachment::decision::ancestor(self.kind.kind(), &self.key, section)
    }
}

impl fmt::Display for Parent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind.kind(), self.key)
    }
}

/// The names of listeners, for a message. It has at most [`MAX_LISTENERS`], since thousands of listeners may each get it.
pub(crate) fn listener_list(names: &[&str]) -> String {
    match names.split_at_checked(MAX_LISTENERS) {
        Some((first, [_, ..])) => format!("{} and others", first.join(", ")),
        _ => names.join(", "),
    }
}
