//! What can be queried: the kinds, under every name that kubectl users type, and a query for one object.

use gateway_api::kinds::{Capability, ObjectKind};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawKind;
use gateway_translate::decision::RouteKind;

/// The kinds that can be explained, in the order `status` lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ExplainKind {
    /// GatewayClass.
    GatewayClass,
    /// Gateway.
    Gateway,
    /// ListenerSet.
    ListenerSet,
    /// A route.
    Route(RouteKind),
    /// A policy, or a kind of an extension server.
    Raw(RawKind),
    /// A kind with [`Capability::Referenced`].
    Used(ObjectKind),
}

impl ExplainKind {
    /// Every kind that serves traffic or configures how others do, in order.
    pub fn all() -> impl Iterator<Item = Self> {
        let routes = RouteKind::ALL.into_iter().map(Self::Route);
        let raw_kinds = RawKind::ALL.iter().copied().map(Self::Raw);
        [Self::GatewayClass, Self::Gateway, Self::ListenerSet]
            .into_iter()
            .chain(routes)
            .chain(raw_kinds)
    }

    /// Every kind that can be queried, in order.
    pub fn every() -> impl Iterator<Item = Self> {
        Self::all().chain(ObjectKind::with(Capability::Referenced).map(Self::Used))
    }

    /// Whether lists include this kind by default. Kubernetes' own kinds have thousands of objects, most of them
    /// unrelated.
    pub fn is_listed(self) -> bool {
        !matches!(self, Self::Used(_)) || self.group().starts_with("gateway.")
    }

    /// The kind used to query objects of `kind`.
    pub fn of(kind: ObjectKind) -> Option<Self> {
        Self::every().find(|candidate| candidate.row() == kind)
    }

    /// Its row in the table of kinds.
    pub const fn row(self) -> ObjectKind {
        match self {
            Self::GatewayClass => ObjectKind::GatewayClass,
            Self::Gateway => ObjectKind::Gateway,
            Self::ListenerSet => ObjectKind::ListenerSet,
            Self::Route(kind) => kind.object_kind(),
            Self::Raw(kind) => kind.row(),
            Self::Used(kind) => kind,
        }
    }

    /// The kind as manifests write it.
    pub const fn kind(self) -> &'static str {
        self.row().names().kind
    }

    /// Its API group.
    pub const fn group(self) -> &'static str {
        self.row().names().group
    }

    /// Its API resource name: the lower-case plural.
    pub const fn plural(self) -> &'static str {
        self.row().names().plural
    }

    /// Whether its objects live in a namespace.
    pub const fn is_namespaced(self) -> bool {
        self.row().names().namespaced
    }

    /// Which kind of Route it is, if it is one.
    pub const fn route(self) -> Option<RouteKind> {
        match self {
            Self::Route(kind) => Some(kind),
            Self::GatewayClass | Self::Gateway | Self::ListenerSet | Self::Raw(_) | Self::Used(_) => None,
        }
    }

    /// The key of its object `name`; the namespace is ignored for cluster-scoped kinds.
    pub fn key(self, namespace: &str, name: &str) -> ObjectKey {
        ObjectKey::new(if self.is_namespaced() { namespace } else { "" }, name)
    }

    /// The kind that `word` means: a kind, plural or short name in any case, with or without `.version` and `.group`.
    pub fn parse(word: &str) -> Option<Self> {
        let word = word.to_ascii_lowercase();
        let (name, suffix) = match word.split_once('.') {
            Some((name, suffix)) => (name, Some(suffix)),
            None => (word.as_str(), None),
        };
        let kind = Self::every().find(|kind| kind.has_name(name))?;
        match suffix {
            Some(suffix) if !kind.is_in_group(suffix) => None,
            _ => Some(kind),
        }
    }

    /// Whether the lower-case `name` is its kind, its plural or its short name.
    fn has_name(self, name: &str) -> bool {
        let names = self.row().names();
        name == names.plural || Some(name) == names.short || names.kind.eq_ignore_ascii_case(name)
    }

    /// Whether `suffix`, which is `group` or `version.group`, names its API group.
    fn is_in_group(self, suffix: &str) -> bool {
        suffix == self.group()
            || suffix
                .split_once('.')
                .is_some_and(|(_version, group)| group == self.group())
    }
}

/// A request to explain one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExplainQuery {
    /// What kind of object.
    pub kind: ExplainKind,
    /// Its namespace and name.
    pub key: ObjectKey,
    /// Whether to continue past the first broken layer.
    pub all: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_can_be_explained_except_namespaces_and_endpoint_slices() {
        let without: Vec<_> = ObjectKind::ALL
            .iter()
            .copied()
            .filter(|kind| ExplainKind::of(*kind).is_none())
            .collect();
        assert_eq!(without, [ObjectKind::Namespace, ObjectKind::EndpointSlice]);
    }

    #[test]
    fn kind_parses_from_kind_plural_short_name_and_group() {
        for word in [
            "HTTPRoute",
            "httproutes",
            "httproutes.gateway.networking.k8s.io",
            "httproute.v1.gateway.networking.k8s.io",
        ] {
            assert_eq!(
                ExplainKind::parse(word),
                Some(ExplainKind::Route(RouteKind::Http)),
                "{word}"
            );
        }
        assert_eq!(
            ExplainKind::parse("tcproutes.v1.gateway.networking.k8s.io"),
            Some(ExplainKind::Route(RouteKind::Tcp))
        );
        assert_eq!(ExplainKind::parse("gtw"), Some(ExplainKind::Gateway));
        assert_eq!(ExplainKind::parse("gc"), Some(ExplainKind::GatewayClass));
        assert_eq!(ExplainKind::parse("gateways.networking.istio.io"), None);
        let policy = Some(ExplainKind::Raw(RawKind::SecurityPolicy));
        assert_eq!(ExplainKind::parse("SecurityPolicies.gateway.envoyproxy.io"), policy);
        assert_eq!(ExplainKind::parse("sp"), policy);
        assert_eq!(ExplainKind::parse("svc"), Some(ExplainKind::Used(ObjectKind::Service)));
        assert_eq!(ExplainKind::parse("pod"), None);
    }
}
