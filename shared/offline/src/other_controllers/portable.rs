//! Makes a copy of a cluster's objects in which the classes of other controllers are ours.
//!
//! What Gateway API leaves to an implementation is removed, or replaced by a placeholder that works. Our translator would
//! reject it, and would then not check the rest of the listener or rule.

use std::collections::BTreeMap;
use std::net::IpAddr;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::kubernetes::secret::TLS_SECRET_TYPE;
use gateway_evidence::assumed;
use gateway_findings::fix::candidates;
use gateway_reports::facts::{ExplainContext, items_at};
use gateway_reports::foreign::layers::gateway_of;
use gateway_reports::foreign::owners::Owner;
use gateway_resources::{Resources, decode};
use gateway_translate::secrets::SDS_SECRET_TYPE;
use serde_json::{Value, json};

use super::published::Publications;

const GATEWAY_API: &str = "gateway.networking.k8s.io";

/// The listener protocols of Gateway API.
const PROTOCOLS: [&str; 5] = ["HTTP", "HTTPS", "TLS", "TCP", "UDP"];

/// The filters whose effect Gateway API defines.
const FILTERS: [&str; 6] = [
    "RequestHeaderModifier",
    "ResponseHeaderModifier",
    "RequestRedirect",
    "URLRewrite",
    "RequestMirror",
    "CORS",
];

/// The Secret that stands in for a certificate that the controller gets elsewhere.
const CERTIFICATE: &str = "certificate-of-the-controller";

/// The copy.
pub(super) struct PortableCopy {
    pub(super) resources: Resources,
    /// The Services that stand in for backends of other kinds, each with the name of its backend.
    pub(super) backends: BTreeMap<ObjectKey, String>,
}

/// A copy that is being made.
struct Copier<'c> {
    context: &'c ExplainContext<'c>,
    copy: PortableCopy,
    /// The placeholder Services, with their ports.
    services: BTreeMap<ObjectKey, Vec<Value>>,
}

impl PortableCopy {
    /// The objects of `context`, in which only the classes of `owners` exist, and belong to `controller`.
    pub(super) fn new(
        context: &ExplainContext<'_>,
        owners: &BTreeMap<String, Owner>,
        controller: &str,
        publications: &Publications<'_>,
    ) -> Self {
        let original = &context.outcome.resources;
        let copy = Self {
            resources: without_classes_and_policies(original),
            backends: BTreeMap::new(),
        };
        let mut copier = Copier {
            context,
            copy,
            services: BTreeMap::new(),
        };

        for class in owners.keys() {
            let spec = json!({"spec": {"controllerName": controller}});
            copier.add(ObjectKind::GatewayClass, &ObjectKey::cluster(class), spec);
            copier.annotate(ObjectKind::GatewayClass, &ObjectKey::cluster(class), publications);
        }
        for gateway in original.gateways().iter() {
            if owners.contains_key(&gateway.spec.gateway_class_name) {
                copier.edit(ObjectKind::Gateway.names().kind, &gateway.key(), Copier::edit_gateway);
                copier.annotate(ObjectKind::Gateway, &gateway.key(), publications);
                for set in original.listener_sets_of(&gateway.key()) {
                    copier.edit(ObjectKind::ListenerSet.names().kind, &set.key(), Copier::edit_gateway);
                }
            }
        }
        for (id, route) in &context.outcome.translation.routes {
            if route.parents.iter().any(|parent| gateway_of(parent).is_some()) {
                copier.edit(id.kind.kind(), &id.key, Copier::edit_route);
            }
        }
        copier.finish()
    }
}

fn without_classes_and_policies(original: &Resources) -> Resources {
    let mut resources = original.clone();
    for kind in ObjectKind::ALL {
        let names = kind.names();
        let is_policy = names.group == "gateway.envoyproxy.io"
            || matches!(kind, ObjectKind::BackendTlsPolicy | ObjectKind::Extension);
        if is_policy || *kind == ObjectKind::GatewayClass {
            for key in original.keys(names.kind) {
                resources.remove_key(names.kind, &key);
            }
        }
    }
    resources
}

