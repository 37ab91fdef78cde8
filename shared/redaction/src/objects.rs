//! Selects the objects of a support bundle and redacts them.

use std::collections::BTreeSet;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::{Capability, ObjectKind};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_resources::decode;
use gateway_resources::references::{referenced_by_manifest, referenced_by_value};
use gateway_translate::secrets::redacted::{public_blocks, redacted};
use serde_json::{Map, Value};

use crate::allowed::{ANNOTATIONS, METADATA, Treatment, is_in};
use crate::fields::{self, REDACTED_BASE64, apply_treatment};
use crate::placeholders::{Placeholders, without_numbers};
use crate::{LAST_APPLIED, REDACTED, messages, redact_text};

/// The objects of `kind` that `objects` refer to, or the `configuration` of the control plane in `namespace`.
pub fn referenced(
    kind: ObjectKind,
    objects: &[(ObjectKind, Value)],
    configuration: &Value,
    namespace: &str,
) -> BTreeSet<ObjectKey> {
    let by_objects = objects
        .iter()
        .flat_map(|(of, object)| referenced_by_manifest(*of, object, kind));
    by_objects
        .chain(referenced_by_value(configuration, namespace, kind))
        .collect()
}

/// Redacts manifests. One that can't be redacted is removed.
pub fn redact(objects: &mut Vec<(ObjectKind, Value)>, placeholders: &mut Placeholders) {
    for (kind, manifest) in objects.iter_mut() {
        redact_object(*kind, manifest, placeholders);
    }
    objects.retain(|(_, manifest)| !manifest.is_null());

    // Statuses come last, because a condition may quote a value of any object.
    for (_, manifest) in objects {
        if let Some(status) = manifest.get_mut("status") {
            messages::redact(status, placeholders);
        }
    }
}

/// Redacts all of `manifest` but its status. It becomes `null` if it can't be redacted.
fn redact_object(kind: ObjectKind, manifest: &mut Value, placeholders: &mut Placeholders) {
    if kind == ObjectKind::Secret {
        *manifest = redacted_secret(manifest, placeholders);
        return;
    }
    let Some(top_level_fields) = manifest.as_object_mut() else {
        return;
    };
    for (field, value) in top_level_fields {
        match (field.as_str(), value) {
            ("metadata", Value::Object(metadata)) => redact_metadata(metadata, placeholders),
            ("apiVersion" | "kind", Value::String(text)) => placeholders.keep(text),
            ("status", _) => {}
            (_, value) if kind.has(Capability::NotSensitive) => placeholders.keep(&value.to_string()),
            (field, value) => redact_content(kind, field, value, placeholders),
        }
    }
}

/// The manifest of a Secret without its secret data; `null` if it can't be read.
fn redacted_secret(manifest: &Value, placeholders: &mut Placeholders) -> Value {
    let Ok(AnyObject::Secret(secret)) = decode::object(ObjectKind::Secret, manifest) else {
        return Value::Null;
    };
    placeholders.keep(&secret.metadata.name);
    AnyObject::from(redacted(&secret)).manifest().unwrap_or_default()
}

/// Redacts the top-level `field` of an object, such as `spec` or `data`.
fn redact_content(kind: ObjectKind, field: &str, value: &mut Value, placeholders: &mut Placeholders) {
    match (kind, field, value) {
        (ObjectKind::ConfigMap, "data", Value::Object(entries)) => {
            for entry in entries.values_mut() {
                redact_config_map_value(entry, placeholders);
            }
        }
        (ObjectKind::ConfigMap, "binaryData", Value::Object(entries)) => {
            for entry in entries.values_mut() {
                *entry = format!("{REDACTED_BASE64}=").into();
            }
        }
        (ObjectKind::ClusterTrustBundle, "spec", Value::Object(spec)) => {
            if let Some(bundle) = spec.get_mut("trustBundle") {
                redact_config_map_value(bundle, placeholders);
            }
        }
        (_, _, value) => fields::redact(value, placeholders),
    }
}

