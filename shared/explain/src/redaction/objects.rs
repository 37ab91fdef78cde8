//! Selects the objects of a support bundle and redacts them.

use std::collections::BTreeSet;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::{Capability, ObjectKind};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_resources::decode;
use gateway_resources::references::{referenced_by_manifest, referenced_by_value};
use gateway_translate::secrets::redacted::{public_blocks, redacted};
use serde_json::{Map, Value};

use super::allowed::{ANNOTATIONS, METADATA, Treatment, is_in};
use super::fields::{self, REDACTED_BASE64, apply_treatment};
use super::placeholders::{Placeholders, without_numbers};
use super::{LAST_APPLIED, REDACTED, messages};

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
    objects
        .iter_mut()
        .for_each(|(kind, manifest)| redact_object(*kind, manifest, placeholders));
    objects.retain(|(_, manifest)| !manifest.is_null());
    // A condition may quote a value of any object.
    for status in objects
        .iter_mut()
        .filter_map(|(_, manifest)| manifest.get_mut("status"))
    {
        messages::redact(status, placeholders);
    }
}

fn redact_object(kind: ObjectKind, manifest: &mut Value, placeholders: &mut Placeholders) {
    if kind == ObjectKind::Secret {
        *manifest = match decode::object(kind, manifest) {
            Ok(AnyObject::Secret(secret)) => {
                placeholders.keep(&secret.metadata.name);
                AnyObject::from(redacted(&secret)).manifest().unwrap_or_default()
            }
            _ => Value::Null,
        };
        return;
    }
    let is_plain = kind.has(Capability::NotSensitive);
    for (field, value) in manifest.as_object_mut().into_iter().flatten() {
        match (field.as_str(), kind, value) {
            ("metadata", _, Value::Object(fields)) => redact_metadata(fields, placeholders),
            ("apiVersion" | "kind", _, Value::String(text)) => placeholders.keep(text),
            ("status", ..) => {}
            (.., value) if is_plain => placeholders.keep(&value.to_string()),
            ("data", ObjectKind::ConfigMap, Value::Object(entries)) => {
                entries
                    .values_mut()
                    .for_each(|value| redact_config_map_value(value, placeholders));
            }
            ("binaryData", ObjectKind::ConfigMap, Value::Object(entries)) => {
                entries
                    .values_mut()
                    .for_each(|value| *value = format!("{REDACTED_BASE64}=").into());
            }
            ("spec", ObjectKind::ClusterTrustBundle, Value::Object(spec)) => {
                spec.get_mut("trustBundle")
                    .into_iter()
                    .for_each(|value| redact_config_map_value(value, placeholders));
            }
            (.., value) => fields::redact(value, placeholders),
        }
    }
}

fn redact_metadata(fields: &mut Map<String, Value>, placeholders: &mut Placeholders) {
    fields.retain(|field, _| field == "annotations" || is_in(METADATA, field));
    for (field, value) in fields {
        let Some(annotations) = value.as_object_mut().filter(|_| field == "annotations") else {
            placeholders.keep(&value.to_string());
            continue;
        };
        annotations.shift_remove(LAST_APPLIED);
        for (_, value) in annotations
            .iter_mut()
            .filter(|(name, _)| !ANNOTATIONS.contains(&name.as_str()))
        {
            *value = apply_treatment(value.as_str().unwrap_or(REDACTED), Treatment::Redacted, placeholders).into();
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

fn adopt_redacted_values(value: &mut Value, redacted: &Value, recorded: &Value) -> bool {
    let mut any = false;
    match (value, redacted, recorded) {
        (Value::Object(fields), ..) => {
            for (name, field) in fields {
                any |= redacted
                    .get(name)
                    .zip(recorded.get(name))
                    .is_some_and(|(ours, its)| adopt_redacted_values(field, ours, its));
            }
        }
        (Value::Array(items), Value::Array(ours), Value::Array(its)) => {
            items
                .iter_mut()
                .zip(ours.iter().zip(its))
                .for_each(|(item, (ours, its))| any |= adopt_redacted_values(item, ours, its));
        }
        (Value::String(text), Value::String(ours), Value::String(its)) if text != its => {
            // Bundles without an allow-list have unnumbered placeholders, also in other fields.
            any = without_numbers(ours) == without_numbers(its) || its == REDACTED || super::text(text) == *its;
            if any {
                text.clone_from(its);
            }
        }
        (Value::Number(number), Value::Number(ours), Value::Number(its)) if ours == its && number != its => {
            (*number, any) = (its.clone(), true);
        }
        _ => {}
    }
    any
}
