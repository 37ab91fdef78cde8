//! Confirms with the API server that a fleet's Gateway or GatewayClass no longer needs it before it is deleted.
//!
//! A Gateway can also be missing from a translation because the watched namespaces changed or a watch fails. Deleting
//! its fleet then would cause an outage.

use gateway_agent_support::cluster::requests::names_object;
use gateway_api::kubernetes::label_selector::LabelSelector;
use gateway_documents::pointer::string_at;
use gateway_errors::error_text;
use kube::Client;
use kube::api::Api;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};

/// Whether a fleet may be deleted, according to the API server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DeletionVerdict {
    /// No Gateway or GatewayClass that we manage needs it.
    Delete,
    /// It was never ours, as far as we know.
    NotOurs,
}

/// Which GatewayClasses and namespaces we manage.
#[derive(Clone, Debug)]
pub(super) struct ManagedScope {
    /// The `controllerName` of classes that are ours.
    pub(super) controller: String,
    /// The label selector for the namespaces whose Gateways we manage.
    pub(super) labels: Option<LabelSelector>,
}

/// Checks whether the fleet `key` may be deleted. `known` is whether we served it before.
///
/// # Errors
/// A message, when a request fails or the fleet is still needed.
pub(super) async fn confirm_deletion(
    client: &Client,
    key: &str,
    known: bool,
    scope: &ManagedScope,
) -> Result<DeletionVerdict, String> {
    // The key is that of a Gateway, or the name of a GatewayClass with merged Gateways.
    let Some((namespace, name)) = key.split_once('/') else {
        let ours = is_class_ours(client, key, scope).await?;
        return verdict(key, known, ours, true);
    };

    let gateways = Api::namespaced_with(client.clone(), namespace, &gateway_api("Gateway"));
    let Some(gateway) = get(&gateways, name).await? else {
        return Ok(DeletionVerdict::Delete);
    };
    let ours = is_class_ours(client, string_at(&gateway.data, "/spec/gatewayClassName"), scope).await?;
    let selected = match &scope.labels {
        Some(selector) if ours == Some(true) => is_namespace_selected(client, namespace, selector).await?,
        _ => true,
    };
    verdict(key, known, ours, selected)
}

/// Whether the GatewayClass `name` names our controller; `None` if it doesn't exist.
async fn is_class_ours(client: &Client, name: &str, scope: &ManagedScope) -> Result<Option<bool>, String> {
    let classes = Api::all_with(client.clone(), &gateway_api("GatewayClass"));
    let class = get(&classes, name).await?;
    Ok(class.map(|class| string_at(&class.data, "/spec/controllerName") == scope.controller))
}

/// Whether the namespace `name` matches `selector`. One that isn't found counts as selected, which keeps the fleet.
async fn is_namespace_selected(client: &Client, name: &str, selector: &LabelSelector) -> Result<bool, String> {
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("", "v1", "Namespace"));
    let Some(namespace) = get(&Api::all_with(client.clone(), &resource), name).await? else {
        return Ok(true);
    };
    let labels = namespace.metadata.labels.unwrap_or_default();
    Ok(selector.matches(&labels.into_iter().collect()))
}

/// Decides about a fleet whose Gateway exists, or that belongs to a GatewayClass. `ours` is whether the class is ours,
/// `None` if it is gone. `selected` is whether the namespace matches our label selector.
fn verdict(key: &str, known: bool, ours: Option<bool>, selected: bool) -> Result<DeletionVerdict, String> {
    match ours {
        Some(true) if !selected => Ok(DeletionVerdict::Delete),
        Some(true) => Err(format!(
            "no watched object needs the proxies of {key}, but their owner still exists in the API server: keeping \
             them and checking again later. Check that its namespace is watched"
        )),
        None if !key.contains('/') => Ok(DeletionVerdict::Delete),
        Some(false) | None if known => Ok(DeletionVerdict::Delete),
        Some(false) | None => Ok(DeletionVerdict::NotOurs),
    }
}

async fn get(api: &Api<DynamicObject>, name: &str) -> Result<Option<DynamicObject>, String> {
    match api.get(name).await {
        Ok(object) => Ok(Some(object)),
        // An unknown kind also returns 404, but without an object name in the details.
        Err(kube::Error::Api(status)) if status.code == 404 && names_object(&status) => Ok(None),
        Err(error) => Err(format!(
            "keeping unused proxies until {name} is confirmed deleted; the lookup failed: {}",
            error_text(&error)
        )),
    }
}

fn gateway_api(kind: &str) -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk("gateway.networking.k8s.io", "v1", kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fleet_is_deleted_only_if_its_class_is_gone_or_no_longer_ours() {
        let gateway = "n/g";
        let class = "merged";
        let verdict = |key, known, ours| verdict(key, known, ours, true);
        assert!(verdict(gateway, true, Some(true)).is_err(), "we only don't see it");
        assert_eq!(verdict(gateway, true, Some(false)), Ok(DeletionVerdict::Delete));
        assert_eq!(
            verdict(gateway, true, None),
            Ok(DeletionVerdict::Delete),
            "its class is gone"
        );
        assert_eq!(verdict(gateway, false, Some(false)), Ok(DeletionVerdict::NotOurs));
        assert_eq!(verdict(gateway, false, None), Ok(DeletionVerdict::NotOurs));
        assert_eq!(verdict(class, false, None), Ok(DeletionVerdict::Delete));
        assert_eq!(verdict(class, false, Some(false)), Ok(DeletionVerdict::NotOurs));
    }

    #[test]
    fn fleet_is_deleted_when_its_namespace_is_no_longer_selected() {
        assert_eq!(verdict("n/g", true, Some(true), false), Ok(DeletionVerdict::Delete));
        assert_eq!(
            verdict("n/g", false, Some(true), false),
            Ok(DeletionVerdict::Delete),
            "an earlier agent made it"
        );
    }
}
