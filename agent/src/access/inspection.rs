//! Filters traffic and xDS resources by RBAC: a visitor sees the objects they may list, and those they requested by
//! name and may get.

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::inspect::resources::ResourceList;
use gateway_shared::inspect::traffic::{Sample, Series};
use gateway_shared::reports::question::Kind;
use gateway_shared::reports::report::Subject;
use gateway_shared::translate::decision::RouteKind;
use tonic::Status;

use super::Visitor;
use super::authorization::Right;

/// Whether `visitor` may see `object`. `named` is the object they requested by name.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn sees(visitor: &Visitor, object: &Subject, named: Option<&Subject>) -> Result<bool, Status> {
    if matches!(visitor, Visitor::Anybody { .. }) {
        return Ok(true);
    }
    let Some(kind) = ObjectKind::named(&object.kind) else { return Ok(false) };
    let is_named = named.is_some_and(|named| named.kind == object.kind && named.key() == object.key());
    visitor.may_see(&Right::to("get", kind, &object.namespace, &object.name), is_named).await
}

/// Removes from `sample` the traffic of objects that `visitor` may not see. `named` is the object they requested by
/// name.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn covered(mut sample: Sample, named: Option<&Subject>, visitor: &Visitor) -> Result<Sample, Status> {
    if matches!(visitor, Visitor::Anybody { .. }) {
        return Ok(sample);
    }
    for proxy in &mut sample.proxies {
        let mut seen = Vec::with_capacity(proxy.series.len());
        for series in std::mem::take(&mut proxy.series) {
            let Series { place, route, counts: _ } = &series;
            // Seeing the Route is enough, since it names its backends.
            if sees(visitor, route.as_ref().unwrap_or(&place.object), named).await? {
                seen.push(series);
            }
        }
        proxy.series = seen;
    }
    if named.is_none_or(|named| named.kind == Kind::Gateway.kind()) {
        sample.hidden.extend(hidden(visitor).await?);
    }
    Ok(sample)
}

/// Removes from `list` the resources generated for objects that `visitor` may not see. Field diffs require permission
/// to read all Secrets, because some fields hold credentials.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn resources(mut list: ResourceList, visitor: &Visitor) -> Result<ResourceList, Status> {
    let sees_fields = visitor.may(&Right::every_secret()).await?;
    if !sees_fields {
        list.items.iter_mut().for_each(|item| item.differences.clear());
    }
    if matches!(visitor, Visitor::Anybody { .. }) {
        return Ok(list);
    }
    let mut seen = Vec::with_capacity(list.items.len());
    for mut item in std::mem::take(&mut list.items) {
        if let Some(object) = &item.object
            && !sees(visitor, object, None).await?
        {
            continue;
        }
        let mut parts = Vec::with_capacity(item.parts.len());
        for part in std::mem::take(&mut item.parts) {
            let is_seen = match &part.object {
                Some(object) => sees(visitor, object, None).await?,
                None => true,
            };
            if is_seen {
                parts.push(part);
            }
        }
        item.parts = parts;
        seen.push(item);
    }
    list.items = seen;
    list.hidden.extend(hidden(visitor).await?);
    Ok(list)
}

/// Describes what an unfiltered response omits for `visitor`. It depends only on their permissions, so it doesn't
/// reveal what exists.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn hidden(visitor: &Visitor) -> Result<Option<String>, Status> {
    for kind in [Kind::Gateway, Kind::Route(RouteKind::Http)] {
        if !visitor.may(&Right::list(kind, "")).await? {
            return Ok(Some("Gateways and Routes in namespaces where you are not allowed to list them".to_owned()));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gateway_shared::inspect::traffic::{Counted, Counts, Place};

    use super::*;
    use crate::access::authorization::{Answer, Rights};
    use crate::access::caller::Caller;

    fn subject(kind: &str, namespace: &str, name: &str) -> Subject {
        let (kind, namespace, name) = (kind.to_owned(), namespace.to_owned(), name.to_owned());
        Subject { kind, namespace, name, generation: None, origin: None }
    }

    /// What one who may do what `allowed` says, and asks for `named`, sees of the traffic of two namespaces.
    async fn seen(allowed: &'static [&'static str], named: Option<&Subject>) -> Vec<String> {
        let review = move |_: Caller, right: Right| -> Answer {
            Box::pin(async move { Ok(allowed.contains(&right.to_string().as_str())) })
        };
        let visitor = Visitor::Known { caller: Caller::default(), rights: Rights::new(Arc::new(review)) };
        let series = |object: Subject, route: Option<Subject>| Series {
            place: Place { object, port: None },
            route,
            counts: Counts::default(),
        };
        let (cart, vault) = (subject("HTTPRoute", "shop", "cart"), subject("HTTPRoute", "bank", "vault"));
        let all = vec![
            series(subject("Gateway", "infra", "edge"), None),
            series(subject("Service", "bank", "cart"), Some(cart.clone())),
            series(subject("Service", "bank", "vault"), Some(vault.clone())),
            series(cart, None),
            series(vault, None),
        ];
        let proxies = vec![Counted { series: all, ..Counted::default() }];
        let sample = covered(Sample { proxies, hidden: Vec::new() }, named, &visitor).await.unwrap();
        let shown = sample.proxies.iter().flat_map(|proxy| &proxy.series).map(|it| it.place.to_string());
        shown.chain(sample.hidden.iter().map(|_| "hidden".to_owned())).collect()
    }

    #[tokio::test]
    async fn traffic_of_a_route_is_seen_with_its_backends_by_who_may_read_it() {
        assert_eq!(seen(&[], None).await, ["hidden"]);
        let own = seen(&["list httproutes.gateway.networking.k8s.io in namespace shop"], None).await;
        assert_eq!(own, ["Service bank/cart", "HTTPRoute shop/cart", "hidden"]);
        let vault = subject("HTTPRoute", "bank", "vault");
        let named = seen(&["get httproutes.gateway.networking.k8s.io vault in namespace bank"], Some(&vault)).await;
        assert_eq!(named, ["Service bank/vault", "HTTPRoute bank/vault"]);
    }
}
