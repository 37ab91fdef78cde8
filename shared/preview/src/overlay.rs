//! Applies manifests on top of the existing objects, as an API server would.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_api::kubernetes::secret::Secret;
use gateway_api::kubernetes::service::Service;
use gateway_evidence::assumed::placeholder_endpoint_slice;
use gateway_findings::report::ReportedObject;
use gateway_install::changes;
use gateway_resources::{Resources, ServiceOwner, decode};
use serde_json::{Map, Value, json};

use crate::report::{AppliedObject, ChangeKind, FieldChange};

/// The objects after the manifests are applied.
pub struct Overlay {
    /// All objects, with the manifests applied.
    pub resources: Resources,
    /// The change to each applied object.
    pub applied: Vec<AppliedObject>,
    /// The assumptions that were made.
    pub assumed: Vec<String>,
}

impl Overlay {
    /// Gives a new Service a ready endpoint, unless it has an EndpointSlice.
    fn assume_pods(&mut self, service: &Service, key: &ObjectKey) {
        if !self.resources.slices_of(ServiceOwner::Service, key).is_empty() {
            return;
        }
        if let Some(slice) = placeholder_endpoint_slice(service, key) {
            self.resources.insert(slice);
        }
        self.assumed
            .push(format!("the pods of the new Service {key} will be ready"));
    }
}

/// Applies `objects` on top of `before`. With duplicates the last one wins.
pub fn apply_manifests(before: &Resources, objects: &[AnyObject]) -> Overlay {
    let manifests: BTreeMap<(ObjectKind, ObjectKey), &AnyObject> = objects
        .iter()
        .map(|object| ((object.row(), object.key()), object))
        .collect();
    let mut overlay = Overlay {
        resources: before.clone(),
        applied: Vec::new(),
        assumed: Vec::new(),
    };
    for ((kind, key), object) in &manifests {
        let existing = before.get(object.kind(), key);
        let updated = stored_object(existing.as_ref(), object, before.now());
        overlay
            .applied
            .push(describe_change(existing.as_ref(), &updated, *kind, key));
        overlay.resources.insert(updated);
    }

    // Manifests with EndpointSlices show the pods themselves.
    let has_slices = manifests.keys().any(|(kind, _)| *kind == ObjectKind::EndpointSlice);
    if !has_slices {
        for ((_, key), object) in &manifests {
            if let AnyObject::Service(service) = object
                && before.services().get(key).is_none()
            {
                overlay.assume_pods(service, key);
            }
        }
    }
    overlay
}

/// The object that a cluster stores when `written` is applied over the existing object `existing`.
fn stored_object(existing: Option<&AnyObject>, written: &AnyObject, now: Option<Timestamp>) -> AnyObject {
    // All of these objects can be serialized and parsed again.
    let Ok(Value::Object(mut manifest)) = written.manifest() else {
        return written.clone();
    };
    if let Some(existing) = existing
        && let Ok(existing) = existing.manifest()
    {
        keep_stored_fields(written.row(), &existing, &mut manifest);
    } else if let Some(now) = now
        && let Some(Value::Object(metadata)) = manifest.get_mut("metadata")
    {
        // The oldest object wins a conflict, and a new object is the youngest.
        metadata
            .entry("creationTimestamp")
            .or_insert_with(|| now.to_string().into());
    }
    decode::object(written.row(), &Value::Object(manifest)).unwrap_or_else(|_| written.clone())
}

/// Adds to `manifest` what the API server keeps of the `existing` object, and sets the generation.
fn keep_stored_fields(kind: ObjectKind, existing: &Value, manifest: &mut Map<String, Value>) {
    let existing_field = |field: &str| existing.get(field).unwrap_or(&Value::Null);
    match kind {
        ObjectKind::Service | ObjectKind::ServiceImport => {
            if let Some(spec) = manifest.get_mut("spec") {
                *spec = merge_keeping_omitted(existing_field("spec"), spec);
            }
        }
        // Its spec has only finalizers, which an update can't change.
        ObjectKind::Namespace => {
            manifest.insert("spec".to_owned(), existing_field("spec").clone());
        }
        ObjectKind::EndpointSlice => {
            if let Some(ports) = manifest.get_mut("ports")
                && with_port_defaults(ports) == with_port_defaults(existing_field("ports"))
            {
                ports.clone_from(existing_field("ports"));
            }
        }
        _ => {}
    }

    let written_metadata = manifest.get("metadata").unwrap_or(&Value::Null);
    let mut metadata = merge_keeping_omitted(existing_field("metadata"), written_metadata);
    // Both are in one namespace, but a file of a standalone agent may omit `default`.
    if existing.pointer("/metadata/namespace").is_none()
        && let Some(metadata) = metadata.as_object_mut()
    {
        metadata.remove("namespace");
    }
    if let Some(generation) = existing.pointer("/metadata/generation").and_then(Value::as_i64)
        && let Some(metadata) = metadata.as_object_mut()
    {
        let changes_spec = manifest.get("spec").unwrap_or(&Value::Null) != existing_field("spec");
        let generation = if changes_spec {
            generation.saturating_add(1)
        } else {
            generation
        };
        metadata.insert("generation".to_owned(), generation.into());
    }
    manifest.insert("metadata".to_owned(), metadata);
}

/// The `ports` of an EndpointSlice, with the defaults that the API server sets.
fn with_port_defaults(ports: &Value) -> Vec<Value> {
    let defaults = json!({"name": "", "protocol": "TCP"});
    let written = ports.as_array().into_iter().flatten();
    written.map(|port| merge_keeping_omitted(&defaults, port)).collect()
}

