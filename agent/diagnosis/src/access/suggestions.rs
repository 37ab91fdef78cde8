//! Limits the objects that a response's advice may name to those the caller may list.

use std::collections::BTreeSet;

use gateway_api::kinds::{Capability, ObjectKind};
use gateway_findings::extension_kind::EXTENSION;
use gateway_findings::query::{ExplainKind, ExplainQuery};
use gateway_reports::facts::visibility::VisibleObjects;
use gateway_translate::decision::RouteKind;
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
    let mut namespaces: BTreeSet<&str> = questions.iter().map(|question| &*question.key.namespace).collect();
    namespaces.remove("");

    let mut allowed = BTreeSet::new();
    for (group, plural) in resources_in_responses(questions) {
        if requester.may(&RbacPermission::list_of((group, plural), "")).await? {
            allowed.insert((plural, None));
            continue;
        }
        for &namespace in &namespaces {
            if requester
                .may(&RbacPermission::list_of((group, plural), namespace))
                .await?
            {
                allowed.insert((plural, Some(namespace.to_owned())));
            }
        }
    }
    Ok(VisibleObjects::Only(allowed))
}

/// The resources, as API group and plural, whose objects the responses to `questions` may mention.
fn resources_in_responses(questions: &[ExplainQuery]) -> BTreeSet<(&'static str, &'static str)> {
    let mut kinds = Vec::new();

    // Objects of extension server kinds are never suggested, because permission for one such kind doesn't cover the
    // others. The response names the Routes that refer to the object instead.
    for question in questions {
        match question.kind {
            EXTENSION => kinds.push(ExplainKind::Route(RouteKind::Grpc)),
            kind => kinds.push(kind),
        }
    }

    // The response for a referenced object names the objects that refer to it.
    if questions
        .iter()
        .any(|question| matches!(question.kind, ExplainKind::Used(_)))
    {
        kinds.extend(ExplainKind::every().filter(|kind| *kind != EXTENSION));
    }

    // Every response names the policies that apply, and the response for a policy names the Routes it applies to. That
    // for a Route may name the parents of the caller's other Routes.
    kinds.extend(ExplainKind::all().filter(|kind| matches!(kind, ExplainKind::Raw(_)) && *kind != EXTENSION));
    if questions
        .iter()
        .any(|question| matches!(question.kind, ExplainKind::Raw(_) | ExplainKind::Route(_)))
    {
        kinds.extend(ExplainKind::all().filter(|kind| kind.route().is_some()));
        kinds.extend(ExplainKind::of(ObjectKind::ListenerSet));
    }

    let mut resources: BTreeSet<_> = kinds.into_iter().map(|kind| (kind.group(), kind.plural())).collect();
    for kind in ObjectKind::with(Capability::Suggested) {
        resources.insert((kind.names().group, kind.names().plural));
    }
    resources
}

#[cfg(test)]
mod tests {
    use gateway_api::kubernetes::metadata::ObjectKey;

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
