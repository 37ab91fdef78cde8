//! References to backends. A Service that needs TLS or points outside the cluster becomes a Backend.

use std::net::IpAddr;

use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Map, Value, json};

use super::objects::{Kind, Objects, without_empty};
use crate::input::services::ResolvedPort;
use crate::summary::Summary;

/// The backendRef to `endpoint` from an object of the kind `from` that comes from the Ingress `source`.
pub(super) fn reference(
    from: Kind,
    source: &ObjectKey,
    endpoint: &ResolvedPort,
    tls: Option<&Value>,
    objects: &mut Objects,
    summary: &mut Summary,
) -> Map<String, Value> {
    let ResolvedPort {
        service,
        port,
        external_name,
        dns_port,
        app_protocol: _,
    } = endpoint;
    if tls.is_none() && external_name.is_none() {
        let mut reference = objects.refer(from, source, Some(source), "Service", service);
        reference.insert("port".to_owned(), (*port).into());
        return reference;
    }

    let hostname = external_name
        .clone()
        .unwrap_or_else(|| format!("{}.{}.svc.cluster.local", service.name, service.namespace));
    if external_name.is_none() {
        let difference =
            "a Backend connects to the Service's name in cluster.local, so Kubernetes picks the pod, not Envoy";
        let subject = match from {
            Kind::EnvoyExtensionPolicy => "auth-url",
            _ => "backend-protocol",
        };
        summary.notes_for(source).approximated(subject, difference);
    }
    if tls.is_some() && from != Kind::EnvoyExtensionPolicy {
        let difference = "Envoy always sends an SNI: proxy-ssl-name, or else the name of the host or of the backend";
        summary.notes_for(source).approximated("backend-protocol", difference);
    }
    let wanted = ObjectKey::new(&source.namespace, &service.name);
    add(
        &wanted,
        source,
        spec(&hostname, *dns_port, tls),
        Some(format!("{service}:{port}")),
        objects,
    )
}

/// The `spec` of a Backend at a DNS name or an IP address.
pub(super) fn spec(address: &str, port: u16, tls: Option<&Value>) -> Value {
    let endpoint = match address.parse::<IpAddr>() {
        Ok(_) => json!({"ip": {"address": address, "port": port}}),
        Err(_) => json!({"fqdn": {"hostname": address, "port": port}}),
    };
    without_empty(json!({"endpoints": [endpoint], "tls": tls}))
}

/// Adds a Backend for the Ingress `source`, and returns the reference to it.
pub(super) fn add(
    wanted: &ObjectKey,
    source: &ObjectKey,
    spec: Value,
    stands_for: Option<String>,
    objects: &mut Objects,
) -> Map<String, Value> {
    let name = objects.add(Kind::Backend, wanted, Some(source), spec);
    objects.edit(Kind::Backend, &wanted.namespace, &name, |manifest| {
        manifest.stands_for = stands_for
    });
    Kind::Backend.reference(&name).as_object().cloned().unwrap_or_default()
}
