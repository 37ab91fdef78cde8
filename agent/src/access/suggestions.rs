//! Limits the objects that a response's advice may name to those the caller may list.

use std::collections::BTreeSet;

use gateway_shared::api::kinds::{Capability, ObjectKind};
use gateway_shared::reports::extension_kind::EXTENSION;
use gateway_shared::reports::facts::visibility::VisibleObjects;
use gateway_shared::reports::question::{ExplainKind, ExplainQuery};
use gateway_shared::translate::decision::RouteKind;
use tonic::Status;

use super::Requester;
use super::authorization::RbacPermission;

/// The objects that the responses to `questions` may name.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn nameable(requester: &Requester, questions: &[ExplainQuery]) -> Result<VisibleObjects, Status> {
    if matches!(requester, Requester::Anonymous { .. }) {
        return Ok(VisibleObjects::Everything);
    }
    // Objects of extension server kinds are never suggested, because permission for one such kind doesn't cover the
    // others. The response names the Routes that refer to the object instead.
    let kinds = questions.iter().map(|question| match question.kind {
        EXTENSION => ExplainKind::Route(RouteKind::Grpc),
        kind => kind,
    });
    // The response for a referenced object names the objects that refer to it.
    let is_used = questions
        .iter()
        .any(|question| matches!(question.kind, ExplainKind::Used(_)));
    let users = ExplainKind::every().filter(|kind| is_used && *kind != EXTENSION);
    // Every response names the policies that apply, and the response for a policy names the Routes it applies to.
    let is_policy = questions
        .iter()
        .any(|question| matches!(question.kind, ExplainKind::Raw(_)));
    let policies = ExplainKind::all().filter(|kind| {
        matches!(kind, ExplainKind::Raw(_)) && *kind != EXTENSION || is_policy && kind.route().is_some()
    });
    let asked = kinds
        .chain(users)
        .chain(policies)
        .map(|kind| (kind.group(), kind.plural()));
    let suggested = ObjectKind::with(Capability::Suggested).map(|kind| (kind.names().group, kind.names().plural));
    let resources: BTreeSet<_> = suggested.chain(asked).collect();
    let namespaces: BTreeSet<&str> = questions.iter().map(|question| &*question.key.namespace).collect();
    let mut allowed = BTreeSet::new();
    for resource in resources {
        if requester.may(&RbacPermission::list_of(resource, "")).await? {
            allowed.insert((resource.1, None));
            continue;
        }
        for namespace in namespaces.iter().filter(|namespace| !namespace.is_empty()) {
            if requester.may(&RbacPermission::list_of(resource, namespace)).await? {
                allowed.insert((resource.1, Some((*namespace).to_owned())));
            }
        }
    }
    Ok(VisibleObjects::Only(allowed))
}

#[cfg(test)]
mod tests {
    use gateway_shared::api::kubernetes::metadata::ObjectKey;

    use super::*;

    /// The objects that the report on an HTTPRoute of `shop` may name, for a user with the `allowed` permissions.
    async fn nameable_with(allowed: &'static [&'static str]) -> VisibleObjects {
        let requester = Requester::with_permissions(allowed);
        let question = ExplainQuery {
            kind: ExplainKind::Route(RouteKind::Http),
            key: ObjectKey::new("shop", "checkout"),
            all: false,
        };
        nameable(&requester, &[question]).await.unwrap()
    }

    #[tokio::test]
    async fn suggestions_name_only_objects_caller_can_list() {
        let nothing = nameable_with(&["get httproutes.gateway.networking.k8s.io checkout in namespace shop"]).await;
        assert_eq!(nothing, VisibleObjects::Only(BTreeSet::new()));
        let own = nameable_with(&[
            "list httproutes.gateway.networking.k8s.io in namespace shop",
            "list services in namespace shop",
            "list gateways.gateway.networking.k8s.io in all namespaces",
        ])
        .await;
        assert!(own.allows("httproutes", "shop") && own.allows("services", "shop") && own.allows("gateways", "bank"));
        assert!(
            !own.allows("httproutes", "bank") && !own.allows("services", "bank") && !own.allows("backends", "shop")
        );
    }

    #[tokio::test]
    async fn extension_object_report_names_routes_but_no_extension_objects() {
        let requester = Requester::allowed_if(|permission| permission.verb == "list");
        let question = ExplainQuery {
            kind: EXTENSION,
            key: ObjectKey::new("shop", "Mark.example.com/red"),
            all: false,
        };
        let named = nameable(&requester, &[question]).await.unwrap();
        assert!(named.allows("httproutes", "bank") && named.allows("grpcroutes", "bank"));
        assert!(!named.allows(EXTENSION.plural(), "shop"));
    }
}
