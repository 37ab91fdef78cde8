//! Checks cross-namespace references against ReferenceGrants.

use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::reference_grant::ReferenceGrant;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};

use super::engine::view::TrackedResources;
use super::parent::Parent;

/// The source of a reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReferenceFrom<'a> {
    /// API group.
    pub group: &'a str,
    /// Kind.
    pub kind: &'a str,
    /// Namespace.
    pub namespace: &'a str,
}

impl<'a> From<&'a Parent> for ReferenceFrom<'a> {
    fn from(parent: &'a Parent) -> Self {
        Self {
            group: Gateway::GROUP,
            kind: parent.kind.kind(),
            namespace: &parent.key.namespace,
        }
    }
}

/// The target of a reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReferenceTo<'a> {
    /// API group; empty for the core group.
    pub group: &'a str,
    /// Kind.
    pub kind: &'a str,
    /// Namespace.
    pub namespace: &'a str,
    /// Name.
    pub name: &'a str,
}

/// Whether `from` may refer to `to`: always within a namespace, across namespaces when a ReferenceGrant in the target's
/// namespace says so.
pub fn permitted(view: &TrackedResources<'_>, from: ReferenceFrom<'_>, to: ReferenceTo<'_>) -> bool {
    if from.namespace == to.namespace {
        return true;
    }
    let candidates = view.grants_for(from.namespace, &ObjectKey::new(to.namespace, to.name));
    candidates.into_iter().any(|grant| grants(grant, from, to))
}

/// Whether this ReferenceGrant, which is in the target's namespace, allows the reference.
fn grants(grant: &ReferenceGrant, from: ReferenceFrom<'_>, to: ReferenceTo<'_>) -> bool {
    // A field that this version doesn't know may narrow the grant.
    if grant.metadata.unknown_fields.first().is_some() {
        return false;
    }

    let allows_source = grant
        .spec
        .from
        .iter()
        .any(|entry| entry.namespace == from.namespace && entry.group == from.group && entry.kind == from.kind);
    if !allows_source {
        return false;
    }

    grant.spec.to.iter().any(|entry| {
        // An entry without a name covers every object of its kind.
        let name = entry.name.as_deref().unwrap_or_default();
        entry.group == to.group && entry.kind == to.kind && (name.is_empty() || name == to.name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_json::read_json;

    const GATEWAY: ReferenceFrom<'static> = ReferenceFrom {
        group: "gateway.networking.k8s.io",
        kind: "Gateway",
        namespace: "infra",
    };
    const SECRET: ReferenceTo<'static> = ReferenceTo {
        group: "",
        kind: "Secret",
        namespace: "certs",
        name: "tls",
    };

    fn grant(to_name: Option<&str>) -> ReferenceGrant {
        let mut grant: ReferenceGrant = read_json(
            r#"{"metadata":{"name":"g","namespace":"certs"},"spec":{
                "from":[{"group":"gateway.networking.k8s.io","kind":"Gateway","namespace":"infra"}],
                "to":[{"group":"","kind":"Secret"}]}}"#,
        )
        .unwrap();
        grant.spec.to[0].name = to_name.map(str::to_owned);
        grant
    }

    #[test]
    fn a_grant_without_a_name_covers_every_object_of_the_kind() {
        assert!(grants(&grant(None), GATEWAY, SECRET));
        assert!(grants(&grant(Some("")), GATEWAY, SECRET));
        assert!(!grants(
            &grant(None),
            GATEWAY,
            ReferenceTo {
                kind: "ConfigMap",
                ..SECRET
            }
        ));
    }

    #[test]
    fn a_grant_with_a_name_covers_that_object_alone() {
        assert!(grants(&grant(Some("tls")), GATEWAY, SECRET));
        assert!(!grants(&grant(Some("other")), GATEWAY, SECRET));
    }

    #[test]
    fn a_grant_is_for_one_kind_in_one_namespace() {
        assert!(!grants(
            &grant(None),
            ReferenceFrom {
                kind: "HTTPRoute",
                ..GATEWAY
            },
            SECRET
        ));
        assert!(!grants(
            &grant(None),
            ReferenceFrom {
                namespace: "shop",
                ..GATEWAY
            },
            SECRET
        ));
    }
}