fn redact_metadata(fields: &mut Map<String, Value>, placeholders: &mut Placeholders) {
    fields.retain(|field, _| field == "annotations" || is_in(METADATA, field));
    for (field, value) in fields {
        match value {
            Value::Object(annotations) if field == "annotations" => redact_annotations(annotations, placeholders),
            kept => placeholders.keep(&kept.to_string()),
        }
    }
}

fn redact_annotations(annotations: &mut Map<String, Value>, placeholders: &mut Placeholders) {
    annotations.shift_remove(LAST_APPLIED);
    for (name, value) in annotations {
        if !ANNOTATIONS.contains(&name.as_str()) {
            let text = value.as_str().unwrap_or(REDACTED);
            *value = apply_treatment(text, Treatment::Redacted, placeholders).into();
        }
    }
}

/// Keeps only the certificates or public keys in a value of a ConfigMap.
fn redact_config_map_value(value: &mut Value, placeholders: &mut Placeholders) {
    let text = value.as_str().unwrap_or(REDACTED);
    let is_script = text.contains("envoy_on_request") || text.contains("envoy_on_response");
    let treatment = if is_script { Treatment::Lua } else { Treatment::KeySet };
    *value = public_blocks(text.as_bytes())
        .unwrap_or_else(|| apply_treatment(text, treatment, placeholders))
        .into();
}

/// Prepares `manifest` for comparison with `recorded`, the same object in a bundle. A value that the bundle has only
/// redacted is assumed to be unchanged. Returns whether there was any.
pub fn align(kind: ObjectKind, manifest: &mut Value, recorded: &Value) -> bool {
    if let Some(annotations) = manifest
        .pointer_mut("/metadata/annotations")
        .and_then(Value::as_object_mut)
    {
        annotations.shift_remove(LAST_APPLIED);
    }
    // An object from a file may have been recorded without its default namespace.
    if recorded.pointer("/metadata/namespace").is_none()
        && let Some(metadata) = manifest.get_mut("metadata").and_then(Value::as_object_mut)
    {
        metadata.shift_remove("namespace");
    }
    let mut redacted = manifest.clone();
    redact_object(kind, &mut redacted, &mut Placeholders::default());
    adopt_redacted_values(manifest, &redacted, recorded)
}

/// Replaces each part of `value` with that of `recorded` if the two are the same once redacted. `redacted` is `value`
/// after redaction. Returns whether it replaced any.
fn adopt_redacted_values(value: &mut Value, redacted: &Value, recorded: &Value) -> bool {
    let mut adopted = false;
    match (value, redacted, recorded) {
        (Value::Object(fields), ..) => {
            for (name, field) in fields {
                if let (Some(redacted), Some(recorded)) = (redacted.get(name), recorded.get(name)) {
                    adopted |= adopt_redacted_values(field, redacted, recorded);
                }
            }
        }
        (Value::Array(items), Value::Array(redacted), Value::Array(recorded)) => {
            for ((item, redacted), recorded) in items.iter_mut().zip(redacted).zip(recorded) {
                adopted |= adopt_redacted_values(item, redacted, recorded);
            }
        }
        (Value::String(text), Value::String(redacted), Value::String(recorded))
            if text != recorded && is_redacted_form(text, redacted, recorded) =>
        {
            text.clone_from(recorded);
            adopted = true;
        }
        (Value::Number(number), Value::Number(redacted), Value::Number(recorded))
            if number != recorded && redacted == recorded =>
        {
            number.clone_from(recorded);
            adopted = true;
        }
        _ => {}
    }
    adopted
}

/// Whether `recorded` is what a bundle has for `text`, which we redact to `redacted`.
fn is_redacted_form(text: &str, redacted: &str, recorded: &str) -> bool {
    if without_numbers(redacted) == without_numbers(recorded) {
        return true;
    }
    // Bundles without an allow-list have unnumbered placeholders, also in other fields.
    recorded == REDACTED || redact_text(text) == recorded
}
