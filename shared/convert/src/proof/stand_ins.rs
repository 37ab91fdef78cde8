//! Objects in place of the GatewayClass, Services and Secrets that the manifests refer to.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::config::Config;
use serde_json::{Value, json};

use crate::manifests::objects::Manifest;
use crate::syntax::text_at;

/// The password file of a Secret for basic authentication.
const USERS: &str = "nobody:{SHA}AAAAAAAAAAAAAAAAAAAAAAAAAAA=";

/// Any certificate with its key, in PEM format.
#[derive(Clone, Debug)]
pub struct StandInCertificate {
    /// The certificate.
    pub certificate: String,
    /// Its key.
    pub key: String,
}

/// The objects that make every reference of `manifests` valid.
pub fn stand_ins(manifests: &[Manifest], StandInCertificate { certificate, key }: &StandInCertificate) -> Vec<Value> {
    let mut references = References::default();
    for Manifest { object, .. } in manifests {
        references.collect(object, text_at(object, "/metadata/namespace"));
    }
    let metadata = |(namespace, name): (&str, &str)| json!({"name": name, "namespace": namespace});
    let is_written = |id: &(&str, &str)| {
        manifests
            .iter()
            .any(|it| text_at(&it.object, "/kind") == "Secret" && it.object.get("metadata") == Some(&metadata(*id)))
    };
    let data = json!({"tls.crt": certificate, "tls.key": key, "ca.crt": certificate, ".htpasswd": USERS});
    let secrets = references.secrets.into_iter().filter(|id| !is_written(id)).map(
        |id| json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata(id), "type": "kubernetes.io/tls", "stringData": data}),
    );
    let services = references.services.into_iter().map(|(id, ports)| {
        let ports: Vec<_> = ports.into_iter().map(|port| json!({"name": format!("port-{port}"), "port": port})).collect();
        json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata(id), "spec": {"selector": {"app": id.1}, "ports": ports}})
    });
    let has_class = manifests
        .iter()
        .any(|it| text_at(&it.object, "/kind") == "GatewayClass");
    let class = manifests.iter().find_map(|it| it.object.pointer("/spec/gatewayClassName")).filter(|_| !has_class).map(|name| {
        let spec = json!({"controllerName": Config::default().controller_name});
        json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": "GatewayClass", "metadata": {"name": name}, "spec": spec})
    });
    secrets.chain(services).chain(class).collect()
}

#[derive(Default)]
struct References<'m> {
    /// The ports, by namespace and name.
    services: BTreeMap<(&'m str, &'m str), BTreeSet<u64>>,
    secrets: BTreeSet<(&'m str, &'m str)>,
}

impl<'m> References<'m> {
    fn collect(&mut self, value: &'m Value, namespace: &'m str) {
        for (field, value) in value.as_object().into_iter().flatten() {
            for item in value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) {
                let id = (
                    item.get("namespace").and_then(Value::as_str).unwrap_or(namespace),
                    text_at(item, "/name"),
                );
                match (field.as_str(), item.get("port").and_then(Value::as_u64)) {
                    ("backendRefs", Some(port)) => _ = self.services.entry(id).or_default().insert(port),
                    ("certificateRefs" | "caCertificateRefs" | "clientCertificateRef" | "users", _) => {
                        _ = self.secrets.insert(id)
                    }
                    _ => self.collect(item, namespace),
                }
            }
        }
    }
}