impl Copier<'_> {
    /// Replaces an object by its manifest after `change`, without the fields that this version doesn't know.
    fn edit(&mut self, kind: &str, key: &ObjectKey, change: impl FnOnce(&mut Self, &mut Value, &str)) {
        let Some(object) = self.copy.resources.get(kind, key) else {
            return;
        };
        let row = object.row();
        let Ok(mut manifest) = object.with_unknown_fields(Vec::new()).manifest() else {
            return;
        };
        change(self, &mut manifest, &key.namespace);
        if let Ok(changed) = decode::object(row, &manifest) {
            self.copy.resources.insert(changed);
        }
    }

    /// Records in a Gateway or GatewayClass what its controller has published about it.
    fn annotate(&mut self, kind: ObjectKind, key: &ObjectKey, publications: &Publications<'_>) {
        self.edit(kind.names().kind, key, |_, manifest, _| {
            let Some(Value::Object(metadata)) = manifest.get_mut("metadata") else {
                return;
            };
            let annotations = metadata.entry("annotations").or_insert_with(|| json!({}));
            for (name, value) in publications.annotations(kind, key) {
                set_field(annotations, name, value.into());
            }
        });
    }

    /// Adds a placeholder. If a reference gives it an invalid name, translation reports that reference instead.
    fn add(&mut self, kind: ObjectKind, key: &ObjectKey, manifest: Value) {
        if let Some(object) = placeholder(kind, key, manifest) {
            self.copy.resources.insert(object);
        }
    }

    fn finish(mut self) -> PortableCopy {
        let mut services = Vec::new();
        for (key, ports) in &self.services {
            services.extend(placeholder(ObjectKind::Service, key, json!({"spec": {"ports": ports}})));
        }
        assumed::add_stand_ins(&mut self.copy.resources, &services);
        self.copy
    }

    /// Edits a Gateway or a ListenerSet.
    fn edit_gateway(&mut self, manifest: &mut Value, namespace: &str) {
        let Some(spec) = manifest.get_mut("spec") else { return };
        remove_fields(spec, &["infrastructure", "tls"]);
        retain_items(spec, "addresses", |address| {
            matches!(text(address, "type"), "" | "IPAddress") && text(address, "value").parse::<IpAddr>().is_ok()
        });
        for listener in items(spec, "listeners") {
            self.edit_listener(listener, namespace);
        }
    }

    fn edit_listener(&mut self, listener: &mut Value, namespace: &str) {
        if let Some(allowed) = listener.get_mut("allowedRoutes") {
            retain_items(allowed, "kinds", |kind| matches!(text(kind, "group"), "" | GATEWAY_API));
        }

        let protocol = text(listener, "protocol").to_owned();
        if matches!(protocol.as_str(), "HTTPS" | "TLS") {
            let tls = self.portable_tls(listener.get("tls").unwrap_or(&Value::Null), namespace);
            set_field(listener, "tls", tls);
        } else if is_custom_protocol(&protocol) {
            set_field(listener, "protocol", "HTTP".into());
            remove_fields(listener, &["tls"]);
        }
    }

    /// The `tls` of a listener without options, and with a placeholder for each certificate that can't be judged.
    fn portable_tls(&mut self, tls: &Value, namespace: &str) -> Value {
        if text(tls, "mode") == "Passthrough" {
            return json!({"mode": "Passthrough"});
        }

        let written = tls.get("certificateRefs").and_then(Value::as_array);
        let mut references = written.cloned().unwrap_or_default();
        if references.is_empty() {
            references.push(self.external_certificate(namespace));
        }
        for reference in &mut references {
            if !is_core_group(reference) || !matches!(text(reference, "kind"), "" | "Secret") {
                *reference = self.external_certificate(namespace);
                continue;
            }
            remove_fields(reference, &["group"]);

            // Controllers differ in which other types of Secret they accept.
            let key = referenced_key(reference, namespace);
            let secret = self.context.outcome.resources.secrets().get(&key);
            let has_other_type = secret.is_some_and(|secret| secret.r#type.as_deref() != Some(TLS_SECRET_TYPE));
            if has_other_type || self.context.why_unread(ObjectKind::Secret, &key).is_some() {
                self.add_certificate(&key);
            }
        }
        json!({"mode": "Terminate", "certificateRefs": references})
    }

    /// A reference to a placeholder in `namespace`.
    fn external_certificate(&mut self, namespace: &str) -> Value {
        self.add_certificate(&ObjectKey::new(namespace, CERTIFICATE));
        json!({"name": CERTIFICATE})
    }

    /// Adds a Secret with which a listener works, and whose hostnames are unknown.
    fn add_certificate(&mut self, key: &ObjectKey) {
        let entries = json!({"secretName": CERTIFICATE, "url": "unix:///unknown"});
        let manifest = json!({"type": SDS_SECRET_TYPE, "stringData": entries});
        self.add(ObjectKind::Secret, key, manifest);
    }

    fn edit_route(&mut self, manifest: &mut Value, namespace: &str) {
        let transport = if text(manifest, "kind") == "UDPRoute" {
            "UDP"
        } else {
            "TCP"
        };
        let Some(spec) = manifest.get_mut("spec") else { return };
        for rule in items(spec, "rules") {
            remove_fields(rule, &["timeouts", "retry", "sessionPersistence"]);
            self.edit_filters(rule, namespace);
            for backend in items(rule, "backendRefs") {
                self.edit_filters(backend, namespace);
                self.edit_backend(backend, namespace, transport);
            }
        }
    }

    /// Edits the filters of a rule or of a backendRef.
    fn edit_filters(&mut self, holder: &mut Value, namespace: &str) {
        retain_items(holder, "filters", |filter| {
            FILTERS.contains(&text(filter, "type")) && !changes_host(filter)
        });
        for filter in items(holder, "filters") {
            if let Some(backend) = filter.pointer_mut("/requestMirror/backendRef") {
                self.edit_backend(backend, namespace, "TCP");
            }
        }
    }

    fn edit_backend(&mut self, reference: &mut Value, namespace: &str, transport: &str) {
        let mut key = referenced_key(reference, namespace);
        if text(reference, "group").contains('.') {
            // The group of a custom resource.
            let kind = text(reference, "kind");
            let name = format!("{kind} {key}");
            key = ObjectKey::new(
                namespace,
                &format!("{}.{}.{kind}", key.name, key.namespace).to_lowercase(),
            );
            self.copy.backends.insert(key.clone(), name);
            remove_fields(reference, &["group", "kind", "namespace"]);
            set_field(reference, "name", (*key.name).into());
            set_field(reference, "port", 80.into());
        } else {
            if is_core_group(reference) {
                remove_fields(reference, &["group"]);
            }
            let service = self.context.outcome.resources.services().get(&key);
            let is_external = service.is_some_and(|service| service.is_external_name());
            if !is_external && self.context.why_unread(ObjectKind::Service, &key).is_none() {
                return;
            }
        }

        let Some(number) = reference.get("port") else { return };
        let name = format!("{}-{number}", transport.to_lowercase());
        let port = json!({"name": name, "port": number, "protocol": transport});
        let ports = self.services.entry(key).or_default();
        if !ports.contains(&port) {
            ports.push(port);
        }
    }
}

