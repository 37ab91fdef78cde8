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
pub fn stand_ins(manifests: &[Manifest], certificate: &StandInCertificate) -> Vec<Value> {
    let mut references = References::default();
    for Manifest { object, .. } in manifests {
        references.collect(object, text_at(object, "/metadata/namespace"));
    }

    let mut objects = Vec::new();
    for (namespace, name) in references.secrets {
        if !has_secret(manifests, namespace, name) {
            objects.push(secret(namespace, name, certificate));
        }
    }
    for ((namespace, name), ports) in references.services {
        objects.push(service(namespace, name, &ports));
    }
    if let Some(class) = missing_gateway_class(manifests) {
        objects.push(class);
    }
    objects
}

fn has_secret(manifests: &[Manifest], namespace: &str, name: &str) -> bool {
    let metadata = json!({"name": name, "namespace": namespace});
    let mut objects = manifests.iter().map(|manifest| &manifest.object);
    objects.any(|object| text_at(object, "/kind") == "Secret" && object.get("metadata") == Some(&metadata))
}

/// A Secret that has the keys for every kind of reference.
fn secret(namespace: &str, name: &str, StandInCertificate { certificate, key }: &StandInCertificate) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": name, "namespace": namespace},
        "type": "kubernetes.io/tls",
        "stringData": {"tls.crt": certificate, "tls.key": key, "ca.crt": certificate, ".htpasswd": USERS},
    })
}

fn service(namespace: &str, name: &str, ports: &BTreeSet<u64>) -> Value {
    let ports: Vec<_> = ports
        .iter()
        .map(|port| json!({"name": format!("port-{port}"), "port": port}))
        .collect();
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"selector": {"app": name}, "ports": ports},
    })
}

/// The GatewayClass of the Gateways, unless `manifests` have one.
fn missing_gateway_class(manifests: &[Manifest]) -> Option<Value> {
    if manifests
        .iter()
        .any(|manifest| text_at(&manifest.object, "/kind") == "GatewayClass")
    {
        return None;
    }
    let name = manifests
        .iter()
        .find_map(|manifest| manifest.object.pointer("/spec/gatewayClassName"))?;
    Some(json!({
        "apiVersion": "gateway.networking.k8s.io/v1",
        "kind": "GatewayClass",
        "metadata": {"name": name},
        "spec": {"controllerName": Config::default().controller_name},
    }))
}

#[derive(Default)]
struct References<'m> {
    /// The ports, by namespace and name.
    services: BTreeMap<(&'m str, &'m str), BTreeSet<u64>>,
    secrets: BTreeSet<(&'m str, &'m str)>,
}

impl<'m> References<'m> {
    /// Finds the references at any depth of `value`, which is part of an object in `namespace`.
    fn collect(&mut self, value: &'m Value, namespace: &'m str) {
        let Some(fields) = value.as_object() else { return };
        for (field, value) in fields {
            match value {
                Value::Array(items) => {
                    for item in items {
                        self.collect_field(field, item, namespace);
                    }
                }
                _ => self.collect_field(field, value, namespace),
            }
        }
    }

    /// Records `item` if `field` holds references, and searches it otherwise.
    fn collect_field(&mut self, field: &str, item: &'m Value, namespace: &'m str) {
        let target_namespace = item.get("namespace").and_then(Value::as_str).unwrap_or(namespace);
        let target = (target_namespace, text_at(item, "/name"));
        match (field, item.get("port").and_then(Value::as_u64)) {
            ("backendRefs", Some(port)) => {
                self.services.entry(target).or_default().insert(port);
            }
            ("certificateRefs" | "caCertificateRefs" | "clientCertificateRef" | "users", _) => {
                self.secrets.insert(target);
            }
            _ => self.collect(item, namespace),
        }
    }
}
