//! Authorization for previews. A caller who may apply the manifests may preview them, since applying would reveal the
//! same. Effects on other objects are only shown if the caller may read those.

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_preview::access::{AccessChange, AccessEffect};
use gateway_preview::report::{Preview, RequestChange};
use gateway_trace::request::Request;
use tonic::Status;

use super::Requester;
use super::authorization::RbacPermission;

/// Requires that `requester` may apply all `objects`. The check is the same for new and existing objects, so it doesn't
/// reveal which exist.
///
/// # Errors
/// `PERMISSION_DENIED` with the missing permission, `UNAVAILABLE` when the access review fails.
pub async fn may_apply(objects: &[AnyObject], requester: &Requester) -> Result<(), Status> {
    if matches!(requester, Requester::Anonymous { .. }) {
        return Ok(());
    }
    for object in objects {
        let key = object.key();
        let update_any = RbacPermission::on_object("update", object.row(), &key.namespace, "");
        if !requester.may(&update_any).await? {
            let update_this = RbacPermission::on_object("update", object.row(), &key.namespace, &key.name);
            requester.require(&update_this).await?;
        }
    }
    Ok(())
}

/// Redacts from `preview` what `requester` may not read.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn redact(mut preview: Preview, requester: &Requester) -> Result<Preview, Status> {
    if matches!(requester, Requester::Anonymous { .. }) {
        return Ok(preview);
    }
    remove_unreadable_objects(&mut preview, requester).await?;
    // This condition lists Routes of any namespace. A finding names the one that takes precedence, if it may.
    let all_routes = RbacPermission::on_object("list", ObjectKind::HttpRoute, "", "");
    for change in &mut preview.statuses {
        if change.condition == "RouteRulesOverlap" && !requester.may(&all_routes).await? {
            change.message.clear();
        }
    }
    for change in &mut preview.requests {
        redact_request_change(change, requester).await?;
    }
    if let Some(changes) = &mut preview.access {
        for change in changes {
            redact_access_change(change, requester).await?;
        }
    }

    // The names and content of xDS resources come from all users' objects.
    if !preview.resources.is_empty() && !requester.may(&RbacPermission::list_all_secrets()).await? {
        preview.resources.clear();
        preview
            .hidden
            .push("xDS resources: they require permission to list secrets in all namespaces".to_owned());
    }
    Ok(preview)
}

/// Removes the findings and status changes of objects that `requester` may not get, and adds a note if there were any.
async fn remove_unreadable_objects(preview: &mut Preview, requester: &Requester) -> Result<(), Status> {
    let count_before = preview.findings.len() + preview.statuses.len();
    for judged in std::mem::take(&mut preview.findings) {
        if requester.may_read(&judged.finding.object).await? {
            preview.findings.push(judged);
        }
    }
    for change in std::mem::take(&mut preview.statuses) {
        if requester.may_read(&change.object).await? {
            preview.statuses.push(change);
        }
    }
    if preview.findings.len() + preview.statuses.len() < count_before {
        preview
            .hidden
            .push("changes to objects that you are not allowed to get".to_owned());
    }
    Ok(())
}

/// Hides the Routes and the Gateway of a request whose result changes, unless `requester` may get them.
async fn redact_request_change(change: &mut RequestChange, requester: &Requester) -> Result<(), Status> {
    if let Some(route) = &change.made_from
        && !requester.may_read(route).await?
    {
        // The request would reveal that Route's matches. Whether its result gets worse is still reported.
        change.made_from = None;
        change.request = Request::parse("GET", "http://of-somebody-else/", &[], None).map_err(Status::internal)?;
        for outcome in [&mut change.before, &mut change.after] {
            let answer = if outcome.good {
                "a successful response"
            } else {
                "an error response"
            };
            outcome.answer = answer.to_owned();
            outcome.differs.clear();
        }
    }

    for outcome in [&mut change.before, &mut change.after] {
        if let Some(route) = &outcome.route
            && !requester.may_read(route).await?
        {
            outcome.route = None;
            outcome.rule = None;
            outcome.answer = "the response of a Route that you are not allowed to get".to_owned();
            outcome.differs.clear();
        }
    }

    // Reading a Route is enough to see the name of its Gateway, since the Route names it.
    let has_own_route = change.made_from.is_some() && (change.before.route.is_some() || change.after.route.is_some());
    if !requester.may_read(&change.gateway).await? {
        change.gateway.generation = None;
        change.gateway.origin = None;
        if !has_own_route {
            change.gateway.namespace.clear();
            // It is printed after the kind.
            "that you are not allowed to get".clone_into(&mut change.gateway.name);
        }
    }
    Ok(())
}

