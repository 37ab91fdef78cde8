//! Limits the objects that a response's advice may name to those the caller may list.

use std::collections::BTreeSet;

use gateway_shared::api::kinds::{Capability, ObjectKind};
use gateway_shared::reports::extension_kind::EXTENSION;
use gateway_shared::reports::facts::nameable::Nameable;
use gateway_shared::reports::question::{Kind, Question};
use gateway_shared::translate::decision::RouteKind;
use tonic::Status;

use super::Visitor;
use super::authorization::Right;

/// The objects that the responses to `questions` may name.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn nameable(visitor: &Visitor, questions: &[Question]) -> Result<Nameable, Status> {
    if matches!(visitor, Visitor::Anybody { .. }) {
        return Ok(Nameable::Everything);
    }
    // Objects of extension server kinds are never suggested, because permission for one such kind doesn't cover the
    // others. The response names the Routes that refer to the object instead.
    let kinds = questions.iter().map(|question| match question.kind {
        EXTENSION => Kind::Route(RouteKind::Grpc),
        kind => kind,
    });
    // The response for a referenced object names the objects that refer to it.
    let is_used = questions.iter().any(|question| matches!(question.kind, Kind::Used(_)));
    let users = Kind::every().filter(|kind| is_used && *kind != EXTENSION);
    // Every response names the policies that apply, and the response for a policy names the Routes it applies to.
    let is_policy = questions.iter().any(|question| matches!(question.kind, Kind::Raw(_)));
    let policies = Kind::all()
        .filter(|kind| matches!(kind, Kind::Raw(_)) && *kind != EXTENSION || is_policy && kind.route().is_some());
    let asked = kinds.chain(users).chain(policies).map(|kind| (kind.group(), kind.plural()));
    let suggested = ObjectKind::with(Capability::Suggested).map(|kind| (kind.names().group, kind.names().plural));
    let resources: BTreeSet<_> = suggested.chain(asked).collect();
    let namespaces: BTreeSet<&str> = questions.iter().map(|question| &*question.key.namespace).collect();
    let mut allowed = BTreeSet::new();
    for resource in resources {
        if visitor.may(&Right::list_of(resource, "")).await? {
            allowed.insert((resource.1, None));
            continue;
        }
        for namespace in namespaces.iter().filter(|namespace| !namespace.is_empty()) {
            if visitor.may(&Right::list_of(resource, namespace)).await? {
                allowed.insert((resource.1, Some((*namespace).to_owned())));
            }
        }
    }
    Ok(Nameable::Only(allowed))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gateway_shared::api::kubernetes::metadata::ObjectKey;

    use super::*;
    use crate::access::authorization::{Answer, Rights};
    use crate::access::caller::Caller;

    /// What one who may do what `allowed` says is told of when they ask about an HTTPRoute of `shop`.
    async fn of(allowed: &'static [&'static str]) -> Nameable {
        let review = move |_: Caller, right: Right| -> Answer {
            Box::pin(async move { Ok(allowed.contains(&right.to_string().as_str())) })
        };
        let visitor = Visitor::Known { caller: Caller::default(), rights: Rights::new(Arc::new(review)) };
        let question =
            Question { kind: Kind::Route(RouteKind::Http), key: ObjectKey::new("shop", "checkout"), all: false };
        nameable(&visitor, &[question]).await.unwrap()
    }

    #[tokio::test]
    async fn who_may_read_one_object_is_told_the_names_of_no_other() {
        let nothing = of(&["get httproutes.gateway.networking.k8s.io checkout in namespace shop"]).await;
        assert_eq!(nothing, Nameable::Only(BTreeSet::new()));
        let own = of(&[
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
    async fn with_an_object_of_an_extension_server_routes_are_named_and_no_other_object_of_any_server() {
        let review = |_: Caller, right: Right| -> Answer { Box::pin(async move { Ok(right.verb == "list") }) };
        let visitor = Visitor::Known { caller: Caller::default(), rights: Rights::new(Arc::new(review)) };
        let question = Question { kind: EXTENSION, key: ObjectKey::new("shop", "Mark.example.com/red"), all: false };
        let named = nameable(&visitor, &[question]).await.unwrap();
        assert!(named.allows("httproutes", "bank") && named.allows("grpcroutes", "bank"));
        assert!(!named.allows(EXTENSION.plural(), "shop"));
    }
}
