//! Authorization for previews. A caller who may apply the manifests may preview them, since applying would reveal the
//! same. Effects on other objects are only shown if the caller may read those.

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::preview::access::AccessEffect;
use gateway_shared::preview::report::Preview;
use gateway_shared::trace::request::Request;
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
        let any = RbacPermission::on_object("update", object.row(), &key.namespace, "");
        if !requester.may(&any).await? {
            requester
                .require(&RbacPermission::on_object(
                    "update",
                    object.row(),
                    &key.namespace,
                    &key.name,
                ))
                .await?;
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
    let before = preview.findings.len() + preview.statuses.len();
    let mut findings = Vec::new();
    for judged in std::mem::take(&mut preview.findings) {
        if requester.may_get(&judged.finding.object).await? {
            findings.push(judged);
        }
    }
    let mut statuses = Vec::new();
    for change in std::mem::take(&mut preview.statuses) {
        if requester.may_get(&change.object).await? {
            statuses.push(change);
        }
    }
    (preview.findings, preview.statuses) = (findings, statuses);
    if preview.findings.len() + preview.statuses.len() < before {
        preview
            .hidden
            .push("changes to objects that you are not allowed to get".to_owned());
    }
    for change in &mut preview.requests {
        if let Some(route) = &change.made_from
            && !requester.may_get(route).await?
        {
            // The request would reveal that Route's matches. Whether its result gets worse is still reported.
            change.made_from = None;
            change.request = Request::parse("GET", "http://of-somebody-else/", &[], None).map_err(Status::internal)?;
            for ending in [&mut change.before, &mut change.after] {
                ending.answer = if ending.good {
                    "a successful response"
                } else {
                    "an error response"
                }
                .to_owned();
                ending.differs.clear();
            }
        }
        let sees_gateway = requester.may_get(&change.gateway).await?;
        if !sees_gateway {
            change.gateway.namespace.clear();
            "a Gateway that you are not allowed to get".clone_into(&mut change.gateway.name);
        }
        for ending in [&mut change.before, &mut change.after] {
            let Some(route) = &ending.route else { continue };
            if !requester.may_get(route).await? {
                (ending.route, ending.rule) = (None, None);
                "the response of a Route that you are not allowed to get".clone_into(&mut ending.answer);
                ending.differs.clear();
            }
        }
    }
    for change in preview.access.iter_mut().flatten() {
        if let Some(route) = &change.route
            && !requester.may_get(route).await?
        {
            // The effect is still reported, so that a fix which has it can be refused.
            (change.route, change.requests) = (None, "requests".to_owned());
            change
                .protections
                .retain(|_| change.effect == AccessEffect::Unprotected);
        }
        for object in std::mem::take(&mut change.through) {
            if requester.may_get(&object).await? {
                change.through.push(object);
            }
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

#[cfg(test)]
mod tests {
    use gateway_shared::api::kinds::ObjectKind;
    use gateway_shared::resources::decode;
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