/// Hides the objects in a change of protection that `requester` may not get.
async fn redact_access_change(change: &mut AccessChange, requester: &Requester) -> Result<(), Status> {
    if let Some(route) = &change.route
        && !requester.may_read(route).await?
    {
        // The effect is still reported, so that a fix which has it can be refused.
        change.route = None;
        change.requests = "requests".to_owned();
        if change.effect != AccessEffect::Unprotected {
            change.protections.clear();
        }
    }
    for object in std::mem::take(&mut change.through) {
        if requester.may_read(&object).await? {
            change.through.push(object);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use gateway_api::kinds::ObjectKind;
    use gateway_resources::decode;
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn preview_needs_update_permission_on_its_objects() {
        let route = json!({"metadata": {"name": "cart", "namespace": "shop"}, "spec": {}});
        let objects = [decode::object(ObjectKind::HttpRoute, &route).unwrap()];
        let one = Requester::with_permissions(&["update httproutes.gateway.networking.k8s.io cart in namespace shop"]);
        let all = Requester::with_permissions(&["update httproutes.gateway.networking.k8s.io in namespace shop"]);
        assert!(may_apply(&objects, &one).await.is_ok() && may_apply(&objects, &all).await.is_ok());
        let reader = Requester::with_permissions(&["get httproutes.gateway.networking.k8s.io cart in namespace shop"]);
        let refused = may_apply(&objects, &reader).await.unwrap_err();
        assert!(
            refused.message().contains("is not allowed to update httproutes"),
            "{refused}"
        );
    }

    #[tokio::test]
    async fn preview_hides_objects_caller_cannot_get() {
        let of = |kind: &str, namespace: &str, name: &str| json!({"kind": kind, "namespace": namespace, "name": name});
        let finding = |object| json!({"state": "new", "code": "EGX-2201", "severity": "error", "object": object, "cause": "c", "fix": [], "docs": "d"});
        let request =
            json!({"method": "GET", "secure": false, "address": "h", "port": 80, "authority": "h", "path": "/vault"});
        let preview = json!({
            "apiVersion": "v", "kind": "Preview",
            "findings": [finding(of("HTTPRoute", "shop", "cart")), finding(of("HTTPRoute", "bank", "vault"))],
            "resources": [{"fleet": "infra/edge", "type": "cluster", "name": "httproute/bank/vault", "change": "removed"}],
            "requests": [{
                "request": request, "madeFrom": of("HTTPRoute", "bank", "vault"), "gateway": of("Gateway", "infra", "edge"),
                "before": {"route": of("HTTPRoute", "bank", "vault"), "answer": "what bank/vault answers", "good": true},
                "after": {"route": of("HTTPRoute", "shop", "cart"), "answer": "what shop/cart answers", "good": true},
            }],
        });
        let own = Requester::with_permissions(&["get httproutes.gateway.networking.k8s.io cart in namespace shop"]);
        let redacted = redact(serde_json::from_value(preview).unwrap(), &own).await.unwrap();
        assert_eq!((redacted.findings.len(), redacted.hidden.len()), (1, 2));
        let redacted = serde_json::to_string(&redacted).unwrap();
        assert!(
            redacted.contains(r#""route":{"kind":"HTTPRoute","namespace":"shop","name":"cart"}"#)
                && !redacted.contains("vault")
                && !redacted.contains("infra"),
            "{redacted}"
        );
    }
}
