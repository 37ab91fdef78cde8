//! Objects in place of the GatewayClass, Services and Secrets that the manifests refer to. They have the ports and the
//! revocation lists of the real ones, where the input has those.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::config::Config;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::pointer::string_at;
use serde_json::{Value, json};

use crate::input::Input;
use crate::manifests::objects::{Manifest, without_empty};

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

/// The parts of real objects that decide whether a reference to them works.
#[derive(Clone, Debug, Default)]
pub(crate) struct KnownParts {
    service_ports: BTreeMap<ObjectKey, Value>,
    revocation_lists: BTreeMap<ObjectKey, String>,
}

impl KnownParts {
    pub(crate) fn of(input: &Input) -> Self {
        let mut known = Self::default();
        for (key, service) in &input.services {
            if let Some(ports) = service.spec.as_ref().and_then(|spec| spec.ports.as_ref()) {
                known.service_ports.insert(key.clone(), json!(ports));
            }
        }
        for (key, data) in &input.secrets {
            if let Some(list) = data.get("ca.crl") {
                known
                    .revocation_lists
                    .insert(key.clone(), String::from_utf8_lossy(list).into_owned());
            }
        }
        known
    }
}

/// The objects that make every reference of `manifests` valid.
pub fn stand_ins(manifests: &[Manifest], certificate: &StandInCertificate) -> Vec<Value> {
    let manifests: Vec<&Manifest> = manifests.iter().collect();
    with_known_parts(&manifests, certificate, &KnownParts::default())
}

/// Like [`stand_ins`], with the `known` parts in place of made-up ones.
pub(super) fn with_known_parts(
    manifests: &[&Manifest],
    certificate: &StandInCertificate,
    known: &KnownParts,
) -> Vec<Value> {
    let mut references = References::default();
    let mut written_secrets = BTreeSet::new();
    for Manifest { object, .. } in manifests {
        let namespace = string_at(object, "/metadata/namespace");
        references.collect(object, namespace);
        if string_at(object, "/kind") == "Secret" {
            written_secrets.insert((namespace, string_at(object, "/metadata/name")));
        }
    }

    let mut objects = Vec::new();
    for &(namespace, name) in references.secrets.difference(&written_secrets) {
        let revocation_list = known.revocation_lists.get(&ObjectKey::new(namespace, name));
        objects.push(secret(namespace, name, certificate, revocation_list));
    }
    for ((namespace, name), numbers) in references.services {
        let made_up = || {
            numbers
                .iter()
                .map(|port| json!({"name": format!("port-{port}"), "port": port}))
                .collect()
        };
        let ports = known.service_ports.get(&ObjectKey::new(namespace, name)).cloned();
        objects.push(service(namespace, name, &ports.unwrap_or_else(made_up)));
    }
    objects.extend(missing_gateway_class(manifests));
    objects
}

/// A Secret that has the keys for every kind of reference.
fn secret(
    namespace: &str,
    name: &str,
    StandInCertificate { certificate, key }: &StandInCertificate,
    revocation_list: Option<&String>,
) -> Value {
    let data = json!({"tls.crt": certificate, "tls.key": key, "ca.crt": certificate, ".htpasswd": USERS, "ca.crl": revocation_list});
    json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": name, "namespace": namespace},
        "type": "kubernetes.io/tls",
        "stringData": without_empty(data),
    })
}

fn service(namespace: &str, name: &str, ports: &Value) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"selector": {"app": name}, "ports": ports},
    })
}

/// The GatewayClass of the Gateways, unless `manifests` have one.
fn missing_gateway_class(manifests: &[&Manifest]) -> Option<Value> {
    if manifests
        .iter()
        .any(|manifest| string_at(&manifest.object, "/kind") == "GatewayClass")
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
        let target = (target_namespace, string_at(item, "/name"));
        match (field, item.get("port").and_then(Value::as_u64)) {
            ("backendRefs" | "backendRef", Some(port)) => {
                self.services.entry(target).or_default().insert(port);
            }
            ("certificateRefs" | "caCertificateRefs" | "clientCertificateRef" | "users", _) => {
                self.secrets.insert(target);
            }
            _ => self.collect(item, namespace),
        }
    }
}
