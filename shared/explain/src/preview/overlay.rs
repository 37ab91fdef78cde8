//! Applies manifests on top of the existing objects, as an API server would.

use std::collections::BTreeMap;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_api::kubernetes::secret::Secret;
use gateway_install::changes;
use gateway_resources::{Resources, ServiceOwner, decode};
use serde_json::{Map, Value};

use super::report::{Applied, Change, Field};
use crate::assumed::endpoint;
use crate::reports::report::Subject;

/// The objects after the manifests are applied.
pub(super) struct Overlay {
    pub(super) resources: Resources,
    /// The change to each applied object.
    pub(super) applied: Vec<Applied>,
    /// The assumptions that were made.
    pub(super) assumed: Vec<String>,
}

/// Applies `objects` on top of `before`. With duplicates the last one wins.
pub(super) fn over(before: &Resources, objects: &[AnyObject]) -> Overlay {
    let last: BTreeMap<(ObjectKind, ObjectKey), &AnyObject> =
        objects.iter().map(|object| ((object.row(), object.key()), object)).collect();
    let mut overlay = Overlay { resources: before.clone(), applied: Vec::new(), assumed: Vec::new() };
    for ((kind, key), object) in &last {
        let there = before.get(object.kind(), key);
        let made = stored(there.as_ref(), object, before.now());
        overlay.applied.push(told(there.as_ref(), &made, *kind, key));
        overlay.resources.insert(made);
    }
    let has_slices = last.keys().any(|(kind, _)| *kind == ObjectKind::EndpointSlice);
    for ((_, key), object) in last.iter().filter(|_| !has_slices) {
        let AnyObject::Service(service) = object else { continue };
        let is_new = before.services().get(key).is_none();
        if is_new && overlay.resources.slices_of(ServiceOwner::Service, key).is_empty() {
            endpoint(service, key).into_iter().for_each(|slice| overlay.resources.insert(slice));
            overlay.assumed.push(format!("the pods of the new Service {key} will be ready"));
        }
    }
    overlay
}

/// The object that a cluster stores when `written` is applied over the existing object `there`.
fn stored(there: Option<&AnyObject>, written: &AnyObject, now: Option<Timestamp>) -> AnyObject {
    // All of these objects can be serialized and parsed again.
    let Ok(Value::Object(mut object)) = written.manifest() else { return written.clone() };
    match there.and_then(|there| there.manifest().ok()) {
        Some(there) => {
            let kept = |field: &str| there.get(field).unwrap_or(&Value::Null);
            if written.row() == ObjectKind::Service {
                let spec = object.get("spec").map(|spec| filled(kept("spec"), spec));
                object.extend(spec.map(|spec| ("spec".to_owned(), spec)));
            }
            let mut metadata = filled(kept("metadata"), object.get("metadata").unwrap_or(&Value::Null));
            let generation = there.pointer("/metadata/generation").and_then(Value::as_i64);
            if let (Some(generation), Some(metadata)) = (generation, metadata.as_object_mut()) {
                let next = i64::from(object.get("spec") != there.get("spec"));
                metadata.insert("generation".to_owned(), generation.saturating_add(next).into());
            }
            object.insert("metadata".to_owned(), metadata);
        }
        None => {
            let metadata = object.get_mut("metadata").and_then(Value::as_object_mut);
            if let (Some(metadata), Some(now)) = (metadata, now) {
                // The oldest object wins a conflict, and a new object is the youngest.
                metadata.entry("creationTimestamp").or_insert_with(|| now.to_string().into());
            }
        }
    }
    decode::object(written.row(), &Value::Object(object)).unwrap_or_else(|_| written.clone())
}

/// Merges `written` over `there`, keeping the fields it omits: defaults, addresses, and fields set by others.
fn filled(there: &Value, written: &Value) -> Value {
    match (there, written) {
        (Value::Object(there), Value::Object(written)) => {
            let mut all: Map<String, Value> = there.clone();
            for (name, value) in written {
                let value = there.get(name).map_or_else(|| value.clone(), |there| filled(there, value));
                all.insert(name.clone(), value);
            }
            Value::Object(all)
        }
        // A port of a Service keeps what the port of the same number and protocol had.
        (Value::Array(there), Value::Array(written)) => {
            let id = |item: &Value| {
                let protocol = item.get("protocol").and_then(Value::as_str).unwrap_or("TCP");
                Some((item.get("port")?.as_u64()?, protocol.to_owned()))
            };
            let before = |item: &Value| there.iter().find(|old| id(item).is_some() && id(old) == id(item));
            written.iter().map(|item| before(item).map_or_else(|| item.clone(), |old| filled(old, item))).collect()
        }
        (there, Value::Null) => there.clone(),
        _ => written.clone(),
    }
}

/// Describes the change to one object.
fn told(there: Option<&AnyObject>, made: &AnyObject, kind: ObjectKind, key: &ObjectKey) -> Applied {
    let generation = Some(made.metadata().generation).filter(|generation| *generation > 0);
    let object = Subject {
        kind: kind.names().kind.to_owned(),
        namespace: key.namespace.to_string(),
        name: key.name.to_string(),
        generation,
        origin: None,
    };
    let Some(there) = there else { return Applied { object, change: Change::Created, fields: Vec::new() } };
    let fields = match (there, made) {
        (AnyObject::Secret(there), AnyObject::Secret(made)) => of_secrets(there, made),
        _ => of_manifests(there, made),
    };
    let change = if fields.is_empty() { Change::Unchanged } else { Change::Changed };
    Applied { object, change, fields }
}

fn of_manifests(there: &AnyObject, made: &AnyObject) -> Vec<Field> {
    let (there, made) = (there.manifest().unwrap_or_default(), made.manifest().unwrap_or_default());
    let changes = changes::changes(&there, &made).into_iter();
    // The agent drops the values of unused ConfigMaps.
    let is_forgotten =
        |change: &changes::Change| change.path.starts_with("data.") && change.before.as_deref() == Some("");
    changes.filter(|change| !is_forgotten(change)).map(Field::from).collect()
}

/// The keys whose values differ; the values are never shown.
fn of_secrets(there: &Secret, made: &Secret) -> Vec<Field> {
    let keys = |secret: &Secret| secret.data.keys().chain(secret.string_data.keys()).cloned().collect::<Vec<_>>();
    let mut all = [keys(there), keys(made)].concat();
    all.sort_unstable();
    all.dedup();
    let differing = all.into_iter().filter(|key| there.value(key) != made.value(key));
    let shown = |value: Option<&[u8]>| value.map(|_| "a value".to_owned());
    let field = |key: String| {
        let after = made.value(&key).map(|_| "another value".to_owned());
        Field { path: format!("data.{key}"), before: shown(there.value(&key)), after }
    };
    differing.map(field).collect()
}

impl From<changes::Change> for Field {
    fn from(changes::Change { path, before, after }: changes::Change) -> Self {
        Self { path, before, after }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ports_are_told_apart_by_their_numbers() {
        let (plain, grpc) = (json!({"port": 80, "protocol": "TCP"}), json!({"port": 81, "appProtocol": "grpc"}));
        let swapped = filled(&json!([plain, grpc]), &json!([{"port": 81}, {"port": 80}]));
        assert_eq!(swapped, json!([grpc, plain]));
    }
}
