//! What a cluster has and manifests lack: the pods of Services, and the control plane's own Secret.

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::kubernetes::service::Service;
use gateway_api::names::OIDC_HMAC_SECRET;
use gateway_resources::{Resources, ServiceOwner, decode};
use serde_json::json;

/// The address of an assumed pod. It is reserved for documentation (RFC 5737).
pub(crate) const ASSUMED_ADDRESS: &str = "192.0.2.1";

/// Gives a ready endpoint to each Service whose pods `resources` don't show. Returns for how many it did so.
///
/// Files with an EndpointSlice of a Service that has a selector are from a cluster, and show all pods. The slice of a
/// Service without a selector is written by its owner, and says nothing about the Services that have one,
/// unless a cluster has given them an address.
pub fn assume_ready_endpoints(resources: &mut Resources) -> usize {
    let has_any = !resources.keys(ObjectKind::EndpointSlice.names().kind).is_empty();
    let (with_slices, without): (Vec<_>, Vec<_>) = resources
        .services()
        .iter()
        .filter(|it| !has_any || it.spec.selector.is_some())
        .partition(|it| !resources.slices_of(ServiceOwner::Service, &it.key()).is_empty());
    let assumed = without
        .into_iter()
        .filter(|it| !has_any || (with_slices.is_empty() && it.cluster_ip().is_none()));
    let slices: Vec<AnyObject> = assumed
        .filter_map(|it| placeholder_endpoint_slice(it, &it.key()))
        .collect();
    let count = slices.len();
    slices.into_iter().for_each(|slice| resources.insert(slice));
    count
}

/// The assumption of [`assume_ready_endpoints`], in words.
pub const READY_PODS: &str = "every Service has ready pods, since the files have no EndpointSlices";

/// Adds objects that stand in for expected ones. A Service among them gets a ready endpoint.
pub fn add_stand_ins(resources: &mut Resources, stand_ins: &[AnyObject]) {
    for object in stand_ins {
        if let AnyObject::Service(service) = object {
            placeholder_endpoint_slice(service, &service.key())
                .into_iter()
                .for_each(|slice| resources.insert(slice));
        }
        resources.insert(object.clone());
    }
}

/// Adds the Secret that signs OIDC cookies to `namespace`, the control plane's, unless it is there or nothing uses OIDC.
pub fn assume_oidc_hmac_secret<'o>(
    resources: &mut Resources,
    mut objects: impl Iterator<Item = &'o AnyObject>,
    namespace: &str,
) {
    let has_oidc = |object: &AnyObject| matches!(object, AnyObject::Raw(policy) if policy.spec.get("oidc").is_some());
    if objects.any(has_oidc)
        && resources
            .secrets()
            .get(&ObjectKey::new(namespace, OIDC_HMAC_SECRET))
            .is_none()
    {
        let secret = json!({"metadata": {"name": OIDC_HMAC_SECRET, "namespace": namespace}, "stringData": {"hmac-secret": "assumed"}});
        decode::object(ObjectKind::Secret, &secret)
            .into_iter()
            .for_each(|secret| resources.insert(secret));
    }
}

/// A placeholder endpoint for a Service that has none yet.
pub fn placeholder_endpoint_slice(service: &Service, key: &ObjectKey) -> Option<AnyObject> {
    let ports = service.spec.ports.iter().flatten();
    let ports = ports.map(|port| json!({"name": port.name, "port": port.port, "protocol": port.protocol}));
    let slice = json!({
        "metadata": {
            "name": format!("{}-to-come", key.name),
            "namespace": &*key.namespace,
            "labels": {"kubernetes.io/service-name": &*key.name},
        },
        "addressType": "IPv4",
        "endpoints": [{"addresses": [ASSUMED_ADDRESS], "conditions": {"ready": true}}],
        "ports": ports.collect::<Vec<_>>(),
    });
    decode::object(ObjectKind::EndpointSlice, &slice).ok()
}