/// Merges `written` over `existing`, keeping the fields it omits: defaults, addresses, and fields set by others.
fn merge_keeping_omitted(existing: &Value, written: &Value) -> Value {
    match (existing, written) {
        (Value::Object(existing), Value::Object(written)) => {
            let mut merged = existing.clone();
            for (name, value) in written {
                let value = match existing.get(name) {
                    Some(existing) => merge_keeping_omitted(existing, value),
                    None => value.clone(),
                };
                merged.insert(name.clone(), value);
            }
            Value::Object(merged)
        }
        (Value::Array(existing), Value::Array(written)) => {
            written.iter().map(|item| merge_list_item(existing, item)).collect()
        }
        (existing, Value::Null) => existing.clone(),
        _ => written.clone(),
    }
}

/// A port of a Service keeps what the `existing` port of the same number and protocol had. Other items keep nothing.
fn merge_list_item(existing: &[Value], written: &Value) -> Value {
    if let Some(port) = port_and_protocol(written)
        && let Some(same_port) = existing.iter().find(|item| port_and_protocol(item) == Some(port))
    {
        return merge_keeping_omitted(same_port, written);
    }
    written.clone()
}

fn port_and_protocol(item: &Value) -> Option<(u64, &str)> {
    let protocol = item.get("protocol").and_then(Value::as_str).unwrap_or("TCP");
    Some((item.get("port")?.as_u64()?, protocol))
}

/// Describes the change to one object.
pub fn describe_change(
    existing: Option<&AnyObject>,
    updated: &AnyObject,
    kind: ObjectKind,
    key: &ObjectKey,
) -> AppliedObject {
    let generation = updated.metadata().generation;
    let object = ReportedObject {
        kind: kind.names().kind.to_owned(),
        namespace: key.namespace.to_string(),
        name: key.name.to_string(),
        generation: (generation > 0).then_some(generation),
        origin: None,
    };
    let Some(existing) = existing else {
        return AppliedObject {
            object,
            change: ChangeKind::Created,
            fields: Vec::new(),
        };
    };
    let fields = match (existing, updated) {
        (AnyObject::Secret(existing), AnyObject::Secret(updated)) => changed_secret_keys(existing, updated),
        _ => changed_fields(existing, updated),
    };
    let change = if fields.is_empty() {
        ChangeKind::Unchanged
    } else {
        ChangeKind::Changed
    };
    AppliedObject { object, change, fields }
}

fn changed_fields(existing: &AnyObject, updated: &AnyObject) -> Vec<FieldChange> {
    let existing = existing.manifest().unwrap_or_default();
    let updated = updated.manifest().unwrap_or_default();
    let changes = changes::detailed_changes(&existing, &updated).into_iter();
    changes.map(FieldChange::from).collect()
}

/// The keys whose values differ; the values are never shown.
fn changed_secret_keys(existing: &Secret, updated: &Secret) -> Vec<FieldChange> {
    let mut keys = BTreeSet::new();
    for secret in [existing, updated] {
        keys.extend(secret.data.keys());
        keys.extend(secret.string_data.keys());
    }

    let mut changes = Vec::new();
    for key in keys {
        let before = existing.value(key);
        let after = updated.value(key);
        if before != after {
            changes.push(FieldChange {
                path: format!("data.{key}"),
                before: before.map(|_| "a value".to_owned()),
                after: after.map(|_| "another value".to_owned()),
            });
        }
    }
    changes
}

impl From<changes::FieldChange> for FieldChange {
    fn from(change: changes::FieldChange) -> Self {
        Self {
            path: change.path,
            before: change.before,
            after: change.after,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The paths that change if an object with the fields `written` is applied over one with the fields `stored`.
    fn changed_paths(header: &str, stored: &str, written: &str) -> Vec<String> {
        let stored = decode::manifests("stored", &format!("{header}\n{stored}\n")).objects;
        let before: Resources = stored.into_iter().map(|found| found.object).collect();
        let written = decode::applied("written", &format!("{header}\n{written}\n"))
            .objects
            .remove(0);
        let applied = apply_manifests(&before, &[written.object]).applied.remove(0);
        assert_ne!(applied.change, ChangeKind::Created);
        applied.fields.into_iter().map(|field| field.path).collect()
    }

    #[test]
    fn fields_that_the_api_server_adds_are_no_change() {
        let namespace = "apiVersion: v1\nkind: Namespace\nmetadata: {name: depot}";
        assert!(changed_paths(namespace, "spec: {finalizers: [kubernetes]}", "").is_empty());
        assert!(changed_paths(namespace, "", "").is_empty());

        let slice = "apiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\nmetadata: {name: cart, namespace: shop}\n\
                     addressType: IPv4";
        let written = "ports: [{port: 80}]";
        assert!(changed_paths(slice, "ports: [{name: '', protocol: TCP, port: 80}]", written).is_empty());
        assert!(!changed_paths(slice, "ports: [{name: web, protocol: TCP, port: 80}]", written).is_empty());
    }

    #[test]
    fn default_namespace_is_no_change_if_only_one_version_names_it() {
        let header = "apiVersion: v1\nkind: ConfigMap";
        let omitted = "metadata: {name: page}";
        let named = "metadata: {name: page, namespace: default}";
        assert_eq!(changed_paths(header, omitted, named), [""; 0]);
        assert_eq!(changed_paths(header, named, omitted), [""; 0]);
    }

    #[test]
    fn reordered_service_ports_keep_their_fields_by_port_number() {
        let plain = json!({"port": 80, "protocol": "TCP"});
        let grpc = json!({"port": 81, "appProtocol": "grpc"});
        let swapped = merge_keeping_omitted(&json!([plain, grpc]), &json!([{"port": 81}, {"port": 80}]));
        assert_eq!(swapped, json!([grpc, plain]));
    }
}
