//! Which names a user may see: those of the objects that they may read, in every response.
//!
//! [`Requester::may_read`] decides for an object in a field of a finished response. Sentences are written by code that
//! can't wait for an access review, so [`nameable`] makes the reviews first. What it hasn't reviewed isn't named.

use std::collections::BTreeSet;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::query::ExplainKind;
use gateway_reports::facts::visibility::VisibleObjects;
use gateway_resources::Resources;
use tonic::Status;

use super::Requester;
use super::authorization::RbacPermission;

/// Every kind is reviewed in the namespaces of a query, if it has at most this many.
const MAX_NAMESPACES: usize = 8;

/// In how many other namespaces the Routes that share a hostname with a queried one are reviewed.
const MAX_NEIGHBORS: usize = 32;

const CONCURRENT_REVIEWS: usize = 8;

/// The objects of a kind in a namespace or, if that is empty, in all.
type KindInNamespace = (ObjectKind, String);

/// What a response about `objects` may name. `resources` have those that exist, and the objects around them.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn nameable(
    requester: &Requester,
    resources: &Resources,
    objects: &[(ExplainKind, ObjectKey)],
) -> Result<VisibleObjects, Status> {
    if matches!(requester, Requester::Anonymous { .. }) {
        return Ok(VisibleObjects::Everything);
    }
    let everywhere = listable(requester, kinds().map(|kind| (kind, String::new())).collect()).await?;

    let mut places = own_places(objects);
    places.extend(places_around_routes(resources, objects));
    places.retain(|(kind, namespace)| {
        kind.names().namespaced && !namespace.is_empty() && !everywhere.contains(&(*kind, String::new()))
    });

    let mut allowed = BTreeSet::new();
    for (kind, namespace) in listable(requester, places).await? {
        allowed.insert((kind.names().plural, Some(namespace)));
    }
    allowed.extend(everywhere.iter().map(|(kind, _)| (kind.names().plural, None)));
    Ok(VisibleObjects::Only(allowed))
}

/// Every kind but those of extension servers, since permission for one of these doesn't cover the others.
fn kinds() -> impl Iterator<Item = ObjectKind> {
    ObjectKind::ALL
        .iter()
        .copied()
        .filter(|kind| *kind != ObjectKind::Extension)
}

/// Those `places` whose objects `requester` may list.
async fn listable(
    requester: &Requester,
    places: BTreeSet<KindInNamespace>,
) -> Result<BTreeSet<KindInNamespace>, Status> {
    let reviews = stream::iter(places).map(|(kind, namespace)| async move {
        let list = RbacPermission::on_object("list", kind, &namespace, "");
        Ok::<_, Status>(requester.may(&list).await?.then_some((kind, namespace)))
    });
    let allowed: Vec<_> = reviews.buffer_unordered(CONCURRENT_REVIEWS).try_collect().await?;
    Ok(allowed.into_iter().flatten().collect())
}

/// What is reviewed in the namespaces of `objects`: every kind or, for many namespaces, their own kinds and HTTPRoutes.
fn own_places(objects: &[(ExplainKind, ObjectKey)]) -> BTreeSet<KindInNamespace> {
    let queried: BTreeSet<(ObjectKind, &str)> = objects
        .iter()
        .map(|(kind, key)| (kind.row(), &*key.namespace))
        .collect();
    let namespaces: BTreeSet<&str> = queried.iter().map(|(_, namespace)| *namespace).collect();
    let mut places = BTreeSet::new();
    for &namespace in &namespaces {
        for kind in kinds() {
            if namespaces.len() <= MAX_NAMESPACES
                || kind == ObjectKind::HttpRoute
                || queried.contains(&(kind, namespace))
            {
                places.insert((kind, namespace.to_owned()));
            }
        }
    }
    places
}