/// `manifest` as the object `key`.
fn placeholder(kind: ObjectKind, key: &ObjectKey, mut manifest: Value) -> Option<AnyObject> {
    let namespace = Some(&*key.namespace).filter(|namespace| !namespace.is_empty());
    set_field(
        &mut manifest,
        "metadata",
        json!({"name": &*key.name, "namespace": namespace}),
    );
    decode::object(kind, &manifest).ok()
}

/// Whether `filter` modifies the Host header, which only some controllers allow.
fn changes_host(filter: &Value) -> bool {
    let set = items_at(filter, "requestHeaderModifier.set");
    let mut headers = set.iter().chain(items_at(filter, "requestHeaderModifier.add"));
    headers.any(|header| text(header, "name").eq_ignore_ascii_case("host"))
}

/// Whether `protocol` is an implementation's own, such as HBONE, rather than a standard one or a misspelling of it.
fn is_custom_protocol(protocol: &str) -> bool {
    let protocol = protocol.to_uppercase();
    !PROTOCOLS
        .iter()
        .any(|standard| *standard == protocol || candidates::is_typo(&protocol, standard))
}

/// Whether `reference` is to Kubernetes' core group. Some controllers accept `core` for it.
fn is_core_group(reference: &Value) -> bool {
    matches!(text(reference, "group"), "" | "core")
}

fn referenced_key(reference: &Value, default_namespace: &str) -> ObjectKey {
    let namespace = match text(reference, "namespace") {
        "" => default_namespace,
        namespace => namespace,
    };
    ObjectKey::new(namespace, text(reference, "name"))
}

/// The string in `field` of `object`; empty if there is none.
fn text<'v>(object: &'v Value, field: &str) -> &'v str {
    object.get(field).and_then(Value::as_str).unwrap_or_default()
}

/// The items of the list in `field` of `object`.
fn items<'v>(object: &'v mut Value, field: &str) -> &'v mut [Value] {
    match object.get_mut(field) {
        Some(Value::Array(items)) => items,
        _ => &mut [],
    }
}

fn retain_items(object: &mut Value, field: &str, is_kept: impl FnMut(&Value) -> bool) {
    if let Some(Value::Array(items)) = object.get_mut(field) {
        items.retain(is_kept);
    }
}

fn set_field(object: &mut Value, field: &str, value: Value) {
    if let Value::Object(fields) = object {
        fields.insert(field.to_owned(), value);
    }
}

fn remove_fields(object: &mut Value, names: &[&str]) {
    if let Value::Object(fields) = object {
        fields.retain(|name, _| !names.contains(&name.as_str()));
    }
}
