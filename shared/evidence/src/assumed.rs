//! What a cluster has and manifests lack: the pods of Services, and the control plane's own Secret.

use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::kubernetes::service::Service;
use gateway_api::names::OIDC_HMAC_SECRET;
use gateway_resources::{Resources, ServiceOwner, decode};
use serde_json::json;

/// The address of an assumed pod. It is reserved for documentation (RFC 5737).
pub const ASSUMED_ADDRESS: &str = "192.0.2.1";

/// Gives a ready endpoint to each Service whose pods `resources` don't show. Returns for how many it did so.
pub fn assume_ready_endpoints(resources: &mut Resources) -> usize {
    let slices: Vec<AnyObject> = services_with_unknown_pods(resources)
        .into_iter()
        .filter_map(|service| placeholder_endpoint_slice(service, &service.key()))
        .collect();

    let count = slices.len();
    for slice in slices {
        resources.insert(slice);
    }
    count
}

/// The Services whose pods `resources` don't show.
fn services_with_unknown_pods(resources: &Resources) -> Vec<&Arc<Service>> {
    let has_slices = |service: &Service| !resources.slices_of(ServiceOwner::Service, &service.key()).is_empty();
    let services = resources.services().iter();
    if resources.keys(ObjectKind::EndpointSlice.names().kind).is_empty() {
        return services.collect();
    }

    // Kubernetes writes the slices of a Service that has a selector. Files with such a slice are from a cluster, and
    // show all pods.
    let mut with_selector: Vec<_> = services.filter(|service| service.spec.selector.is_some()).collect();
    if with_selector.iter().any(|service| has_slices(service)) {
        return Vec::new();
    }

    // The other slices are written by hand, and say nothing about Services with a selector. Only a cluster IP shows
    // that such a Service is from a cluster, where it has no pods.
    with_selector.retain(|service| service.cluster_ip().is_none());
    with_selector
}

/// The assumption of [`assume_ready_endpoints`], in words.
pub const READY_PODS: &str = "every Service has ready pods, since the files have no EndpointSlices";

/// Adds objects that stand in for expected ones. A Service among them gets a ready endpoint.
pub fn add_stand_ins(resources: &mut Resources, stand_ins: &[AnyObject]) {
    for object in stand_ins {
        if let AnyObject::Service(service) = object
            && let Some(slice) = placeholder_endpoint_slice(service, &service.key())
        {
            resources.insert(slice);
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
    let key = ObjectKey::new(namespace, OIDC_HMAC_SECRET);
    if !objects.any(has_oidc) || resources.secrets().get(&key).is_some() {
        return;
    }

    let manifest = json!({
        "metadata": {"name": OIDC_HMAC_SECRET, "namespace": namespace},
        "stringData": {"hmac-secret": "assumed"},
    });
    if let Ok(secret) = decode::object(ObjectKind::Secret, &manifest) {
        resources.insert(secret);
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
