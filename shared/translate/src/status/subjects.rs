//! The kinds of objects that get a status from us, and which part of each status we own.

use std::fmt;

use gateway_api::kinds::{KindNames, ObjectKind};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawId, RawKind};
use gateway_api::status::merge::StatusOwnership;

use crate::decision::RouteKind;

/// A kind of object that gets a status from us, in the order in which they are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum StatusSubjectKind {
    /// A GatewayClass.
    GatewayClass,
    /// An EnvoyProxy.
    EnvoyProxy,
    /// A Gateway.
    Gateway,
    /// A ListenerSet.
    ListenerSet,
    /// A route.
    Route(RouteKind),
    /// A Backend.
    Backend,
    /// A policy or other object that is kept as written.
    Raw(RawKind),
}

/// One object that gets a status from us.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct StatusSubject {
    /// Its kind.
    pub kind: StatusSubjectKind,
    /// Its namespace and name.
    pub key: ObjectKey,
}

impl StatusSubjectKind {
    /// All kinds with a name of their own.
    pub fn all() -> impl Iterator<Item = Self> {
        let routes = RouteKind::ALL.into_iter().map(Self::Route);
        let raw_kinds = RawKind::ALL.iter().copied().map(Self::Raw);
        [Self::GatewayClass, Self::EnvoyProxy, Self::Gateway, Self::ListenerSet]
            .into_iter()
            .chain(routes)
            .chain([Self::Backend])
            .chain(raw_kinds)
    }

    /// Its row in the table of kinds.
    pub const fn object_kind(self) -> ObjectKind {
        match self {
            Self::GatewayClass => ObjectKind::GatewayClass,
            Self::EnvoyProxy => ObjectKind::EnvoyProxy,
            Self::Gateway => ObjectKind::Gateway,
            Self::ListenerSet => ObjectKind::ListenerSet,
            Self::Route(kind) => kind.object_kind(),
            Self::Backend => ObjectKind::Backend,
            Self::Raw(kind) => kind.row(),
        }
    }

    /// Its API names.
    pub const fn names(self) -> KindNames {
        self.object_kind().names()
    }

    /// Which part of a status is ours.
    pub const fn ownership(self) -> StatusOwnership {
        match self {
            Self::GatewayClass => StatusOwnership::Conditions,
            Self::EnvoyProxy | Self::Gateway | Self::ListenerSet | Self::Backend => StatusOwnership::All,
            Self::Route(_) => StatusOwnership::Parents,
            Self::Raw(_) => StatusOwnership::Ancestors,
        }
    }

    /// The kind with this name.
    pub fn named(kind: &str) -> Option<Self> {
        let extension = Self::Raw(RawKind::Extension);
        Self::all()
            .chain([extension])
            .find(|candidate| candidate.names().kind == kind)
    }
}

impl StatusSubject {
    /// An object of `kind`.
    pub const fn new(kind: StatusSubjectKind, key: ObjectKey) -> Self {
        Self { kind, key }
    }
}

impl fmt::Display for StatusSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            StatusSubjectKind::Raw(kind) => RawId {
                kind,
                key: self.key.clone(),
            }
            .fmt(f),
            kind => write!(f, "{} {}", kind.names().kind, self.key),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_subject_kinds_equal_the_kinds_that_have_a_status() {
        let mut subjects: Vec<ObjectKind> = StatusSubjectKind::all().map(StatusSubjectKind::object_kind).collect();
        subjects.sort();
        assert_eq!(
            subjects,
            ObjectKind::ALL
                .iter()
                .copied()
                .filter(|kind| kind.names().status)
                .collect::<Vec<_>>()
        );
    }
}
