//! Applies manifests on top of the existing objects, as an API server would.

use std::collections::BTreeMap;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_api::kubernetes::secret::Secret;
use gateway_install::changes;
use gateway_resources::{Resources, ServiceOwner, decode};
use serde_json::{Map, Value};

use super::report::{AppliedObject, ChangeKind, FieldChange};
use crate::assumed::placeholder_endpoint_slice;
use crate::reports::report::ReportedObject;

/// The objects after the manifests are applied.
pub(super) struct Overlay {
    pub(super) resources: Resources,
    /// The change to each applied object.
    pub(super) applied: Vec<AppliedObject>,
    /// The assumptions that were made.
    pub(super) assumed: Vec<String>,
}

/// Applies `objects` on top of `before`. With duplicates the last one wins.
pub(super) fn apply_manifests(before: &Resources, objects: &[AnyObject]) -> Overlay {
    let last: BTreeMap<(ObjectKind, ObjectKey), &AnyObject> = objects
        .iter()
        .map(|object| ((object.row(), object.key()), object))
        .collect();
    let mut overlay = Overlay {
        resources: before.clone(),
        applied: Vec::new(),
        assumed: Vec::new(),
    };
    for ((kind, key), object) in &last {
        let existing = before.get(object.kind(), key);
        let updated = stored_object(existing.as_ref(), object, before.now());
        overlay
            .applied
            .push(describe_change(existing.as_ref(), &updated, *kind, key));
        overlay.resources.insert(updated);
    }
    let has_slices = last.keys().any(|(kind, _)| *kind == ObjectKind::EndpointSlice);
    for ((_, key), object) in last.iter().filter(|_| !has_slices) {
        let AnyObject::Service(service) = object else { continue };
        let is_new = before.services().get(key).is_none();
        if is_new && overlay.resources.slices_of(ServiceOwner::Service, key).is_empty() {
            placeholder_endpoint_slice(service, key)
                .into_iter()
                .for_each(|slice| overlay.resources.insert(slice));
            overlay
                .assumed
                .push(format!("the pods of the new Service {key} will be ready"));
        }
    }
    overlay
}

/// The object that a cluster stores when `written` is applied over the existing object `existing`.
fn stored_object(existing: Option<&AnyObject>, written: &AnyObject, now: Option<Timestamp>) -> AnyObject {
    // All of these objects can be serialized and parsed again.
    let Ok(Value::Object(mut object)) = written.manifest() else {
        return written.clone();
    };
    match existing.and_then(|existing| existing.manifest().ok()) {
        Some(existing) => {
            let kept = |field: &str| existing.get(field).unwrap_or(&Value::Null);
            if written.row() == ObjectKind::Service {
                let spec = object.get("spec").map(|spec| merge_keeping_omitted(kept("spec"), spec));
                object.extend(spec.map(|spec| ("spec".to_owned(), spec)));
            }
            let mut metadata = merge_keeping_omitted(kept("metadata"), object.get("metadata").unwrap_or(&Value::Null));
            let generation = existing.pointer("/metadata/generation").and_then(Value::as_i64);
            if let (Some(generation), Some(metadata)) = (generation, metadata.as_object_mut()) {
                let next = i64::from(object.get("spec") != existing.get("spec"));
                metadata.insert("generation".to_owned(), generation.saturating_add(next).into());
            }
            object.insert("metadata".to_owned(), metadata);
        }
        None => {
            let metadata = object.get_mut("metadata").and_then(Value::as_object_mut);
            if let (Some(metadata), Some(now)) = (metadata, now) {
                // The oldest object wins a conflict, and a new object is the youngest.
                metadata
                    .entry("creationTimestamp")
                    .or_insert_with(|| now.to_string().into());
            }
        }
    }
    decode::object(written.row(), &Value::Object(object)).unwrap_or_else(|_| written.clone())
}

/// Merges `written` over `existing`, keeping the fields it omits: defaults, addresses, and fields set by others.
fn merge_keeping_omitted(existing: &Value, written: &Value) -> Value {
    match (existing, written) {
        (Value::Object(existing), Value::Object(written)) => {
            let mut all: Map<String, Value> = existing.clone();
            for (name, value) in written {
                let value = existing
                    .get(name)
                    .map_or_else(|| value.clone(), |existing| merge_keeping_omitted(existing, value));
                all.insert(name.clone(), value);
            }
            Value::Object(all)
        }
        // A port of a Service keeps what the port of the same number and protocol had.
        (Value::Array(existing), Value::Array(written)) => {
            let id = |item: &Value| {
                let protocol = item.get("protocol").and_then(Value::as_str).unwrap_or("TCP");
                Some((item.get("port")?.as_u64()?, protocol.to_owned()))
            };
            let before = |item: &Value| existing.iter().find(|old| id(item).is_some() && id(old) == id(item));
            written
                .iter()
                .map(|item| before(item).map_or_else(|| item.clone(), |old| merge_keeping_omitted(old, item)))
                .collect()
        }
        (existing, Value::Null) => existing.clone(),
        _ => written.clone(),
    }
}

/// Describes the change to one object.
pub(super) fn describe_change(
    existing: Option<&AnyObject>,
    updated: &AnyObject,
    kind: ObjectKind,
    key: &ObjectKey,
) -> AppliedObject {
    let generation = Some(updated.metadata().generation).filter(|generation| *generation > 0);
    let object = ReportedObject {
        kind: kind.names().kind.to_owned(),
        namespace: key.namespace.to_string(),
        name: key.name.to_string(),
        generation,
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
    let changes = changes::changes(&existing, &updated).into_iter();
    // The agent drops the values of unused ConfigMaps.
    let is_forgotten =
        |change: &changes::FieldChange| change.path.starts_with("data.") && change.before.as_deref() == Some("");
    changes
        .filter(|change| !is_forgotten(change))
        .map(FieldChange::from)
        .collect()
}

/// The keys whose values differ; the values are never shown.
fn changed_secret_keys(existing: &Secret, updated: &Secret) -> Vec<FieldChange> {
    let keys = |secret: &Secret| {
        secret
            .data
            .keys()
            .chain(secret.string_data.keys())
            .cloned()
            .collect::<Vec<_>>()
    };
    let mut all = [keys(existing), keys(updated)].concat();
    all.sort_unstable();
    all.dedup();
    let differing = all.into_iter().filter(|key| existing.value(key) != updated.value(key));
    let shown = |value: Option<&[u8]>| value.map(|_| "a value".to_owned());
    let field = |key: String| {
        let after = updated.value(&key).map(|_| "another value".to_owned());
        FieldChange {
            path: format!("data.{key}"),
            before: shown(existing.value(&key)),
            after,
        }
    };
    differing.map(field).collect()
}

impl From<changes::FieldChange> for FieldChange {
    fn from(
        changes::FieldChange {
            path, before, after, ..
        }: changes::FieldChange,
    ) -> Self {
        Self { path, before, after }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn reordered_service_ports_keep_their_fields_by_port_number() {
        let plain = json!({"port": 80, "protocol": "TCP"});
        let grpc = json!({"port": 81, "appProtocol": "grpc"});
        let swapped = merge_keeping_omitted(&json!([plain, grpc]), &json!([{"port": 81}, {"port": 80}]));
        assert_eq!(swapped, json!([grpc, plain]));
    }
}