/// Where the Routes among `objects` have their Gateways and EnvoyProxies, and other Routes with the same hostname.
fn places_around_routes(resources: &Resources, objects: &[(ExplainKind, ObjectKey)]) -> BTreeSet<KindInNamespace> {
    let mut places = BTreeSet::new();
    let mut hostnames = BTreeSet::new();
    for (kind, key) in objects {
        let object = resources.get(kind.kind(), key);
        let (parents, own_hostnames) = match &object {
            Some(AnyObject::HttpRoute(route)) => (&route.spec.parent_refs, &route.spec.hostnames),
            Some(AnyObject::GrpcRoute(route)) => (&route.spec.parent_refs, &route.spec.hostnames),
            _ => continue,
        };
        hostnames.extend(own_hostnames.iter().cloned());
        for namespace in parents.iter().filter_map(|parent| parent.namespace.as_ref()) {
            places.extend([ObjectKind::Gateway, ObjectKind::EnvoyProxy].map(|kind| (kind, namespace.clone())));
        }
    }

    let http = resources
        .http_routes()
        .iter()
        .map(|route| (ObjectKind::HttpRoute, &route.metadata, &route.spec.hostnames));
    let grpc = resources
        .grpc_routes()
        .iter()
        .map(|route| (ObjectKind::GrpcRoute, &route.metadata, &route.spec.hostnames));
    let mut neighbors = BTreeSet::new();
    for (kind, metadata, others) in http.chain(grpc) {
        if others.iter().any(|hostname| hostnames.contains(hostname)) {
            neighbors.insert((kind, metadata.namespace.clone().unwrap_or_default()));
        }
    }
    places.extend(neighbors.into_iter().take(MAX_NEIGHBORS));
    places
}

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_findings::extension_kind::EXTENSION;
    use gateway_findings::query::ExplainQuery;
    use gateway_pipeline as pipeline;
    use gateway_reports::facts::ExplainContext;
    use gateway_reports::facts::sources::Sources;
    use gateway_resources::decode;
    use gateway_translate::decision::RouteKind;

    use super::*;

    /// The objects that the report on an HTTPRoute of `shop` may name, for a user with the `allowed` permissions.
    async fn nameable_with(allowed: &'static [&'static str]) -> VisibleObjects {
        let requester = Requester::with_permissions(allowed);
        let question = (ExplainKind::Route(RouteKind::Http), ObjectKey::new("shop", "checkout"));
        nameable(&requester, &Resources::default(), &[question]).await.unwrap()
    }

    /// The Route `team/copy`, which is the last object, has the match of `bank/vault`.
    const MANIFESTS: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: vault, namespace: bank}
spec: {parentRefs: [{name: edge, namespace: infra}], hostnames: [example.com], rules: [{}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: copy, namespace: team}
spec: {parentRefs: [{name: edge, namespace: infra}], hostnames: [example.com], rules: [{}]}
";

    #[tokio::test]
    async fn explain_and_diff_name_a_route_of_another_namespace_only_if_the_user_may_read_it() {
        let decoded = decode::manifests("f", MANIFESTS).objects;
        let objects: Vec<AnyObject> = decoded.into_iter().map(|decoded| decoded.object).collect();
        let (stored, applied) = objects.split_at(3);
        let before: Resources = stored.iter().cloned().collect();
        let after: Resources = objects.iter().cloned().collect();
        let outcome = pipeline::run(&after, &Config::default(), &mut pipeline::Cache::default());
        let question = ExplainQuery {
            kind: ExplainKind::Route(RouteKind::Http),
            key: ObjectKey::new("team", "copy"),
            all: true,
        };

        for (namespaces, is_named) in [(["team", "infra"], false), (["team", "bank"], true)] {
            let requester =
                Requester::allowed_if(move |permission| namespaces.contains(&permission.namespace.as_str()));
            let visible = nameable(&requester, &after, &[(question.kind, question.key.clone())])
                .await
                .unwrap();
            assert_eq!(visible.allows("envoyproxies", "infra"), namespaces.contains(&"infra"));

            let preview = gateway_preview::preview(&before, applied, &Config::default(), &visible);
            let redacted = crate::access::previewing::redact(preview, &requester).await.unwrap();
            let sources = Sources::default();
            let context = ExplainContext::new(&outcome, &sources, None).with_visibility(visible);
            let report = gateway_reports::explain(&question, &context);
            for json in [
                serde_json::to_string(&redacted).unwrap(),
                serde_json::to_string(&report).unwrap(),
            ] {
                assert!(json.contains("has the same match"), "{json}");
                assert_eq!(json.contains("vault"), is_named, "{json}");
            }
        }
    }

    #[tokio::test]
    async fn administrator_gets_the_names_of_every_kind() {
        let gateway = (ExplainKind::Gateway, ObjectKey::new("infra", "edge"));
        let visible = nameable(&Requester::allowed_if(|_| true), &Resources::default(), &[gateway])
            .await
            .unwrap();
        for plural in ["envoyproxies", "gatewayclasses", "referencegrants", "tcproutes"] {
            assert!(visible.allows(plural, "other"), "{plural}");
        }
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
        let question = (EXTENSION, ObjectKey::new("shop", "Mark.example.com/red"));
        let named = nameable(&requester, &Resources::default(), &[question]).await.unwrap();
        assert!(named.allows("httproutes", "bank") && named.allows("grpcroutes", "bank"));
        assert!(!named.allows(EXTENSION.plural(), "shop"));
    }
}
