//! References to backends. A Service that needs TLS or points outside the cluster becomes a Backend.

use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Map, Value, json};

use super::objects::{Kind, Objects, without_empty};
use crate::nginx::servers::Endpoint;
use crate::summary::Summary;

/// The backendRef to `endpoint` from an object of the kind `from` that comes from the Ingress `source`.
pub(super) fn reference(
    from: Kind,
    source: &ObjectKey,
    endpoint: &Endpoint,
    tls: Option<&Value>,
    objects: &mut Objects,
    summary: &mut Summary,
) -> Map<String, Value> {
    let Endpoint {
        service,
        port,
        external_name,
    } = endpoint;
    if tls.is_none() && external_name.is_none() {
        let mut reference = objects.refer(from, source, Some(source), "Service", service);
        reference.insert("port".to_owned(), (*port).into());
        return reference;
    }

    let hostname = external_name
        .clone()
        .unwrap_or_else(|| format!("{}.{}.svc.cluster.local", service.name, service.namespace));
    let spec = without_empty(json!({"endpoints": [{"fqdn": {"hostname": hostname, "port": port}}], "tls": tls}));
    let name = objects.add(
        Kind::Backend,
        &ObjectKey::new(&source.namespace, &service.name),
        Some(source),
        spec,
    );
    objects.edit(Kind::Backend, &source.namespace, &name, |manifest| {
        manifest.stands_for = Some(format!("{service}:{port}"));
    });

    summary
        .prerequisites
        .push("Backends need `extensionApis: {enableBackend: true}` in the control plane's configuration".to_owned());
    if external_name.is_none() {
        let difference =
            "a Backend connects to the Service's name in cluster.local, so Kubernetes picks the pod, not Envoy";
        let subject = match from {
            Kind::SecurityPolicy => "auth-url",
            _ => "backend-protocol",
        };
        summary.notes_for(source).approximated(subject, difference);
    }
    Kind::Backend.reference(&name).as_object().cloned().unwrap_or_default()
}
